// What counts as a large message in a cluster, and the steps at which one needs memory.
#pragma once

#include <cstddef>
#include <cstdint>

namespace quorate::cluster {

// A packet up to this size fits one item of a link. Larger ones cross it in fragments.
inline constexpr std::size_t kUnfragmentedPacketMax = std::size_t{3} << 20U;
// How many copies of a message a node may hold on its way from a publisher to a durable subscriber.
inline constexpr uint64_t kLargeMessageCopies = 16;

enum class LargeUse : uint8_t {
    Publish,   // a loop takes the message from a client; if refused, the client waits
    Delivery,  // a leader reads it from a queue; if refused, the session waits
    Output,    // a loop writes it to a clean session; if refused, that connection is closed
    Parcel,    // it arrives from a node; if refused, it is skipped and sent again
    Append,    // it arrives in a Raft entry; if refused, it is skipped and sent again
};
inline constexpr std::size_t kLargeUses = 5;

}  // namespace quorate::cluster
