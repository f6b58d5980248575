if(QUORATE_QUIC)
    pkg_check_modules(QUIC_CLIENT REQUIRED IMPORTED_TARGET libngtcp2 libngtcp2_crypto_gnutls gnutls)
    quorate_fuzzer(quic_fuzz
        SOURCES quic_fuzz.cpp ../unit/app/fake_port.cpp ../unit/quic/quic_client.cpp
                ../unit/quic/quic_rig.cpp
        DEPS quorate_quic fmt::fmt OpenSSL::Crypto PkgConfig::QUIC_CLIENT)
endif()
