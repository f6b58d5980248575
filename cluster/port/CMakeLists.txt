quorate_library(quorate_port
    SOURCES node_loop_port.cpp node_loop_streams.cpp
    DEPS quorate_exchange)
