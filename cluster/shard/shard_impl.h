// The inside of ShardState, shared by the files that implement it: one file per family of commands.
// See shard_state.h for thread, owner, errors and specification.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/history/histories.h"
#include "cluster/sessions/dead_letters.h"
#include "cluster/sessions/message_store.h"
#include "cluster/sessions/outbox.h"
#include "cluster/sessions/repeat_filter.h"
#include "cluster/sessions/replay_holds.h"
#include "cluster/sessions/session.h"
#include "cluster/sessions/session_table.h"
#include "cluster/sessions/shared_groups.h"
#include "cluster/sessions/subscription_index.h"
#include "cluster/sessions/suspended_messages.h"
#include "cluster/sessions/timeline_table.h"
#include "cluster/sessions/timers.h"
#include "cluster/shard/client_events.h"
#include "cluster/shard/producers.h"
#include "cluster/shard/queue_ages.h"
#include "cluster/shard/shard_state.h"
#include "cluster/shard/tail_cache.h"
#include "cluster/topics/retained_table.h"
#include "cluster/topics/route_table.h"

namespace quorate::cluster {

class ShardState::Impl {
  public:
    Impl(const Identity& identity, const ShardOptions& options);
    ~Impl();
    Impl(const Impl&) = delete;
    Impl& operator=(const Impl&) = delete;

    // In shard_state.cpp.
    Status load(const storage::StateStore& store);
    Status apply(ClusterTime now, std::string_view command, storage::StateBatch& batch,
                 Actions& actions);
    void end_entry(storage::StateBatch& batch);
    [[nodiscard]] std::optional<ClusterTime> next_deadline() const;
    [[nodiscard]] uint64_t digest() const;
    [[nodiscard]] ShardCounts counts() const;

    Identity identity_;
    ShardOptions options_;
    const storage::StateStore* store_ = nullptr;
    ClusterTime now_;
    ShardUsage usage_{options_.tenants};
    Producers producers_;
    MessageStore bodies_;
    SessionTable sessions_;
    SubscriptionIndex subscriptions_;
    Outbox outbox_;
    RepeatFilters repeats_;
    SharedGroups groups_{usage_};
    RouteTable routes_;
    RetainedTable retained_;
    Timers timers_;
    TailCache tail_;
    ShardCounters counters_;
    uint64_t queued_messages_ = 0;
    QueueAges ages_;
    uint64_t queued_bytes_ = 0;
    uint64_t subscription_count_ = 0;
    uint64_t wills_pending_ = 0;
    uint64_t inline_bytes_ = 0;  // of queued messages that have no body of their own
    uint64_t connected_messages_ = 0;
    uint64_t connected_bytes_ = 0;
    uint64_t metered_ = 0;  // see QueueUsage
    QueueAges offline_ages_;
    ClusterTime flow_control_since_;
    ReplayHolds holds_;
    SuspendedMessages suspended_;
    SessionGrants grants_;
    DeadLetters dead_letters_;
    DelayedMessages delayed_{bodies_, usage_};
    DeviceCommands device_commands_;
    Histories histories_;
    TimelineTable timelines_;
    uint64_t history_messages_cut_ = 0;
    ClientEvents events_;
    MessageClock clock_;
    uint64_t expected_downtime_ms_ = 0;  // for reads only

    [[nodiscard]] bool keeps_messages() const { return options_.has(ShardRules::KeptMessages); }

    // Whether the wall between tenants lets a message of that tenant reach the subscription.
    [[nodiscard]] bool stores(const Session& session, const Subscription& subscription,
                              mqtt::TenantKey tenant) const {
        return tenant == mqtt::TenantKey::None || !subscription.needs_grant ||
               grants_.of(session.id).stored.covers(tenant);
    }
    // In shard_messages.cpp. Appends to an empty `hits` the matches that store such a message.
    void match_stored(std::string_view topic, mqtt::TenantKey tenant, std::vector<Hit>& hits,
                      mqtt::Sighting* sighting) const;

    // What the expiry of a message is compared with: when applying, and in a leader's reads.
    [[nodiscard]] ClusterTime message_now() const {
        return ClusterTime(now_.value() + clock_.downtime_ms);
    }
    [[nodiscard]] ClusterTime message_time(ClusterTime leader_now) const {
        return ClusterTime(leader_now.value() +
                           std::max(clock_.downtime_ms, expected_downtime_ms_));
    }
    // The cluster time at which a message expires. 0 stays 0.
    [[nodiscard]] ClusterTime deadline_of(ClusterTime expires_at) const {
        if (expires_at == ClusterTime()) return {};
        return ClusterTime(std::max(expires_at.value(), clock_.downtime_ms + 1) -
                           clock_.downtime_ms);
    }

    // Retained messages that the queue may take at once: up to replay_share() of its limits.
    [[nodiscard]] uint32_t replay_room(const Session& session) const;
    [[nodiscard]] QueueLimits replay_share(const Session& session) const;

    // In shard_flow.cpp. Requires: a durable session.
    [[nodiscard]] QueueLimits limits_of(const Session& session) const;
    [[nodiscard]] QueueLimits limits_of(const SharedGroup& group) const;
    [[nodiscard]] GroupQueue queue_of(const SharedGroup& group) const;
    [[nodiscard]] GroupQueue queue_of(const Session& session) const;
    [[nodiscard]] QueueStatus status_of(const Session& session) const;
    [[nodiscard]] std::optional<ClusterTime> offline_since(const Session& session) const;
    [[nodiscard]] static MemberSettings settings_of(const Session& session);
    [[nodiscard]] bool never_drops(const SharedGroup& group) const;
    // With a topic, only a subscription that matches it is named.
    [[nodiscard]] TopicHold topics_of(const Session& session, std::string_view topic = {}) const;

    // In shard_holdings.cpp. Those that return a number return the steps that they have taken.
    [[nodiscard]] static Account account_of(const Session& session);
    [[nodiscard]] static Account account_of(const DelayedHolder& holder);
    [[nodiscard]] Account account_of_group(std::string_view name) const;
    std::size_t add_holdings(const Session& session, std::vector<Holding>& out) const;
    void add_holdings(const SharedGroup& group, std::vector<Holding>& out) const;
    std::size_t add_untrimmed_holdings(std::vector<Holding>& out) const;

    // In shard_suspension.cpp.
    [[nodiscard]] bool is_suspended(SessionId session, std::string_view filter) const;
    // Whether its connection is still handing back a backlog. Requires: it is attached.
    [[nodiscard]] bool hands_back(const Session& session) const;
    // ShardState::trim_point() of a session that has suspended messages.
    [[nodiscard]] MessageNumber suspended_trim_point(const Session& session, uint64_t keep) const;

    // In shard_delayed.cpp.
    [[nodiscard]] static DelayedHolder holder_of(const Session& session);

    // In shard_events.cpp.
    [[nodiscard]] bool has_room_for_events() const;
    // Whether it has a connection without all that the options ask for.
    [[nodiscard]] bool lacks_announcement(const Session& session) const;

    // In shard_dead_letters.cpp.
    [[nodiscard]] DeadLetterCounts dead_letter_counts(SessionId session) const;

    // In shard_histories.cpp.
    [[nodiscard]] const HistoryLog* history_of(std::string_view client_id) const;
    [[nodiscard]] HistoryStatus history_status(const HistoryLog& log, ClusterTime now) const;
    [[nodiscard]] RequeueRoom requeue_room(const Session& session) const;

    // In shard_parts.cpp.
    [[nodiscard]] bool has_part(const SharedGroup& group, ShardId shard) const;
    [[nodiscard]] SetPart wanted_part(const RouteKey& key, const OwedRoute& owed) const;
    [[nodiscard]] static GroupRole role_of(const SharedGroup& group) {
        if (group.is_part()) return GroupRole::Part;
        return group.is_spread() ? GroupRole::Home : GroupRole::Whole;
    }

  private:
    // One session that an Enqueue reaches; its subscription ids are ids_[first_id, +id_count).
    struct Delivery {
        Session* session = nullptr;
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
        bool retain = false;
        bool queues_qos0 = false;
        uint16_t share = 0;
        std::size_t first_id = 0;
        std::size_t id_count = 0;

        [[nodiscard]] bool queued() const { return qos != mqtt::QoS::AtMostOnce || queues_qos0; }
    };
    // What the copies of one Enqueue have in common.
    struct Incoming {
        std::string_view flat;
        mqtt::MessageView view;
        ClusterTime expires_at;
        bool promoted = false;  // see Enqueue
        std::span<const SessionId> sleepers{};
        bool replayed = false;
        mqtt::Sighting* sighting = nullptr;  // of a traced message
        const OutboxSource* owed = nullptr;  // It comes from an outbox, so it was acknowledged.
        bool command = false;                // Its caller is told if it is not queued.
    };

    // How a connection ends.
    struct Parting {
        DetachHow how = DetachHow::Lost;
        DisconnectCause cause = DisconnectCause::ConnectionLost;
        std::optional<uint32_t> new_expiry_s{};
        std::optional<MessageNumber> highest_written{};  // none: not known
        uint32_t hold_will_s = 0;
        std::span<const std::string> recalls{};
        bool spares = false;
    };

    // In shard_state.cpp: answering.
    void answer(AnswerCode code, CommandResult result = {});
    Ending drop(DropReason reason, LimitAction what) {
        return counters_.dropped.drop(reason, std::move(what), actions_->limited);
    }
    void refuse(QueueLimit limit, SessionId session, std::string name = {});
    void drop_if_refused(const CommandBody& body);
    void answer_attach(const WaitingAttach& asked, AnswerCode code, const AttachResult& result);
    [[nodiscard]] bool refuse_unless_applicable(const CommandHeader& header,
                                                const CommandBody& body);
    // The session of a command by a connection, or null after answering.
    [[nodiscard]] Session* attached_session(SessionId id, Epoch epoch);
    void duplicate(const CommandBody& body);
    void duplicate_attach(const Attach& body);
    [[nodiscard]] ReplayResult duplicate_replay(const Replay& body) const;
    // The session as its connection has to know it.
    void describe(const Session& session, AttachResult& result) const;
    // The first replay behind `filter` that an earlier connection had asked for.
    [[nodiscard]] static std::optional<OwedReplay> owed_after(const Session& session,
                                                              std::string_view filter);
    void duplicate_subscribe(const Subscribe& body);
    [[nodiscard]] ClusterTime after_seconds(uint64_t seconds) const {
        return ClusterTime(now_.value() + seconds * 1000);
    }
    [[nodiscard]] ClusterTime expiry_of(const std::optional<uint32_t>& seconds) const {
        return seconds ? ClusterTime(after_seconds(*seconds).value() + clock_.downtime_ms)
                       : ClusterTime();
    }

    void on(const Attach& body);
    void on(const Detached& body);
    void on(const Subscribe& body);
    void on(const Unsubscribe& body);
    void on(const Enqueue& body);
    void on(const EnqueueGroup& body);
    void on(const Ack& body);
    void on(const OutboxPut& body);
    void on(const Release& body);
    void on(const Retain& body);
    void on(const OutboxDone& body);
    void on(const Route& body);
    void on(const Made& body);
    void on(const NodeDown& body);
    void on(const Tick& body);
    void on(const Void& body);
    void on(const EndSession& body);
    void on(const GroupPick& body);
    void on(const OutboxReturn& body);
    void on(const Replay& body);
    void on(const PurgeQueue& body);
    void on(const SetLimits& body);
    void on(const TrimQueue& body);
    void on(const Evict& body);
    void on(const CapQueue& body);
    void on(const RegisterTopic& body);
    void on(const SetWill& body);
    void on(const SetClock& body);
    void on(const KeepDeadLetter& body);
    void on(const TakeDeadLetters& body);
    void on(const SpreadGroup& body);
    void on(const SetPart& body);
    void on(const ReturnBacklog& body);
    void on(const AnnounceClients& body);
    void on(const Forward& body);
    void on(const TrimHistory& body);
    void on(const Requeue& body);
    void on(const RecallShared& body);
    void on(const DropDenied& body);
    void on(const BeginTimeline& body);
    void on(const TrimGroup& body);
    void on(const HoldRule& body);
    void on(const DeclareQueue& body);
    void on(const TakeFromGroup& body);
    void on(const SendToDevice& body);
    void on(const Delay& body);
    void on(const ReleaseDelayed& body);
    void on(const CancelDelayed& body);
    void on(const Suspend& body);
    void on(const SetAside& body);
    void on(const CancelDeviceCommands& body);

    // In shard_suspension.cpp.
    void duplicate_suspend(const Suspend& body);
    void describe_suspensions(const Session& session, AttachResult& result) const;
    // The limit at which suspended messages leave no room, if the policy drops no older message.
    [[nodiscard]] std::optional<QueueLimit> full_with_suspended(const Session& session,
                                                                uint64_t bytes) const;
    // After each append(): moves the entry aside if it is withheld, and applies the limits.
    void divert(Session& session, MessageNumber number, const EntryRecord& entry,
                const Incoming& incoming);
    void set_aside(Session& session, MessageNumber number, EntryRecord entry,
                   const Incoming& message);
    // Goes on with a release, if one is under way.
    void release_suspended(Session& session, uint64_t steps);
    void restore_suspended(Session& session, MessageNumber number);
    void end_suspended(Session& session, MessageNumber number, Ending why);
    // Drops the oldest for a limit, or else as purged. False: none is below `before`.
    [[nodiscard]] bool drop_suspended(Session& session, MessageNumber before,
                                      std::optional<QueueLimit> limit);
    // At the purge timer, which it sets again if needed.
    void tend_suspended(Session& session);
    void end_suspensions(Session& session);

    // In shard_queues.cpp.
    void set_settings(SharedGroup& group, const std::optional<QueueSettings>& settings);
    void begin_keeping_queues();
    // True: a worker has refused the message, or it has used up its attempts. It is then on its way
    // to the dead letters.
    [[nodiscard]] bool becomes_dead_letter(const SharedGroup& group, mqtt::MessageView message,
                                           OutboxMark mark);
    void trim_dead_letters(SharedGroup& group);
    // They go to the homes of their groups, with one more attempt each.
    void return_unacknowledged(std::vector<OutboxEntry> entries);
    void recall_unacknowledged(Session& session, std::string_view filter, bool spares);
    // False: the session has no such message from a group.
    [[nodiscard]] bool return_failed(Session& session, const FailedJob& job);
    // Moves the retries that are due to the ends of their queues.
    void release_retries();
    void take_from_group(SharedGroup& group, MessageNumber number, std::string_view to);

    // In shard_delayed.cpp.
    [[nodiscard]] ClusterTime due_after(uint32_t delay_s) const;
    void release_delayed(DelayedMessages::Entry due);

    // In shard_device_commands.cpp.
    [[nodiscard]] static bool takes_device_commands(const Session* session,
                                                    const SendToDevice& body);
    void duplicate_delay(const Delay& body);
    void duplicate_to_device(const SendToDevice& body);
    // It does nothing if the body is not that of a command. `reason`: see Ending.
    void end_device_command(BodyId id, std::string_view reason);
    void return_direct(OutboxEntry entry, ReturnCause cause);
    // Requires: a durable session, and `bodies` is sorted.
    void cancel_device_commands(Session& session, std::span<const BodyId> bodies);

    // In shard_attach.cpp.
    [[nodiscard]] Session* bring_up_to_now(Session* session);
    // Stores its body with one reference.
    [[nodiscard]] Will add_will(const WillRequest& request, const mqtt::MessageView& will);
    [[nodiscard]] WaitingAttach request_of(const Attach& body, const mqtt::MessageView* will);
    void wait_for_holder(Session& session, WaitingAttach asked);
    void drop_waiting(Session& session, mqtt::ReasonCode code);
    void complete_attach(Session* session, const SessionName& name, const WaitingAttach& asked);
    void finish_attach(Session& session, const WaitingAttach& asked, AttachResult& result,
                       bool earlier_will);
    void detach(Session& session, const Parting& parting);
    void join_timeline(const Session& session);
    void restart_in(Term term);
    void go_away(Session& session);
    void end_session(Session& session, SessionEndCause cause);
    // The same without publishing a held will. Returns the session that keeps it, or null.
    Session* end_but_held_will(Session& session, SessionEndCause cause);
    // The will has left the session, and its body is the caller's to release.
    [[nodiscard]] Will take_will(Session& session);
    void hold_will(Session& session, ClusterTime until);
    // Publishes it. Returns the session, or null if that has ended with it.
    Session* will_is_due(Session& session);
    void set_will(Session& session, const std::optional<Will>& will);
    void disarm_will(Session& session);
    void remove_will(Session& session);
    void publish_will(Session& session);
    [[nodiscard]] uint32_t node_down_topics(Incarnation incarnation, uint32_t budget);
    [[nodiscard]] uint32_t node_down_groups(Incarnation incarnation, uint32_t budget);
    void run_timer(const Timer& timer);

    // In shard_events.cpp.
    void put_event(const Session& about, const EventMessage& event);
    // Requires: lacks_announcement(). `start`: null if it is late.
    void announce(Session& session, const ConnectionStart* start);
    // Right after every attach, and right before every detach.
    void announce_start(Session& session, const WaitingAttach& asked);
    void announce_end(Session& session, DisconnectCause cause);
    void announce_session_end(const Session& session, SessionEndCause cause);

    // In shard_gateway.cpp.
    [[nodiscard]] static bool may_wake(const Session* session);
    void wake(Session* session, const WaitingAttach& asked);
    // Applies a CONNECT to the gateway state, if any. Returns the will to be put in force, with a
    // body reference.
    [[nodiscard]] std::optional<Will> connect_gateway(Session& session, const WaitingAttach& asked);
    void store_will(Session& session, const std::optional<Will>& will);
    void store_farewell(Session& session, const GatewayFarewell& farewell);
    // The client attaches again, so an earlier connection's DTLS association is of no more use.
    void release_association(Session& session);
    static void describe_gateway(const Session& session, AttachResult& result);
    // Sets and returns whether the session sleeps when its connection ends in this way.
    [[nodiscard]] static bool sleeps_after(Session& session, DetachHow how);
    void set_sleep_timer(Session& session, ClusterTime at);
    void fall_asleep(Session& session);
    // The sleep has run out. Null: so has the session.
    Session* end_sleep(Session& session);
    // As attached_session(), for one with a gateway state.
    [[nodiscard]] Session* gateway_session(SessionId id, Epoch epoch);
    void duplicate_register(const RegisterTopic& body);

    // In shard_subscribe.cpp.
    [[nodiscard]] RequestedSubscription subscribe(Session& session,
                                                  const SubscriptionRequest& request,
                                                  uint32_t shared_max, bool needs_grant);
    // The result of a Subscribe without requests.
    [[nodiscard]] SubscribeResult memberships_of(const Session& session) const;
    void set_replay(Session& session, std::string_view filter, std::optional<PendingReplay> replay);
    [[nodiscard]] bool take_replayed(Session& session, const Subscription& subscription,
                                     const Replay& body, ReplayResult& result);
    [[nodiscard]] RequestedSubscription subscribe_shared(Session& session,
                                                         const SubscriptionRequest& request,
                                                         Subscription subscription);
    // Removes what the index and the groups know of one subscription, not the session's own entry.
    void remove_from_index(Session& session, std::string_view filter,
                           const Subscription& subscription);
    void change_member(const Route& body);
    void add_selectors();
    // Tells the session's groups its settings.
    void renew_memberships(const Session& session);
    void set_queue_limits(Session& session, std::optional<QueueLimits> limits);
    void group_changed(SharedGroup& group);

    // In shard_replay.cpp.
    void push_during_replay(Session& session, const Incoming& incoming, EntryRecord entry,
                            EnqueueResult& result);
    // Whether the replay is to skip this retained message.
    [[nodiscard]] bool gets_live(Session& session, const ReplayId& replay,
                                 const mqtt::MessageView& message, bool own_copy);
    // Queues the held messages that came before the replay `pending`, or all.
    void release_held(Session& session, const std::optional<ReplayId>& pending = {});
    void abandon_hold(Session& session, QueueLimit limit);
    // After a replay has begun, moved on or ended.
    void advance_hold(Session& session, bool progress = true);
    void check_hold(Session& session);

    // In shard_messages.cpp.
    [[nodiscard]] std::optional<mqtt::MessageView> decode(std::string_view flat) const;
    // False after answering: taken before, or refused.
    [[nodiscard]] bool take_from_outbox(const std::optional<OutboxSource>& source,
                                        const CommandResult& repeat,
                                        RepeatFilters::Place place = RepeatFilters::kSessions);
    [[nodiscard]] bool take_retained(OutboxSource source, bool as_refused);
    void match(const Incoming& incoming, mqtt::TenantKey tenant, EnqueueResult& result);
    void match_session(const Incoming& incoming, std::size_t from, std::size_t to,
                       EnqueueResult& result);
    void restrict_to(const Incoming& incoming, const Restriction& only,
                     const OutboxStream* picked_by);
    void deliver(const Incoming& incoming, EnqueueResult& result);
    void live_copy(const Incoming& incoming, const Delivery& delivery, EnqueueResult& result);
    void push(const Incoming& incoming, const Delivery& delivery, BodyId body,
              EnqueueResult& result);
    // 0: a limit has dropped it. An entry with a body needs no `incoming`.
    [[nodiscard]] MessageNumber append(Session& session, const EntryRecord& entry,
                                       const Incoming& incoming, EnqueueResult& result);
    // Takes an entry out of a queue and lets go of its body.
    void settle(Session& session, MessageNumber number, Ending why);
    // The same, handing the body reference to the caller.
    [[nodiscard]] QueuedMessage take_entry(Session& session, MessageNumber number, Ending why);
    [[nodiscard]] bool acknowledge(Session& session, const AckItem& item);
    // After its connection has settled entries.
    void advance_window(Session& session);
    void purge_queue(Session& session, std::size_t max);
    void arm_purge(Session& session, ClusterTime expires_at);
    // Entries that came by shared subscriptions go back (share 0: all of them), of QoS 2 those that
    // no connection can have been sent.
    void return_shared(Session& session, uint16_t share);
    // `denied`: the session is not to get it again.
    void return_entry(Session& session, MessageNumber number, bool denied,
                      OutboxMark mark = OutboxMark::None);
    // Whether a message that the session does not deliver goes back to its group.
    [[nodiscard]] bool belongs_to_group(const QueuedMessage& entry) const {
        return keeps_messages() && entry.share != 0 && entry.qos != mqtt::QoS::AtMostOnce;
    }

    // In shard_flow.cpp.
    [[nodiscard]] uint64_t span_max(const QueueLimits& limits) const;
    // False: the message is not to be queued, which is counted.
    [[nodiscard]] bool admit(Session& session, const EntryRecord& entry, const Incoming& incoming,
                             EnqueueResult& result);
    [[nodiscard]] bool make_room(Session& session, uint64_t bytes, const Incoming& incoming,
                                 EnqueueResult& result);
    // Counts a message that the session's queue does not take, as a refusal or as a drop.
    void turn_away(Session& session, QueueLimit limit, const Incoming& incoming,
                   EnqueueResult& result);
    enum class GroupRoom : uint8_t { Made, Dropped, Refused };  // the last two: the new message
    [[nodiscard]] GroupRoom make_room(SharedGroup& group, uint64_t bytes, const EnqueueGroup& body);
    // For a new message that the group's queue has no room for.
    [[nodiscard]] GroupRoom overflow(const SharedGroup& group, QueueLimit limit,
                                     const EnqueueGroup& body);
    // Whether a full queue has the room that it gives to what was acknowledged before.
    [[nodiscard]] bool has_reserve(const GroupQueue& queue, const OutboxSource& source) const;
    // Below ShardRules::KeptMessages: whether a `reject` queue takes the message beyond its limits,
    // and holds its rule back instead.
    [[nodiscard]] bool takes_output(const mqtt::MessageView& message, const GroupQueue& queue,
                                    SessionId session, std::string_view group);
    // False when nothing below `before` may be dropped.
    [[nodiscard]] bool drop_oldest(Session& session, QueueLimit limit,
                                   MessageNumber before = MessageNumber(UINT64_MAX));
    Ending count_drop(Session& session, QueueLimit limit);
    void evict(Session& session, QueueLimit limit);
    // Brings the queue of an evicted session down to its limits, `steps` messages at most.
    void trim_evicted(Session& session, uint64_t steps);
    void attach_queue(Session& session, const WaitingAttach& asked);
    void detach_queue(Session& session, std::optional<MessageNumber> highest_written);
    // Adds a session that is offline to offline_ages_, or takes it out.
    void count_offline(const Session& session, bool enters);
    void note_member_room(const Session& session);
    [[nodiscard]] bool is_long(const Session& session, const QueueLimits& limits) const;

    // In shard_dead_letters.cpp.
    void count_dropped_letters(const Session& session, uint32_t letters, QueueLimit limit);
    [[nodiscard]] bool may_redrive(const Session& session, const DeadLetters::Letter& letter) const;
    // Requires: may_redrive().
    void redrive(Session& session, const DeadLetters::Letter& letter);
    // When a connection has ended: takes the messages that have a dead letter out of the queue.
    void settle_dead_letters(Session& session);
    void duplicate_keep(const KeepDeadLetter& body);

    // In shard_forward.cpp.
    // Null after answering.
    [[nodiscard]] Session* forwarding_session(const Forward& body);
    [[nodiscard]] bool may_settle(const Session& session, const Forward& body) const;
    void settle_inputs(Session& session, std::span<const MessageNumber> inputs);
    void put_output(const Session& session, std::string_view flat, uint32_t delay_s);
    void duplicate_forward(const Forward& body);

    // In shard_histories.cpp.
    void attach_history(Session& session, const QueueLimits& limits);
    void record(const Incoming& incoming, const Session& session, EnqueueResult& result);
    // After the sessions.
    [[nodiscard]] Status load_histories(const storage::StateStore& store);

    // In shard_outbox.cpp.
    void put_outbox(const OutboxTarget& target, OutboxEntry entry);
    void note_outbox_moved(const OutboxTarget& target);
    void put_picked(const SharedGroup& group, const GroupMessage& message,
                    const Destination& member);
    void return_to_group(std::string_view share_filter, OutboxEntry entry);
    // Queues a message that the group has admitted, or hands it to the member that was picked.
    void take_into_group(SharedGroup& group, const EnqueueGroup& body,
                         const mqtt::MessageView& view);
    // With a delay, the message is a job that waits for its retry.
    void push_group(SharedGroup& group, const GroupMessage& message, uint64_t delay_ms = 0);
    // An entry that its member did not take; it was admitted before, so no limit applies.
    void return_to_queue(const OutboxEntry& entry);
    void drop_from_group(SharedGroup& group, MessageNumber number, DropReason reason);
    void drop_group_messages(SharedGroup& group, DropReason reason = DropReason::SessionEnded);
    void purge_group(SharedGroup& group);

    // In shard_parts.cpp.
    struct LocalMember {
        Session* session = nullptr;
        Subscription subscription;
    };
    // The next three act only at the home of a spread group. The member has come, left or changed.
    void owe_part(const SharedGroup& group, const GroupMember& member);
    void list_parts(SharedGroup& group);
    void end_parts(const SharedGroup& group);
    void set_parts(SharedGroup& group, GroupParts parts);
    [[nodiscard]] bool is_current(const std::string& filter, const GroupMember& member) const;
    void leave_part(const Session& session, std::string_view filter);
    // Nothing: messages reach the member through the outbox.
    [[nodiscard]] std::optional<LocalMember> local_member(const SharedGroup& group,
                                                          const Destination& member);
    [[nodiscard]] static bool has_window(const Session& session);
    // `local` is the local_member() of the pick.
    [[nodiscard]] AnswerCode move_picked(SharedGroup& group, const MessagePick& pick,
                                         const std::optional<LocalMember>& local);
    // Takes over the reference to the body.
    void queue_picked(const LocalMember& member, const GroupMessage& message, bool retain);
    // Of a message that the home has picked for the session. True: the part has queued it.
    [[nodiscard]] bool wait_in_part(const Session& session, std::string_view filter,
                                    const Incoming& incoming);

    // Load.
    [[nodiscard]] Status load_header(const storage::StateStore& store);
    [[nodiscard]] Status load_limits(const storage::StateStore& store);
    [[nodiscard]] Status load_clock(const storage::StateStore& store);
    void obey(const ShardLimits& limits);
    void count_after_load();

    // The newest Delay commands, so that a resent one is told its key too. It is in memory only,
    // and nothing but that result depends on it.
    struct RecentDelay {
        Lane lane;
        CommandNumber number;
        DelayedKey key;
    };
    std::deque<RecentDelay> recent_delays_;

    // Of the apply() under way.
    storage::StateBatch* batch_ = nullptr;
    Actions* actions_ = nullptr;
    const CommandHeader* header_ = nullptr;
    bool restoring_ = false;  // inside release_suspended()
    // Scratch, kept for its memory.
    std::vector<Hit> hits_;
    std::vector<Delivery> deliveries_;
    std::vector<uint32_t> ids_;
    std::string record_;
};

}  // namespace quorate::cluster
