quorate_test(udp_test
    SOURCES udp_listener_test.cpp udp_socket_test.cpp
    DEPS quorate_udp quorate_net_support)
