// `publish` and `subscribe`: a client of MQTT 5 whose session ends with it. It goes through a
// listener, not through the administration service, so it tries what clients meet and has no rights
// but those of its user (G9).
//
// Thread: main. Errors: a Refusal with the broker's Reason Code. Bounded: one packet at a time.
#pragma once

#include "broker/ctl/admin_client.h"
#include "broker/ctl/checks.h"
#include "broker/ctl/request.h"

namespace quorate::ctl {

// Requires: Publish or Subscribe.
[[nodiscard]] Answer<ExitCode> act_as_client(const Request& request);
// Subscribes, publishes, and times its own message.
[[nodiscard]] CheckResult check_latency(Request request);

}  // namespace quorate::ctl
