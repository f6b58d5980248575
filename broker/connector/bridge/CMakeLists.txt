# tests/sim/bridge compiles the core once more, with its mutants.
set(core core/dead_letters.cpp core/handshake.cpp core/inbound.cpp core/mapping.cpp
         core/outbound.cpp core/protocol.cpp core/retained_sync.cpp core/subscriber.cpp
         core/unconfirmed_values.cpp)
quorate_library(quorate_connector_bridge
    SOURCES ${core} bridge.cpp checker.cpp dialer.cpp runner.cpp settings.cpp
            transport/endpoint.cpp transport/tcp_stream.cpp transport/tls_stream.cpp
            transport/websocket_client.cpp
    DEPS quorate_connector_definition
    PRIVATE_DEPS OpenSSL::SSL OpenSSL::Crypto quorate_wslay fmt::fmt)
