// Sends a leader's new entries at once only to the fastest followers that a commit needs. The other
// followers get the entries of all groups together with the next tick, which saves them a message,
// a sync and a reply for each entry.
//
// To Raft this is a slow link, so no invariant depends on it. When a follower that a commit needs
// is late, everything that was held back leaves at once and the followers change places.
//
// Thread: the worker's; time is an argument. Owner: the worker's GroupRunner; the sink outlives the
// scheduler. Bounded: kHeldBytesMax and kFlightsMax for each node. Errors: none.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "cluster/group/heartbeats.h"
#include "cluster/raft/raft_node.h"

namespace quorate::cluster {

class AppendScheduler {
  public:
    using Time = std::chrono::nanoseconds;

    static constexpr std::size_t kHeldBytesMax = std::size_t{256} << 10U;
    static constexpr std::size_t kFlightsMax = 256;
    // A follower is late after kPatienceFactor times its usual delay, within these bounds.
    static constexpr int kPatienceFactor = 4;
    static constexpr std::chrono::milliseconds kPatienceMin{2};
    static constexpr std::chrono::milliseconds kPatienceMax{50};

    explicit AppendScheduler(MessageSink& out) : out_(out) {}

    // Requires: `message` is an AppendEntries of `leader`.
    void send(GroupId group, raft::Message message, const raft::RaftNode& leader, Time now);
    void answered(GroupId group, ReplicaId from, const raft::AppendEntriesReply& reply, Time now);

    // Sends all appends that are held back.
    void release(Time now);
    // Call with each tick, before heartbeats leave.
    void tick(Time now);
    // Returns when a needed follower will be late, and release() is due. Empty if nothing waits.
    [[nodiscard]] std::optional<Time> deadline() const;

  private:
    struct Held {
        GroupId group;
        raft::Message message;
    };
    // An append that was sent and is not answered.
    struct Flight {
        GroupId group;
        LogIndex last;
        Time sent{};
        bool awaited = false;  // a commit waits for it, as other followers may lack its entries
    };
    struct Follower {
        std::vector<Held> held;
        std::size_t held_bytes = 0;
        std::deque<Flight> flights;  // the oldest first
        Time delay{};                // the smoothed time from an append to its answer
        Time last_used{};
        bool standby = false;  // a commit did not need its last append

        void sample(Time took);
        [[nodiscard]] Time cost(Time now) const;
    };

    // Returns true if the leader and the followers that are faster than `replica` form a quorum.
    [[nodiscard]] bool commits_without(ReplicaId replica, const raft::RaftNode& leader, Time now);
    static void hold(Follower& follower, GroupId group, raft::Message message);
    void release(Follower& follower, Time now);
    void transmit(Follower& follower, Held append, Time now, bool awaited);

    MessageSink& out_;
    std::map<NodeId, Follower> followers_;
};

}  // namespace quorate::cluster
