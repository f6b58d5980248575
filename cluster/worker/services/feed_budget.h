// Limits how much the shards of one worker read from queues and send in one iteration.
//
// Each connection grants room for its own output. This class bounds the sum: per iteration, because
// other work waits for its end, and by what the receiving loop or link has not taken yet. A flood
// of QoS 0 can keep either congested indefinitely, so a few megabytes a second pass anyway (G11).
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

    // Returns false if nothing may be sent to the connection. Try again in a later iteration.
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
    // Returns true if admit() has refused. The next iteration should then begin with another shard,
    // for fairness.
    [[nodiscard]] bool end_turn() {
        spent_ = 0;
        congested_ = false;
        return std::exchange(refused_, false);
    }

  private:
    // These define the token bucket for congested destinations.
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
    bool congested_ = false;  // set if the connection that was admitted last is congested
    uint64_t spent_ = 0;
    bool refused_ = false;
};

}  // namespace quorate::cluster
