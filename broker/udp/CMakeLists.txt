quorate_library(quorate_udp
    SOURCES deadline_timer.cpp udp_limits.cpp udp_listener.cpp udp_socket.cpp
    DEPS quorate_frontend quorate_net)

include(dtls.cmake)
