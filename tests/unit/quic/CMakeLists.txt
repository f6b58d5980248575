if(QUORATE_QUIC)
    quorate_test(quic_test
        SOURCES quic_rig.cpp send_buffer_test.cpp server_test.cpp
        DEPS quorate_quic OpenSSL::Crypto)
endif()
