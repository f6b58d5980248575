# quoratectl: the administration tool. All but main() is a library, for the unit tests.
quorate_library(quorate_ctl DEPS quorate_config quorate_wire)
quorate_executable(quoratectl SOURCES main.cpp DEPS quorate_ctl)
# Not for the server: the linker may pick any library's copy of an inline function.
quorate_optimize(g quorate_ctl quoratectl)
target_sources(quorate_ctl PRIVATE
    admin_client.cpp broker_stream.cpp browse_output.cpp certificates.cpp checks.cpp
    cluster_files.cpp command.cpp command_line.cpp commands/acl.cpp commands/api.cpp
    commands/audit.cpp commands/backup.cpp commands/cert.cpp commands/check.cpp commands/client.cpp
    commands/cluster.cpp commands/cluster_init.cpp commands/config.cpp commands/connector.cpp
    commands/context.cpp commands/dead_letters.cpp commands/debug.cpp commands/history.cpp
    commands/listener.cpp commands/metrics.cpp commands/node.cpp commands/overview.cpp
    commands/publish.cpp commands/queue.cpp commands/raft.cpp commands/retained.cpp
    commands/session.cpp commands/token.cpp commands/topic.cpp commands/topic_messages.cpp
    commands/topic_tree.cpp commands/trace.cpp commands/user.cpp contexts.cpp durations.cpp
    files.cpp history_output.cpp history_pages.cpp json_path.cpp manual.cpp output.cpp programs.cpp
    progress.cpp replies.cpp salvage_report.cpp shards.cpp text.cpp traffic_rows.cpp waiting.cpp
    commands/apply.cpp commands/rebalance.cpp local_nodes.cpp acl_context.cpp rights_output.cpp
    definitions/acl_lists.cpp definitions/apply_directory.cpp definitions/connectors.cpp
    definitions/desired_state.cpp definitions/key_flags.cpp definitions/keys.cpp
    definitions/plan.cpp definitions/queues.cpp definitions/tenants.cpp definitions/users.cpp
    user_removal.cpp commands/tenant.cpp tenant_scope.cpp commands/waiting.cpp commands/upgrade.cpp
    upgrade_checks.cpp selection.cpp commands/queue_repair.cpp)
