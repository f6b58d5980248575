quorate_library(quorate_port
    SOURCES local_port.cpp node_loop_port.cpp port_base.cpp
    DEPS quorate_exchange)
