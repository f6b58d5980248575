// Decides whether a connector's partition gets its messages in batches, one in each period.
//
// Whatever a connector does with a message costs messages between nodes and commits, and a batch
// shares them. But a client may be waiting for the result before it publishes again, as in a closed
// loop through a rule. So batches begin only after many messages whose publishers had all been
// silent for a while, and end with the first publisher that was not. A message that follows a pause
// of one period does not wait.
//
// Pure. Thread: the shard's worker; time is an argument. Owner: the SessionFeed. Errors: none.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>

#include "proto/base/ids.h"

namespace quorate::cluster {

class ConnectorBatcher {
  public:
    static constexpr std::chrono::milliseconds kPeriod{20};
    static constexpr std::chrono::milliseconds kSilence{500};
    static constexpr uint32_t kPatientMin = 64;

    // Records that a message of this publisher is sent to the connector.
    void sent(uint64_t publisher, ClusterTime now) {
        Seen& seen = seen_[publisher % seen_.size()];
        const bool hurried = seen.publisher == publisher && now < seen.silent_at;
        seen = {publisher, ClusterTime(now.value() + kSilence.count())};
        if (hurried) hurried_until_ = seen.silent_at;
        patient_ = hurried ? 0 : std::min(patient_ + 1, kPatientMin);
        next_batch_ = ClusterTime(now.value() + kPeriod.count());
    }
    [[nodiscard]] bool batches(ClusterTime now) const {
        return patient_ == kPatientMin && now >= hurried_until_;
    }
    [[nodiscard]] bool holds(ClusterTime now) const { return batches(now) && now < next_batch_; }
    [[nodiscard]] ClusterTime next_batch() const { return next_batch_; }

  private:
    struct Seen {
        uint64_t publisher = 0;
        ClusterTime silent_at;
    };

    // Slots may collide. A publisher that waits for answers returns long before it loses its slot.
    std::array<Seen, 256> seen_{};
    uint32_t patient_ = 0;  // consecutive messages whose publishers had been silent
    ClusterTime hurried_until_;
    ClusterTime next_batch_;
};

}  // namespace quorate::cluster
