// The leader's side of a shard's MessageClock: decides when to set it, and to what.
//
// Pure. Thread: the shard's worker. Owner: the ShardRunner. Errors: none. Spec: G8.
#pragma once

#include <chrono>
#include <optional>

#include "cluster/shard/message_clock.h"

namespace quorate::cluster {

class DowntimeMeter {
  public:
    // A smaller difference is taken as clock drift, or as skew between nodes.
    static constexpr std::chrono::milliseconds kTolerance{1'000};
    static constexpr std::chrono::hours kDowntimeMax{30 * 24};

    struct Update {
        MessageClock clock;
        std::optional<std::chrono::milliseconds> ignored_gap{};  // set if a gap was implausible
    };

    // Returns the clock to commit, or nothing while the last update still holds. `now` has no
    // downtime yet. `first_term` is the shard's first term that this process has led or followed.
    [[nodiscard]] std::optional<Update> update(const MessageClock& stored, MessageClock now,
                                               Term first_term) {
        if (last_.term == now.term) {
            // A step of the wall clock must not count as downtime after the next stop.
            if (std::chrono::abs(last_.gap_to(now)) <= kTolerance) return std::nullopt;
            now.downtime_ms = last_.downtime_ms;
            last_ = now;
            return Update{now};
        }
        now.downtime_ms = stored.downtime_ms;
        Update next{now};
        // The gap is no downtime if this process saw the term of the stored clock. Terms restart
        // after a restore, so a stored term that is not below the present one was not seen.
        const bool kept_running = first_term <= stored.term && stored.term < now.term;
        if (stored.term != Term() && !kept_running) {
            const std::chrono::milliseconds gap = stored.gap_to(now);
            if (gap < -kTolerance || gap > kDowntimeMax) {
                next.ignored_gap = gap;
            } else if (gap > kTolerance) {
                next.clock.downtime_ms += static_cast<uint64_t>(gap.count());
            }
        }
        last_ = next.clock;
        return next;
    }

  private:
    MessageClock last_;
};

}  // namespace quorate::cluster
