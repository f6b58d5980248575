target_sources(broker_net PRIVATE
    address.cpp connect_limiter.cpp connection.cpp connection_output.cpp connection_set.cpp
    guest_loops.cpp input_buffer.cpp input_linger.cpp listener.cpp loop_pause.cpp
    output_buffer.cpp shortage_judge.cpp)
target_sources(quorate_config PRIVATE address_range.cpp trusted_proxies.cpp)
target_sources(broker_event_loop PRIVATE event_loop.cpp)
add_subdirectory(stages)
