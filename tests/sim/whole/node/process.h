// One process of a node: everything of the product from the Connection down to the Group, wired as
// Cluster, ClusterNodes and NodeControl wire it, with threads that are events of the stage.
//
//   Lines ─► EventLoop ─ FrontEnd ─ NodeLoopPort ─► WorkerRouter ─ ShardRunner ─ Group ─► NodeDisk
//                                                       │   ▲
//                              Links ◄── PostOffice ◄───┘   └── Ingress ◄── Links
//
// What is wired by hand, because the product's own pieces block or own threads: ClusterNodes::enter
// and join, NodeControl (its watch on `meta`), MetaAsker (Questions), CopyKeeper,
// GroupPost.
//
// *Thread*: one. *Owner*: its Site. Its life has begun on the stage before it is made.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "cluster/control/group_keeper.h"
#include "cluster/exchange/exchange.h"
#include "cluster/exchange/ingress.h"
#include "cluster/exchange/post_office.h"
#include "cluster/group/grace_period.h"
#include "cluster/group/group_post.h"
#include "cluster/meta/replica_id.h"
#include "cluster/node/admission.h"
#include "cluster/node/meta_runner.h"
#include "cluster/port/node_loop_port.h"
#include "cluster/routes/directory.h"
#include "cluster/steward/disk_judge.h"
#include "cluster/steward/group_steward.h"
#include "cluster/steward/table_lease.h"
#include "cluster/worker/budget_enforcer.h"
#include "cluster/worker/leader/shard_runner.h"
#include "cluster/worker/leader/wildcards_runner.h"
#include "cluster/worker/worker_router.h"
#include "tests/sim/whole/edge/disk.h"
#include "tests/sim/whole/edge/links.h"
#include "tests/sim/whole/edge/node_clock.h"
#include "tests/sim/whole/node/inline_scans.h"
#include "tests/sim/whole/node/loops.h"
#include "tests/sim/whole/node/part_watch.h"
#include "tests/sim/whole/node/questions.h"
#include "tests/sim/whole/node/rights.h"
#include "tests/sim/whole/node/watched_shard.h"
#include "tests/sim/whole/node/worker_thread.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

class Process final : public LinkEnds,
                      private cluster::MessageSink,
                      private cluster::ItemDoor,
                      private cluster::TableLeases {
  public:
    // What outlasts a process besides its stores, as the NodeFile does.
    struct Origin {
        std::optional<cluster::Admission> admission;  // none: a founder
        bool founded = false;  // all copies that it began with were on the disk once
    };
    struct World {
        Stage& stage;
        Links& links;
        NodeDisk& disk;
        Origin& origin;
        NodeClock& clock;
        Logger& logger;
        uint32_t node = 0;
        // The process of another node; null: none runs.
        std::function<Process*(uint32_t)> process_of;
        // The cluster has ended this start of the node.
        std::function<void(const link::Fencing&)> fenced;
        // A loop has written.
        std::function<void(uint32_t loop)> loop_turned;
        Work crash;            // It starts again soon.
        bool rejoins = false;  // it follows a fenced one in the same process of the system
    };
    explicit Process(World world);
    ~Process() override;

    [[nodiscard]] Incarnation incarnation() const override { return incarnation_; }
    void on_up(const link::StreamId& stream) override { office_.on_up(stream); }
    void on_batch(const link::StreamId& from, link::ReceivedBatch batch) override;

    [[nodiscard]] bool refuses(Incarnation start) const override { return peers_.down(start); }
    [[nodiscard]] link::Fencing refusal(Incarnation start) const override;
    void told_to_end(const link::Fencing& fencing) override;
    // The first half of a stop. Requires: it has its incarnation.
    void stop_loops();
    // A graceful stop, up to where the process may end. Requires: it has its incarnation.
    void leave(const Work& left);

    // What other nodes sent. In this process's name.
    void raft_arrived(GroupId group, const raft::Message& message);
    void beats_arrived(NodeId from, const cluster::Beats& beats);
    void lease_arrived(NodeId from, const std::string& item);
    void propose_to_meta(const std::string& command);

    // As Cluster::set_client_events, with what the stage has for this node.
    void follow_event_options();
    // As an operator does. `answered` is called if this node leads `meta` and gets it done in time.
    void put_rules(const std::string& name, const std::string& text, const Work& answered);

    // Null until it has its incarnation.
    [[nodiscard]] Loops* loops() { return loops_.get(); }
    // For who looks from outside.
    [[nodiscard]] bool leads(GroupId group);
    // Begins a planned transfer to any other voter. Requires: leads(id).
    [[nodiscard]] bool transfer(GroupId id);
    [[nodiscard]] cluster::Group* group(GroupId id) { return worker_of(id).group(id); }
    [[nodiscard]] bool leases_valid() const { return valid(); }
    [[nodiscard]] bool unfit() const {
        return cluster::fitness(condition()) >= cluster::Fitness::Unfit;
    }
    [[nodiscard]] DropCounters drops() const;
    [[nodiscard]] cluster::MetaView meta() const { return meta_.view(); }
    // Its state is loaded when this node has a copy of the group.
    [[nodiscard]] const cluster::ShardRunner& shard(ShardId id) const {
        return *shards_[id.value()];
    }
    template <typename Visit>
    void for_each_router(Visit&& visit) const {
        for (const auto& router : routers_)
            visit(*router);
    }

  private:
    void make_threads();
    void make_machines();
    void open_groups();
    void open_group(GroupId id, ReplicaId replica, const raft::Configuration& configuration);
    void group_here(GroupId id, cluster::Group* here);
    [[nodiscard]] std::vector<GroupId> stored() const;
    void keep_copies(const cluster::MetaState& meta);
    void remove_copy(GroupId id);
    void look_around();
    void form();
    void await_floor(Incarnation incarnation, Micros since);
    void started(Incarnation incarnation);
    void tick(uint32_t worker, uint32_t count);
    void await_clients(Micros until, const Work& left);
    void await_successors(Micros until, const Work& left);
    void count_routes();
    void look();
    void keep_zone(const cluster::MetaState& meta);
    void learn_peers(const cluster::MetaState& meta);
    [[nodiscard]] cluster::NodeCondition condition() const;
    void keep_house();
    [[nodiscard]] uint64_t free_memory();
    void refuse_consensus(uint32_t from, Incarnation start);

    void send(GroupId group, raft::Message message) override;
    [[nodiscard]] NodeId node_of(ReplicaId replica) const override {
        return cluster::node_of(replica);
    }
    void send_beats(NodeId to, const cluster::Beats& beats) override;
    void expect_pause(std::size_t bytes) override;
    [[nodiscard]] std::chrono::nanoseconds grace_until() const override;
    link::Offer offer(NodeId to, std::string_view item) override;
    link::Offer defer(NodeId to, std::string_view item) override;
    link::Offer offer_large(NodeId to, link::LargeItem& item) override;
    bool valid() const override;
    bool disk_is_slow() const override {
        return disk_judge_.verdict().speed != cluster::DiskSpeed::Normal;
    }
    void judge_disk(const cluster::NodeCondition& condition);
    void send_lease(NodeId to, std::string item);
    // To where `meta` is led, as far as is known here.
    void to_meta(const std::string& command);
    void tell_directory();

    [[nodiscard]] cluster::StateMachine& machine(GroupId group);
    [[nodiscard]] cluster::Worker& worker_of(GroupId group) {
        return workers_[group.value() % workers_.size()]->worker();
    }
    [[nodiscard]] NodeId self() const { return NodeId(world_.node + 1); }

    const World world_;
    Random random_;
    Random memory_random_;
    Log log_;
    const cluster::ShardLayout layout_;
    cluster::Leaders leaders_;
    cluster::Peers peers_;
    cluster::DiskJudge disk_judge_;
    cluster::GroupPost group_post_;  // never connected: Raft's messages go by the Links
    cluster::GracePeriod grace_;
    using LargeAppend = std::tuple<uint32_t, GroupId, Term, LogIndex>;
    std::set<LargeAppend> large_appends_;  // that have not crossed their link yet
    cluster::MetaRunner meta_;
    Rights rights_;
    cluster::PostOffice office_;
    cluster::TableLease meta_lease_;
    cluster::TableLease wildcards_lease_;
    cluster::OtherNodes others_;
    // Nodes differ in their budgets. The first one has room for 1,000 queued messages.
    cluster::QueueBudgets budgets_{
        {UINT64_MAX, cluster::QueueUsage::kIndexBytes * (1000 + 100 * world_.node)},
        world_.stage.plan.workers};
    std::vector<std::unique_ptr<WorkerThread>> workers_;
    PartWatch part_watch_{world_.stage.counts, layout_};
    cluster::Exchange exchange_;
    bool directory_due_ = false;
    cluster::Directory directory_;
    std::atomic<int64_t> retained_{0};
    std::atomic<int64_t> sessions_{0};
    std::vector<std::atomic<uint64_t>> retained_in_;
    InlineScans scans_;
    std::vector<std::unique_ptr<cluster::WorkerRouter>> routers_;
    std::vector<std::unique_ptr<cluster::BudgetEnforcer>> enforcers_;
    Questions questions_;
    std::unique_ptr<cluster::WildcardsRunner> wildcards_;
    std::vector<std::unique_ptr<cluster::ShardRunner>> shards_;
    std::vector<std::unique_ptr<WatchedShard>> watched_;  // what the groups of shards_ call
    std::map<GroupId, std::unique_ptr<cluster::GroupSteward>> stewards_;
    std::map<GroupId, LogIndex> synced_;  // read before the last flush of the state
    std::set<GroupId> removing_;
    std::vector<ReplicaId> speakers_;  // of `meta`, as another node has named them
    LogIndex speakers_as_of_;
    uint32_t asked_ = 0;  // the node that was asked last
    std::unique_ptr<cluster::Ingress> ingress_;
    Incarnation incarnation_;
    LogIndex routes_counted_;  // of `wildcards`
    bool look_due_ = false;
    bool zone_asked_ = false;
    bool fence_told_ = false;
    std::unique_ptr<Loops> loops_;
};

}  // namespace quorate::sim::whole
