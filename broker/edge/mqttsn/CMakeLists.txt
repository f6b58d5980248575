target_sources(broker_edge PRIVATE
    codec.cpp completed_requests.cpp gateway.cpp handshake.cpp ignore_watch.cpp inbound.cpp
    kept_associations.cpp link.cpp notes.cpp outbound.cpp peer_transport.cpp qos_minus_one.cpp
    settings.cpp sleeper_table.cpp topic_table.cpp translator.cpp will_updates.cpp)
