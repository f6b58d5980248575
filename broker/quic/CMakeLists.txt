option(QUORATE_QUIC "Serve MQTT on quic:// listeners (needs ngtcp2 and GnuTLS)" ON)
if(NOT QUORATE_QUIC)
    target_sources(broker_edge PRIVATE unavailable.cpp)
    return()
endif()
# No program links it. It is declared so that it cannot fall behind server.h.
quorate_library(quorate_quic_unavailable SOURCES unavailable.cpp DEPS broker_dependencies)

pkg_check_modules(NGTCP2 IMPORTED_TARGET libngtcp2>=0.12.1 libngtcp2_crypto_gnutls gnutls>=3.7.2)
if(NOT NGTCP2_FOUND)
    message(FATAL_ERROR "MQTT over QUIC needs ngtcp2 and GnuTLS. Install libngtcp2-dev, "
                        "libngtcp2-crypto-gnutls-dev and libgnutls28-dev, or configure with "
                        "-DQUORATE_QUIC=OFF.")
endif()
target_link_libraries(broker_dependencies INTERFACE PkgConfig::NGTCP2)
target_sources(broker_edge PRIVATE
    abort_guard.cpp answer_routes.cpp connection.cpp connection_ids.cpp connection_set.cpp
    credentials.cpp data_streams.cpp handshake.cpp ngtcp2_adapter.cpp send_buffer.cpp server.cpp)
