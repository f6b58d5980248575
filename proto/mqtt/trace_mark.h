// How a message is followed through the cluster while an administrator traces it.
//
// Its first node sets low bits of MessageView::stamp, which every release passes on. Each thread
// that routes or queues such a message tells its own node (a Sighting), and whoever reads the trace
// adds up what the nodes were told. All is known when every destination has been reached.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/mqtt/cut_text.h"
#include "proto/mqtt/message.h"

namespace quorate::mqtt {

// Of a stamp. Each trace has one of these bits, which it may share with others.
inline constexpr uint64_t kTraceBits = 0xFF;

struct TraceMark {
    uint64_t packet = 0;  // the same on all nodes
    uint8_t traces = 0;   // the bits of those that follow it

    explicit operator bool() const { return traces != 0; }
};

[[nodiscard]] inline bool is_traced(const MessageView& message) {
    return (message.stamp & kTraceBits) != 0;
}
// The stamps of one publisher differ.
[[nodiscard]] inline TraceMark trace_mark(uint64_t stamp, uint64_t publisher) {
    return {stamp ^ publisher, static_cast<uint8_t>(stamp & kTraceBits)};
}
[[nodiscard]] inline TraceMark trace_mark(const MessageView& message) {
    return trace_mark(message.stamp, message.publisher);
}

// What became of a message for one subscriber.
enum class Fate : uint8_t { Queued, QueueFull, Offline, Denied, NoLocal, Dropped };

struct Sighting {
    static constexpr uint32_t kQueuedNamesMax = 10;
    static constexpr uint32_t kSkippedNamesMax = 5;
    static constexpr std::size_t kNameBytesMax = 128;

    struct Receiver {
        std::string name;  // a client ID, or "name/filter" of a shared group
        Fate fate = Fate::Queued;
        bool group = false;
    };

    TraceMark mark{};
    bool routed = false;        // this is its first match
    uint32_t reached = 0;       // 1 at a destination of an earlier match
    uint32_t destinations = 0;  // loops, nodes, shards and shared groups that it goes on to
    ReasonCode code = ReasonCode::Success;  // a failure: a limit stopped it, and nobody is told
    uint32_t queued = 0;
    uint32_t skipped = 0;
    std::vector<Receiver> receivers{};  // the first of each count

    void add(std::string_view name, Fate fate, bool group = false) {
        const bool named =
            fate == Fate::Queued ? ++queued <= kQueuedNamesMax : ++skipped <= kSkippedNamesMax;
        if (named) receivers.push_back({cut_text(name, kNameBytesMax), fate, group});
    }
};

// Thread: any.
class SightingSink {
  public:
    virtual ~SightingSink() = default;
    // False: no trace runs on this node.
    [[nodiscard]] virtual bool on() const = 0;
    // Before the message is passed to the destinations that it counts.
    virtual void report(const Sighting& sighting) = 0;
};

}  // namespace quorate::mqtt
