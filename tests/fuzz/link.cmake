quorate_fuzzer(link_fuzz SOURCES link_fuzz.cpp DEPS quorate_link quorate_wire)
quorate_fuzzer(fragment_fuzz SOURCES fragment_fuzz.cpp DEPS quorate_link)
