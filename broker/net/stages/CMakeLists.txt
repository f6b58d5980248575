quorate_library(quorate_net_stages
    SOURCES http_upgrade.cpp proxy_protocol.cpp psk_keys.cpp raw_keys.cpp session_cache.cpp
            ticket_expiry.cpp ticket_keys.cpp tls_context.cpp tls_identity.cpp tls_peer.cpp tls_protocol.cpp
            tls_stream.cpp transport_stack.cpp websocket_stream.cpp ../address.cpp ../output_buffer.cpp
    DEPS quorate_base quorate_pem quorate_address_range
    PRIVATE_DEPS OpenSSL::SSL OpenSSL::Crypto quorate_wslay quorate_beast fmt::fmt)
