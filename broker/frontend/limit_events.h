// Which option stands behind what a limit did to a client, for LoopContext::log_limit(), and the
// log line for the end of a connection.
//
// A client is named by its id, or by its address while it has none.
//
// Thread: the client's loop. Errors: none.
#pragma once

#include <string_view>

#include "broker/mqtt/host.h"
#include "proto/base/log.h"
#include "proto/base/metrics.h"

namespace quorate::broker {

class Client;
class LoopContext;
struct ConnectionEnd;

// For the client, and as the cause of a connection's end.
inline constexpr const char* kDiskIsFull = "the server's disk is full";
// For traces:
inline constexpr const char* kNoQuorumInTime =
    "no quorum answered in time; the message may still be delivered";
inline constexpr const char* kReservedTopic = "only the broker may publish to this topic";

void log_limit_on(LoopContext& loop, Client& client, LogMessage message, std::string_view option);

// Logs why the connection ends.
void log_end(LoopContext& loop, Client& client, const ConnectionEnd& end);
// For Connection::close_detail(). False, and nothing is logged, when no option decided that.
[[nodiscard]] bool log_limit_end(LoopContext& loop, Client& client, std::string_view detail);
// A PUBLISH waits for a rate or for memory. `ends`: a client above its own rate is disconnected.
void log_throttled(LoopContext& loop, Client& client, LimitLabel limit, bool ends);
// A PUBLISH is refused because no quorum answered.
void log_unanswered(LoopContext& loop, Client& client);
// A PUBLISH is refused with 0x97 by a shard, whose answer does not say why.
void log_storage_refusal(LoopContext& loop, Client& client, bool retained);
// A filter of a SUBSCRIBE is refused for its form.
void log_filter_refused(LoopContext& loop, Client& client, std::string_view filter);

}  // namespace quorate::broker
