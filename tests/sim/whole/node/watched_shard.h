// Stands between a shard's group and its runner. It checks the state's invariants after entries,
// and that nothing is served under old rules. With Plan::old_rules it also plays an earlier
// release's leader before the runner hears that it leads, and kills the node around the migration.
//
// *Thread*: one. *Owner*: the Process. *Errors*: Stage::violate.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "cluster/worker/leader/shard_runner.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

class WatchedShard final : public cluster::StateMachine {
  public:
    struct Place {
        Stage& stage;
        uint32_t node = 0;
        cluster::Worker& worker;
        Work crash;  // of the node
    };
    WatchedShard(Place place, cluster::ShardRunner& runner);

    Status load(storage::StateStore& store, LogIndex applied, ClusterTime time) override {
        return runner_.load(store, applied, time);
    }
    std::unique_ptr<cluster::StagedState> stage() override { return runner_.stage(); }
    Status apply(const cluster::CommandEntry& entry, storage::StateBatch& batch) override;
    void applied(LogIndex index) override;
    void on_leader(Term term) override;
    void on_follower(Term term) override;
    void on_following(ReplicaId self, Term term) override { runner_.on_following(self, term); }
    bool wants_wall_time() const override { return !withheld_ && runner_.wants_wall_time(); }
    std::optional<raft::VoterClock> voter_clock(ClusterTime now) const override {
        return runner_.voter_clock(now);
    }
    bool prepare_transfer(ReplicaId to) override { return runner_.prepare_transfer(to); }
    void unloaded() override { runner_.unloaded(); }

  private:
    [[nodiscard]] bool has_old_rules() const;
    void check_old_entry(cluster::CommandReader commands);
    void count_batches(cluster::CommandReader commands);
    void check_invariants();
    // Repeats until the legacy is applied, and then tells the runner that it leads.
    void play_old_leader(Term term);
    void maybe_crash();

    const Place place_;
    cluster::ShardRunner& runner_;
    Random random_;
    std::optional<Term> withheld_;  // the runner does not know yet that it leads in this term
    uint64_t unchecked_entries_ = 0;
};

}  // namespace quorate::sim::whole
