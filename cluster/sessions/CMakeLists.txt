target_sources(cluster_state PRIVATE
    client_facts.cpp dead_letters.cpp delayed_messages.cpp message_store.cpp device_commands.cpp
    job.cpp outbox.cpp outbox_source.cpp packet_ids.cpp prefix_hash.cpp
    queue.cpp repeat_filter.cpp replay_holds.cpp session.cpp session_index.cpp session_table.cpp
    shared_dispatcher.cpp shared_groups.cpp subscription_index.cpp timeline_table.cpp
    session_grants.cpp suspended_messages.cpp suspensions.cpp)
