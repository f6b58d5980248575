if(QUORATE_QUIC)
    pkg_check_modules(QUIC_TEST REQUIRED IMPORTED_TARGET gnutls libngtcp2)
    quorate_test(quic_test
        SOURCES abort_guard_test.cpp data_streams_test.cpp handshake_test.cpp quic_rig.cpp
                send_buffer_test.cpp server_test.cpp
        DEPS quorate_quic quorate_net_support OpenSSL::Crypto PkgConfig::QUIC_TEST)
endif()
