target_sources(broker_server PRIVATE
    browse_reply.cpp certificates.cpp client_finder.cpp client_history_reader.cpp client_mover.cpp
    client_id_lookup.cpp client_reader.cpp
    connector_browser.cpp connector_reader.cpp connector_tester.cpp dead_letter_reader.cpp
    delivery_reader.cpp flow_fields.cpp history_answers.cpp inspector.cpp inspector_upkeep.cpp
    loop_visit.cpp message_fields.cpp node_monitor.cpp node_report.cpp offline_queues.cpp
    backlog_watch.cpp node_answers.cpp node_usage.cpp waiting_scan.cpp
    own_facts.cpp queue_page.cpp queue_reader.cpp rules_trial.cpp session_fields.cpp
    shard_reader.cpp top_reader.cpp topic_searcher.cpp traffic_fields.cpp tree_reader.cpp
    usage_exchange.cpp tenant_holdings.cpp tenant_messages.cpp
    waiting_reader.cpp)
