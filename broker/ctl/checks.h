// What `quoratectl check` judges: an answer of the cluster against two bounds.
//
// Pure. Thread: any. Errors: none; what is not known is Unknown. Spec: operations §2 (check).
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/ctl/admin_client.h"

namespace quorate::ctl {

// Exit codes that Nagios and the like expect of a check.
enum class CheckStatus : uint8_t { Ok = 0, Warning = 1, Critical = 2, Unknown = 3 };

[[nodiscard]] const char* to_string(CheckStatus status);

struct CheckResult {
    CheckStatus status = CheckStatus::Unknown;
    std::string text;
    std::optional<double> value;  // that was judged
};

struct Bounds {
    double warn = 0;
    double critical = 0;
};
// What the command line says, or what suits the check.
[[nodiscard]] Bounds bounds_of(const Request& request, Bounds normal);

// Bad from the bounds on.
[[nodiscard]] CheckStatus judged(double value, Bounds bounds);
// A node answered after so long.
[[nodiscard]] CheckResult check_connection(std::chrono::milliseconds took, Bounds bounds);
// Bad from so many groups without a leader on.
[[nodiscard]] CheckResult check_leader(const GroupList& groups, Bounds bounds);
// How many more nodes may fail, whichever they are, until some group has no majority that runs. Bad
// when these are fewer; below 0 a group stands still now. Also names the zones whose loss
// would cost a quorum, which is a warning if there are three or more zones and `warn` is above 0.
[[nodiscard]] CheckResult check_quorum(const GroupList& groups, const NodeList& nodes,
                                       Bounds bounds);
// Bad from so many groups on that have fewer working voters than they should; critical when a
// member is not running. `working`: the replicas that report being a leader or a follower, as group
// id and node.
[[nodiscard]] CheckResult check_replicas(const GroupList& groups, const NodeList& nodes,
                                         const std::set<std::pair<uint32_t, uint32_t>>& working,
                                         Bounds bounds);
// The groups with node 0 in place of each voter whose replica has stopped, as group id and node.
[[nodiscard]] GroupList without_stopped(GroupList groups,
                                        const std::set<std::pair<uint32_t, uint32_t>>& stopped);
// Adds the members that are not running to the text. A stale view is named too, and is never Ok.
[[nodiscard]] CheckResult with_evidence(CheckResult result, const NodeList& nodes);
// One line for people, as monitoring systems take it.
[[nodiscard]] std::string shown(const CheckResult& result, const Output& form);

}  // namespace quorate::ctl
