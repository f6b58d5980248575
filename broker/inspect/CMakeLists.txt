quorate_library(quorate_inspect
    SOURCES certificates.cpp client_reader.cpp connector_reader.cpp connector_tester.cpp
            browse_reply.cpp connector_browser.cpp
            client_finder.cpp client_history_reader.cpp delivery_reader.cpp session_fields.cpp
            dead_letter_reader.cpp flow_fields.cpp inspector.cpp inspector_upkeep.cpp
            loop_visit.cpp node_report.cpp own_facts.cpp rules_trial.cpp shard_reader.cpp
            topic_searcher.cpp tree_reader.cpp
            message_fields.cpp queue_page.cpp queue_reader.cpp
            node_monitor.cpp offline_queues.cpp top_reader.cpp traffic_fields.cpp history_answers.cpp
    DEPS quorate_connector_runtime quorate_frontend quorate_admin
    PRIVATE_DEPS fmt::fmt quorate_pem quorate_wire quorate_yaml OpenSSL::SSL)
