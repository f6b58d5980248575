if(NOT QUORATE_QUIC)
    target_sources(broker_edge PRIVATE unavailable.cpp)
    return()
endif()
# No program links it. It is declared so that it cannot fall behind server.h.
quorate_library(quorate_quic_unavailable SOURCES unavailable.cpp DEPS broker_dependencies)

target_link_libraries(broker_dependencies INTERFACE PkgConfig::NGTCP2)
target_sources(broker_edge PRIVATE
    abort_guard.cpp answer_routes.cpp connection.cpp connection_ids.cpp connection_set.cpp
    credentials.cpp data_streams.cpp handshake.cpp ngtcp2_adapter.cpp send_buffer.cpp server.cpp)
