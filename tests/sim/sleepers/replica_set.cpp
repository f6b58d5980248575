#include "tests/sim/sleepers/replica_set.h"

#include <utility>

#include "tests/unit/shard/invariants.h"

namespace quorate::sim::sleepers {

ReplicaSet::ReplicaSet(Random& random, const cluster::ShardOptions& options)
    : random_(random), options_(options) {
    for (Replica& replica : replicas_)
        load(replica);
}

void ReplicaSet::load(Replica& replica) {
    cluster::ShardOptions options = options_;
    options.tail_cache_bytes = 256;
    options.outbox_window = 10'000;  // wills stay in the outbox, where they are counted
    replica.state = std::make_unique<cluster::ShardState>(
        cluster::ShardState::Identity{ShardId(0), {1, 0}}, options);
    if (!replica.state->load(replica.store).ok()) fault_ = "a replica cannot load its store";
}

cluster::Actions ReplicaSet::apply_next(Replica& replica) {
    const Entry& entry = log_[replica.applied++];
    storage::StateBatch batch;
    cluster::Actions actions;
    replica.state->begin_entry(entry.wall_ms);
    const Status applied = replica.state->apply(entry.time, entry.command, batch, actions);
    replica.state->end_entry(batch);
    if (!applied.ok() || !replica.store.write(batch).ok()) fault_ = "an entry cannot be applied";
    if (fault_.empty()) fault_ = cluster::testing::broken_invariant(*replica.state);
    return actions;
}

cluster::Actions ReplicaSet::commit(ClusterTime now, std::optional<uint64_t> wall_ms) {
    log_.push_back({now, wall_ms, std::move(proposed_.front())});
    proposed_.pop_front();
    return apply_next(replicas_[leader_]);
}

void ReplicaSet::catch_up(Replica& replica) {
    while (replica.applied < log_.size())
        apply_next(replica);
    if (replica.state->digest() != leader().digest()) fault_ = "replicas differ";
}

void ReplicaSet::let_a_follower_catch_up() {
    catch_up(replicas_[random_.below(replicas_.size())]);
}

void ReplicaSet::elect() {
    const std::size_t next = (leader_ + 1 + random_.below(2)) % replicas_.size();
    catch_up(replicas_[next]);
    leader_ = next;
    proposed_.resize(random_.below(proposed_.size() + 1));
}

bool ReplicaSet::crash_a_replica() {
    const std::size_t victim = random_.below(replicas_.size());
    const bool led = victim == leader_;
    if (led) elect();
    load(replicas_[victim]);
    return led;
}

}  // namespace quorate::sim::sleepers
