quorate_fuzzer(text_file_fuzz SOURCES text_file_fuzz.cpp DEPS quorate_base)
