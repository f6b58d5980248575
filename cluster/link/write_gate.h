// Limits how often a node writes to its peers in one class of traffic.
//
// Every thread writes to every peer at the end of its iteration. Without a limit, the number of
// messages would grow with threads and peers while the batches shrink. The gate allows one write to
// each peer per interval, on average. A node that writes less never waits. One that has paused may
// write kBurstIntervals times as much, so that the steps of a lone message pass at once. No write
// waits for longer than one interval.
//
// Pure. Thread: one at a time; time is an argument. Owner: the LinkCore. Errors: none.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace quorate::link {

struct WritePace {
    // The automatic interval allows 10,000 writes a second, whatever the number of peers.
    static constexpr std::chrono::microseconds kPerPeer{100};

    std::chrono::nanoseconds interval{0};       // zero: automatic, kPerPeer for each peer
    std::chrono::nanoseconds automatic_max{0};  // caps the automatic interval; zero: no waiting

    [[nodiscard]] std::chrono::nanoseconds interval_for(std::size_t peers) const {
        if (interval.count() > 0) return interval;
        return std::min<std::chrono::nanoseconds>(kPerPeer * peers, automatic_max);
    }
};

class WriteGate {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr int kBurstIntervals = 8;

    // Writes may begin from this time on.
    [[nodiscard]] Time opens_at() const { return opens_at_; }

    // Counts writes that begin now. Requires: `peers` is above zero.
    void charge(Time now, std::size_t writes, std::size_t peers, const WritePace& pace) {
        const Time interval = pace.interval_for(peers);
        const Time cost = interval * static_cast<int64_t>(writes) / static_cast<int64_t>(peers);
        opens_at_ = std::max(opens_at_, now - kBurstIntervals * interval) + cost;
        opens_at_ = std::min(opens_at_, now + interval);
    }

  private:
    Time opens_at_ = Time::min();
};

}  // namespace quorate::link
