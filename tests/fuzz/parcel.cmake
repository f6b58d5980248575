quorate_fuzzer(parcel_fuzz SOURCES parcel_fuzz.cpp DEPS quorate_runtime)
