// Three replicas of the real shard state machine on a model of their Raft log.
//
// Proposals commit in order. An election may drop any suffix of those that are not committed.
// Followers lag, and a replica that crashes loads its store. Raft itself is the subject of S1 and
// S2.
//
// Thread: the simulation's. Errors: fault() says what has gone wrong with a replica.
#pragma once

#include <array>
#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/shard/shard_state.h"
#include "proto/base/environment.h"
#include "storage/memory_stores.h"

namespace quorate::sim::sleepers {

class ReplicaSet {
  public:
    explicit ReplicaSet(Random& random, const cluster::ShardOptions& options = {});

    void propose(std::string command) { proposed_.push_back(std::move(command)); }
    [[nodiscard]] bool idle() const { return proposed_.empty(); }
    // Commits the oldest proposal, and returns what the leader is to do. Requires: !idle().
    [[nodiscard]] cluster::Actions commit(ClusterTime now, std::optional<uint64_t> wall_ms = {});
    void let_a_follower_catch_up();
    // True: it was the leader, and another has been elected.
    [[nodiscard]] bool crash_a_replica();
    void elect();

    [[nodiscard]] const cluster::ShardState& leader() const { return *replicas_[leader_].state; }
    [[nodiscard]] const std::string& fault() const { return fault_; }

  private:
    struct Entry {
        ClusterTime time;
        std::optional<uint64_t> wall_ms;
        std::string command;
    };
    struct Replica {
        storage::MemoryStateStore store;
        std::unique_ptr<cluster::ShardState> state;
        std::size_t applied = 0;
    };

    void load(Replica& replica);
    cluster::Actions apply_next(Replica& replica);
    void catch_up(Replica& replica);

    Random& random_;
    cluster::ShardOptions options_;
    std::array<Replica, 3> replicas_;
    std::size_t leader_ = 0;
    std::vector<Entry> log_;
    std::deque<std::string> proposed_;
    std::string fault_;
};

}  // namespace quorate::sim::sleepers
