quorate_test(dtls_test
    SOURCES dtls_server_test.cpp
    DEPS quorate_dtls_core quorate_net_support OpenSSL::SSL OpenSSL::Crypto)
