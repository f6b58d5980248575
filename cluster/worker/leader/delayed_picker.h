// Chooses the delayed messages that leave next. Those for a full queue, and those of an account
// that a slow subscriber paces, wait in lines of their own and so delay no others. So do those that
// access rules deny for now.
//
// Nothing is stored: a new leader begins at the first message that is due.
//
// Thread: the shard's worker. Owner: the shard's runner. Errors: pick() returns Corrupt or Io, and
// goes on at the same message. Memory: 16 bytes for each message in a line. Spec: G20, R-19.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/shard/shard_state.h"
#include "cluster/worker/flow/source_holds.h"
#include "cluster/worker/services/will_judge.h"

namespace quorate::cluster {

class DelayedPicker {
  public:
    // `rights` may be null.
    explicit DelayedPicker(const SourceHolds& holds, const DelayJudge* rights = nullptr)
        : holds_(holds), rights_(rights) {}

    // No message of this Account::number_of() leaves before `until`.
    void pace(uint64_t account, ClusterTime until);
    // Returns when pick() may find something.
    [[nodiscard]] std::optional<ClusterTime> next(const ShardState& state) const;
    // Fills `out` with about `most` messages, if that many may leave.
    [[nodiscard]] Status pick(const ShardState& state, ClusterTime now, uint32_t most,
                              ReleaseDelayed& out);
    void clear();
    // Returns how many messages are due, but await their right.
    [[nodiscard]] uint64_t denied() const;

  private:
    // A hold without filters stands for the pacing of its account.
    struct Line {
        TopicHold takes;  // Later messages that this covers join the line, which keeps their order.
        TopicHold blocker;  // what the first message was last found to wait for
        std::deque<DelayedKey> keys;
    };

    // Returns nothing while a hold lasts.
    [[nodiscard]] std::optional<ClusterTime> free_at(const TopicHold& blocker) const;
    [[nodiscard]] std::optional<TopicHold> blocker_of(const mqtt::MessageView& message) const;
    [[nodiscard]] Status pick_from(Line& line, const ShardState& state, std::size_t most,
                                   ReleaseDelayed& out);
    [[nodiscard]] Status pick_new(const ShardState& state, std::size_t most, ReleaseDelayed& out);
    [[nodiscard]] bool any_waits() const { return !lines_.empty() || !denied_.empty(); }
    [[nodiscard]] bool awaits_right(const ShardState& state, const DelayedView& due) const;
    // True: it has joined denied_.
    [[nodiscard]] bool set_aside(const ShardState& state, const DelayedView& due);
    // Picks the first `due` messages, but stops at one that awaits its right.
    [[nodiscard]] Status pick_allowed(const ShardState& state, uint32_t due, ReleaseDelayed& out);
    [[nodiscard]] Status pick_denied(const ShardState& state, std::size_t most,
                                     ReleaseDelayed& out);

    const SourceHolds& holds_;
    const DelayJudge* rights_;
    // Messages that await their right, by a hash of their publisher and topic.
    std::map<uint64_t, std::set<DelayedKey>> denied_;
    uint64_t next_denied_ = 0;  // A round through denied_ goes on there,
    ClusterTime denied_due_;    // and not before this.
    ClusterTime now_;           // of this pick()
    std::map<uint64_t, ClusterTime> paced_;
    std::vector<Line> lines_;  // oldest first
    DelayedKey seen_;          // Each message up to here is in a line, or was picked.
    DelayedKey last_picked_;
    uint64_t read_bytes_ = 0;  // in this pick()
};

}  // namespace quorate::cluster
