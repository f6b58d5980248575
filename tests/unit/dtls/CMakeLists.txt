target_sources(net_test_2 PRIVATE dtls_server_test.cpp)
