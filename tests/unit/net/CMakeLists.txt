target_sources(net_test_1 PRIVATE
    connect_limiter_test.cpp connection_test.cpp cost_test.cpp event_loop_test.cpp gather_test.cpp
    guest_loops_test.cpp http_upgrade_test.cpp input_linger_test.cpp last_words_test.cpp
    listener_test.cpp output_buffer_test.cpp pace_test.cpp pem_file_test.cpp proxy_protocol_test.cpp
    psk_keys_test.cpp ticket_keys_test.cpp tls_identity_test.cpp tls_protocol_test.cpp
    framing_test.cpp tls_stream_test.cpp trusted_proxies_test.cpp websocket_stream_test.cpp)
target_sources(quorate_broker_support PRIVATE certificates.cpp support.cpp)
target_sources(net_test_3 PRIVATE large_input_test.cpp shortage_judge_test.cpp transport_test.cpp turn_test.cpp)
