// A shard on this node: its state machine in its group, and what its leader does with it.
//
// As a StateMachine it applies every entry on every replica. What the state machine asks for
// (Actions) is carried out by the leader alone, once a turn, after the batch was written: answers,
// deliveries, routes, the outbox, timers. Nothing of that is needed for safety: a new leader finds
// what is owed in the state.
//
// A leader serves only a state that has kFloorShardRules. It migrates an older or empty one with
// SetLimits first. It proposes kShardRules as soon as the cluster's feature level allows them.
//
// A read of the state that fails holds up only what needs it, and is tried again (ReadRetry). Only
// a damaged or missing record stops the replica.
//
// Thread: the shard's worker. Owner: the Cluster. Errors: see StateMachine.
// Spec.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "cluster/group/worker.h"
#include "cluster/shard/session_claims.h"
#include "cluster/shard/shard_state.h"
#include "cluster/worker/flow/dead_letter_guard.h"
#include "cluster/worker/flow/forward_allowance.h"
#include "cluster/worker/flow/publish_gate.h"
#include "cluster/worker/flow/queue_supervisor.h"
#include "cluster/worker/flow/replica_probe.h"
#include "cluster/worker/flow/source_holds.h"
#include "cluster/worker/leader/client_announcer.h"
#include "cluster/worker/leader/delayed_picker.h"
#include "cluster/worker/leader/downtime_meter.h"
#include "cluster/worker/leader/group_runner_base.h"
#include "cluster/worker/leader/home_reports.h"
#include "cluster/worker/leader/kept_qos0.h"
#include "cluster/worker/leader/let_go_driver.h"
#include "cluster/worker/leader/member_rooms.h"
#include "cluster/worker/leader/outbox_driver.h"
#include "cluster/worker/leader/outbox_watch.h"
#include "cluster/worker/leader/promotion_budget.h"
#include "cluster/worker/leader/queue_reconciler.h"
#include "cluster/worker/leader/read_retry.h"
#include "cluster/worker/leader/route_driver.h"
#include "cluster/worker/leader/session_feed.h"
#include "cluster/worker/leader/shared_leader.h"
#include "proto/base/memory_pool.h"

namespace quorate::cluster {

class ShardRunner final : public GroupRunnerBase {
  public:
    ShardRunner(ShardId shard, const ShardOptions& options, const SharedLeaderOptions& shared,
                WorkerServices& services, const Log& log);
    // Where timers run; before serving. Without one (a simulation) its owner calls on_timer().
    void set_worker(Worker* worker) { worker_ = worker; }
    // A deadline of the state may have passed: proposes a Tick.
    void on_timer();
    ~ShardRunner() override;

    Status load(storage::StateStore& store, LogIndex applied, ClusterTime time) override;
    [[nodiscard]] std::unique_ptr<StagedState> stage() override;
    Status apply(const CommandEntry& entry, storage::StateBatch& batch) override;
    void applied(LogIndex index) override;
    void unloaded() override;
    bool wants_wall_time() const override { return true; }
    std::optional<raft::VoterClock> voter_clock(ClusterTime now) const override;
    std::vector<DirectoryOp> table_ops() const override;
    void tables_shown(Term term) override;
    void moved(GroupId group) override;
    void peers_changed(const std::vector<NodeId>& linked) override;

    // From parcels; ignored while this replica does not lead:
    void want(const Want& want);
    // `owner`: the block that its payload lies in, if it has one.
    void publish_live(const mqtt::MessageView& message, const SharedBytes* owner = nullptr);
    void publish_group(const GroupPublish& publish);
    void shared_ack(const SharedAck& ack);
    // For an administrator's new_job().
    [[nodiscard]] JobId next_job_id() { return shared_.next_job_id(); }
    // After those two, in place of a turn. False: the shard needs one.
    [[nodiscard]] bool settle_groups();
    void presence(const SharedPresence& presence);
    void query_outbox(const OutboxQuery& query) { outbox_watch_.query(query, *state_); }
    // Adds a page of at most `room` messages; false when this shard has more (see `page.next`).
    // Corrupt or Io: nobody knows what it has.
    [[nodiscard]] Result<bool> retained(const RetainedQuery& query, uint32_t room,
                                        RetainedPage& page);
    // See ShardState::replay_room.
    [[nodiscard]] uint32_t replay_room(SessionId session) const;
    [[nodiscard]] bool has_retained(std::string_view topic) const;
    // `stored`: the route's holder has applied it.
    void route_answered(uint32_t token, bool stored);
    // Whether a publish may still miss this filter of a subscription.
    [[nodiscard]] bool route_pending(std::string_view filter) const;
    void hand_over_answered(uint32_t token);
    void hand_over_done(const HandOverDone& done);
    // Outbox targets for which this leader keeps a position.
    [[nodiscard]] std::size_t outbox_positions() const { return outbox_.positions(); }
    void group_answered(uint32_t token, const Answer& answer);

    // In place of those of the options that it was made with.
    void set_client_events(bool clients, bool online) {
        options_.client_events = clients;
        options_.online_events = online;
        schedule_work();
    }

    // WorkerServices::Context::queues has changed.
    void queues_changed() {
        forget_expired_jobs();
        queues_due_ = true;
        schedule_work();
    }

    // Returns whether the shard keeps this declared queue, although `meta` does not define it.
    [[nodiscard]] bool is_undefined_queue(std::string_view group) const {
        return queue_reconciler_.is_undefined(group);
    }

    // For a backup: while held it sends other shards nothing, and commits nothing of what they
    // answer. What follows from that waits in the state.
    void hold(bool held) {
        held_ = held;
        schedule_work();
    }

    // Proposes what an administrator asks for. `done` is called once: when it is applied, or with
    // nothing when this leader ends before, and it may yet be. False: another one is under way.
    // Several commands are applied in their order, and `done` tells of the last.
    // Requires: serving(), and at least one command.
    using OrderDone = std::function<void(std::optional<AnswerCode>)>;
    [[nodiscard]] bool order(std::span<const CommandBody> bodies, OrderDone done);
    // A scan has found a record missing or damaged. Requires: serving().
    void history_unreadable(std::string_view client_id);
    // A read has failed, and may pass. Logs it, at most once a minute.
    void warn_of_read(const Error& error);
    void drop_kept_qos0(SessionId session) { kept_qos0_.drop(session); }
    // What expiry is compared with. Requires: serving().
    [[nodiscard]] ClusterTime time() const { return group_->time(); }

    // What happened while this process led the shard. Every replica counts all of it, so only this
    // never falls, and adds up over the nodes.
    [[nodiscard]] ShardCounters counted() const;
    // For metrics and administration; the worker's thread. Requires: loaded.
    [[nodiscard]] const ShardState& state() const { return *state_; }
    // What the state was loaded from. Requires: serving().
    [[nodiscard]] const storage::StateStore& store() const { return *store_; }
    [[nodiscard]] bool loaded() const { return state_ != nullptr; }
    [[nodiscard]] const QueueSupervisor& supervisor() const { return supervisor_; }
    [[nodiscard]] ReplicaProbe& probe() { return probe_; }
    // Cluster time is stored only with entries. Without one now and then, a restart would take
    // from offline sessions the time that they have been away. Requires: serving().
    void stamp_time();
    void follow_tenants() {
        if (loaded()) state_->follow_tenants();
    }
    [[nodiscard]] ShardId shard() const { return shard_; }
    [[nodiscard]] const KeptQos0& kept_qos0() const { return kept_qos0_; }
    [[nodiscard]] const SharedLeader& shared() const { return shared_; }
    [[nodiscard]] uint64_t delayed_denied() const { return delayed_.denied(); }
    // The jobs that have expired while this process led the shard, by the names of their queues.
    [[nodiscard]] const std::map<std::string, uint64_t>& expired_jobs() const {
        return expired_jobs_;
    }

  private:
    class Staged;

    void count_expired_jobs(std::span<const LimitAction> drops);
    // Forgets those of queues that are no longer declared.
    void forget_expired_jobs();
    void report_qos0();
    std::optional<CommandBody> migration() const override;
    void begin_leading() override;
    void end_leading() override;
    void work() override;
    bool has_work() const override;
    bool may_refuse(const Command& command) const override;
    bool defers(std::string_view command) override;
    void on_too_large(const Command& command) override;
    void log_drops();
    void begin_timeline();
    // True when the command is an Ack that may wait, and was proposed so.
    [[nodiscard]] bool defer_ack(std::string_view command);
    // The same for the Replay that ends a session's only replay without a message.
    [[nodiscard]] bool defer_replay(std::string_view command);
    // The same for the Forward of a rule whose inputs are batched.
    [[nodiscard]] bool defer_forward(std::string_view command);
    void schedule_batches();
    // Proposes this node's limits, unless the shard has them or they are on their way.
    void propose_limits();
    [[nodiscard]] ShardLimits wanted_limits() const;
    void announce_clients();
    void set_clock();
    void follow_queues();
    // When the first delayed message may leave. Nothing: none waits, or the outbox has no room.
    [[nodiscard]] std::optional<ClusterTime> next_release() const;
    void release_delayed();
    // Returns whether the command brings something that has no room now: a CONNECT its will, a
    // delayed message, a dead letter, or a message for a full queue. It counts the refusal.
    [[nodiscard]] bool lacks_room(std::string_view encoded, const Command& command);
    // True when that is so, and the refusal was proposed.
    [[nodiscard]] bool refuse_for_now(std::string_view command);
    // Passes what was applied to the holds and the guard of dead letters.
    void follow_holds();
    void free_readers();
    void report_usage(const QueueUsage& now);
    void open_gate();
    void schedule_flow();
    void tick_flow();
    void schedule_feed();
    void note_member_changes(std::string_view command, std::size_t first);
    void note_waiting_answers(std::string_view command, std::size_t first);
    void count_retained();
    void count_sessions();
    // What shards owe each other: routes, outboxes, members of shared groups.
    void deal_with_others();
    void send_live(const LiveCopy& copy);
    void keep_qos0(SessionId session, const SharedBytes& flat, bool retain,
                   std::span<const uint32_t> subscription_ids, std::optional<uint32_t> expiry_s);
    void send_kept(const Want& want);
    // Proposes a live message for the sessions that queue QoS 0. False: it is dropped.
    bool promote(const mqtt::MessageView& message, std::span<const SessionId> sessions,
                 std::vector<SessionId> sleepers);
    // Of a traced message, before publish_live() sends it.
    void report_live(const mqtt::MessageView& message);
    void report_unpromoted(const mqtt::MessageView& message, std::span<const SessionId> sessions);
    void send_answers();
    // Adds the stored will to the answer for an MQTT-SN client. False: it could not be read.
    [[nodiscard]] bool add_will(Answer& answer);
    // If `read` has failed: stops the replica for damage, or else plans retry_reads().
    void check_read(const Status& read);
    void retry_reads();
    void schedule_read_retry();
    void drive_outbox();
    void report_done();
    void repeat_let_gos();
    void schedule_repeat();
    // Tells the leaders of a session's shared groups whether it is connected.
    // Unless `urgent`, the homes of spread groups may hear it later.
    void tell_presence(SessionId session, bool urgent = true);
    // Returns nothing unless the session works for a declared queue through this filter.
    [[nodiscard]] std::optional<uint32_t> room_for_jobs(const QueueStatus& queue,
                                                        std::string_view filter) const;
    void tell_members();
    void settle_expired();
    void schedule();
    void owe_node_downs();

    ShardId shard_;
    ShardOptions options_;
    Worker* worker_ = nullptr;
    std::unique_ptr<ShardState> state_;
    const storage::StateStore* store_ = nullptr;
    Actions actions_;

    RouteDriver routes_;
    SessionFeed feed_;
    LetGoDriver let_gos_;
    OutboxWatch outbox_watch_{services_};
    SharedLeader shared_;
    OutboxDriver outbox_{shard_, services_, shared_};
    ClientAnnouncer announcer_{shard_, log_};
    QueueReconciler queue_reconciler_{{shard_, services_.layout()}, log_};
    DowntimeMeter downtime_;
    MemberRooms rooms_;
    HomeReports home_reports_;
    KeptQos0 kept_qos0_;
    PromotionBudget promotions_{options_.promoted_bytes_max};
    MemoryPool::Account kept_memory_;
    MemoryPool::Account promoted_memory_;
    SourceHolds holds_{shard_, services_};
    DeadLetterGuard letters_{services_.layout(), holds_};
    DelayedPicker delayed_{holds_, services_.context().delays};
    std::map<std::string, uint64_t> expired_jobs_;
    QueueSupervisor supervisor_;
    PublishGate gate_;
    ReplicaProbe probe_;
    mutable ForwardAllowance forwards_;  // may_refuse() begins its use
    SessionClaims claims_;
    QueueUsage usage_;    // as last told to the node's budgets
    ShardLimits limits_;  // as this leader has found or proposed them
    bool flow_scheduled_ = false;
    bool gate_scheduled_ = false;
    bool feed_scheduled_ = false;
    bool batches_scheduled_ = false;
    bool replay_deferred_ = false;              // since the last entry was applied
    bool had_live_ = false;                     // since defer_replay() last looked
    ShardCounters counted_;                     // in earlier terms
    std::optional<ShardCounters> before_term_;  // the state's; nothing after the term's entries
    std::deque<OrderDone> orders_;              // under way, in the order of their answers
    // Positions in actions_.answers of those that wait for routes, and for which.
    std::map<std::size_t, std::vector<std::pair<RouteName, RouteSerial>>> waiting_;
    std::vector<SessionFeed::Expired> expired_;
    ReadRetry read_retry_;
    std::vector<Answer> without_will_;  // wait for add_will()
    std::optional<ClusterTime> warned_of_read_at_;
    bool retry_scheduled_ = false;  // of read_retry_
    uint64_t retained_count_ = 0;   // as last told to the worker, without the exempt ones
    uint64_t session_count_ = 0;    // the same
    // Other nodes know who leads. What they answer to this shard's leader found nobody before.
    bool announced_ = !policy().announces;
    bool held_ = false;
    bool routes_dirty_ = false;
    bool presence_dirty_ = false;    // some shared group has a new leader
    bool repeat_scheduled_ = false;  // of let_gos_
    bool resume_scheduled_ = false;  // of outbox_
    bool queues_due_ = false;
    bool queues_scheduled_ = false;
    ClusterTime release_at_;         // no delayed message leaves before
    ClusterTime stamp_often_until_;  // see peers_changed()
    std::optional<ClusterTime> timer_at_;
    TimerId timer_;
};

}  // namespace quorate::cluster
