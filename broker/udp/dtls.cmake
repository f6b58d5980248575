# Without the front-end, so that its tests and its fuzz target stay small.
quorate_library(quorate_dtls_core
    SOURCES dtls_associations.cpp dtls_connection.cpp dtls_cookies.cpp dtls_record.cpp
    DEPS quorate_base quorate_net_stages
    PRIVATE_DEPS OpenSSL::SSL OpenSSL::Crypto)

quorate_library(quorate_dtls
    SOURCES dtls_server.cpp
    DEPS quorate_dtls_core quorate_frontend)
