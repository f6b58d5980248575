quorate_library(quorate_app
    SOURCES access/access_file.cpp access/access_question.cpp access/will_rights.cpp auth_failures.cpp broker.cpp broker_access.cpp broker_audit.cpp broker_auth.cpp
            broker_content.cpp broker_control.cpp client.cpp control_groups.cpp desks/access_desk.cpp desks/client_rates.cpp
            desks/local_subscriptions.cpp desks/memory_queues.cpp desks/publish_desk.cpp desks/publish_pacer.cpp desks/replay_schedule.cpp desks/shared_budgets.cpp
            desks/order_desk.cpp
            desks/retained_desk.cpp desks/route_cache.cpp desks/session_deliveries.cpp desks/session_desk.cpp
            desks/subscription_desk.cpp desks/subscription_rights.cpp front_end.cpp front_end_access.cpp
            broker_metrics.cpp figures/families.cpp figures/node_figures.cpp
            front_end_auth.cpp front_end_limits.cpp front_end_metrics.cpp front_end_tracing.cpp http_server.cpp
            inspect/client_reader.cpp inspect/inspector.cpp inspect/loop_visit.cpp inspect/node_report.cpp inspect/patterns.cpp
            inspect/flow_fields.cpp inspect/inspector_upkeep.cpp access/cluster_tokens.cpp
            inspect/certificates.cpp inspect/own_facts.cpp inspect/rules_trial.cpp inspect/shard_reader.cpp inspect/trace_hub.cpp memory_watch.cpp
            access/cluster_bans.cpp broker_orders.cpp broker_queues.cpp limit_events.cpp retained_watch.cpp server.cpp settings.cpp settings_auth.cpp settings_checks.cpp sys_topics.cpp
            watchdog.cpp
    DEPS quorate_router quorate_access quorate_audit quorate_auth quorate_content quorate_queues quorate_hook quorate_tracing quorate_net quorate_channel quorate_config quorate_admin
         quorate_base
    PRIVATE_DEPS fmt::fmt quorate_wire OpenSSL::SSL)

# The revision is that of the last configuration, which a commit renews.
find_package(Git QUIET)
set(revision unknown)
if(GIT_FOUND)
    execute_process(COMMAND "${GIT_EXECUTABLE}" describe --always --dirty --tags
                    WORKING_DIRECTORY "${CMAKE_SOURCE_DIR}" OUTPUT_VARIABLE described
                    OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
    if(described)
        set(revision "${described}")
    endif()
    if(EXISTS "${CMAKE_SOURCE_DIR}/.git/logs/HEAD")
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS
                     "${CMAKE_SOURCE_DIR}/.git/logs/HEAD")
    endif()
endif()
set_source_files_properties(server.cpp PROPERTIES
                            COMPILE_DEFINITIONS "QUORATE_REVISION=\"${revision}\"")

quorate_executable(quorate SOURCES main.cpp DEPS quorate_app quorate_jemalloc)
