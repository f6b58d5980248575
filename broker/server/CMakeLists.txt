target_sources(broker_server PRIVATE
    admin_jwt.cpp
    admin_target.cpp broker.cpp certificate_source.cpp certificate_watch.cpp connector_admin.cpp
    drainer.cpp event_warnings.cpp link_diagnosis.cpp listener_set.cpp loop_group.cpp
    memory_plan.cpp metrics_collector.cpp node_context.cpp node_health.cpp pid_file.cpp
    quorum_watch.cpp raft_summary.cpp reconfigurer.cpp salvage_command.cpp server.cpp settings.cpp
    settings_checks.cpp shortage_watch.cpp start_checks.cpp sys_publisher.cpp watchdog.cpp)
