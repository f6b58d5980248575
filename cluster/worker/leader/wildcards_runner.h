// The `wildcards` group on this node: routes of filters that no single shard owns.
//
// Among other nodes every replica shows what it applies in this node's tables, tells the table
// lease how far it has come, and the leader answers a Route when the lease says that it is made.
//
// Thread: the group's worker. Owner: the Cluster. Errors: see StateMachine.
#pragma once

#include <chrono>
#include <deque>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/shard/actions.h"
#include "cluster/shard/wildcard_state.h"
#include "cluster/steward/table_lease.h"
#include "cluster/worker/leader/group_runner_base.h"

namespace quorate::cluster {

// The state machine. Subclasses decide when a route counts as made.
class WildcardsRunnerBase : public GroupRunnerBase {
  public:
    WildcardsRunnerBase(WorkerServices& services, const Log& log);

    Status load(storage::StateStore& store, LogIndex applied, ClusterTime time) override;
    Status apply(const CommandEntry& entry, storage::StateBatch& batch) final;
    void applied(LogIndex index) final;
    void unloaded() override;
    std::vector<DirectoryOp> table_ops() const final;

    [[nodiscard]] const WildcardState& state() const { return state_; }

  protected:
    // Entries up to `index` were applied. Only the leader has answers.
    virtual void publish(LogIndex index, std::vector<GroupAnswer> answers) = 0;
    [[nodiscard]] std::vector<DirectoryOp> changed_ops() const;
    void owe_node_downs();

  private:
    WildcardState state_;
    Actions actions_;
};

// On a standalone node a route is made once this node's tables show it.
class StandaloneWildcardsRunner final : public WildcardsRunnerBase {
  public:
    using WildcardsRunnerBase::WildcardsRunnerBase;

  private:
    void begin_leading() override { show(table_ops(), std::vector<GroupAnswer>()); }
    void publish(LogIndex /*index*/, std::vector<GroupAnswer> answers) override {
        if (!answers.empty()) show(changed_ops(), std::move(answers));
    }
};

// On a node of a cluster.
class WildcardsRunner final : public WildcardsRunnerBase {
  public:
    using WildcardsRunnerBase::WildcardsRunnerBase;

    Status load(storage::StateStore& store, LogIndex applied, ClusterTime time) override;
    void unloaded() override;
    void shown(LogIndex index) override;
    void peers_changed(const std::vector<NodeId>& linked) override;
    // Before any group is loaded. Outlives this.
    void set_lease(TableLease* lease);

  private:
    // Answers that wait until the entry is made.
    struct Waiting {
        LogIndex index;
        std::vector<GroupAnswer> answers;
    };
    static constexpr std::chrono::milliseconds kLeaseTick{100};

    void begin_leading() override;
    void end_leading() override;
    void turn() override;
    void publish(LogIndex index, std::vector<GroupAnswer> answers) override;
    void show_changed(std::vector<DirectoryOp> ops, LogIndex index);
    void made(LogIndex index);

    TableLease* lease_ = nullptr;
    std::deque<Waiting> waiting_;
    std::vector<std::string>
        replaced_filters_;  // shown, and not of the state that was loaded since
    bool reloaded_ = false;
    // Tables on their way to the loops: they are shown in this order.
    uint64_t outstanding_ = 0;
    uint64_t outdated_ = 0;  // the first of them, of a copy that is gone
    LogIndex applied_;
    std::chrono::nanoseconds next_tick_{0};
};

}  // namespace quorate::cluster
