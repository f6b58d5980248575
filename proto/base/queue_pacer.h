// Decides how long a publisher waits for its acknowledgement while a subscriber's queue is long.
//
// A queue paces above its threshold: half its limit, or the length it had when the node's queues
// reached half a budget. A queue that was longer when the pacer first saw it paces only above the
// shortest length it has had since, so a client that returns to a backlog slows nobody unless the
// backlog grows. The hold is the time that the subscriber needs for the excess at its recent rate.
// A subscriber that makes no progress does not pace.
//
// Pure. Thread: its owner's. Time is in milliseconds from any origin. Spec: G11.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "proto/base/publisher_shares.h"

namespace quorate {

struct QueueSize {
    uint64_t messages = 0;
    uint64_t bytes = 0;
};

class QueuePacer {
  public:
    static constexpr std::chrono::milliseconds kProgressTimeout{5'000};

    struct Sample {
        QueueSize size;
        QueueSize limit;
        uint64_t consumed = 0;         // messages that the subscriber has acknowledged; only rises
        bool budget_pressure = false;  // the node's connected queues use half a budget
    };
    // What the threshold in force comes from.
    enum class Cause : uint8_t { Messages, Bytes, Budget };

    void observe(std::chrono::milliseconds now, const Sample& sample);

    // The rest is as of the last observe().
    [[nodiscard]] bool above_threshold() const { return excess_ > 0; }
    [[nodiscard]] bool pacing() const;
    [[nodiscard]] Cause cause() const { return cause_; }
    // At most `delay_max`, which must be below 65.5 s. 0: no hold.
    [[nodiscard]] uint16_t hold_ms(std::chrono::milliseconds delay_max) const;

    struct Arrival {
        uint64_t publisher = 0;
        uint64_t bytes = 0;
    };
    // Counts a message that the queue has taken. True: its publisher is one of those who fill the
    // queue, and the hold applies to it.
    [[nodiscard]] bool charge(const Arrival& arrival);

  private:
    void measure_rate(std::chrono::milliseconds now, uint64_t consumed);

    std::optional<QueueSize> shortest_;
    std::optional<QueueSize> at_pressure_;
    uint64_t excess_ = 0;  // messages
    Cause cause_ = Cause::Messages;
    QueueSize size_;
    PublisherShares shares_;  // in messages for Cause::Messages, else in bytes

    // The rate is taken from `older_` to the last sample: between one and two periods.
    struct Point {
        std::chrono::milliseconds at{0};
        uint64_t consumed = 0;
    };
    Point older_;
    Point newer_;
    Point last_;
    std::optional<std::chrono::milliseconds> progress_at_;
};

}  // namespace quorate
