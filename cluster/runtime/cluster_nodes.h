// This node among others, as one object: links, membership, leases, what drives its groups, and
// what its threads need to reach the other nodes. A process that runs alone has none.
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

#include "cluster/exchange/ingress.h"
#include "cluster/exchange/post_office.h"
#include "cluster/group/group_ids.h"
#include "cluster/group/group_post.h"
#include "cluster/node/node_control.h"
#include "cluster/node/planned_moves.h"
#include "cluster/node/seed_watch.h"
#include "cluster/runtime/membership.h"
#include "cluster/steward/founding_wait.h"
#include "cluster/steward/group_steward.h"
#include "cluster/steward/spare_capacity.h"
#include "cluster/steward/table_lease.h"
#include "proto/base/environment.h"
#include "proto/base/log.h"

namespace quorate::cluster {

// Of the links of such a node.
[[nodiscard]] link::LinkOptions link_options(const ClusterOptions& options);

class ClusterNodes final : public Membership, private TableLeases {
  public:
    // `options` outlive it. `stake` is that of the data directory; `shards_hold_data` is asked
    // later, on any thread.
    ClusterNodes(const ClusterOptions& options, const Log& log, Stake stake, bool member_seed,
                 std::function<bool()> shards_hold_data);
    ~ClusterNodes() override;

    // For the host's options, before it is opened.
    [[nodiscard]] MessageSink& messages() { return group_post_; }

    Result<ShardLayout> enter(GroupHost& host, Machine machine, Here here) override;
    std::string seed_to_join() const override { return seed_to_join_; }
    const OtherNodes* others() const override { return &*others_; }
    std::unique_ptr<WildcardsRunnerBase> make_wildcards(WorkerServices& services,
                                                        const Log& log) override {
        auto runner = std::make_unique<WildcardsRunner>(services, log);
        runner->set_lease(wildcards_lease_.get());
        return runner;
    }
    Status add_groups() override { return control_->add_groups(); }
    Result<Incarnation> join(Exchange& exchange, Directory& directory) override;
    void hand_over() override { handing_over_.store(true); }
    void leave() override;
    void stop() override;

    // Somebody else may lead; see not_ready().
    bool healthy(const GroupRunnerBase& /*runner*/) const override { return true; }
    std::string not_ready() const override;
    std::string still_replacing() const override;
    bool all_shards_led(const ShardLayout& layout) const override;
    DiskVerdict disk_verdict() const override { return disk_judge_.verdict(); }
    std::string impairment() const override;
    void set_damaged(bool damaged) override { damaged_.store(damaged); }
    NodeWish wish() const override;
    ClusterSummary summary() const override;
    ClusterSummary asked_summary() const override;
    Result<MetaCode> order(const NodeOrder& order) override;
    MetaRunner& meta() override { return meta_; }
    void answer_backups(StateCuts& cuts) override { cuts_.store(&cuts, std::memory_order_release); }
    void use_grants(RepairGrants& grants) override { grants_.store(&grants); }
    void answer_brokers(const BrokerAnswer& answer) override {
        brokers_.store(&answer, std::memory_order_release);
    }
    void ask_backup(NodeId node, const CutRequest& request, StateCuts::Reply reply) override;
    void ask_broker(NodeId node, std::string question, BrokerReply reply) override;
    std::vector<NodeId> running() const override;
    std::vector<link::LinkState> link_states() const override { return links_->states(); }
    uint64_t dropped() const override { return office_.dropped(); }
    uint64_t refused() const override { return office_.refused() + group_post_.refused(); }

  private:
    MetaAsker& asker() override { return control_->asker(); }
    [[nodiscard]] bool valid() const override;
    [[nodiscard]] bool disk_is_slow() const override {
        return disk_verdict().speed != DiskSpeed::Normal;
    }
    // These three from any thread.
    void stop_waiting();
    [[nodiscard]] NodeStanding standing() const { return control_->standing(); }
    [[nodiscard]] std::string waits_for() const;
    // The node expects peers and has never had one, so its start must not end yet. Thread: any.
    [[nodiscard]] bool awaits_first_peer() const;
    // waits_for(), which is logged at growing intervals. Thread: one at a time.
    std::string note_waiting();
    [[nodiscard]] std::string unreachable_members() const;
    // Whether it should lead is judged by that.
    [[nodiscard]] NodeCondition condition() const;
    [[nodiscard]] Status open_links();
    [[nodiscard]] Precedence precedence() const;
    [[nodiscard]] Status check_seeds(const BootstrapRecord& self);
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
    // On each worker, with each tick of its groups.
    void tick(WorkerId worker, uint32_t count);
    // On the worker of `meta`.
    void watch_founding(const MetaState& meta, const NodeCondition& condition);
    // Groups may have to move as soon as this node's zone is recorded.
    [[nodiscard]] bool zone_unrecorded(const MetaState& meta) const;
    // Both on the worker of `meta`.
    void judge_disk(const NodeCondition& condition);
    void tell_of_spare_capacity(const NodeCondition& condition);
    // Returns false for any other item.
    [[nodiscard]] bool heard_of_spare_capacity(std::string_view item) const;
    void watch_rollback();
    // Groups that this node leads and another could take over; none when all nodes stop at once.
    [[nodiscard]] uint32_t pending_transfers() const;
    [[nodiscard]] bool others_run() const;
    [[nodiscard]] TableView view_of(const TableLease* lease) const;

    const ClusterOptions& options_;
    Log log_;
    const Stake stake_at_start_;
    const bool member_seed_;  // see SurveyedDisk
    const std::function<bool()> shards_hold_data_;
    std::string seed_to_join_;
    const SystemClock clock_{};
    const std::chrono::nanoseconds waiting_since_ = clock_.now();
    std::chrono::nanoseconds remind_after_ = std::chrono::seconds(5);
    bool began_empty_ = false;  // the data directory belonged to no cluster
    GroupHost* host_ = nullptr;
    Machine machine_;
    Here here_;

    Leaders leaders_{MetaState::kGroupsMax + kFirstShardGroup, &clock_};
    Peers peers_;
    DiskJudge disk_judge_;
    SpareCapacity spare_capacity_;
    GroupPost group_post_;
    MetaRunner meta_;
    PlannedMoves planned_moves_;
    // Before the links, whose handler it is; parts that are not made yet refuse.
    PostOffice office_;
    std::unique_ptr<Metrics> own_metrics_;  // when nobody else wants any
    std::unique_ptr<TableLease> meta_lease_;
    std::unique_ptr<TableLease> wildcards_lease_;
    std::map<GroupId, std::unique_ptr<GroupSteward>> stewards_;
    const Exchange* exchange_ = nullptr;  // until a rollback is reported
    std::unique_ptr<Ingress> ingress_;
    std::optional<OtherNodes> others_;
    LogIndex replicas_as_of_;  // of `meta`, in peers_; used on the worker of `meta`
    std::atomic<NodeControl*> answers_{nullptr};         // who answers questions,
    std::atomic<StateCuts*> cuts_{nullptr};              // those about backups,
    std::atomic<const BrokerAnswer*> brokers_{nullptr};  // and those of brokers
    std::atomic<RepairGrants*> grants_{nullptr};
    FoundingWait founding_wait_;
    std::atomic<bool> founding_{false};
    // The last tick at which it did not serve, and so may not have heard the leaders of groups.
    std::atomic<std::chrono::nanoseconds> out_of_touch_at_{clock_.now()};
    std::atomic<bool> damaged_{false};
    std::atomic<bool> leases_open_{false};
    std::atomic<bool> handing_over_{false};
    std::atomic<bool> has_founded_{false};  // this is the first start with its data directory
    std::atomic<bool> wait_ended_{false};   // by a stop, or because this node must yield
    std::atomic<bool> leaving_{false};
    std::atomic<bool> left_{false};  // the cluster, for good
    // Of the group `meta`, as its worker last saw it; 0: unknown.
    std::atomic<NodeId> meta_leader_{NodeId()};
    std::atomic<Incarnation> incarnation_{Incarnation()};  // 0: none yet
    std::unique_ptr<link::LinkHost> links_;
    std::unique_ptr<NodeControl> control_;
    std::optional<SeedWatch> seed_watch_;
};

}  // namespace quorate::cluster
