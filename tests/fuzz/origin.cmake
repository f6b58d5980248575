quorate_fuzzer(origin_fuzz SOURCES origin_fuzz.cpp DEPS quorate_mqtt)
