// Where a running connector reports its state and counts; status, metrics and the log follow.
//
// Thread: the connector's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace quorate::broker::connector {

enum class Counter : uint8_t {
    Sent,           // confirmed by the far side
    Received,       // from the far side, and accepted by the broker
    Filtered,       // by `where`, or by loop prevention
    DeadLettered,   // rejected or skipped, and its dead letter is committed
    Dropped,        // QoS 0 without room or a connection; what the broker refused for good
    Retries,        // failed attempts
    SessionsLost,   // the remote broker had lost the bridge's session
    UntypedValues,  // Sparkplug integers that give no number, because their sign is unknown
    Outputs,        // of a rule, committed; Sent counts their inputs
    Unreadable,     // messages in which something unreadable counted as null
    LateCycles,     // of a gateway that polls
    RemoteLost,     // confirmed by the far side, whose cursor has gone back since
};
inline constexpr std::size_t kCounters = 12;

// The points of a gateway, by their last reading.
struct PointCounts {
    uint32_t good = 0;
    uint32_t uncertain = 0;
    uint32_t bad = 0;
    uint32_t late = 0;  // of the first two
};

class Reporter {
  public:
    virtual ~Reporter() = default;

    virtual void count(Counter counter, uint64_t amount) = 0;
    // The far side works.
    virtual void connected() = 0;
    // It does not, and another attempt follows; counts as a retry. `cause` is for operators and
    // holds no secret. It may quote the far side: it is shortened and escaped where it is shown.
    virtual void failed(std::string_view cause) = 0;
    // A problem that does not stop the connector, such as a rejected message.
    virtual void warn(std::string_view cause) = 0;
    virtual void set_points(const PointCounts& /*points*/) {}
    // The node remembers where each of the far side's cursors was, also through a pause or a new
    // definition. A cursor that is found further back means that confirmed messages are lost.
    virtual void cursor_moved(std::string_view /*cursor*/, uint64_t /*first*/, uint64_t /*last*/) {}
    // An earlier holder had the numbers above `before`, through `last`, confirmed.
    virtual void cursor_noted(std::string_view /*cursor*/, uint64_t /*before*/, uint64_t /*last*/) {
    }
    virtual void cursor_found(std::string_view /*cursor*/, uint64_t /*number*/) {}
};

}  // namespace quorate::broker::connector
