// Verbs that change running nodes, or prepare a change: options, listeners, tokens, restarts.
//
// Thread: main. Errors: a Refusal; Partial when a node did not answer.
#pragma once

#include "broker/ctl/admin_client.h"

namespace quorate::ctl {

// `config set`, `unset` and `apply`; `limits set`; `node loglevel`
[[nodiscard]] Answer<ExitCode> set_options(AdminClient& client, const Request& request);
// `node config` and `config export`
[[nodiscard]] Answer<ExitCode> show_options(AdminClient& client, const Request& request);
// `listener enable` and `disable`
[[nodiscard]] Answer<ExitCode> switch_listener(AdminClient& client, const Request& request);
// `token issue`, `revoke` and `list`
[[nodiscard]] Answer<ExitCode> answer_tokens(AdminClient& client, const Request& request);
// `raft snapshot`
[[nodiscard]] Answer<ExitCode> make_snapshot(AdminClient& client, const Request& request);
// `node restart-safe`
[[nodiscard]] Answer<ExitCode> check_restart(AdminClient& client, const Request& request);
// `node add`
[[nodiscard]] Answer<ExitCode> add_node(AdminClient& client, const Request& request);

}  // namespace quorate::ctl
