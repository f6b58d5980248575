// The leader's work for the shared groups of one shard.
//
// A group with a durable member commits: a message waits in the group's replicated queue, a pick
// moves it through the shard's outbox into the member's queue, exactly once. While the queue has no
// backlog, the command that commits a message carries its pick. A group of connections
// only forwards without a commit: the message is held here until the member has settled it, and
// goes to another member when the one it was given to ends without having acknowledged it. When the
// last member of a group has left, so has every session it was for: what waits is dropped.
//
// Among other nodes every group commits, since a leader's memory survives no change of leader. A
// standalone node commits what exceeds its memory budget.
//
// Among other nodes a pick that a link may have lost is sent again, to be filtered at the member's
// loop. When a node ends, what its connections had of QoS 1 goes to other members, while what they
// had of QoS 2 ends with them.
//
// The home and the parts of a spread group are led alike; see spread_leader.h for the rest.
//
// Thread: the shard's worker. Owner: the shard's runner. Bounded: messages held per group; beyond
// that the publish is refused with Quota Exceeded. Groups: those with a member or a message.
// Errors: work() answers Corrupt with the key of a damaged record, or Io. That group then picks
// nothing from its queue until retry_reads(). Spec: MQTT 5 §4.8.2
// [MQTT-4.8.2-3] to [MQTT-4.8.2-6].
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "cluster/exchange/traffic.h"
#include "cluster/sessions/outbox.h"
#include "cluster/sessions/shared_dispatcher.h"
#include "cluster/shard/shard_state.h"
#include "cluster/worker/leader/home_barriers.h"
#include "cluster/worker/leader/shared_flights.h"
#include "cluster/worker/leader/spread_leader.h"
#include "cluster/worker/services/worker_services.h"

namespace quorate::cluster {

class QueueSupervisor;
class SourceHolds;

// What became of an outbox entry for a connection. Nothing: that has taken it.
using HandedOver = std::optional<ReturnCause>;

struct SharedLeaderOptions {
    SharedStrategy strategy = SharedStrategy::RoundRobin;
    uint32_t waiting_max = 100'000;  // messages of a group that no member has room for
    uint64_t waiting_bytes_max = 64ULL << 20;
    uint32_t member_window = 32;  // of a connection that has not told its own
    // A group is spread after two periods with this many messages a second; 0: never.
    uint32_t spread_rate = 500;
    uint32_t spread_period_ms = 1'000;
    uint32_t handover_delay_ms = 0;  // after which an absent member's messages move; 0: never
};

// An outbox entry that a connection has been sent and has not settled.
struct PickedFlight {
    OutboxNumber number;
    uint64_t ticket = 0;
};

// A message that no member has room for.
struct WaitingShared {
    SharedBytes message;
    ClusterTime expires_at;  // 0: never
};

// One group, as its leader sees it.
struct LedSharedGroup {
    LedSharedGroup(std::string_view text, SharedStrategy strategy, ShardId shard,
                   WorkerServices& services);
    // When it is full and no member is connected.
    [[nodiscard]] bool drops_oldest() const {
        return !never_drops &&
               (limits.policy == QueuePolicy::Pace || limits.policy == QueuePolicy::DropOldest);
    }

    std::string name;
    uint64_t hash = 0;
    SharedDispatcher dispatcher;
    SpreadLeader spread;
    PartRate part_rate;    // of the messages that owners have chosen this shard for
    bool loaded = false;   // the members are those of the state
    bool touched = false;  // has a place in SharedLeader::touched_
    bool any_durable = false;
    bool queued = false;            // its replicated queue had messages when it was loaded
    bool any_acknowledges = false;  // a member has QoS 1 or 2
    bool waits = false;             // see SharedLeader::waits()
    QueueLimits limits;
    bool declared = false;
    bool never_drops = false;    // see ShardState::GroupQueue
    bool keeps_refused = false;  // what a worker refuses or cannot take
    bool counts_attempts = false;
    bool has_jobs = false;  // Its messages are jobs, which dead letters are no longer.
    bool persists_qos0 = false;
    uint32_t deliveries_max = 0;
    // The rules may have changed since a queued message below this was denied, so a declared queue
    // offers it to all members again.
    MessageNumber retry_below;
    bool own_limits = false;            // they or the policy are not those of a group in memory
    ClusterTime trim_at;                // see SharedLeader::trim(); 0: not due
    std::deque<WaitingShared> waiting;  // memory only
    uint64_t waiting_bytes = 0;
    uint64_t queue_id = 0;            // GroupView::id of the queue that `picked` is about
    MessageNumber picked;             // of the replicated queue, up to here
    std::set<MessageNumber> picking;  // picks on their way through the log
    uint32_t early_picks = 0;         // the same, of messages that are not in the queue
    bool more = false;                // picking goes on when one of them is through
    uint64_t consumed = 0;            // messages given to members
    bool outbox_full = false;         // picking goes on when the outbox moves
    bool unreadable = false;          // picking goes on with SharedLeader::retry_reads()
    // Queued messages by their Denials, and by their tenant if some member lacks its grant. They
    // wait aside, so that they hold up no others.
    std::map<std::pair<std::string, mqtt::TenantKey>, std::set<MessageNumber>> denied;
    mqtt::TenantGrant grant;       // see ShardState::group_grant()
    bool grant_not_asked = false;  // see CrossTenant::NotAsked
    uint64_t passed_over = 0;      // see SharedLeader::passed_over()
    ClusterTime warn_at;           // of the next such message
    HomeBarriers barriers;
    uint32_t dropping = 0;     // DropDenied and TrimGroup on their way through the log
    bool spilling = false;     // see SharedLeader::spills()
    bool only_choice = false;  // of a part: owners would send here even if it stalled
};

class SharedLeader {
  public:
    // The token comes back with on_own_answer().
    using Propose = std::function<void(const CommandBody&, uint64_t token)>;
    using Done = std::function<void(const OutboxTarget&, OutboxNumber, HandedOver)>;
    using Clock = std::function<ClusterTime()>;

    SharedLeader(ShardId shard, WorkerServices& services, const SharedLeaderOptions& options,
                 Propose propose, Done done, Clock clock)
        : shard_(shard),
          services_(services),
          options_(options),
          propose_(std::move(propose)),
          done_(std::move(done)),
          clock_(std::move(clock)),
          flights_(services.mode().policy.repeats) {}

    // Who paces and logs; it outlives this object's use. Without one nothing is paced.
    void set_supervisor(QueueSupervisor& supervisor) { supervisor_ = &supervisor; }
    // They outlive this object's use. Without them no queue waits for its dead letters.
    void set_holds(const SourceHolds& holds) { holds_ = &holds; }
    // Returns whether the group drops its oldest message now, if it is full.
    [[nodiscard]] bool drops_oldest(std::string_view group) const;
    // A picked message has reached the queue of its durable member, or will reach no member.
    void handed_over(std::string_view group, const Destination& member);
    // Some group waits for a member that may have hung: retry() is to be called soon.
    [[nodiscard]] bool waits() const { return waits_; }
    void retry();
    void retry_reads();
    // The ACL rules have changed.
    void retry_denied();

    // Leads in this term.
    void start(Term term);
    // Leads no more.
    void end();
    // A group that a new leader finds: its durable members are away until they say otherwise.
    void restore(std::string_view group, const ShardState& state);
    // After all groups are restored: what earlier leaders picked takes its part of the windows.
    void restore_credit(const ShardState& state);
    // Its members have changed, or its replicated queue has something to pick.
    void touch(std::string_view group);
    void presence(const SharedPresence& presence, const ShardState& state);

    void publish(const GroupPublish& publish, const ShardState& state);
    void ack(const SharedAck& ack);
    [[nodiscard]] JobId next_job_id() { return {wall_ms(), shard_, term_, ++job_serial_}; }
    [[nodiscard]] uint64_t wall_ms() const;
    void on_command(uint32_t token, const Answer& answer, const ShardState& state);
    // A command that was given to Propose was applied.
    void on_own_answer(const Answer& answer, const ShardState& state);
    // A proposed pick was applied. One that was refused left its message in the queue. The picks of
    // a run have consecutive tokens. `delivered`: see GroupPickResult.
    void on_pick(uint64_t token, AnswerCode code, bool delivered = false);
    // The shard's outbox may have room again.
    void outbox_moved();
    // An outbox entry whose picked member is a connection of this node. One of an earlier start
    // waits for its NodeDown, which alone knows what may have been sent.
    void send_picked(const OutboxTarget& target, const OutboxEntryView& entry, SharedBytes message);
    // For a broken link to that node. The next two ignore a flight that has been settled since.
    [[nodiscard]] std::deque<PickedFlight> picked_flights(Incarnation node);
    void resend_picked(uint64_t ticket, SharedBytes message);
    [[nodiscard]] bool cancel_picked(uint64_t ticket);
    [[nodiscard]] bool idle() const { return touched_.empty(); }
    // Groups that are held here.
    [[nodiscard]] std::size_t groups() const { return groups_.size(); }
    // Since the start of the process. The shard's other drivers count here too.
    [[nodiscard]] LeaderDrops& drops() { return drops_; }
    [[nodiscard]] const LeaderDrops& drops() const { return drops_; }
    // The group's members that are connected. Known at its home.
    [[nodiscard]] uint64_t connected(std::string_view group) const;
    // The group's messages that absent members hold. Known at its home.
    [[nodiscard]] uint64_t stranded(std::string_view group) const;
    // The tenants' messages that a declared queue has not stored under this leader, although a
    // worker may read them and the definition does not say so.
    [[nodiscard]] uint64_t passed_over(std::string_view group) const;
    // Returns true if the last publish() has met such a message, at most once a minute per queue.
    [[nodiscard]] bool take_wall_warning() { return std::exchange(wall_warning_, false); }
    // Links to these nodes broke, or starts of nodes ended.
    void peers_changed(const std::vector<NodeId>& linked);
    // In place of work() for groups that only forward and have no backlog. False: work() is needed.
    [[nodiscard]] bool settle_in_memory(const ShardState& state);
    // Once a turn: members as they are now, picks from replicated queues.
    [[nodiscard]] Status work(const ShardState& state, ClusterTime leader_now);

  private:
    using Group = LedSharedGroup;
    struct Pick {
        Group* group = nullptr;
        MessageNumber number;  // 0: it travels with its message
        Destination member;
        uint32_t run = 1;  // In the first pick of a command, this counts all of its picks.
    };
    struct Asked {
        GroupPublish publish;  // to forward, when no durable member is left by then
        uint64_t publisher = 0;
    };
    // Of one publisher, the messages on their way into a queue: later ones must not overtake them.
    struct Ahead {
        uint32_t messages = 0;
        uint32_t in_lane = 0;  // of those
    };

    Group& group(std::string_view name);
    void look_at(Group& group);
    void load(Group& group, const ShardState& state);
    // Whether the group's QoS 1 and 2 belong in the log, or go there for lack of memory.
    [[nodiscard]] bool stores(const Group& group) const;
    [[nodiscard]] bool spills(Group& group, const ShardState& state) const;
    [[nodiscard]] bool may_drop_head(const Group& group) const;
    [[nodiscard]] bool memory_full(const Group& group) const;
    // Whether the queue gives its workers nothing, because its dead letters are full.
    [[nodiscard]] bool reader_waits(const Group& group) const;
    void report_memory();
    void trim(Group& group, const ShardState& state, ClusterTime now);
    void recall_from_absent(Group& group, ClusterTime now);
    [[nodiscard]] std::optional<GroupMember> pick_member(Group& group,
                                                         const mqtt::MessageView& message,
                                                         ClusterTime now, bool for_part = false);
    [[nodiscard]] SpreadLeader::Status status_of(const Group& group, const ShardState& state) const;
    // Returns false if the group has no grant for the message, which has been answered or passed
    // on.
    [[nodiscard]] bool passes_wall(Group& group, const GroupPublish& publish,
                                   mqtt::TenantKey tenant, const ShardState& state);
    // Returns the message's tenant if a pick has to pass over members that lack its grant.
    [[nodiscard]] mqtt::TenantKey barring_tenant(const Group& group,
                                                 const mqtt::MessageView& message) const;
    // Of a message whose owner has chosen this shard. False: it has been refused or passed on.
    [[nodiscard]] bool admit_to_part(Group& group, const GroupPublish& publish,
                                     const ShardState& state);
    // The answer to an owner, which for a part says its load and its rate.
    [[nodiscard]] TakenBatch::Taken taken_of(const GroupPublish& publish, uint32_t receivers,
                                             mqtt::ReasonCode code, uint16_t hold_ms) const;
    void commit(Group& group, const GroupPublish& publish, const ShardState& state);
    // A list that only avoids a member does not count while no other one is connected.
    [[nodiscard]] static Denials in_force(const Group& group, Denials denials,
                                          mqtt::TenantKey tenant);
    // Nothing while messages of the group's queue wait for a member.
    [[nodiscard]] std::optional<Destination> pick_early(Group& group,
                                                        const mqtt::MessageView& message,
                                                        const ShardState& state, bool for_part);
    void arrived_in_queue(uint64_t publisher, bool by_lane);
    void committed(const GroupPublish& publish, const Answer& answer, const ShardState& state);
    // For a message that the group has just taken (G11).
    [[nodiscard]] uint16_t hold_of(const GroupPublish& publish, const ShardState& state);
    void forward(Group& group, const GroupPublish& publish, const mqtt::MessageView& message,
                 const ShardState& state);
    // If the message is traced. No `fate`: the group has no members.
    void report(const GroupPublish& publish, std::optional<mqtt::Fate> fate) const;
    // To the member of a flight; also again.
    void send(uint64_t ticket, const SharedFlight& flight, SharedBytes message);
    // False when no member has room.
    bool dispatch(Group& group, const WaitingShared& flat, const mqtt::MessageView& message,
                  bool for_part = false);
    [[nodiscard]] WaitingShared waiting(const SharedBytes& flat,
                                        const mqtt::MessageView& message) const;
    // Drops the group's first messages that have expired; the next one says what time it has left
    // [MQTT-3.3.2-6].
    void age_waiting(Group& group);
    void wait_first(Group& group, WaitingShared message);
    WaitingShared pop_waiting(Group& group);
    // The first that has not expired; nothing when none waits.
    [[nodiscard]] std::optional<WaitingShared> take_waiting(Group& group);
    void drain(Group& group, const ShardState& state);
    [[nodiscard]] Status pick(Group& group, const ShardState& state, ClusterTime leader_now);
    [[nodiscard]] Status pick_denied(Group& group, const ShardState& state, ClusterTime leader_now);
    void answer_barriers(Group& group, const ShardState& state);
    [[nodiscard]] bool keeps_order(const Group& group) const;
    void drop(DropReason reason, std::string_view group, uint64_t count = 1) {
        drops_.drop(reason, discarded(share_filter_of(group), count));
    }
    // Adds the pick to run_. Call propose_run() before anything else takes a token.
    void add_pick(Group& group, MessageNumber number, const GroupMember& member, bool retain,
                  const ShardState& state);
    void propose_run();
    void on_run(const Answer& answer);
    // What waits in memory for a member goes to the replicated queue, now that there is one.
    void commit_waiting(Group& group, const ShardState& state);
    void commit_own(Group& group, const SharedBytes& message, const ShardState& state);
    // Messages a member has from the group, or that are on their way to it.
    [[nodiscard]] uint32_t under_way(const Group& group, const Destination& member) const;
    // Gives back the credits of a connection that had no room.
    void room(const ConnectionRef& connection);
    // Connections that are members no more will never say that they have room.
    void forget_room(const Group& group);
    // QoS 0 for a durable member: a live copy, if it is connected.
    void send_live(const Group& group, const GroupMember& member, const SharedBytes& flat);
    void answer(const GroupPublish& publish, uint32_t receivers, mqtt::ReasonCode code,
                uint16_t hold_ms = 0);

    ShardId shard_;
    WorkerServices& services_;
    Term term_;
    SharedLeaderOptions options_;
    Propose propose_;
    Done done_;
    Clock clock_;
    std::map<std::string, std::unique_ptr<Group>, std::less<>> groups_;
    std::vector<Group*> touched_;
    SharedFlights flights_;
    std::map<ConnectionRef, std::vector<std::string>> no_room_;  // groups to give a credit back to
    std::unordered_map<uint32_t, Asked> asked_;                  // through the worker's lane
    std::unordered_map<uint64_t, Asked> proposed_;               // as the leader's own commands
    std::unordered_map<uint64_t, Ahead> ahead_;                  // by publisher
    uint32_t next_asked_ = 0;
    uint32_t job_serial_ = 0;
    std::unordered_map<uint64_t, Pick> picks_;
    std::optional<GroupPick> run_;  // the newest picks, until they are proposed
    std::unordered_map<uint64_t, Group*> dropping_;
    bool any_outbox_full_ = false;
    bool any_returning_ = false;
    LeaderDrops drops_;
    uint64_t waiting_bytes_ = 0;   // of all groups
    uint64_t reported_bytes_ = 0;  // to the node's budget
    uint64_t next_pick_ = 1;       // of this process, so that no answer is taken for a later one's
    bool waits_ = false;
    bool wall_warning_ = false;
    QueueSupervisor* supervisor_ = nullptr;
    const SourceHolds* holds_ = nullptr;
    ClusterTime
        members_known_at_;  // by then connected members have told a new leader of themselves
};

}  // namespace quorate::cluster
