quorate_fuzzer(ban_file_fuzz SOURCES ban_file_fuzz.cpp DEPS quorate_access)
