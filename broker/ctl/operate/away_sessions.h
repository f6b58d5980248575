// `session delete --away-for`: lists the sessions that have been away for a time, and deletes them
// one by one. Each shard checks again, so a client that returns meanwhile keeps its session.
//
// Thread: main. Errors: Partial when a shard could not be listed. Any other failure ends the run,
// after what was done until then has been shown.
#pragma once

#include <optional>

#include "broker/ctl/admin_client.h"

namespace quorate::v1 {
class ListRequest;
class SessionListReply;
}  // namespace quorate::v1

namespace quorate::ctl {

// An older server ignores the time away and lists all sessions: that is a Conflict.
[[nodiscard]] std::optional<Refusal> check_time_away(const v1::ListRequest& asked,
                                                     const v1::SessionListReply& page);

[[nodiscard]] Answer<ExitCode> delete_away_sessions(AdminClient& client, const Request& request,
                                                    v1::ListRequest asked);

}  // namespace quorate::ctl
