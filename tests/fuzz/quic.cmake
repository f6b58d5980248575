if(QUORATE_QUIC)
    quorate_fuzzer(quic_fuzz SOURCES quic_fuzz.cpp ../unit/quic/quic_rig.cpp
                   DEPS quorate_quic OpenSSL::Crypto)
endif()
