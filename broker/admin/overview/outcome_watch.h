// What clients get from this node, whatever the cause: whether they can log in, and whether their
// publishes take much longer than usual.
//
// Pure; time is an argument. Thread: one at a time. Owner: the NodeMonitor. Errors: none.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>

#include "broker/admin/overview/history_ring.h"

namespace quorate::broker {

struct Outcomes {
    uint64_t blocked_logins = 0;  // attempts since the last success; 0: too few to tell
    double slow_ack_ms = 0;       // the median; 0: it is as usual
    double usual_ack_ms = 0;      // 0: unknown
};

class OutcomeWatch {
  public:
    // Since the start.
    struct Totals {
        uint64_t attempts = 0;  // also those that are not answered yet
        uint64_t accepted = 0;
        uint64_t unserved = 0;  // refused for no fault of the client
        AckBuckets acks{};
        uint64_t connected = 0;  // now
    };

    // About once a second.
    void record(std::chrono::nanoseconds now, const Totals& totals);
    [[nodiscard]] const Outcomes& outcomes() const { return outcomes_; }

  private:
    struct Reading {
        std::chrono::nanoseconds at{};
        Totals totals;
    };

    void judge_logins(const Reading& now);
    void judge_acks(const Reading& now);

    std::deque<Reading> since_login_{Reading()};
    Reading interval_began_;
    std::chrono::nanoseconds fast_at_{};  // or idle
    Outcomes outcomes_;
};

}  // namespace quorate::broker
