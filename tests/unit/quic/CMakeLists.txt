if(QUORATE_QUIC)
    pkg_check_modules(GNUTLS REQUIRED IMPORTED_TARGET gnutls)
    quorate_test(quic_test
        SOURCES handshake_test.cpp quic_rig.cpp send_buffer_test.cpp server_test.cpp
        DEPS quorate_quic quorate_net_support OpenSSL::Crypto PkgConfig::GNUTLS)
endif()
