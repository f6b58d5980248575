# quoratectl: the administration tool. All but main() is a library, for the unit tests.
quorate_library(quorate_ctl
    SOURCES admin_client.cpp broker_stream.cpp certificates.cpp checks.cpp command.cpp command_line.cpp
            browse_output.cpp contexts.cpp durations.cpp files.cpp history_output.cpp history_pages.cpp
            json_path.cpp manual.cpp output.cpp programs.cpp
            progress.cpp replies.cpp shards.cpp text.cpp traffic_rows.cpp waiting.cpp
            commands/acl.cpp commands/api.cpp commands/audit.cpp commands/backup.cpp
            commands/cert.cpp commands/check.cpp commands/client.cpp commands/cluster.cpp
            commands/config.cpp commands/connector.cpp commands/dead_letters.cpp
            commands/context.cpp commands/debug.cpp commands/history.cpp commands/listener.cpp
            commands/metrics.cpp commands/node.cpp
            commands/overview.cpp commands/publish.cpp commands/queue.cpp
            commands/raft.cpp commands/retained.cpp commands/session.cpp commands/token.cpp
            commands/topic.cpp commands/topic_tree.cpp commands/trace.cpp commands/user.cpp
            commands/topic_messages.cpp salvage_report.cpp
    DEPS quorate_base quorate_audit_chain quorate_backup_file quorate_mqtt
         nlohmann_json::nlohmann_json
    PRIVATE_DEPS quorate_config quorate_pem quorate_wire fmt::fmt CLI11::CLI11 quorate_yaml
                 OpenSSL::SSL)
quorate_executable(quoratectl SOURCES main.cpp DEPS quorate_ctl fmt::fmt)
# gcc 12 sees overlapping copies in inlined std::string concatenation that are none (GCC bug 105651).
target_compile_options(quorate_ctl PUBLIC $<$<CXX_COMPILER_ID:GNU>:-Wno-restrict>)
