target_sources(broker_edge PRIVATE
    deadline_timer.cpp dtls_associations.cpp dtls_connection.cpp dtls_cookies.cpp dtls_record.cpp
    dtls_server.cpp udp_limits.cpp udp_listener.cpp udp_socket.cpp)
