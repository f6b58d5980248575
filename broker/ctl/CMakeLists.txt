# quoratectl: the administration tool. All but main() is a library, for the unit tests.
quorate_library(quorate_ctl
    SOURCES acl.cpp admin_client.cpp audit/verify.cpp backup.cpp checks.cpp command_line.cpp contexts.cpp manual.cpp
            operate/broker_stream.cpp operate/messages.cpp operate/nodes.cpp operate/shards.cpp operate/verbs.cpp
            operate/verbs_upkeep.cpp upkeep/about.cpp upkeep/changes.cpp upkeep/json_path.cpp upkeep/looks.cpp
            upkeep/programs.cpp upkeep/replies.cpp
            cluster_checks.cpp durations.cpp operate/away_sessions.cpp operate/flow_rows.cpp
            output.cpp run.cpp users.cpp waiting.cpp watch/bundle.cpp watch/clients.cpp
            watch/settings.cpp watch/top.cpp watch/topics.cpp watch/tracing.cpp
    DEPS quorate_base quorate_audit_chain quorate_backup_file quorate_mqtt
    PRIVATE_DEPS quorate_wire fmt::fmt CLI11::CLI11 nlohmann_json::nlohmann_json
                 quorate_yaml OpenSSL::SSL)
quorate_executable(quoratectl SOURCES main.cpp DEPS quorate_ctl)
