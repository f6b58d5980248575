// Asks a cluster for what `check connection`, `leader`, `quorum` and `replicas` judge.
//
// Thread: main, which it blocks. Errors: none; without an answer the result is Unknown, and
// Critical for the connection.
#pragma once

#include "broker/ctl/admin_client.h"
#include "broker/ctl/checks.h"

namespace quorate::ctl {

// With `request.wait`: the first result that is Ok, or the last one before the timeout.
[[nodiscard]] CheckResult check_cluster(AdminClient& client, const Request& request);

}  // namespace quorate::ctl
