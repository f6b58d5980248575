# status.html is compiled in, so that the server is one file.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS status.html)
file(READ status.html QUORATE_STATUS_HTML)
configure_file(status_html.cpp.in status_html.cpp @ONLY)

target_sources(broker_admin PRIVATE
    admin_access.cpp admin_answers.cpp admin_gate.cpp admin_server.cpp client_views.cpp
    clients/client_search.cpp clients/client_selection.cpp clients/delivery_verdict.cpp
    clients/near_miss.cpp clients/ranked_page.cpp connector_views.cpp
    histories/history_source.cpp histories/recorded_message.cpp histories/replay_step.cpp
    method_table.cpp metrics_text.cpp node_asker.cpp
    owner_survey.cpp node_views.cpp overview/certificate_problems.cpp
    overview/cluster_overview.cpp overview/history_ring.cpp overview/merged_history.cpp
    overview/node_problems.cpp overview/outcome_watch.cpp overview/usage.cpp
    overview/problems.cpp overview/top_lists.cpp rebalance/rebalance_plan.cpp
    rebalance/rebalancer.cpp rules_impact.cpp rules_write.cpp tenant_marks.cpp
    services/acl_calls.cpp services/user_calls.cpp services/browse_calls.cpp services/call_meter.cpp
    services/call_queue.cpp services/change_wait.cpp apply/ownership.cpp apply/stage_builder.cpp
    apply/switch_call.cpp services/apply_service.cpp services/connector_wait.cpp
    services/client_service.cpp services/connector_choice.cpp services/connector_service.cpp
    services/connector_trial.cpp services/dead_letter_calls.cpp shard_walk.cpp
    services/hash_samples.cpp services/health_service.cpp services/history_service.cpp
    services/leader_moves.cpp services/message_service.cpp services/node_service.cpp
    services/overview_service.cpp services/queue_browser.cpp services/retained_sweep.cpp
    services/shard_service.cpp services/spread_queues.cpp status_page.cpp topic_views.cpp
    tree/level.cpp tree/live_topics.cpp tree/search.cpp tree/topic_tree.cpp tree/topic_watch.cpp
    tree/tree_query.cpp tree/values.cpp "${CMAKE_CURRENT_BINARY_DIR}/status_html.cpp")
target_sources(broker_admin PRIVATE
    admin_call.cpp admin_socket.cpp admin_target.cpp call_description.cpp local_peer.cpp)
target_sources(broker_server PRIVATE services/shard_leaders.cpp services/upkeep_service.cpp)
target_sources(broker_admin PRIVATE
    apply/tenant_stage.cpp services/tenant_service.cpp tenants/tenant_remover.cpp
    tenants/tenant_admission.cpp tenants/tenant_leftovers.cpp
    tenants/tenant_sweep.cpp tenants/tenant_views.cpp
    overview/backlog_problems.cpp overview/fill_forecast.cpp
    overview/tenant_problems.cpp overview/waiting_problems.cpp
    apply/queue_stage.cpp queues/group_purge.cpp queues/queue_removal.cpp queues/queue_views.cpp
    queues/message_selection.cpp services/queue_service.cpp)
