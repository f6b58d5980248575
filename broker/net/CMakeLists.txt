quorate_library(quorate_address_range SOURCES address_range.cpp DEPS quorate_base)
add_subdirectory(stages)
quorate_library(quorate_net
    SOURCES connect_limiter.cpp connection.cpp connection_output.cpp connection_set.cpp event_loop.cpp
            guest_loops.cpp input_linger.cpp listener.cpp loop_pause.cpp
    DEPS quorate_base quorate_net_stages
    PRIVATE_DEPS PkgConfig::LIBUV fmt::fmt)
