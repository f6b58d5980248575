# status.html is compiled in, so that the server is one file.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS status.html)
file(READ status.html QUORATE_STATUS_HTML)
configure_file(status_html.cpp.in status_html.cpp @ONLY)

quorate_library(quorate_admin
    SOURCES admin_access.cpp admin_answers.cpp admin_gate.cpp admin_server.cpp client_views.cpp metrics_text.cpp node_asker.cpp node_views.cpp
            services/hash_samples.cpp services/leader_moves.cpp services/node_service.cpp
            services/call_meter.cpp services/gathering.cpp services/health_service.cpp services/upkeep_service.cpp
            clients/client_search.cpp clients/client_selection.cpp clients/delivery_verdict.cpp
            clients/near_miss.cpp clients/node_survey.cpp clients/ranked_page.cpp
            services/client_service.cpp
            connector_views.cpp services/connector_service.cpp services/dead_letter_calls.cpp
            services/change_wait.cpp services/shard_leaders.cpp services/spread_queues.cpp
            services/shard_service.cpp rules_impact.cpp status_page.cpp topic_views.cpp
            tree/level.cpp tree/live_topics.cpp tree/topic_tree.cpp tree/topic_watch.cpp
            services/message_service.cpp services/retained_sweep.cpp tree/search.cpp
            tree/tree_asker.cpp tree/values.cpp services/queue_browser.cpp
            overview/certificate_problems.cpp overview/top_lists.cpp
            overview/cluster_overview.cpp overview/history_ring.cpp overview/merged_history.cpp
            overview/node_problems.cpp overview/problems.cpp services/overview_service.cpp
            histories/history_source.cpp histories/recorded_message.cpp histories/replay_step.cpp
            services/browse_calls.cpp services/connector_choice.cpp
            services/connector_trial.cpp services/history_service.cpp
            "${CMAKE_CURRENT_BINARY_DIR}/status_html.cpp"
    DEPS quorate_metrics quorate_runtime quorate_link quorate_auth quorate_base
    PRIVATE_DEPS fmt::fmt prometheus-cpp::core nlohmann_json::nlohmann_json
                 quorate_pem quorate_mqtt quorate_sparkplug_payload quorate_wire OpenSSL::Crypto
                 quorate_tracing quorate_history)
