// What traced clients do, a line an event, until the time is over or somebody interrupts it.
//
// Thread: main. Errors: an exit code; why is said on standard error, and so are nodes that do not
// answer and events that had no room.
#pragma once

#include "broker/ctl/admin_client.h"
#include "broker/ctl/request.h"

namespace quorate::ctl {

// Requires: the verb TraceTail.
[[nodiscard]] ExitCode tail_trace(AdminClient& client, const Request& request);
// `trace start` and `trace stop`.
[[nodiscard]] Answer<ExitCode> record_trace(AdminClient& client, const Request& request);

}  // namespace quorate::ctl
