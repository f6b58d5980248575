// The leader's side of a shard's MessageClock: decides when to set it, and to what.
//
// A leader whose process has just started lacks the time since the shard's last entry. It takes
// that from a voter that kept running, whose monotonic clock has measured it. Only without such a
// voter do wall clocks count, and then no gap that fewer than a majority of them show.
//
// Pure. Thread: the shard's worker. Owner: the ShardRunner. Errors: none. Spec: G8.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <vector>

#include "cluster/group/state_machine.h"
#include "cluster/mutants.h"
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
    struct Voters {
        std::size_t count = 1;                   // with this leader
        std::vector<raft::VoterClock> clocks{};  // of the others, as far as they have told them
    };

    // Returns the clock to commit, or nothing while the last update still holds. `now` has no
    // downtime yet. `first_term` is the shard's first term that this process has led or followed.
    // `voters` returns the Voters, and is called at most once in a term.
    template <typename GetVoters>
    [[nodiscard]] std::optional<Update> update(const MessageClock& stored, MessageClock now,
                                               Term first_term, const GetVoters& voters) {
        if (last_.term == now.term) {
            // A step of the wall clock must not count as downtime after the next stop.
            if (std::chrono::abs(last_.gap_to(now)) <= kTolerance) return std::nullopt;
            now.downtime_ms = last_.downtime_ms;
            last_ = now;
            return Update{now};
        }
        now.downtime_ms = stored.downtime_ms;
        Update next{now};
        if (stored.term != Term() && !kept_running(first_term, stored, now)) {
            const bool alone = mutated(RuleMutant::DowntimeJudgedAlone);
            const Gap gap = missed_time(stored, now, alone ? Voters() : voters());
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
    using Gap = std::chrono::milliseconds;

    // Whether a process saw the term of the stored clock. Terms restart after a restore, so a
    // stored term that is not below the present one was not seen.
    [[nodiscard]] static bool kept_running(Term first_term, const MessageClock& stored,
                                           const MessageClock& now) {
        return first_term != Term() && first_term <= stored.term && stored.term < now.term;
    }

    [[nodiscard]] static Gap missed_time(const MessageClock& stored, const MessageClock& now,
                                         const Voters& voters) {
        const Gap by_wall = majority_gap(stored, now, voters);
        std::optional<Gap> measured;
        for (const raft::VoterClock& voter : voters.clocks) {
            if (!kept_running(voter.first_term, stored, now)) continue;
            Gap ahead(static_cast<int64_t>(voter.message_ms - (now.at.value() + now.downtime_ms)));
            // It continues an earlier leader's clock. A later one may have lost time, and messages
            // that were accepted since would be early by that. So this is only an upper bound,
            // and if the wall clocks exceed it, nothing is known for certain.
            if (voter.clock_term != stored.term)
                ahead = by_wall - kTolerance > ahead ? Gap() : std::min(ahead, by_wall);
            measured = std::max(ahead, measured.value_or(Gap()));
        }
        return measured.value_or(by_wall);
    }

    // The longest gap that a majority of the wall clocks reach. If fewer are known, the shortest.
    [[nodiscard]] static Gap majority_gap(const MessageClock& stored, MessageClock now,
                                          const Voters& voters) {
        std::vector<Gap> gaps{stored.gap_to(now)};
        for (const raft::VoterClock& voter : voters.clocks) {
            now.wall_ms = voter.wall_ms;
            gaps.push_back(stored.gap_to(now));
        }
        std::ranges::sort(gaps, std::greater<>());
        return gaps[std::min(voters.count / 2, gaps.size() - 1)];
    }

    MessageClock last_;
};

}  // namespace quorate::cluster
