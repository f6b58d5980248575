// What a leader knows of one follower's log, and how fast it may send to it.
//
//     Probe ──accepted──> Replicate        Probe: one message at a time, until logs are known to
//       ^ │                  │                    meet
//       │ └─cut away─> Snapshot <─cut away─┘     Replicate: pipelined, up to a window of bytes and
//       └──rejected, silent──┘                    entries
//                                           Snapshot: no entries until it has the leader's state
//
// *Thread*, *Owner*: the RaftNode. *Spec*: Raft §3.5 (next_index, match_index), §10.2.1.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "cluster/raft/messages.h"
#include "cluster/raft/priorities.h"
#include "proto/base/ids.h"

namespace quorate::raft {

class Progress {
  public:
    enum class State : uint8_t { Probe, Replicate, Snapshot };

    explicit Progress(LogIndex next) : next_(next) {}

    [[nodiscard]] State state() const { return state_; }
    [[nodiscard]] LogIndex match() const { return match_; }
    [[nodiscard]] LogIndex next() const { return next_; }

    // Whether another AppendEntries may leave now.
    [[nodiscard]] bool may_send(std::size_t window_bytes,
                                std::size_t window_entries = SIZE_MAX) const;
    // Whether an AppendEntries may leave just to tell a commit; the log ends at `last`.
    [[nodiscard]] bool may_be_told(LogIndex last) const {
        if (state_ == State::Probe) return patience_ == 0 && recently_active();
        return state_ == State::Replicate && next_ > last;
    }
    // Entries up to `last` left, with `bytes` of data. An empty probe has last == next - 1.
    void sent(LogIndex last, std::size_t bytes);
    // True when match moved. `base` is that of the leader's log: a follower that reaches it needs
    // no snapshot any more.
    bool accepted(LogIndex match, LogIndex base = LogIndex(0));
    // True when the rejection was news, and next went down to just above `hint` (or match).
    bool rejected(LogIndex previous, LogIndex hint);
    // A regular heartbeat leaves.
    void asked() { asked_ = true; }
    // A heartbeat was answered: whether it is the first answer since a regular one left. Those that
    // confirm reads or tell commits come as fast as the network carries them, and are no measure
    // for an entry that waits for the follower's disk.
    [[nodiscard]] bool answered() { return std::exchange(asked_, false); }
    // A regular heartbeat was answered, and the log ends at `last`. True when what it lacks has to
    // be sent (again): an earlier probe may be lost, or all that is in flight, since match has not
    // moved since the last answer. Who answers and takes nothing for long, as with a full disk, is
    // sent it less and less often.
    bool heard(LogIndex last);
    // Nothing was heard for a whole election timeout, or the connection broke.
    void probe();
    // What it needs next was cut away.
    void need_snapshot();

    // Check-quorum: set by any message of the follower, cleared when looked at.
    void set_active() { active_ = true; }
    [[nodiscard]] bool take_active();
    // A round of check-quorum ends with this commit index.
    void end_round(LogIndex committed) {
        behind_rounds_ = match_ < std::exchange(due_, committed) ? behind_rounds_ + 1 : 0;
    }
    // Rounds in a row in which it lacked what was committed a round before.
    [[nodiscard]] uint32_t behind_rounds() const { return match_ < due_ ? behind_rounds_ : 0; }
    // Rounds in a row that found it silent.
    [[nodiscard]] uint32_t silent_rounds() const { return silent_rounds_; }
    // Heard since the check-quorum before the last.
    [[nodiscard]] bool recently_active() const { return active_ || was_active_; }

    // The newest read that it has vouched for (§6.4).
    [[nodiscard]] ReadId read_echo() const { return read_echo_; }
    void echoed(ReadId read) { read_echo_ = std::max(read_echo_, read); }
    // As last heard; normal until then.
    [[nodiscard]] uint32_t priority() const { return priority_.value_or(kNormalPriority); }
    [[nodiscard]] bool priority_known() const { return priority_.has_value(); }
    void set_priority(uint32_t priority) { priority_ = priority; }
    // It goes on taking entries, whether or not a snapshot is on its way.
    [[nodiscard]] bool stateless() const { return priority_ == kStatelessPriority; }
    [[nodiscard]] bool wants_snapshot() const { return state_ == State::Snapshot || stateless(); }

    // See RaftNode::fingerprint.
    [[nodiscard]] uint64_t fingerprint() const;

  private:
    struct Flight {
        LogIndex last;
        std::size_t bytes = 0;
    };

    State state_ = State::Probe;
    LogIndex match_;
    LogIndex next_;
    bool probe_sent_ = false;
    bool asked_ = false;
    bool active_ = true;
    bool was_active_ = true;
    uint32_t silent_rounds_ = 0;
    uint32_t behind_rounds_ = 0;
    LogIndex due_;
    LogIndex match_when_heard_;
    uint32_t unmoved_ = 0;  // answers in a row
    // A large append is not sent again before this many answers: it is still being carried or
    // written, and each attempt may read it from the disk.
    uint32_t patience_ = 0;
    LogIndex large_last_;  // where that append ends
    ReadId read_echo_;
    std::optional<uint32_t> priority_;
    std::deque<Flight> flights_;
    std::size_t flight_bytes_ = 0;
};

}  // namespace quorate::raft
