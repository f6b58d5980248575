// Logs what a limit did to a client, with the option that sets the limit (through
// LoopContext::log_limit()), and logs why a connection ends.
//
// A line names the client by its ID, or by its address while it has none.
//
// Thread: the client's event loop. Errors: none.
#pragma once

#include <string_view>

#include "broker/mqtt/host.h"
#include "proto/base/log.h"
#include "proto/base/metrics.h"

namespace quorate::broker {

class Client;
class LoopContext;
struct ConnectionEnd;

// This text goes to the client, and is also the cause of a connection's end.
inline constexpr const char* kDiskIsFull = "the server's disk is full";
// These two texts appear in traces.
inline constexpr const char* kNoQuorumInTime =
    "no quorum answered in time; the message may still be delivered";
inline constexpr const char* kReservedTopic = "only the broker may publish to this topic";

void log_limit_on(LoopContext& loop, Client& client, LogMessage message, std::string_view option);

// Logs why the connection ends.
void log_end(LoopContext& loop, Client& client, const ConnectionEnd& end);
// Logs the limit behind a Connection::close_detail(). Returns false if no option caused the end.
[[nodiscard]] bool log_limit_end(LoopContext& loop, Client& client, std::string_view detail);
// Logs that a PUBLISH waits for a rate or for memory. If `ends` is true, a client above its own
// rate is logged as disconnected instead.
void log_throttled(LoopContext& loop, Client& client, LimitLabel limit, bool ends);
// Logs that a PUBLISH is refused because no quorum answered.
void log_unanswered(LoopContext& loop, Client& client);
// Logs that a shard has refused a PUBLISH with 0x97. The shard's answer does not say why.
void log_storage_refusal(LoopContext& loop, Client& client, bool retained);
// Logs that a filter of a SUBSCRIBE is refused for its form.
void log_filter_refused(LoopContext& loop, Client& client, std::string_view filter);

}  // namespace quorate::broker
