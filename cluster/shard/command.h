// The commands of one shard: what its Raft log carries.
//
// A command is a header and one of the bodies below, in one flat encoding with a version byte.
// Bodies hold views: of what the proposer has at hand when encoding, of the log entry after
// decoding. A message travels as the flat encoding of proto/mqtt/message.h and is stored as it is.
//
// Pure. Thread: any. Errors: decode() answers Corrupt for bytes that are no command.
// Spec: rules.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cluster/sessions/client_facts.h"
#include "cluster/sessions/dead_letter_kind.h"
#include "cluster/sessions/delayed_messages.h"
#include "cluster/sessions/device_commands.h"
#include "cluster/sessions/gateway_request.h"
#include "cluster/sessions/job.h"
#include "cluster/sessions/outbox_source.h"
#include "cluster/sessions/queue_settings.h"
#include "cluster/sessions/session_grants.h"
#include "cluster/sessions/suspensions.h"
#include "cluster/shard/message_clock.h"
#include "cluster/shard/shard_limits.h"
#include "cluster/shard/topic_hold.h"
#include "cluster/topics/destination.h"
#include "cluster/topics/group_parts.h"
#include "cluster/topics/replay.h"
#include "cluster/topics/selector.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"
#include "proto/mqtt/types.h"

namespace quorate::cluster {

// Leader: proposed by the shard's own leader as a consequence of state; not numbered, since such a
// command says by its content whether it still applies.
enum class LaneClass : uint8_t { Control = 0, Publish = 1, Leader = 2 };

// One producer's numbered stream of commands to this shard.
struct Lane {
    Incarnation incarnation;
    uint16_t producer = 0;  // worker or loop of that incarnation
    LaneClass lane_class = LaneClass::Control;
    auto operator<=>(const Lane&) const = default;
};

// Who speaks, when it is the leader of another shard: refused when this shard has heard that source
// with a higher term.
struct SourceFence {
    ShardId source;
    Term term;
    auto operator<=>(const SourceFence&) const = default;
};

struct CommandHeader {
    Lane lane;
    CommandNumber number;  // 0 for LaneClass::Leader
    uint64_t token = 0;    // the asker's own, echoed in the answer
    std::optional<SourceFence> fence;
};

// The top byte of an Ack's token says for how many milliseconds the leader may defer its commit.
// It is a hint: the state machine never reads it, and a leader may ignore it.
inline constexpr unsigned kAckDelayShift = 56;
[[nodiscard]] constexpr uint64_t with_ack_delay(uint64_t token, uint8_t delay_ms) {
    return token | uint64_t{delay_ms} << kAckDelayShift;
}
[[nodiscard]] constexpr uint64_t without_ack_delay(uint64_t token) {
    return token & ((uint64_t{1} << kAckDelayShift) - 1);
}

struct WillRequest {
    std::string_view message;  // flat
    uint32_t delay_s = 0;
    // From level 18: when the will is due, it becomes a delayed message for this long. The
    // will of an MQTT-SN client cannot, because its body is kept for the next connection.
    uint32_t later_s = 0;
};

inline constexpr uint32_t kNeverExpires = 0xFFFFFFFF;  // MQTT 5 §3.1.2.11.2

// Expiry 0 makes an attachment only: its subscriptions and messages live on the loop.
struct Attach {
    std::string_view client_id;
    std::string_view identity;  // who authenticated; another one is answered NotAuthorized
    mqtt::ProtocolVersion protocol_version = mqtt::ProtocolVersion::V5;
    bool clean_start = false;
    bool no_new = false;  // the broker is full: QuotaExceeded unless the session exists
    bool adopts = false;  // nobody is anonymous any more: a session that was nobody's may be taken
    // Its client was refused, or is gone: it takes its number and nothing else, or is answered as
    // it was applied before.
    bool given_up = false;
    uint32_t session_expiry_s = 0;
    uint16_t receive_maximum = 65535;
    std::optional<WillRequest> will;
    ConnectionRef connection;
    std::optional<QueueLimits> queue_limits{};  // by a rule
    std::optional<GatewayRequest> gateway{};    // of an MQTT-SN client
    std::optional<ClientFacts> facts{};         // for its event
    // The client ID is a tenant's, see mqtt::Mount. A session is either a tenant's or not, so an ID
    // that only looks like one is answered NotAuthorized.
    bool of_tenant = false;
};

enum class DetachHow : uint8_t {
    Normal = 0,     // DISCONNECT 0x00: the will is deleted
    WithWill = 1,   // DISCONNECT 0x04
    Lost = 2,       // network, keep alive, protocol error
    TakenOver = 3,  // let go for another connection
    Kicked = 4,     // closed by an administrator
    Refused = 5,    // before CONNACK: a will that its Attach cancelled stands again
    Asleep = 6,     // an MQTT-SN client sleeps
};

struct Detached {
    SessionId session;
    Epoch epoch;
    DetachHow how = DetachHow::Lost;
    std::optional<uint32_t> new_expiry_s;  // from DISCONNECT
    MessageNumber highest_written;         // 0: nothing was written on this connection
    uint32_t sleep_s = 0;                  // of Asleep
    std::optional<GatewayFarewell> gateway{};
    // For its event. None: what `how` suggests.
    std::optional<DisconnectCause> cause{};
    // The broker has sent the client away: its will waits at least this long, even if the session
    // ends, and any connection of its client ID cancels it.
    uint32_t hold_will_s = 0;
    // The "$share/..." filters of declared queues. What the session holds of them returns at once.
    std::vector<std::string> recalls{};
    // From level 18 an Ack has named the guilty jobs before, so the recalled ones count no attempt.
    bool spares = false;
};

struct SubscriptionRequest {
    std::string_view filter;  // whole, "$share/name/filter" included
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    bool no_local = false;
    bool retain_as_published = false;
    mqtt::RetainHandling retain_handling = mqtt::RetainHandling::Send;
    uint32_t subscription_id = 0;  // 0: none
    bool replay = false;  // retained messages follow, if retain_handling has it so (see Replay)
    // Its identifier gets a copy of each message for itself.
    bool own_copy = false;
};

struct Subscribe {
    SessionId session;
    Epoch epoch;
    std::vector<SubscriptionRequest> requests;
    uint32_t shared_max = UINT32_MAX;  // shared subscriptions the session may have
    // From level 18, of a client outside tenants: it replaces the session's grant, which these
    // subscriptions then need. Without requests, the result is for the session's memberships, in
    // the order of ShardState::shared_filters().
    std::optional<GrantChange> grant{};
};

struct Unsubscribe {
    SessionId session;
    Epoch epoch;
    std::vector<std::string_view> filters;
};

// Narrows an Enqueue to sessions that hold exactly `filter`: the member of a shared group that was
// picked.
struct Restriction {
    std::vector<SessionId> sessions;
    std::string_view filter;  // whole, "$share/name/filter" included
};

struct Enqueue {
    std::string_view message;
    std::optional<OutboxSource> source;  // none: a publish whose owner repeats it under its lane
    std::optional<Restriction> only;
    // Proposed by the leader for a message that it has delivered live: it reaches only the sessions
    // that queue it (QueueLimits::queue_qos0), at QoS 1.
    bool promoted = false;
    // With `promoted`, ascending: these sessions queue it too, at the QoS of the delivery. The
    // leader names them, since one may fall asleep or connect before the command is applied.
    std::vector<SessionId> sleepers{};
    // From level 18: the tenant that owns the topic, as the proposer knows it.
    mqtt::TenantKey tenant = mqtt::TenantKey::None;
};

struct EnqueueGroup {
    std::string_view group;  // "name/filter"
    std::string_view message;
    std::optional<OutboxSource> source;
    // No member waits for the oldest message: a full queue that may drop, drops that one.
    bool drop_oldest = false;
    // Picked already: the message goes to the outbox instead of the queue, if the member is still
    // there and the outbox has room.
    std::optional<Destination> member{};
    // Queued also if the group has no durable member.
    bool always = false;
    // Its owner has another place for it, so a full queue counts no refusal.
    bool for_part = false;
    // It was acknowledged when the leader took it into memory, so no limit applies. Level 18.
    bool admitted = false;
};

enum class AckKind : uint8_t {
    Puback = 0,       // any reason code
    PubrecOk = 1,     // below 0x80
    PubrecError = 2,  // 0x80 and above: settles the message; also a PUBACK that says so
    Pubcomp = 3,      // any reason code
    TooLarge = 4,     // not sent: above the client's Maximum Packet Size
    Denied = 5,       // not sent: authorization
    Expired = 6,      // not sent: expired before it could be
};

struct AckItem {
    MessageNumber number;
    AckKind kind = AckKind::Puback;
};

struct FailedJob {
    MessageNumber number;
    JobFailure failure;
};

struct Ack {
    SessionId session;
    Epoch epoch;
    std::vector<AckItem> items;
    std::vector<FailedJob> failed{};  // From level 18: these return to their queues.
};

// A PUBLISH of QoS 2 from a durable session.
struct OutboxPut {
    SessionId session;
    Epoch epoch;
    PacketId packet_id;
    std::string_view message;
};

// PUBREL from a durable session. Packet ID 0 frees all IDs that the session holds.
struct Release {
    SessionId session;
    Epoch epoch;
    PacketId packet_id;
};

struct Retain {
    // What becomes of a write that finds no room. Part of the stored format.
    enum class Refusal : uint8_t {
        Forgotten = 0,  // its repeats count as written
        Lasts = 1,      // its repeats are refused too
        Decided = 2,    // the same, and its owner has found none: nothing is written or deleted
    };

    std::string_view message;  // an empty payload deletes
    // Of what an outbox hands over, or a loop's stream brings: written once, however often that is
    //
    std::optional<OutboxSource> source{};
    Refusal refusal = Refusal::Forgotten;  // others: of loops
    // With a source, from level 18: kept for the owner that gets the message again. See Audience.
    std::string_view audience{};
};

struct OutboxDone {
    OutboxTarget target;
    std::vector<OutboxNumber> numbers;
};

// Why a connection has not taken an outbox entry. Stored format.
enum class ReturnCause : uint8_t {
    Unsent,
    Denied,          // It may not read it, so the entry goes to the home.
    Unacknowledged,  // It counts as an attempt, so the entry goes to the home.
    // The last three are for commands, and from level 18 for declared queues.
    Rejected,
    TooLarge,
    Dropped,
};

// Entries whose picked member did not take them: they leave the outbox and are in their group's
// queue again, in one step, so that a crash finds each in one place.
struct OutboxReturn {
    OutboxTarget target;
    std::vector<OutboxNumber> numbers;
    ReturnCause cause = ReturnCause::Unsent;
    JobFailure failure{};  // From level 18: they are jobs, and `cause` does not count.
};

// At the shard of a filter, at `wildcards`, or (filter "$share/name/filter", destination a Session
// or Connection) at the shard of a shared group.
struct Route {
    std::string_view filter;
    Destination destination;
    mqtt::QoS best_qos = mqtt::QoS::AtMostOnce;
    bool remove = false;
    RouteSerial serial;         // of the destination's changes: a smaller one changes nothing
    uint16_t window = 0;        // of a Connection
    Selector selector{};        // of a Shard
    GroupParts parts{};         // of a Group
    MemberSettings settings{};  // of a member
};

struct MadeRoute {
    std::string_view filter;  // whole, as in WantedRoute
    SessionId member;         // of "$share" filters in the member's shard, else 0
    RouteSerial serial;
};

struct Made {
    std::vector<MadeRoute> routes;
};

struct NodeDown {
    Incarnation incarnation;  // it and all earlier ones of the same node
};

struct Tick {};
// Takes the number of a command. `refused`: that the leader refused before it could be written; the
// answer is LimitExceeded.
struct Void {
    bool refused = false;
};

struct EndSession {
    // The session as it was seen. With clean start its client would have another one.
    struct Unchanged {
        SessionId session;
        Epoch epoch;
    };
    std::string_view client_id;
    // Ends it only if no client has attached since, else StaleEpoch.
    std::optional<Unchanged> only_if{};
};

// Moves one queued message to one member.
struct MessagePick {
    MessageNumber number;  // in the group's queue
    Destination member;    // Session or Connection
    bool retain = false;   // the message's flag
    // NotFound while this earlier message is queued.
    MessageNumber after{};
};

// A run of picks, which are applied in turn. The answer has the code of the first that fails.
struct GroupPick {
    static constexpr std::size_t kRunMax = 64;  // part of the stored format

    std::string_view group;
    MessagePick first;
    std::vector<MessagePick> further{};  // from level 18
};

// A page of retained messages for a session that has subscribed. Taken from the first on, as many
// as leave half of the queue to live messages, which a retained one never pushes out. What was
// taken is remembered, so that whoever holds the session next goes on from there.
struct Replay {
    // Topics of `shard` above `after`.
    struct Position {
        ShardId shard;
        std::string_view after;
    };
    SessionId session;
    std::string_view filter;
    ReplayId id;    // nothing is taken when the session waits for no such replay,
    Position from;  // or has come further: the page was on its way when a connection ended
    std::vector<std::string_view> messages;
    std::optional<Position> next;  // of the page after this; none: with these messages it is done
    // Unless empty, the messages are all that these shards have, and `from` and `next` do not
    // count. All are taken or none, and the position stays.
    std::vector<ShardId> ahead{};
    // As Enqueue::tenant, for each of the messages. It is empty if none has a tenant.
    std::vector<mqtt::TenantKey> tenants{};
    // From level 18, if `ahead` joins the pages of several owners: those that the header does not
    // name. One that is stale refuses the whole page.
    std::vector<SourceFence> fences{};
};

// By an administrator: drops the oldest messages below `before` that may be dropped, kStep of
// them at most.
struct PurgeQueue {
    static constexpr uint32_t kStep = 4096;  // part of the stored format

    SessionId session;
    MessageNumber before;
};

// By a leader whose node has other limits than the shard. What is held already stays, until a new
// message meets the limit.
struct SetLimits {
    ShardLimits limits;
};

// The next three are proposed by a node whose queues exceed one of its budgets.
// They say all that they do, so replicas on unlike machines stay equal.
// Total is QueueLimits::total_bytes.
enum class QueueBudget : uint8_t { Disk, Index, Total };

// Drops the oldest messages below `before` that may be dropped, kStep of them at most. Void
// when the client has connected since `epoch`.
struct TrimQueue {
    static constexpr uint32_t kStep = 4096;  // part of the stored format
    SessionId session;
    Epoch epoch;
    MessageNumber before;
    QueueBudget budget = QueueBudget::Disk;
};

// Disconnects the client of this epoch, so that its queue can be trimmed (G11).
struct Evict {
    SessionId session;
    Epoch epoch;
    QueueBudget budget = QueueBudget::Disk;
};

// A queue that is never trimmed counts as full at `messages`, until it has drained to half of that.
struct CapQueue {
    SessionId session;       // whose policy is Reject,
    std::string_view group;  // or, if not empty, this shared group
    uint32_t messages = 0;   // 0 lifts the cap
    QueueBudget budget = QueueBudget::Disk;
};

// The next two need a session that an MQTT-SN client has attached.

// LimitExceeded: the ID names another topic, or the table has GatewayState::kTopicBytesMax.
struct RegisterTopic {
    SessionId session;
    Epoch epoch;
    uint16_t id = 0;
    std::string_view name;
};

struct SetWill {
    SessionId session;
    Epoch epoch;
    std::string_view message;  // flat; empty: deletes the will
};

// By each new leader, and when its wall clock steps.
struct SetClock {
    MessageClock clock;
};

// The next two are for dead letters.

// By a connector. A queued message has one dead letter at most. The oldest make room for it, unless
// the session's policy is Reject: then the leader keeps the limits (DeadLetterGuard).
struct KeepDeadLetter {
    SessionId session;
    Epoch epoch;
    DeadLetterKind kind = DeadLetterKind::Queued;
    MessageNumber number;  // of a Queued one, in the session's queue
    uint32_t messages_max = 0;
    uint64_t bytes_max = 0;
    uint64_t at_ms = 0;  // since the Unix epoch
    std::string_view cause;
    std::string_view message;  // flat, as the connector got it
    // Of a rule: flat and without a payload. It enters the outbox with
    // the payload of `message`, in the same step. LimitExceeded: as for a Forward.
    std::string_view notice{};
};

// Stored format. The last two are proposed by a node whose queues exceed that budget.
enum class DeadLetterFate : uint8_t { Redrive, Purge, OverDiskBudget, OverIndexBudget };

// Takes kStep dead letters at most. A redrive appends them to the session's queue in their first
// order, and stops at one for which that has no room.
struct TakeDeadLetters {
    static constexpr uint32_t kStep = 4096;  // part of the stored format

    SessionId session;
    DeadLetterFate fate = DeadLetterFate::Purge;
    uint64_t before = 0;              // only those with lower numbers
    std::vector<uint64_t> numbers{};  // and of those only these; empty: all
};

// The next three are for spread groups.

// By the leader of a group's home. Applied again, it renews all parts.
struct SpreadGroup {
    std::string_view group;
};

// From a group's home, as a route is sent: the members that this shard serves.
struct SetPart {
    std::string_view group;
    uint64_t id = 0;  // of the group at its home; 0: it has ended. Another one drops the backlog
    std::vector<GroupMember> members{};
    std::optional<QueueSettings> settings{};  // of a declared queue
};

// By the leader of a part: its oldest messages go to the home, through the outbox.
struct ReturnBacklog {
    std::string_view group;
    uint32_t messages = 0;
};

// By the leader: those of these sessions whose connection still lacks its `connected` event or its
// `online` message get them, while the shard has room for events.
struct AnnounceClients {
    static constexpr uint32_t kStep = 256;  // part of the stored format

    std::vector<SessionId> sessions;  // kStep at most
};

// By the holder of a rule: settles the inputs and puts the outputs into the outbox, or does
// nothing. StaleEpoch: the holder is superseded. NotFound: an input is not an open entry that the
// holder was sent, or it has a dead letter. LimitExceeded: the outbox or the disk has no room now.
// A duplicate of a refused one is refused; so is one that Producers::was_refused() cannot tell from
// that. The result is an OutboxPutResult.
struct Forward {
    static constexpr uint32_t kOutputsMax = 4096;  // part of the stored format

    SessionId session;
    Epoch epoch;
    std::vector<MessageNumber> inputs;      // ascending; at least one
    std::vector<std::string_view> outputs;  // flat
    // From level 18, one for each output, or none. An output with a delay other than 0 becomes a
    // delayed message.
    std::vector<uint32_t> delays_s{};
};

// The next two are for histories (G13).

enum class HistoryTrim : uint8_t { Purge, Budget };  // stored format

// Hides the messages below `before`, and deletes the segments that hold no others. A budget leaves
// the open segment.
struct TrimHistory {
    SessionId session;
    uint64_t before = 0;
    HistoryTrim cause = HistoryTrim::Purge;
};

// By an administrator: queues recorded messages for one durable session, if a subscription of it
// that is not shared and has QoS 1 or 2 matches. They get at least QoS 1 and no retain flag. It
// takes all of them, or none (LimitExceeded) if they do not fit in ShardState::requeue_room().
// The result is an EnqueueResult.
struct Requeue {
    SessionId session;
    std::vector<std::string_view> messages;  // flat
};

// From a group's home: a member that is still away gives back what another member may take.
struct RecallShared {
    SessionId session;
    std::string_view group;
};

// By the leader of a group's home: no member may read the message.
struct DropDenied {
    std::string_view group;
    MessageNumber number;
    bool for_room = false;  // an absent member might, but the queue is half full
};

// By a leader whose shard may have returned to an earlier state, before anything else.
struct BeginTimeline {
    uint64_t token = 0;
    Term term{};  // the leader's, if other nodes may have later states of other shards; or 0
};

// By the leader of a group without a connected member: drops its oldest messages down to its cap,
// TrimQueue::kStep of them at most.
struct TrimGroup {
    std::string_view group;
};

// From a queue that takes no more, to a shard whose outbox brings it messages. It changes no state:
// the leader refuses what would add to them for kLasts, or until the queue releases it.
struct HoldRule {
    static constexpr std::chrono::milliseconds kLasts{15'000};
    static constexpr std::chrono::milliseconds kRenewAfter{5'000};
    // Outputs that still come after this show that the rule's leader does not know of the hold.
    static constexpr std::chrono::milliseconds kRepeatAfter{50};

    uint64_t publisher = 0;  // below level 18: the rule whose Forward commands are refused
    uint64_t queue = 0;      // tells the queues apart
    bool release = false;
    std::optional<TopicHold> topics{};  // from level 18
};

// By the leader of a group's home. Without settings it becomes an ordinary group again, and drops
// its backlog.
struct DeclareQueue {
    std::string_view group;
    std::optional<QueueSettings> settings;
    // Without settings: LimitExceeded, and nothing changes, while the queue has a message.
    // Level 18.
    bool only_if_empty = false;
};

// By an administrator: takes the oldest messages below `before` from a declared queue, kStep of
// them at most. From level 18 it purges any group, and then also the jobs that wait for a retry.
// LimitExceeded: the outbox has no room now.
struct TakeFromGroup {
    static constexpr uint32_t kStep = 4096;  // part of the stored format

    std::string_view group;
    MessageNumber before;
    std::string_view to{};  // the group that gets them; empty: they are purged
    // From level 18, if not empty: it takes these, and `before` does not count.
    std::vector<MessageNumber> numbers{};
};

// A message for one session, whatever that has subscribed to. NotFound: there is no such
// session. LimitExceeded: its queue, the outbox or the disk is full.
struct SendToDevice {
    std::string_view client_id;
    bool of_tenant = false;  // as in Attach
    std::string_view message;
    ReceiptAudience audience{};
    // From level 18: the device's matching subscriptions cap the QoS; see mqtt::command_qos().
    bool fits_qos = false;
};

// By an administrator, from level 18: ends these commands as purged. It passes over those that have
// ended, that a connected device may have been sent, or whose QoS 2 exchange may have begun.
struct CancelDeviceCommands {
    std::vector<BodyId> bodies;
};

// A message that is published later. LimitExceeded: a quota or the disk is full.
struct Delay {
    std::string_view message;  // flat, with its author like a will
    uint32_t delay_s = 0;
    DelayedHolder holder{};
    uint64_t bytes_max = 0;  // of that holder's delayed messages in this shard; 0: no limit
    // The last three are as in OutboxPut. Packet ID 0: the message is not of that kind.
    PacketId packet_id{};
    SessionId session{};
    Epoch epoch{};
};

// By the leader: at most this many delayed messages that are due move to the outbox.
struct ReleaseDelayed {
    uint32_t messages = 0;
    // From level 18, in addition: these, if they are due. The leader has checked the outbox's room.
    std::vector<DelayedKey> keys{};
};

// By an administrator. Those that have left already are passed over.
struct CancelDelayed {
    std::vector<DelayedKey> keys;
};

// The next two are for subscriptions that have lost their right.

// Stored format. Widen releases no message. The others return to the queue, or drop as denied, the
// messages that are no longer withheld.
enum class SuspendChange : uint8_t { Widen, Restore, Lapse };

// Replaces the session's suspensions; the shard dates them. NotFound: nothing is released yet,
// because the connection has more to hand back from `next` on.
struct Suspend {
    SessionId session;
    Epoch epoch;
    SuspendChange change = SuspendChange::Widen;
    MessageNumber next;  // the first that the connection has not handled
    Suspensions rights{};
};

// Hands back a message that was not sent, instead of an Ack. The result is an AckResult.
struct SetAside {
    SessionId session;
    Epoch epoch;
    MessageNumber number;
    std::string_view message;  // flat, as it was to be delivered
    std::vector<uint32_t> subscription_ids{};
};

using CommandBody =
    std::variant<Attach, Detached, Subscribe, Unsubscribe, Enqueue, EnqueueGroup, Ack, OutboxPut,
                 Release, Retain, OutboxDone, Route, Made, NodeDown, Tick, Void, EndSession,
                 GroupPick, OutboxReturn, Replay, PurgeQueue, SetLimits, TrimQueue, Evict, CapQueue,
                 RegisterTopic, SetWill, SetClock, KeepDeadLetter, TakeDeadLetters, SpreadGroup,
                 SetPart, ReturnBacklog, AnnounceClients, Forward, TrimHistory, Requeue,
                 RecallShared, DropDenied, BeginTimeline, TrimGroup, HoldRule, DeclareQueue,
                 TakeFromGroup, SendToDevice, Delay, ReleaseDelayed, CancelDelayed, Suspend,
                 SetAside, CancelDeviceCommands>;

struct Command {
    CommandHeader header;
    CommandBody body;
};

// Appends the encoding. `body` is any alternative of CommandBody, or the variant itself.
void encode_command(std::string& out, const CommandHeader& header, const CommandBody& body);
// Without building a variant: the commands of the hot path.
void encode_command(std::string& out, const CommandHeader& header, const Enqueue& body);
void encode_command(std::string& out, const CommandHeader& header, const Ack& body);
void encode_command(std::string& out, const CommandHeader& header, const OutboxPut& body);

// Views in the result point into `in`.
[[nodiscard]] Result<Command> decode_command(std::string_view in);

// Of an encoded command, without decoding the rest; Control for bytes that are no command.
[[nodiscard]] LaneClass lane_class_of(std::string_view in);
[[nodiscard]] bool is_attach(std::string_view in);
[[nodiscard]] bool is_delay(std::string_view in);
[[nodiscard]] bool is_keep_dead_letter(std::string_view in);
[[nodiscard]] bool is_forward(std::string_view in);
[[nodiscard]] bool is_replay(std::string_view in);
[[nodiscard]] bool is_enqueue(std::string_view in);
[[nodiscard]] bool is_enqueue_group(std::string_view in);
// It brings subscribers a message that was acknowledged before.
[[nodiscard]] bool is_from_outbox(const CommandBody& body);

struct DeferrableAck {
    SessionId session;
    std::chrono::milliseconds max_delay{0};
};
// Nothing for other commands, and for an Ack whose token allows no delay.
[[nodiscard]] std::optional<DeferrableAck> deferrable_ack(std::string_view in);

// Name of the body's alternative, for logs and scripts.
[[nodiscard]] const char* command_name(const CommandBody& body);

}  // namespace quorate::cluster
