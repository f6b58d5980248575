if(NOT QUORATE_QUIC)
    return()
endif()
target_sources(net_test_2 PRIVATE
    abort_guard_test.cpp data_streams_test.cpp handshake_test.cpp quic_rig.cpp send_buffer_test.cpp
    server_test.cpp)
