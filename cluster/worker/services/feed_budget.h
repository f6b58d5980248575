// How much the shards of one worker may still read from queues and put on its way in this turn.
//
// Each connection grants room for its own output. This bounds the sum: by the turn, which others
// wait for, and by what the receiving loop or link has not taken yet. A flood of QoS 0 can keep
// either congested for good, so a few megabytes a second pass anyway (G11).
//
// Thread: the worker's. Owner: WorkerServices. Errors: none. Spec: R-9.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "cluster/exchange/exchange.h"

namespace quorate::cluster {

class FeedBudget {
  public:
    // Without a clock nothing passes to a congested loop or link.
    FeedBudget(Outbound& outbound, const Clock* clock) : outbound_(outbound), clock_(clock) {}

    // After false the caller tries again in a later turn.
    [[nodiscard]] bool admit(const ConnectionRef& connection) {
        bool open = spent_ < outbound_.exchange().fan_out().turn_bytes;
        congested_ = open && outbound_.congested(connection);
        if (congested_) open = congested_ = has_tokens();
        refused_ = refused_ || !open;
        return open;
    }
    void spend(uint64_t bytes) {
        spent_ += bytes;
        if (congested_) paid_until_ += kPerByte * static_cast<int64_t>(bytes);
    }
    // True when somebody was refused: another shard should be the first in the next turn.
    [[nodiscard]] bool end_turn() {
        spent_ = 0;
        congested_ = false;
        return std::exchange(refused_, false);
    }

  private:
    // A token bucket.
    static constexpr std::chrono::nanoseconds kPerByte{250};
    static constexpr std::chrono::milliseconds kBurst{100};

    [[nodiscard]] bool has_tokens() {
        if (clock_ == nullptr) return false;
        const std::chrono::nanoseconds now = clock_->now();
        paid_until_ = std::max(paid_until_, now - kBurst);
        return paid_until_ < now;
    }

    Outbound& outbound_;
    const Clock* clock_;
    std::chrono::nanoseconds paid_until_{0};
    bool congested_ = false;  // the connection that was admitted last
    uint64_t spent_ = 0;
    bool refused_ = false;
};

}  // namespace quorate::cluster
