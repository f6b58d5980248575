quorate_fuzzer(dtls_fuzz SOURCES dtls_fuzz.cpp DEPS quorate_dtls_core OpenSSL::SSL OpenSSL::Crypto)
