target_sources(net_test_2 PRIVATE udp_listener_test.cpp udp_socket_test.cpp)
