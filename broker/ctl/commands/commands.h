// One function per file of this folder, which adds that file's commands to the table; and the
// functions that a second noun or a test uses.
//
// Thread: main. Errors: a handler returns a Refusal, or Partial when a node did not answer.
#pragma once

#include "broker/ctl/checks.h"
#include "broker/ctl/command.h"
#include "broker/ctl/progress.h"
#include "broker/ctl/replies.h"
#include "broker/ctl/text.h"

namespace quorate::ctl {

void add_cluster_commands(CommandTable& table);
void add_cluster_init_command(CommandTable& table);
void add_rebalance_command(CommandTable& table);
void add_overview_commands(CommandTable& table);
void add_node_commands(CommandTable& table);
void add_raft_commands(CommandTable& table);
void add_client_commands(CommandTable& table);
void add_session_commands(CommandTable& table);
void add_queue_commands(CommandTable& table);
void add_topic_commands(CommandTable& table);
void add_topic_tree_command(CommandTable& table);
void add_topic_message_commands(CommandTable& table);
void add_retained_commands(CommandTable& table);
void add_connector_commands(CommandTable& table);
void add_dead_letter_commands(CommandTable& table);
void add_history_commands(CommandTable& table);
void add_trace_commands(CommandTable& table);
void add_metrics_commands(CommandTable& table);
void add_debug_commands(CommandTable& table);
void add_config_commands(CommandTable& table);
void add_listener_commands(CommandTable& table);
void add_cert_commands(CommandTable& table);
void add_tenant_commands(CommandTable& table);
void add_waiting_commands(CommandTable& table);
void add_queue_repair_commands(CommandTable& table);
void add_user_commands(CommandTable& table);
void add_acl_commands(CommandTable& table);
void add_apply_command(CommandTable& table);
void add_backup_commands(CommandTable& table);
void add_audit_commands(CommandTable& table);
void add_check_commands(CommandTable& table);
void add_upgrade_commands(CommandTable& table);
void add_context_commands(CommandTable& table);
void add_token_commands(CommandTable& table);
void add_api_commands(CommandTable& table);
void add_publish_commands(CommandTable& table);

// A handler that sends what `ask` makes of the request, and lists these columns of the reply.
template <typename Reply, typename Asked>
Handler listing(const char* method, Asked (*ask)(const Request&),
                const std::vector<std::string>& columns) {
    return [=](AdminClient& client, const Request& request) -> Answer<ExitCode> {
        Reply reply;
        Progress progress(request, "waiting for the nodes to answer");
        if (auto refusal = client.call({method, {}, {}, {}, &progress}, ask(request), reply))
            return *refusal;
        return tell_list(request, reply, columns);
    };
}

// `cluster status`
[[nodiscard]] std::string shown_status(const v1::ClusterStatusReply& cluster, const Output& form);
// `client ban` and `user ban`, and their `unban`
[[nodiscard]] Answer<ExitCode> change_ban(AdminClient& client, const Request& request);
// `queue purge --declared`
[[nodiscard]] Answer<ExitCode> purge_declared(AdminClient& client, const Request& request);
// `node logs` and `audit tail`
[[nodiscard]] Answer<ExitCode> tail_log(AdminClient& client, const Request& request);
// `trace tail` and `client watch`
[[nodiscard]] Answer<ExitCode> tail_trace(AdminClient& client, const Request& request);
// `config set`, `unset` and `apply`; `limits set`; `node loglevel`
[[nodiscard]] Answer<ExitCode> set_options(AdminClient& client, const Request& request);
// `config reload` and `tls reload`
[[nodiscard]] Answer<ExitCode> reload_nodes(AdminClient& client, const Request& request);
// `check latency` subscribes, publishes, and times its own message.
[[nodiscard]] CheckResult check_latency(Request request, Bounds bounds);
// Adds the flags of a command that connects as an MQTT client.
[[nodiscard]] std::vector<Flag> with_mqtt_flags(MqttRequest& to, std::vector<Flag> own);

struct SettingView {
    std::string option;
    std::string value;            // as in YAML
    std::vector<uint32_t> nodes;  // where it is so
};

// Of "option: value" lines by node; sorted by option. `differing`: only those that are not the same
// everywhere.
[[nodiscard]] std::vector<SettingView> settings_of(const std::map<uint32_t, std::string>& nodes,
                                                   bool differing);
// Names, addresses and paths, which differ between the nodes of a healthy cluster.
[[nodiscard]] bool is_per_node(std::string_view option);

}  // namespace quorate::ctl
