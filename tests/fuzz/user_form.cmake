quorate_fuzzer(user_form_fuzz SOURCES user_form_fuzz.cpp DEPS quorate_auth)
