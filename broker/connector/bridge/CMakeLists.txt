target_sources(connector_sinks PRIVATE
    bridge.cpp checker.cpp core/crossings.cpp core/dead_letters.cpp core/handshake.cpp
    core/inbound.cpp core/mapping.cpp core/outbound.cpp core/protocol.cpp core/retained_sync.cpp
    core/subscriber.cpp core/unconfirmed_values.cpp dialer.cpp runner.cpp settings.cpp
    transport/endpoint.cpp transport/tcp_stream.cpp transport/tls_stream.cpp
    transport/websocket_client.cpp)
