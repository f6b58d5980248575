// How often something may happen to each Client Identifier, over all loops: that it is taken over
// (limits.takeover_rate), that it connects (limits.flapping_rate). SharedBudgets
// keeps users and listeners in the same way.
//
// Two clients that fight for one identifier come to any loop, so the count is the node's. What a
// period allows may come at once; then one is allowed each period / count.
//
// Thread: any. A call holds the lock of its part for a look-up. Owner:
// NodeStatus. Errors: none. Bounded: 65,536 identifiers of late; beyond that a part of them is
// forgotten, and allowed anew.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <unordered_map>

namespace quorate::broker {

class ClientRates {
  public:
    using Time = std::chrono::nanoseconds;  // monotonic, the same origin for all threads

    // `client`: hash64 of the identifier. False when it has to wait; else it is counted.
    [[nodiscard]] bool take(uint64_t client, uint32_t count, Time period, Time now);
    // The same for what uses up `cost` of time: false while more than `ahead` is used up already.
    [[nodiscard]] bool spend(uint64_t client, Time cost, Time ahead, Time now);
    // What was spent was not used.
    void give_back(uint64_t client, Time cost);

  private:
    static constexpr std::size_t kParts = 16;
    static constexpr std::size_t kPartMax = 65'536 / kParts;

    struct Part {
        std::mutex mutex;
        std::unordered_map<uint64_t, Time> whole_at;  // when the allowance is whole again
    };
    std::array<Part, kParts> parts_;
};

}  // namespace quorate::broker
