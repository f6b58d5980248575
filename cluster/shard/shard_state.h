// The state machine of one shard: sessions whose client id hashes here, a slice of the topics, the
// shared groups, and the outbox through which this shard owes messages to others.
//
// Deterministic: equal commands in equal order give equal state and equal actions on every replica.
// Time arrives with the command. All that decisions need is in memory and written through to the
// batch; message bodies are in the store, the newest of them also in a bounded tail cache, so that
// fresh messages are delivered without reading. apply() never reads the store.
//
// Thread: the shard's worker. Owner: the StateMachine around it (router's action_runner).
// Errors: load() and the reads answer Corrupt with the key; apply() answers through Actions and
// fails only for bytes that are no command, which then have changed nothing.
// Spec: rules and their details; MQTT 5 §3.1.2.11, §3.3, §4.1, §4.3, §4.6, §4.8.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/history/history_scan.h"
#include "cluster/sessions/message_store.h"
#include "cluster/sessions/outbox_source.h"
#include "cluster/shard/actions.h"
#include "cluster/shard/command.h"
#include "cluster/shard/drop_counts.h"
#include "cluster/shard/holding.h"
#include "cluster/topics/destination.h"
#include "cluster/topics/route_table.h"
#include "cluster/topics/usage_tracker.h"
#include "cluster/topics/user_counts.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/mount.h"

namespace quorate::storage {
class StateBatch;
class StateStore;
}  // namespace quorate::storage

namespace quorate::cluster {

class Histories;
class Outbox;
class RepeatFilters;

// The limits are those that hold until a SetLimits is applied. All replicas must begin with equal
// values: they decide what commands do. See with_initial_limits().
struct ShardOptions : ShardLimits {
    // A queue spans at most 4 * queue_messages_max + this many numbers, settled ones included;
    // beyond that the newest is dropped under any policy.
    uint32_t queue_span_slack = 65'536;
    uint32_t kept_qos0_max = 1000;               // of a session; may differ between replicas,
    uint64_t kept_qos0_bytes_max = 4ULL << 20U;  // as may the bytes of all sessions of the shard
    uint64_t promoted_bytes_max = 16ULL << 20U;  // of the leader, see PromotionBudget
    uint32_t sessions_max = 10'000'000;
    uint32_t received_ids_max = 65'535;  // unreleased QoS 2 packet ids per session
    uint64_t outbox_bytes_max = 256ULL << 20U;
    uint32_t outbox_window = 256;  // W of R-5, per target
    // While so many events are pending, no connection is announced (G12).
    uint64_t events_pending_max = 50'000;
    uint64_t events_bytes_max = 32ULL << 20U;
    uint64_t retained_bytes_max = 1ULL << 30U;  // below ShardRules::LayoutBounds
    uint32_t group_messages_max = 100'000;      // per shared group
    uint64_t group_bytes_max = 256ULL << 20U;
    uint32_t takeover_wait_ms = 10'000;
    uint32_t step_limit = 256;  // sessions or entries a Tick or NodeDown touches
    // Of the first message of a session. Simulations begin where packet identifiers come round.
    uint64_t first_number = 1;
    uint64_t tail_cache_bytes = 4ULL << 20U;          // memory only, may differ between replicas
    std::chrono::milliseconds pace_delay_max{5'000};  // the leader's; may differ
    uint64_t timeline = 0;            // random for each start of the node; 0: it begins none
    UserCounts* users = nullptr;      // is told, for limits a user; null: nobody asks; may differ
    UsageTracker* tenants = nullptr;  // the same for the quotas of tenants
};

// What a node's replica begins with, whatever the node is set to. Another node, or the last start
// of this one, may have other limits, and the log may begin before any SetLimits.
[[nodiscard]] ShardOptions with_initial_limits(ShardOptions options);

// Counted acts of the state machine since the start of this process; for metrics.
struct ShardCounters {
    DropCounts dropped;
    uint64_t offline_qos0 = 0;
    uint64_t dead_letters_taken = 0;  // redriven or purged
    uint64_t evictions = 0;
    uint64_t sessions_created = 0;
    uint64_t sessions_expired = 0;
    uint64_t takeovers = 0;
    uint64_t taken_local = 0;   // those that succeeded: by a connection of the same node,
    uint64_t taken_remote = 0;  // and of another
    uint64_t wills_published = 0;
    uint64_t wills_cancelled = 0;
    uint64_t outbox_repeats = 0;  // hand-overs taken before
    uint64_t commands_duplicate = 0;
    uint64_t commands_gap = 0;
    uint64_t commands_stale = 0;
    uint64_t events_connected = 0;
    uint64_t events_disconnected = 0;
    uint64_t events_session_ended = 0;
    uint64_t events_skipped = 0;  // too many were pending
    uint64_t queue_dead_letters = 0;
    uint64_t device_commands_delivered = 0;  // these three are of commands to devices
    uint64_t device_commands_expired = 0;
    uint64_t device_commands_dropped = 0;
    uint64_t delayed_released = 0;
};

struct ShardCounts {
    uint64_t sessions = 0;
    uint64_t durable_sessions = 0;
    uint64_t attached = 0;
    uint64_t subscriptions = 0;
    uint64_t queued_messages = 0;
    uint64_t queued_bytes = 0;
    uint64_t wills_pending = 0;
    uint64_t routes = 0;
    uint64_t retained = 0;
    uint64_t retained_bytes = 0;
    uint64_t groups = 0;          // whose home is here
    uint64_t spread_groups = 0;   // of those
    uint64_t group_parts = 0;     // of groups whose home is elsewhere
    uint64_t group_messages = 0;  // in the queues of both
    uint64_t outbox = 0;
    uint64_t outbox_bytes = 0;
    uint64_t lanes = 0;
    uint64_t oldest_queued_s = 0;   // age of a message; of several shards the highest
    uint64_t oldest_offline_s = 0;  // the same for the time that a session has been offline
    uint64_t pacing_queues = 0;     // added by the leader
    uint64_t events_pending = 0;    // of the outbox's entries
    uint64_t retained_exempt = 0;   // of the retained messages, those that no limit counts
    uint64_t delayed = 0;
    uint64_t device_commands_open = 0;
};

// What the queues of a shard take of a node's budgets, in bytes.
struct QueueUsage {
    static constexpr uint64_t kIndexBytes = 40;         // of a session's queue entry
    static constexpr uint64_t kBodyIndexBytes = 48;     // of a body that entries share
    static constexpr uint64_t kGroupIndexBytes = 80;    // of a shared group's queue entry
    static constexpr uint64_t kLetterIndexBytes = 144;  // of a dead letter, without its body
    static constexpr uint64_t kDelayedIndexBytes = 64;  // in a block that is half full
    static constexpr uint64_t kHoldIndexBytes =
        160;  // of a held message or a mark; see ReplayHolds

    uint64_t disk = 0;
    uint64_t index = 0;
    uint64_t connected_disk = 0;  // the part of connected sessions
    uint64_t connected_index = 0;
    uint64_t spread_disk = 0;  // the part of spread groups
    uint64_t spread_index = 0;
    uint64_t history_spare = 0;  // of `disk`, what histories would give up: all but open segments
    uint64_t cache = 0;          // messages that are kept in memory as well
    uint64_t retained = 0;       // bytes of retained messages, which are in no budget
    uint64_t metered = 0;        // changes when a queue with a QueueLimits::total_bytes grows
    uint64_t delayed = 0;        // the number of delayed messages
    uint64_t delayed_disk = 0;   // and their part of `disk`
    bool operator==(const QueueUsage&) const = default;
};

// The queue of a durable session, as flow control sees it (G11).
struct QueueStatus {
    SessionId session;
    Epoch epoch;
    std::optional<ConnectionRef> connection;
    QueueLimits limits;
    uint64_t messages = 0;
    uint64_t bytes = 0;
    uint64_t slots = 0;         // of the index: messages, and settled entries between them
    uint64_t acknowledged = 0;  // on this connection, as far as this replica has seen
    uint32_t shared = 0;        // of the messages, those from shared groups
    uint16_t receive_maximum = 0;
    MessageNumber first_unacked;
    MessageNumber next;
    MessageNumber window_end;      // the last number that the connection may be sent
    bool counts_messages = false;  // else the window counts numbers
    bool evicted = false;
    bool outdated = false;  // its holder would name new messages by an earlier timeline (G16)
    bool capped = false;
    bool is_long = false;  // long enough for pacing to watch it
    bool of_connector = false;
};

// One entry of a session's queue, as a leader sees it. Views live during the callback.
struct QueueEntryView {
    MessageNumber number;
    PacketId packet_id;
    mqtt::MessageView message;  // qos: of the delivery; retain: as the client shall see it
    std::span<const uint32_t> subscription_ids;
    std::optional<uint32_t> remaining_expiry_s;
    bool dup = false;               // an earlier connection may have received it
    bool pubrec_known = false;      // send PUBREL, not PUBLISH
    bool expired = false;           // never sent: settle it as AckKind::Expired instead
    std::string_view share_filter;  // "$share/..." it came by, or empty
};

struct DeadLetterCounts {
    uint64_t messages = 0;
    uint64_t bytes = 0;    // with their causes
    uint64_t dropped = 0;  // by limits and budgets, since the session began
    uint64_t next = 1;     // the number of the next one
};

// Views live during the callback.
struct DeadLetterView {
    uint64_t number = 0;
    DeadLetterKind kind = DeadLetterKind::Queued;
    MessageNumber queued_as;  // 0 unless it is Queued
    uint64_t at_ms = 0;       // since the Unix epoch
    std::string_view cause;
    mqtt::MessageView message;
};

// The first messages of a queue that their receiver has not confirmed.
struct QueueHead {
    uint32_t messages = 0;
    MessageNumber first;
    MessageNumber last;
    uint32_t window = 0;  // a Receive Maximum that reaches all of them
    bool more = false;    // the count has left some out
};

struct SessionView {
    SessionId id;
    std::string client_id;
    std::string identity;
    mqtt::ProtocolVersion protocol_version = mqtt::ProtocolVersion::V5;
    bool durable = false;
    std::optional<ConnectionRef> connection;
    Epoch epoch;
    uint32_t expiry_s = 0;
    std::optional<ClusterTime> expires_at;  // while it is away
    uint16_t receive_maximum = 0;
    uint64_t acknowledged = 0;  // as in QueueStatus
    MessageNumber first_unacked;
    MessageNumber next;
    MessageNumber mark;  // of earlier connections
    uint64_t queued = 0;
    uint64_t queued_bytes = 0;
    uint32_t subscriptions = 0;
    bool has_will = false;
    bool of_tenant = false;    // see Attach::of_tenant
    bool must_let_go = false;  // another Attach, or an administrator, waits for its connection
    // Of durable sessions (G11):
    QueueLimits queue_limits;
    uint64_t dropped = 0;                        // by limits and budgets, since the session began
    bool evicted = false;                        // since its last CONNECT
    std::optional<ClusterTime> offline_since;    // none: connected, or not known
    std::optional<uint32_t> oldest_queued_at_s;  // cluster time; none: the queue is empty
    std::optional<ClusterTime> sleep_until;      // of an MQTT-SN client that is asleep
    DeadLetterCounts dead_letters;               // of a connector
    std::optional<HistoryStatus> history{};      // as of the last applied entry

    // Empty: it has none.
    [[nodiscard]] std::string_view tenant() const {
        return of_tenant ? mqtt::split_tenant_name(client_id).value_or(mqtt::TenantName()).tenant
                         : std::string_view();
    }
};

struct SubscriptionView {
    std::string_view filter;
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    bool no_local = false;
    bool retain_as_published = false;
    mqtt::RetainHandling retain_handling = mqtt::RetainHandling::Send;
    uint32_t subscription_id = 0;
    RouteSerial wanted;
    RouteSerial made;
    std::optional<PendingReplay> replay;  // retained messages that are still to come
};

// A durable session that a live QoS 0 message matches; overlapping subscriptions merged.
struct MatchedSession {
    SessionId session;
    bool away = false;      // with either queue_qos0 only; then without a connection
    bool promotes = false;  // it takes the message from an Enqueue::promoted, not live
    bool sleeper = false;   // the same, as one of Enqueue::sleepers
    Epoch epoch;
    ConnectionRef connection;
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;  // best granted
    bool retain_as_published = false;
    std::span<const uint32_t> subscription_ids;
};

// A route this shard owes to another place.
struct WantedRoute {
    enum class At : uint8_t { Shard, Wildcards };
    At at = At::Shard;
    ShardId shard;  // of At::Shard
    // Its filter, and `made_filter`, point into the state and live until the next apply().
    Route route;
    std::string_view made_filter;  // this and the next are what MadeRoute names
    SessionId member;
    std::optional<SetPart> part{};  // is sent instead of `route`
};

// What a shard holds of a shared group.
enum class GroupRole : uint8_t { Whole, Home, Part };

struct OutboxEntryView {
    OutboxSource source;                 // high and unfinished as of now
    mqtt::MessageView message;           // remaining expiry already subtracted
    std::string_view group;              // of Group targets, and of Session and Node: "name/filter"
    Destination member;                  // as in OutboxEntry
    bool expired = false;                // report it done without handing it over
    std::optional<mqtt::QoS> granted{};  // of Node targets, if it was stored
    bool delayed = false;                // these two are as in OutboxEntry
    bool attempted = false;
    const JobFailure* failure = nullptr;  // null unless a job returns with one
};

// Views live during the callback.
struct DelayedView {
    DelayedKey key;
    uint64_t due_in_ms = 0;
    std::string_view tenant;
    mqtt::MessageView message;
};

struct RetainedView {
    mqtt::MessageView message;  // retain is set, expiry is what remains
};

class ShardState {
  public:
    struct Identity {
        ShardId shard;
        ShardLayout layout;
    };

    ShardState(const Identity& identity, const ShardOptions& options);
    ~ShardState();
    ShardState(const ShardState&) = delete;
    ShardState& operator=(const ShardState&) = delete;

    // State machine.
    // Rebuilds memory from the group's view of the store, whose keys begin with a family byte, and
    // keeps it for the reads below; apply() never reads it. Requires: nothing was applied yet; the
    // store outlives the object. Must be called before reads, also when the store is empty.
    [[nodiscard]] Status load(const storage::StateStore& store);
    // The wall time of the Raft entry whose commands follow, in ms since the Unix epoch. It holds
    // until end_entry(). Without one, events repeat the last time that an event has had.
    void begin_entry(std::optional<uint64_t> wall_ms);
    // `now` never falls: a smaller one counts as the last one. Adds to `actions`.
    Status apply(ClusterTime now, std::string_view command, storage::StateBatch& batch,
                 Actions& actions);
    // Writes what commands only marked as changed (cursors, lanes, time). Must be called after the
    // last command of each Raft entry, before the batch is written; the same on every replica.
    void end_entry(storage::StateBatch& batch);
    // See ShardUsage. Every entry follows the tenants by itself.
    void follow_tenants();
    void set_usage_role(UsageRole role);

    // For an import, which builds a state before any replica has it.
    // Of the queues of sessions that are created from now on; it decides their packet identifiers.
    void set_first_number(MessageNumber number);
    // Sets the epoch to 0, which says that the session has had no connection. Requires: it is away.
    void mark_never_connected(SessionId session);

    // For a restore, after which nobody is connected. After a salvage, no session's shard may know
    // of the connection that such a message stands for.
    void drop_online_messages(storage::StateBatch& batch);
    // For a restore: clients have released these QoS 2 packet IDs since, and use them for new
    // messages. Written by end_entry().
    void forget_received_ids();

    // For a salvage, which reconciles shards that stopped at different moments.
    // Every route that others are to keep for this shard, made or not. Views live during the call.
    void for_each_kept_route(const std::function<void(const WantedRoute&)>& visit) const;
    // The highest number that this shard knows of each stream that it receives.
    void for_each_received(const std::function<void(OutboxStream, OutboxNumber)>& visit) const;
    // New entries of the target get numbers above `number`. Written by end_entry().
    void skip_outbox_numbers(const OutboxTarget& target, OutboxNumber number);

    // What a leader asks.
    // Whether the session was imported without an owner, and no client has resumed it yet.
    [[nodiscard]] bool unclaimed(std::string_view client_id) const;
    [[nodiscard]] const ShardLimits& limits() const;
    // The earliest time at which a Tick has something to do.
    [[nodiscard]] std::optional<ClusterTime> next_deadline() const;
    [[nodiscard]] ClusterTime now() const;
    [[nodiscard]] const MessageClock& clock() const;
    // Reads count this downtime already, while its SetClock is on the way. It changes no state.
    void expect_downtime(uint64_t downtime_ms);
    // Whether a NodeDown has been applied for it.
    [[nodiscard]] bool is_down(Incarnation incarnation) const;
    [[nodiscard]] const Outbox& outbox() const;
    // Whether the command is a new CONNECT with a will, and too many wills wait in the outbox.
    [[nodiscard]] bool lacks_room_for_will(const Command& command) const;
    // Whether some connection lacks its `connected` event or its `online` message, and there is
    // room for them.
    [[nodiscard]] bool owes_announcements() const;
    // Such connections among a bounded number of sessions above `after`, which is moved on: to 0
    // behind the last session.
    [[nodiscard]] AnnounceClients unannounced(SessionId& after) const;
    // Attachments whose holder must let go, for a new leader and for repeats.
    void let_gos(std::vector<LetGo>& out) const;
    // Incarnations with an attachment, an unfinished hand-over, a lane or a publisher here:
    // NodeDown is owed to them when they end.
    [[nodiscard]] std::vector<Incarnation> attached_incarnations() const;
    // Route changes not yet made with serials above `after`, in order.
    [[nodiscard]] std::vector<WantedRoute> wanted_routes(RouteSerial after, uint32_t max) const;
    [[nodiscard]] std::vector<OutboxTarget> outbox_targets() const;
    // Whether nobody would notice that finished entries of the target stay a little longer.
    [[nodiscard]] bool outbox_done_may_wait(const OutboxTarget& target) const;
    // Whether the outbox holds a will of that client, or a retained QoS 2 message of it.
    [[nodiscard]] bool outbox_holds(uint64_t publisher, bool will) const;
    // Whether it holds a will of the client that has this session now.
    [[nodiscard]] bool will_unfinished(SessionId session) const;
    // hash64 of the topics of those wills. Empty when there are too many or one cannot be read.
    [[nodiscard]] std::vector<uint64_t> unfinished_will_topics(uint64_t publisher) const;
    // Whether the command would be applied now, and not answered as a duplicate.
    [[nodiscard]] bool is_new(const CommandHeader& header) const;
    // Whether the client behind a command may be told that there is no room. What frees, what was
    // accepted before and what a client needs to come back for what it is owed is never refused.
    [[nodiscard]] bool may_refuse(const Command& command) const;
    // Unfinished entries of a target above `after` within the window, in order. Reads the store for
    // what left the tail cache.
    Status outbox_window(const OutboxTarget& target, OutboxNumber after, uint32_t max,
                         ClusterTime leader_now,
                         const std::function<void(const OutboxEntryView&)>& visit) const;

    // Sessions.
    // Open entries from `from` on, oldest first, until a limit or visit() answers false. The first
    // entry is given whatever its size. `leader_now` hides nothing but says what has expired.
    // `may_read` is asked before an entry of `ask_from` bytes or more is read, and false ends the
    // reading. It may set `known` to the message of `body`, which is then not read from the store.
    struct LargeEntry {
        MessageNumber number;
        uint64_t bytes = 0;
        uint64_t body = 0;    // names its message in this shard for good; 0: it has no name
        bool shared = false;  // other entries refer to it too
        const mqtt::MessageView* known = nullptr;
    };
    using MayRead = std::function<bool(LargeEntry& entry)>;
    Status read_queue(SessionId session, MessageNumber from, uint32_t max_count, uint64_t max_bytes,
                      ClusterTime leader_now,
                      const std::function<bool(const QueueEntryView&)>& visit,
                      const MayRead& may_read = {}, uint64_t ask_from = 0) const;
    // Where a reading has to begin to get the newest entries below `before`, within both limits
    // but at least one. `before` if there is none.
    [[nodiscard]] MessageNumber queue_page_before(SessionId session, MessageNumber before,
                                                  uint32_t max_count, uint64_t max_bytes) const;
    [[nodiscard]] std::optional<SessionView> session(SessionId id) const;
    [[nodiscard]] std::optional<SessionView> session(std::string_view client_id) const;
    // In order of id, for administration; at most `max` above `after`.
    [[nodiscard]] std::vector<SessionView> sessions(SessionId after, uint32_t max) const;
    // These two page alike, but through an index. They may name a few sessions too many.
    // Those with a client ID under one of the prefixes, and those outside tenants with such a
    // filter. See mqtt::PrefixIndex.
    [[nodiscard]] std::vector<SessionId> sessions_under(std::span<const std::string> prefixes,
                                                        SessionId after, uint32_t max) const;
    enum class Keeping : uint8_t {
        Anything,        // that takes a part of a budget
        OutsideTenants,  // a message of any kind, or a grant
        Backlog,         // while it is away; see kOfflineBacklogMessages
    };
    [[nodiscard]] std::vector<SessionId> sessions_keeping(Keeping what, SessionId after,
                                                          std::size_t max) const;
    // The flat will that an MQTT-SN client's CONNECT puts in force; empty: none. Reads the store.
    [[nodiscard]] Result<std::string> stored_will(SessionId session) const;
    // Nothing for a session without a queue.
    [[nodiscard]] std::optional<QueueStatus> queue_status(SessionId session) const;
    // Appends the next queues and histories that hold something. Returns how many sessions and
    // groups it has looked at.
    std::size_t holdings(HoldingCursor& cursor, std::size_t steps_max,
                         std::vector<Holding>& out) const;
    // Whether the queue still has to hold that source back.
    [[nodiscard]] bool is_crowded(const CrowdedQueue& queue) const;
    // The number below which a queue has to be dropped to leave at most `keep` messages.
    [[nodiscard]] MessageNumber trim_point(SessionId session, uint64_t keep) const;
    // Describes what the session's queue gets by its subscriptions that are not shared.
    [[nodiscard]] TopicHold topics_of(SessionId session) const;
    // The "$share/..." filters of a session. Views live until the next apply().
    [[nodiscard]] std::vector<std::string_view> shared_filters(SessionId session) const;
    // Whether the session has lost its right to this subscription.
    [[nodiscard]] bool is_suspended(SessionId session, std::string_view filter) const;
    // Messages of its queue that a purge would drop now.
    [[nodiscard]] uint64_t purgeable(SessionId session) const;
    // Members of shared groups that are connected or hold messages of one, in order of id.
    [[nodiscard]] std::vector<SessionId> active_members() const;
    // Whether a PUBLISH of QoS 2 under this packet identifier was taken and is not yet released.
    [[nodiscard]] bool has_received(SessionId session, PacketId packet_id) const;
    // How many retained messages the session's queue would take of a Replay: none before there is
    // room for a page worth its reading.
    [[nodiscard]] uint32_t replay_room(SessionId session) const;
    // The change of this shard's route for the filter that is wanted and not yet made; 0: none.
    [[nodiscard]] RouteSerial awaited_route(std::string_view filter) const;
    // Whether the session is owed one replay, and no live message waits for it.
    [[nodiscard]] bool is_only_replay(SessionId session) const;
    // Views live until the next apply().
    [[nodiscard]] std::vector<SubscriptionView> subscriptions(SessionId session) const;
    // Durable sessions with a non-shared match that are connected, or for which QoS 0 is kept, in
    // order of id; no local is honoured. The others are added to `skipped`, unless that is null.
    // `tenant` is as in Enqueue.
    void match(std::string_view topic, uint64_t publisher,
               const std::function<void(const MatchedSession&)>& visit,
               mqtt::Sighting* skipped = nullptr,
               mqtt::TenantKey tenant = mqtt::TenantKey::None) const;

    // All durable sessions with a non-shared match, connected or not, in order of id; for
    // administration.
    [[nodiscard]] std::vector<SessionId> subscribers(std::string_view topic) const;
    // See SubscriptionIndex::matching_sessions.
    [[nodiscard]] std::vector<SessionId> matching_sessions(std::string_view topic, SessionId after,
                                                           uint32_t max) const;

    // What a session keeps outside its queue, for an administrator's search.
    struct SideBodies {
        std::vector<BodyId> wills;
        std::vector<BodyId> messages;  // suspended, or held behind a replay
    };
    [[nodiscard]] SideBodies side_bodies(SessionId session) const;
    // Requires: the body is one of those, or of the outbox, and nothing was applied since.
    [[nodiscard]] Status read_body(
        BodyId body, const std::function<void(const mqtt::MessageView&)>& visit) const;

    // These go through the messages above `after` without reading them, for as long as `passes`
    // answers true. They return the last one that it has passed, or `after`.
    using Passes = std::function<bool(PrefixHash)>;
    [[nodiscard]] MessageNumber pass_queue(SessionId session, MessageNumber after,
                                           const Passes& passes) const;
    [[nodiscard]] MessageNumber pass_group(std::string_view name, MessageNumber after,
                                           const Passes& passes) const;
    [[nodiscard]] uint64_t pass_dead_letters(SessionId session, uint64_t after,
                                             const Passes& passes) const;
    [[nodiscard]] DelayedKey pass_delayed(DelayedKey after, const Passes& passes) const;

    // Dead letters.
    [[nodiscard]] DeadLetterCounts dead_letter_counts(SessionId session) const;
    // By number from `from` on, until `visit` answers false.
    [[nodiscard]] Status read_dead_letters(
        SessionId session, uint64_t from,
        const std::function<bool(const DeadLetterView&)>& visit) const;
    // The number of the dead letter of a queued message; 0: it has none.
    [[nodiscard]] uint64_t dead_letter_of(SessionId session, MessageNumber message) const;
    // How many the command and its repeats would take, given room.
    [[nodiscard]] uint64_t takeable(const TakeDeadLetters& command) const;
    // The number below which the oldest `drop` of them are.
    [[nodiscard]] uint64_t dead_letter_trim_point(SessionId session, uint64_t drop) const;
    // At most `count` messages, with numbers up to `through`.
    [[nodiscard]] QueueHead queue_head(SessionId session, uint32_t count,
                                       MessageNumber through) const;

    // Histories. `leader_now` hides what is older than the history's age.
    [[nodiscard]] std::optional<HistoryStatus> history(std::string_view client_id,
                                                       ClusterTime leader_now) const;
    // It reads no disk, and copies a bounded number of segments. It ignores `query.waits`.
    [[nodiscard]] HistoryScan plan_history_read(const HistoryQuery& query,
                                                ClusterTime leader_now) const;
    // About how many messages these limits would delete at once.
    [[nodiscard]] uint64_t history_excess(std::string_view client_id, const QueueLimits& limits,
                                          ClusterTime leader_now) const;
    [[nodiscard]] const Histories& histories() const;
    // Since the load: the bytes of deleted segments, and the messages that purges and budgets took.
    [[nodiscard]] uint64_t history_bytes_deleted() const;
    [[nodiscard]] uint64_t history_messages_cut() const;
    // Whether a Requeue would queue a message of this topic for the session.
    [[nodiscard]] bool requeues(SessionId session, std::string_view topic,
                                mqtt::TenantKey tenant = mqtt::TenantKey::None) const;
    // What the session's queue lacks to half of its limits. An empty queue takes one message of any
    // size within its limit.
    struct RequeueRoom {
        uint32_t messages = 0;
        uint64_t bytes = 0;         // as mqtt::counted_size()
        uint64_t single_bytes = 0;  // of that one message; 0: the queue is not empty
    };
    [[nodiscard]] RequeueRoom requeue_room(SessionId session) const;

    // Delayed messages.
    [[nodiscard]] const DelayedMessages& delayed() const;
    // Returns whose delayed messages the command adds to, unless it adds none or has been applied.
    [[nodiscard]] std::optional<DelayedHolder> adds_delayed(const Command& command) const;
    // The cluster time at which the first one above `after` is due.
    [[nodiscard]] std::optional<ClusterTime> next_delayed(DelayedKey after = {}) const;
    // How many are due, up to `max`.
    [[nodiscard]] uint32_t delayed_due(ClusterTime leader_now, uint32_t max) const;
    // In the order in which they fall due, until `visit` answers false.
    [[nodiscard]] Status read_delayed(DelayedKey after, ClusterTime leader_now,
                                      const std::function<bool(const DelayedView&)>& visit) const;

    [[nodiscard]] const DeviceCommands& device_commands() const;
    // The commands to devices that have not ended, by their bodies above `after`.
    using VisitDeviceCommand =
        std::function<bool(BodyId, const DeviceCommands::Open&, const mqtt::MessageView&)>;
    [[nodiscard]] Status read_device_commands(BodyId after, const VisitDeviceCommand& visit) const;

    // Topics.
    [[nodiscard]] const RouteTable& routes() const;
    [[nodiscard]] const RepeatFilters& repeats() const;
    // False when there is none or the leader's clock says it is expired.
    Result<bool> retained_get(std::string_view topic, ClusterTime leader_now,
                              const std::function<void(const RetainedView&)>& visit) const;
    // Retained messages that match `filter`, by topic, after `cursor`; looks at no more than
    // `steps` topics. Answers the cursor to go on from, or none when it has seen all.
    Result<std::optional<std::string>> retained_scan(
        std::string_view filter, std::string_view cursor, uint32_t steps, ClusterTime leader_now,
        const std::function<bool(const RetainedView&)>& visit) const;
    // See RetainedTable::at_most.
    [[nodiscard]] bool retained_at_most(std::string_view filter, std::string_view cursor,
                                        uint64_t bytes, uint32_t steps) const;
    // The first retained topic that is not before `from` (empty: none) and its stored size, without
    // a read of the store. It may be an expired one, when many in a row wait to be purged.
    [[nodiscard]] std::pair<std::string_view, uint32_t> retained_from(std::string_view from,
                                                                      ClusterTime leader_now) const;
    // See RetainedTable::walk.
    [[nodiscard]] std::string walk_retained(
        const TopicRange& range, uint32_t max,
        const std::function<void(std::string_view topic, uint32_t bytes, bool exempt)>& visit)
        const;

    // Shared groups.
    struct GroupView {
        std::string_view group;
        uint64_t id = 0;                   // another one after the group has had no member
        std::vector<GroupMember> members;  // in the order of joining
        bool any_durable = false;
        MessageNumber first;
        MessageNumber next;
        uint64_t queued = 0;
        GroupRole role = GroupRole::Whole;
        GroupParts parts{};  // of a Home, as its route lists them
    };
    struct GroupQueue {
        uint64_t messages = 0;
        uint64_t bytes = 0;
        QueueLimits limits;
        uint32_t cap = 0;       // see CapQueue
        MessageNumber last{};   // the newest that waits for no retry; 0: none
        MessageNumber first{};  // the oldest
        GroupRole role = GroupRole::Whole;
        bool has_rules = false;                   // of some member
        const QueueSettings* declared = nullptr;  // lives until the next apply()
        uint64_t held = 0;  // in the outbox: they count against the cap, but not the limits
        uint64_t held_bytes = 0;
        bool never_drops = false;  // When it is full it refuses, also without a connected member.
        uint64_t retrying = 0;     // of the messages; see kFirstRetry

        // Whether it has reached a limit or its cap.
        [[nodiscard]] bool full() const {
            return messages >= limits.messages_max || bytes >= limits.bytes_max ||
                   (cap != 0 && messages + held >= cap);
        }
        // About how many of its messages exceed half of a limit or of the cap.
        [[nodiscard]] uint64_t beyond_half() const;
    };
    [[nodiscard]] GroupQueue group_queue(std::string_view group) const;
    [[nodiscard]] const SessionGrant& session_grant(SessionId session) const;
    // The tenants whose messages the group stores. A part knows only its own members.
    [[nodiscard]] mqtt::TenantGrant group_grant(std::string_view group) const;
    [[nodiscard]] std::optional<GroupView> group(std::string_view group) const;
    // Those whose home is here, by their groups, with the settings that they were declared with.
    [[nodiscard]] std::map<std::string, QueueSettings> declared_queues() const;
    // Parts too, by name; at most `max` above `after`.
    [[nodiscard]] std::vector<std::string> groups(std::string_view after = {},
                                                  std::size_t max = SIZE_MAX) const;
    // Those whose filters may match the topic, in order. The caller checks each.
    [[nodiscard]] std::vector<std::string> groups_near(std::string_view topic) const;
    // At a group's home: whether that shard's part belongs to this group, and to no earlier one.
    [[nodiscard]] bool has_part(std::string_view group, ShardId shard) const;
    // From the oldest body that is on its way to a member, up to the next new one.
    [[nodiscard]] std::pair<BodyId, BodyId> picked_bodies(std::string_view group) const;
    // The messages in a session's queue that came by this "$share/..." filter.
    [[nodiscard]] uint32_t shared_messages(SessionId session, std::string_view filter) const;
    // Counts the group's messages in the queues of this shard's durable sessions.
    [[nodiscard]] uint64_t held_by_members(std::string_view group) const;
    // Whether the group's queue has had it, also when nothing of the group is left.
    [[nodiscard]] bool group_had(std::string_view group, const OutboxSource& source) const;
    // As queue_page_before().
    [[nodiscard]] MessageNumber group_page_before(std::string_view group, MessageNumber before,
                                                  uint32_t max_count, uint64_t max_bytes) const;
    Status read_group(std::string_view group, MessageNumber from, uint32_t max_count,
                      ClusterTime leader_now,
                      const std::function<bool(MessageNumber, const mqtt::MessageView&)>& visit,
                      MessageNumber before = MessageNumber(UINT64_MAX)) const;
    // The job_queued_at_ms() of the next waiting job or the next retry, whichever is earlier. It
    // reads the store.
    [[nodiscard]] std::optional<uint64_t> oldest_job_ms(std::string_view group,
                                                        ClusterTime leader_now) const;

    // Watching.
    [[nodiscard]] const ShardCounters& counters() const;
    // Ages are as of `leader_now`.
    [[nodiscard]] ShardCounts counts(ClusterTime leader_now = ClusterTime()) const;
    [[nodiscard]] QueueUsage usage() const;
    // Keeps no more than this of messages in memory. It changes no state.
    void shrink_caches(uint64_t bytes_max);
    // counts().sessions alone.
    [[nodiscard]] uint64_t session_count() const;
    // Hash of the whole state but for message bodies; equal on replicas at equal indexes (R4).
    [[nodiscard]] uint64_t digest() const;
    // Fails with the first way in which the state contradicts itself. It walks the whole state, so
    // it is for tests. Requires: end_entry() was called after the last command.
    [[nodiscard]] Status check_invariants() const;

  private:
    friend class ShardInvariants;
    class Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::cluster
