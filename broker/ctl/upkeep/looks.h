// Verbs that look into nodes, or make one view of several answers.
//
// Thread: main. Errors: a Refusal; Partial when a node did not answer. Who follows goes on while
// nobody answers. Bounded: a million topics.
#pragma once

#include "broker/ctl/admin_client.h"

namespace quorate::ctl {

// `node logs` and `audit tail`
[[nodiscard]] Answer<ExitCode> tail_log(AdminClient& client, const Request& request);
// `events watch`
[[nodiscard]] Answer<ExitCode> watch_events(AdminClient& client, const Request& request);
// `metrics show`
[[nodiscard]] Answer<ExitCode> show_metrics(AdminClient& client, const Request& request);
// `debug profile`
[[nodiscard]] Answer<ExitCode> profile(AdminClient& client, const Request& request);
// `debug dump`
[[nodiscard]] Answer<ExitCode> dump(AdminClient& client, const Request& request);
// `topic list`
[[nodiscard]] Answer<ExitCode> list_topics(AdminClient& client, const Request& request);
// `cluster members`
[[nodiscard]] Answer<ExitCode> list_members(AdminClient& client, const Request& request);
// `listener show`
[[nodiscard]] Answer<ExitCode> show_listener(AdminClient& client, const Request& request);
// `tls expiry`
[[nodiscard]] Answer<ExitCode> show_expiry(AdminClient& client, const Request& request);

}  // namespace quorate::ctl
