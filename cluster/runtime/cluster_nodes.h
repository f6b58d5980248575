// This node among others, as one object: links, membership, leases, what drives its groups, and
// what its threads need to reach the other nodes. A process that runs alone has none.
//
//   open ─► enter (who am I) ─► add_groups ─► (host starts) ─► join (incarnation) ─► (serve) ─►
//   stop
//
// Thread: the program's main thread, unless a method says otherwise; what runs on workers says so.
// Owner: the Cluster; destroyed after host and workers have stopped.
// Errors: as NodeControl, LinkHost. Spec: design §6.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/backup/state_cuts.h"
#include "cluster/exchange/exchange.h"
#include "cluster/exchange/ingress.h"
#include "cluster/exchange/post_office.h"
#include "cluster/group/group_host.h"
#include "cluster/group/group_ids.h"
#include "cluster/group/group_post.h"
#include "cluster/link/link.h"
#include "cluster/node/meta_runner.h"
#include "cluster/node/node_control.h"
#include "cluster/node/node_summary.h"
#include "cluster/runtime/cluster.h"
#include "cluster/steward/group_steward.h"
#include "cluster/steward/table_lease.h"
#include "proto/base/environment.h"
#include "proto/base/log.h"

namespace quorate::cluster {

class ClusterNodes final : private TableLeases {
  public:
    // Of shards and `wildcards`, on their workers: a group that came (null: is about to go).
    using Here = std::function<void(GroupId, Group*)>;
    using Machine = std::function<StateMachine*(GroupId)>;

    // `options` outlive it.
    ClusterNodes(const ClusterOptions& options, const Log& log);
    ~ClusterNodes() override;

    // For the host's options, before it is opened.
    [[nodiscard]] MessageSink& messages() { return group_post_; }
    // Blocks until this process knows which node of which cluster it is.
    [[nodiscard]] Result<Identity> enter(GroupHost& host, Machine machine, Here here);
    // The rest requires: entered.
    [[nodiscard]] Status add_groups() { return control_->add_groups(); }
    [[nodiscard]] const OtherNodes& others() const { return *others_; }
    [[nodiscard]] TableLease& wildcards_lease() { return *wildcards_lease_; }
    // Blocks until `meta` has given this start its incarnation. Requires: the host has started.
    [[nodiscard]] Result<Incarnation> join(Exchange& exchange);
    // Thread: any.
    void stop_waiting();
    // Before a wanted stop, while clients are told of it: others shall lead from now on. Thread:
    // any.
    void hand_over() { handing_over_.store(true); }
    // Before a wanted stop, when the clients are gone: leaders are handed over, and the cluster is
    // told that this start has ended, so that nobody waits for it. Gives up after a few seconds.
    void leave();
    void stop();

    // Thread: any.
    [[nodiscard]] NodeStanding standing() const { return control_->standing(); }
    [[nodiscard]] std::string waits_for() const;
    // Empty: this node serves.
    [[nodiscard]] std::string not_ready() const;
    [[nodiscard]] bool all_shards_led(const ShardLayout& layout) const;
    // What the cluster wants of this node, and what operators see and ask of it. Thread: any but a
    // worker or the link thread; `order` blocks for some seconds at most.
    [[nodiscard]] NodeWish wish() const;
    [[nodiscard]] ClusterSummary summary() const;
    // The same, but what nodes on their way out lead they say themselves. Blocks for a second or
    // two at most.
    [[nodiscard]] ClusterSummary asked_summary() const;
    [[nodiscard]] Result<MetaCode> order(const NodeOrder& order);
    [[nodiscard]] MetaView view() const { return meta_.view(); }
    [[nodiscard]] MetaRunner& meta() { return meta_; }
    // Thread: any but a worker or the link thread.
    [[nodiscard]] MetaAsker& asker() { return control_->asker(); }
    // Of backups that other nodes make. Before the host starts; stopped after the links.
    void answer_backups(StateCuts& cuts) { cuts_.store(&cuts, std::memory_order_release); }
    // Thread: any. `reply` is called once.
    void ask_backup(NodeId node, const CutRequest& request, StateCuts::Reply reply);
    // Of questions that brokers ask each other. As answer_backups().
    void answer_brokers(const BrokerAnswer& answer) {
        brokers_.store(&answer, std::memory_order_release);
    }
    void ask_broker(NodeId node, std::string question, BrokerReply reply);
    [[nodiscard]] std::vector<NodeId> running() const;
    [[nodiscard]] uint64_t dropped() const { return office_.dropped(); }
    [[nodiscard]] std::vector<link::LinkState> link_states() const { return links_->states(); }
    [[nodiscard]] uint64_t refused() const { return office_.refused() + group_post_.refused(); }

  private:
    static constexpr std::chrono::milliseconds kTick{100};

    [[nodiscard]] bool valid() const override;
    // Whether it should lead is judged by that.
    [[nodiscard]] NodeCondition condition() const;
    [[nodiscard]] Status open_links();
    void on_question(const link::QuestionView& question, link::AnswerDoor door);
    void ask(NodeId node, link::QuestionKind kind, std::string bytes, BrokerReply reply);
    // Groups that another node leads, as it says; nothing when it does not answer.
    [[nodiscard]] std::optional<uint32_t> ask_leads(const std::string& address) const;
    // The links have recent contact with this start of a node, or it is this node.
    [[nodiscard]] bool reaches(NodeId node, Incarnation start) const;
    // 0: there is no recent evidence of one.
    [[nodiscard]] NodeId current_leader(GroupId group) const;
    void make_leases(NodeId self);
    void make_stewards(const ShardLayout& layout);
    void group_here(GroupId id, Group* group);
    void lease_arrived(NodeId from, std::string item);
    void peers_changed(const std::vector<PeerState>& peers);
    void report(const MetaCommandBody& command);
    // On each worker, for ever.
    void tick(WorkerId worker);
    // How long the disk lets this worker wait.
    [[nodiscard]] std::chrono::nanoseconds disk_delay(WorkerId worker) const;
    // Groups that this node leads and another could take over; none when all nodes stop at once.
    [[nodiscard]] uint32_t pending_transfers() const;
    [[nodiscard]] bool others_run() const;
    [[nodiscard]] TableView view_of(const TableLease* lease) const;

    const ClusterOptions& options_;
    Log log_;
    const SystemClock clock_{};
    GroupHost* host_ = nullptr;
    Machine machine_;
    Here here_;

    Leaders leaders_{MetaState::kGroupsMax + kFirstShardGroup, &clock_};
    Peers peers_;
    GroupPost group_post_;
    MetaRunner meta_;
    // Before the links, whose handler it is; parts that are not made yet refuse.
    PostOffice office_;
    std::unique_ptr<Metrics> own_metrics_;  // when nobody else wants any
    std::unique_ptr<TableLease> meta_lease_;
    std::unique_ptr<TableLease> wildcards_lease_;
    std::map<GroupId, std::unique_ptr<GroupSteward>> stewards_;
    std::vector<std::atomic<std::chrono::nanoseconds>> disk_delays_;  // by worker, as of its tick
    std::unique_ptr<Ingress> ingress_;
    std::optional<OtherNodes> others_;
    std::atomic<NodeControl*> answers_{nullptr};         // who answers questions,
    std::atomic<StateCuts*> cuts_{nullptr};              // those about backups,
    std::atomic<const BrokerAnswer*> brokers_{nullptr};  // and those of brokers
    std::atomic<bool> leases_open_{false};
    std::atomic<bool> handing_over_{false};
    std::atomic<bool> leaving_{false};
    std::atomic<bool> left_{false};  // the cluster, for good
    // Of the group `meta`, as its worker last saw it; 0: unknown.
    std::atomic<NodeId> meta_leader_{NodeId()};
    std::atomic<Incarnation> incarnation_{Incarnation()};  // 0: none yet
    std::unique_ptr<link::LinkHost> links_;
    std::unique_ptr<NodeControl> control_;
};

}  // namespace quorate::cluster
