// What one shard's state machine asks its surroundings to do after commands were applied.
//
// Only a leader carries actions out; a follower drops them. Nothing here is needed for safety:
// whatever must happen can be asked for again by a query of ShardState (wanted_routes, let_gos,
// outbox_window, read_queue), which is what a new leader does.
//
// Thread: the shard's worker. Owner: whoever calls apply(); reused, so that a warm one allocates
// nothing. Spec: rules.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cluster/sessions/outbox_source.h"
#include "cluster/shard/command.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/timelines.h"
#include "proto/mqtt/trace_mark.h"
#include "proto/mqtt/types.h"

namespace quorate::cluster {

enum class AnswerCode : uint8_t {
    Applied,        // with a result
    Duplicate,      // applied before; the result says what state says now
    Gap,            // number above last + 1: not counted, resend from `expected`
    StaleSource,    // an older term of the source than one heard; number consumed
    Fenced,         // the incarnation is down; not counted
    StaleEpoch,     // session or epoch is gone; number consumed
    Malformed,      // not a command; nothing changed
    LimitExceeded,  // a limit refused it; number consumed
    NotFound,       // what it names does not exist; number consumed
};

// Retained messages that a SUBSCRIBE of an earlier connection asked for and that did not all reach
// the queue.
struct OwedReplay {
    std::string filter;
    PendingReplay from;
};

// A subscription that a resumed session has.
struct HeldSubscription {
    std::string filter;  // whole, "$share/name/filter" included
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
};
// Of the filters that an AttachResult names, and of its replays: it has to fit into a packet
// between nodes.
inline constexpr std::size_t kHeldBytesMax = std::size_t{256} << 10U;

// What an MQTT-SN client finds in its session.
struct GatewayResult {
    struct Topic {
        uint16_t id = 0;
        std::string name;
        bool operator==(const Topic&) const = default;
    };
    std::vector<Topic> topics;  // by ID
    uint32_t sleep_s = 0;       // of a session that was woken
    std::string will;           // added by the leader: flat; empty: none
    std::string notes{};        // of the last GatewayFarewell
};

// Refuses a wake-up of a session that does not exist or does not sleep.
inline constexpr mqtt::ReasonCode kNotSleeping = mqtt::ReasonCode::ClientIdentifierNotValid;

// The session of another identity that an Attach was refused for. It has no connection.
struct OfflineSession {
    std::string owner;  // empty: an anonymous client created it
    SessionId session;
    Epoch epoch;
    uint64_t queued = 0;  // messages
};

struct AttachResult {
    // Success, NotAuthorized (identity), SessionTakenOver (a later Attach replaced this one while
    // it waited), ServerUnavailable (the holder did not let go in time), QuotaExceeded.
    mqtt::ReasonCode code = mqtt::ReasonCode::Success;
    bool session_present = false;
    bool durable = false;
    bool replaced_will = false;  // one that waited for its delay was cancelled, or a sleep ended
    // Added by the leader: the outbox holds a will of this client.
    bool will_unfinished = false;
    ConnectionRef connection;
    SessionId session;
    Epoch epoch;
    MessageNumber first_unacked;  // the three are for durable sessions only
    MessageNumber next;           // number the next message will get
    MessageNumber mark;           // up to here an earlier connection may have received (DUP)
    std::vector<HeldSubscription> subscriptions;  // all, or the first kHeldBytesMax of them
    // To go on with: all, or the first kHeldBytesMax of them; see ReplayResult::then.
    std::vector<OwedReplay> replays;
    uint64_t dropped = 0;  // messages that limits dropped and that the client has not heard of
    // style-exempt(shared_ptr): as a value it would enlarge every Answer, which must be copyable
    std::shared_ptr<GatewayResult> gateway{};  // answers Attach::gateway
    // style-exempt(shared_ptr): as above
    std::shared_ptr<const Timelines> timelines{};  // of a connector; null: it has none
    // style-exempt(shared_ptr): as above
    std::shared_ptr<const Suspensions> suspensions{};  // with times from now; null: it has none
    // style-exempt(shared_ptr): as above
    std::shared_ptr<const SessionGrant> grant{};  // null: it has none
    // Added by the leader to NotAuthorized.
    // style-exempt(shared_ptr): as above
    std::shared_ptr<const OfflineSession> offline{};
    SessionId foreign{};       // the session behind NotAuthorized; it does not leave the leader
    bool needs_grant = false;  // some subscription stores a tenant only with `grant`
};

struct RequestedSubscription {
    mqtt::ReasonCode code = mqtt::ReasonCode::Success;  // GrantedQos0..2 or a failure
    bool is_new = false;                                // of the session; for Retain Handling 1
    bool shared = false;                                // no retained messages (MQTT 5 §4.8.2)
    SessionId member;                                   // with the filter, what Made names
    RouteSerial wait_for;  // SUBACK waits until made reaches it; 0: it is made
    ReplayId replay;       // retained messages are owed from the start, after SUBACK; 0: none
};

struct SubscribeResult {
    std::vector<RequestedSubscription> filters;
};

struct UnsubscribeResult {
    std::vector<mqtt::ReasonCode> codes;
};

struct EnqueueResult {
    uint32_t queued = 0;        // sessions that owe it now
    uint32_t live_qos0 = 0;     // copies in Actions::live
    uint32_t dropped_full = 0;  // a queue was full; older or newer was dropped, as configured
    uint32_t rejected = 0;      // a queue was full and the policy is reject
    uint32_t offline_qos0 = 0;  // QoS 0 for a session that is away
    uint32_t no_local = 0;
    bool repeat = false;   // the outbox entry had been taken before
    uint16_t hold_ms = 0;  // added by the leader: how long the publisher shall be paced (G11)
};

// Where a replay goes on after a Replay.
struct ReplayResult {
    std::optional<PendingReplay> left;  // none: all of it is in the queue
    bool full = false;                  // some messages found no room
    // With nothing left: what an earlier connection had asked for next, in the order of filters.
    std::optional<OwedReplay> then{};
    ReplayOutput output{};
};

struct EnqueueGroupResult {
    bool queued = false;
    bool repeat = false;     // taken before. Neither: the group keeps nothing of it
    MessageNumber number;    // in the group's queue; 0 when it went to the member that was named
    bool delivered = false;  // it is in that member's queue; only a leader's own commands say so
};

struct AckResult {
    MessageNumber first_unacked;
    MessageNumber next;
    uint32_t ignored = 0;  // items for numbers that are not open or not of that QoS
};

struct OutboxPutResult {
    // Success, or QuotaExceeded (outbox or received set full).
    mqtt::ReasonCode code = mqtt::ReasonCode::Success;
    bool already_received = false;  // PUBREC only
    uint16_t hold_ms = 0;           // added by the leader, as in EnqueueResult
    uint64_t publisher = 0;         // for the leader; it is not sent to other nodes
    SessionId rule{};               // the same, of a Forward
};

struct ReleaseResult {
    bool found = false;  // false: PUBCOMP 0x92
};

struct RetainResult {
    // Or QuotaExceeded; or NoMatchingSubscribers: it goes to nobody, since nobody waits for it.
    mqtt::ReasonCode code = mqtt::ReasonCode::Success;
};

// The answer to Route: at a shared group the member counts when the group's own route is made.
struct RouteResult {
    RouteSerial wait_for;  // 0: in force
};

struct DetachedResult {
    bool ended = false;  // the session is gone
};

// Bit N of each is for the Nth pick of the run.
struct GroupPickResult {
    uint64_t moved = 0;        // The message has left the group's queue.
    uint64_t delivered = 0;    // It is in the member's queue already.
    uint64_t outbox_full = 0;  // It stays, because the outbox has no room.
};

// From level 18. The answer to a resent Delay may lack it.
struct DelayResult {
    DelayedKey key;
};

using CommandResult =
    std::variant<std::monostate, AttachResult, SubscribeResult, UnsubscribeResult, EnqueueResult,
                 EnqueueGroupResult, AckResult, OutboxPutResult, ReleaseResult, RetainResult,
                 RouteResult, DetachedResult, ReplayResult, GroupPickResult, DelayResult>;

struct Answer {
    Lane lane;
    CommandNumber number;
    uint64_t token = 0;
    AnswerCode code = AnswerCode::Applied;
    CommandNumber expected;  // of Gap
    CommandResult result;
};

// Ask the holder to close its socket with 0x8E and to send Detached. Repeatable.
struct LetGo {
    ConnectionRef connection;
    SessionId session;
    Epoch epoch;
    bool evicted = false;  // its queue is full: the client is told 0x97 instead (G11)
    // The connection has ended, and the client has attached again: its loop frees the DTLS
    // association that it kept. Sent once, and not answered.
    bool association = false;
    bool operator==(const LetGo&) const = default;
};

// A copy of QoS 0 for a durable session: sent if the connection still is, never stored. Of
// incarnation 0 for a session that is away: the leader may keep it in memory.
struct LiveCopy {
    ConnectionRef connection;
    SessionId session;
    Epoch epoch;
    bool retain = false;
    uint32_t message = 0;                    // index into Actions::messages
    std::vector<uint32_t> subscription_ids;  // ascending
    bool replayed = false;                   // see DeliveryView
};

enum class SessionEndCause : uint8_t { CleanStart, Expired, Disconnected, Administrator };

struct SessionEnded {
    SessionId session;
    std::string client_id;
    SessionEndCause cause = SessionEndCause::Expired;
};

// A route change this shard's leader committed as made.
struct RouteMade {
    std::string filter;
    SessionId member;
    RouteSerial serial;
};

// The option by which a limit acted.
enum class QueueLimit : uint8_t {
    Messages,
    Bytes,
    DiskBudget,
    IndexBudget,
    Cap,
    Outbox,
    Qos0,
    Promotion,
    ReplayStall,
    DeadLetters,
    HistoryBudget,
    RepeatFilter,
    Timelines,
    Total,
    Reserve,
    HeldTopic
};

// What a limit did to a session or a shared group, for the log.
struct LimitAction {
    enum class Kind : uint8_t {
        Dropped,
        Refused,
        Evicted,
        Capped,
        Reordered,
        LettersDropped,
        HistoryTrimmed,
        Discarded,
        TimelineKept
    };
    Kind kind = Kind::Dropped;
    QueueLimit limit = QueueLimit::Messages;
    SessionId session;
    std::string name;  // if not empty: of a group, or of a session that may have ended by now
    uint32_t count = 1;
    std::string_view reason{};  // set by DropCounts

    [[nodiscard]] bool same_cause(const LimitAction& other) const {
        return kind == other.kind && limit == other.limit && session == other.session &&
               name == other.name && reason == other.reason;
    }
};

// An Enqueue made the long queue of a connected session longer: its answer may need a hold (G11).
struct LongQueue {
    std::size_t answer = 0;  // index into Actions::answers
    SessionId session;
    uint64_t publisher = 0;
    uint32_t bytes = 0;  // of topic and payload; 0: its publisher was answered earlier
};

// A message from an outbox has gone into a queue that has no room for it. Below level 18,
// a rule's output has gone into a `reject` queue that is more than half full.
struct CrowdedQueue {
    SessionId session;
    std::string group;  // instead of a session
    ShardId source;
    uint64_t publisher = 0;  // These two are as in HoldRule.
    std::optional<TopicHold> topics{};
    auto operator<=>(const CrowdedQueue&) const = default;
};

struct Actions {
    std::vector<Answer> answers;
    std::vector<LetGo> let_go;
    bool routes_repeated = false;         // some that were made are wanted again
    std::vector<SessionId> new_messages;  // connected sessions with something to pull; may repeat
    std::vector<SessionEnded> ended;
    std::vector<SessionId> went_offline;  // durable sessions that lost their connection
    std::vector<SessionId> presence;      // members of shared groups: came, went or new; may repeat
    std::vector<RouteMade> made;
    std::vector<LiveCopy> live;
    std::vector<SharedBytes> messages;        // flat
    std::vector<std::string> group_messages;  // groups with something to pick; may repeat
    std::vector<LimitAction> limited;
    std::vector<LongQueue> long_queues;
    std::vector<CrowdedQueue> crowded;  // may repeat
    std::vector<HoldRule> rule_holds;
    std::vector<SessionId> letters_over_budget;  // connectors whose dead letters must not grow
    std::vector<mqtt::Sighting> sightings;       // of messages that are traced
    std::vector<SessionId> member_room;          // members whose shared entries changed; may repeat
    std::vector<SessionId> home_picks;  // members of parts, once for each message from the home
    std::vector<OutboxTarget> outbox_targets;  // those that `outbox_ready` is about; may repeat
    std::vector<std::string> changed_filters;  // of the route table; may repeat
    uint32_t acknowledged = 0;                 // messages that subscribers have settled
    bool routes_wanted = false;                // wanted_routes() has more than before
    bool outbox_ready = false;                 // outbox_window() has more than before
    bool work_left = false;  // a bounded step (Tick, NodeDown) has more to do: propose it again
    bool retained_changed = false;

    void clear();
};

}  // namespace quorate::cluster
