quorate_library(quorate_net_support
    SOURCES certificates.cpp support.cpp
    DEPS quorate_net quorate_catch
    PRIVATE_DEPS OpenSSL::SSL OpenSSL::Crypto)
quorate_test(net_stages_test
    SOURCES http_upgrade_test.cpp output_buffer_test.cpp proxy_protocol_test.cpp
            pem_file_test.cpp psk_keys_test.cpp ticket_keys_test.cpp tls_identity_test.cpp
            tls_protocol_test.cpp tls_stream_test.cpp websocket_stream_test.cpp
    DEPS quorate_net quorate_net_support OpenSSL::SSL OpenSSL::Crypto)
quorate_test(net_test
    SOURCES connect_limiter_test.cpp connection_test.cpp cost_test.cpp event_loop_test.cpp
            gather_test.cpp guest_loops_test.cpp last_words_test.cpp listener_test.cpp pace_test.cpp
            input_linger_test.cpp transport_test.cpp turn_test.cpp
    DEPS quorate_net quorate_net_support OpenSSL::SSL)
