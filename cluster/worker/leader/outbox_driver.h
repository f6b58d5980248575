// Forwards the outbox of a shard that is led here: it sends each entry to its target in order, and
// collects what the targets have finished.
//
// Nothing is stored: a new leader starts at the first unfinished entry, and targets detect repeats.
//
// Thread: the shard's worker. Owner: the ShardRunner. Errors: drive() returns Corrupt with the key
// of a damaged record, or Io. That target then gets nothing until retry_reads(). Spec: R-5.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/worker/leader/shared_leader.h"
#include "proto/base/environment.h"

namespace quorate::cluster {

class OutboxDriver {
  public:
    using Numbers = std::map<OutboxTarget, std::vector<OutboxNumber>>;

    OutboxDriver(ShardId shard, WorkerServices& services, SharedLeader& shared)
        : shard_(shard), services_(services), shared_(shared) {}

    // `clock` gives wills their time of publication, and may be null.
    void start(Term term, const Clock* clock);
    void stop();

    // Marks targets for drive(), because they have new entries or their windows have moved.
    void touch(const std::vector<OutboxTarget>& targets) {
        touched_.insert(targets.begin(), targets.end());
    }
    // Resends to the group, which has a new leader or may have lost what it was sent.
    void leader_moved(GroupId group);
    // Call it when the links to the nodes in `linked` were broken, or incarnations have ended.
    void peers_changed(const std::vector<NodeId>& linked);

    [[nodiscard]] bool due() const { return all_touched_ || !touched_.empty(); }
    [[nodiscard]] Status drive(const ShardState& state, ClusterTime now);
    // Returns whether targets wait for access rules or for their link. Call resume() a bit later.
    [[nodiscard]] bool paused() const { return !paused_.empty(); }
    void resume();
    // Names an SQL rule whose outputs nobody waits for, so that they start no write to a link.
    void set_unhurried(std::optional<uint64_t> publisher) { unhurried_ = publisher; }
    void retry_reads() { touched_.merge(std::exchange(unreadable_, {})); }

    void end(const OutboxTarget& target, OutboxNumber number, Ending /*why*/) {
        done_[target].push_back(number);
    }
    // Records a member's answer for an entry of a Node target.
    void finished(const OutboxTarget& target, OutboxNumber number, HandedOver how) {
        if (!how) return end(target, number, Ending::delivered());
        returned_[*how][target].push_back(number);
    }
    // Call it when the shard of a durable member has answered the command with this token.
    void session_answered(uint32_t token);
    // Both return and forget the finished entries, for OutboxDone and OutboxReturn respectively.
    [[nodiscard]] Numbers take_done() { return std::exchange(done_, {}); }
    [[nodiscard]] std::map<ReturnCause, Numbers> take_returned() {
        return std::exchange(returned_, {});
    }

    [[nodiscard]] bool has_work() const {
        return all_touched_ || !done_.empty() || !returned_.empty();
    }
    [[nodiscard]] std::size_t positions() const { return positions_.size(); }

  private:
    struct Position {
        uint32_t attempt = 0;
        OutboxNumber read{};
        OutboxNumber sent{};  // the last entry that was sent, or 0
        // Only Node targets use these two.
        std::deque<PickedFlight> resend{};
        std::map<LoopId, uint64_t> since_progress{};  // entries since the last list of open numbers
    };
    struct SessionHandOver {
        OutboxTarget target;
        OutboxNumber number;
        std::string group;
        Destination member;
    };

    [[nodiscard]] bool has_ended(const OutboxTarget& target) const;
    [[nodiscard]] Status drive_shard(const OutboxTarget& target, Position& position,
                                     const ShardState& state, ClusterTime now);
    [[nodiscard]] Status drive_node(const OutboxTarget& target, Position& position,
                                    const ShardState& state, ClusterTime now);
    void expire(const OutboxTarget& target, const OutboxEntryView& entry);
    void send(const OutboxTarget& target, const OutboxEntryView& entry, Position& position);
    [[nodiscard]] std::string encode(const OutboxTarget& target,
                                     const OutboxEntryView& entry) const;

    ShardId shard_;
    WorkerServices& services_;
    SharedLeader& shared_;
    Term term_;
    std::optional<uint64_t> unhurried_;
    const Clock* clock_ = nullptr;
    std::map<OutboxTarget, Position> positions_;
    std::set<OutboxTarget> touched_;
    std::set<OutboxTarget> paused_;
    std::set<OutboxTarget> unreadable_;
    bool all_touched_ = false;
    uint32_t attempts_ = 0;
    Numbers done_;
    std::map<ReturnCause, Numbers> returned_;
    uint32_t next_token_ = 0;
    std::map<uint32_t, SessionHandOver> session_hand_overs_;
};

}  // namespace quorate::cluster
