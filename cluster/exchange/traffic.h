// What the threads of one node send each other: batches, one per turn and destination.
// Long, because each kind of work that threads give each other has its words here.
//
// A port is a thread that takes part in routing: front-end loops have the ports 0 .. loops-1, shard
// workers those that follow. A port is also the index of the thread's reader of the Directory and,
// as a producer, part of the name of its lanes.
//
// A batch is filled by one thread, handed over whole, and read by another: never shared. Messages
// in it are flat (proto/mqtt/message.h) and in one buffer: each costs a copy and no allocation.
// Large payloads for durable sessions lie beside that buffer, each once.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/history/history_query.h"
#include "cluster/routes/directory_table.h"
#include "cluster/sessions/outbox_source.h"
#include "cluster/shard/actions.h"
#include "cluster/stream/copy_link.h"
#include "cluster/stream/flat_run.h"
#include "cluster/stream/stream.h"
#include "cluster/stream/survey_items.h"
#include "cluster/topics/destination.h"
#include "proto/base/assert.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/mqtt/message.h"

namespace quorate::cluster {

using PortId = Id<struct PortIdTag, uint16_t>;

// A port of any node: where an answer goes.
struct PortRef {
    Incarnation node{};  // 0: this node
    PortId port;

    [[nodiscard]] bool local() const { return node == Incarnation(); }
    auto operator<=>(const PortRef&) const = default;
};
[[nodiscard]] constexpr PortRef local_port(PortId port) {
    return {Incarnation(), port};
}

// Names one publish that waits at its sender until every destination has it. 0: nobody waits.
using Ticket = uint64_t;

// Names a payload that has crossed a link; see link_payloads.h.
using PayloadNumber = Id<struct PayloadNumberTag, uint64_t>;

// Publishes for a loop (which matches them against its own subscriptions), or for a worker.
struct PublishBatch {
    struct Position {
        std::size_t series = 0;              // in `bytes`
        std::optional<std::size_t> payload;  // in its payloads; nothing: at its first message
    };

    // A flag for a loop: the message was acknowledged earlier, so no queue can refuse it.
    static constexpr uint8_t kOwed = 1;

    PortRef from;
    uint32_t count = 0;
    std::string bytes;
    std::vector<SharedBytes> blocks{};  // payloads that `bytes` leaves out
    Position read{};                    // the receiver is done with what lies before

    // `flags` is the receiver's to read: see the senders.
    void add(Ticket ticket, uint8_t flags, const mqtt::MessageView& message);
    // For a message whose payload is that block. Only for a thread of this node.
    void add(Ticket ticket, mqtt::MessageView message, const SharedBytes& payload);
    // Without ticket and flags; counts as one. Only for a thread of this node.
    void add(const Series& series);
    // Calls `visit(Ticket, uint8_t flags, const MessageView&)` for each that is left, in order.
    template <typename Visit>
    void for_each(Visit&& visit) const {
        (void)visit_from(read, [&visit](Ticket ticket, uint8_t flags, const auto& message) {
            visit(ticket, flags, message);
            return true;
        });
    }
    // The same, as long as `visit` says to go on. False when some are left.
    template <typename Visit>
    [[nodiscard]] bool read_on(Visit&& visit) {
        read = visit_from(read, visit);
        return read.series == bytes.size();
    }

  private:
    // Not passed on: the payload is an index of `blocks`.
    static constexpr uint8_t kInBlock = 0x80;

    template <typename Visit>
    Position visit_from(Position at, Visit&& visit) const {
        RecordReader in(std::string_view(bytes).substr(at.series));
        for (bool more = true; more && !in.rest().empty();) {
            const Ticket ticket = in.u64();
            uint8_t flags = in.u8();
            std::optional<Series> series = read_series(in);
            ASSERT(series.has_value(), "a batch holds what this process encoded");
            mqtt::MessageView& message = series->first;
            if (flags == kInBlock && !blocks.empty()) [[unlikely]] {
                message.payload = blocks.at(RecordReader(message.payload).u32()).text();
                flags = 0;
            }
            if (!at.payload) more = visit(ticket, flags, message);
            for (RecordReader others(series->payloads.substr(at.payload.value_or(0)));
                 !others.rest().empty();) {
                if (!more) return {at.series, series->payloads.size() - others.rest().size()};
                message.payload = others.text();
                more = visit(ticket, flags, message);
            }
            at = {bytes.size() - in.rest().size(), std::nullopt};
        }
        return at;
    }
};

// Publishes of a loop for shared groups whose leaders one worker has.
struct GroupBatch {
    uint32_t count = 0;
    std::string bytes;

    void add(const GroupRoute& group, Ticket ticket, const mqtt::MessageView& message);
    // Calls `visit(ShardId, group, Ticket, flat message)` for each, in order.
    template <typename Visit>
    void for_each(Visit&& visit) const {
        RecordReader in(bytes);
        while (!in.rest().empty()) {
            const auto shard = in.id<ShardId>();
            const std::string_view group = in.text();
            const Ticket ticket = in.u64();
            visit(shard, group, ticket, in.text());
        }
    }
};

// Tickets that their receiver has taken care of: queued in a session, committed in a shard, or
// dropped by a limit and counted.
struct TakenBatch {
    struct Taken {
        Ticket ticket = 0;
        uint32_t receivers = 0;  // sessions that got or will get it; 0: no subscriber matched
        mqtt::ReasonCode code = mqtt::ReasonCode::Success;  // a failure: the publish is refused
        // The publisher's loop delays the acknowledgement by this much (G11).
        uint16_t hold_ms = 0;
    };
    std::vector<Taken> taken;
};

// Encoded commands (cluster/shard/command.h) for groups of one worker.
struct CommandParcel {
    uint32_t count = 0;
    std::string bytes;

    // Begins a command for `group`; append its encoding to `bytes`, then call end(position).
    [[nodiscard]] std::size_t begin(GroupId group);
    void end(std::size_t position);
    template <typename Visit>
    void for_each(Visit&& visit) const {
        RecordReader in(bytes);
        while (!in.rest().empty()) {
            const auto group = in.id<GroupId>();
            visit(group, in.text());
        }
    }
};

// Messages of durable sessions for their connections on one loop, in order per session.
struct DeliveryView {
    ConnectionRef connection;
    SessionId session;
    Epoch epoch;
    MessageNumber number;  // 0: QoS 0, not queued
    // What is not yet received of [from, number) will never come. A receiver that expects a number
    // below it has missed something, and asks again (Want::again).
    MessageNumber from;
    // Of QoS 0, which has no number: with which the session's shard is led. What an earlier leader
    // still sends is refused.
    Term term;
    PacketId packet_id{};  // 0: packet_id_of(number)
    bool dup = false;
    bool pubrec_known = false;  // send PUBREL
    bool retain = false;
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    mqtt::MessageView message;
    std::span<const uint32_t> subscription_ids;
    bool replayed = false;            // QoS 0 that follows a SUBSCRIBE
    bool published_retained = false;  // of QoS 0, set by the reader: the publisher's retain flag
    // Not null: the block that is `message.payload`, which a batch then holds and does not copy.
    const SharedBytes* payload = nullptr;
    uint64_t group_hash = 0;  // From level 18, of a shared group's message: as in SharedDelivery.
};

struct DeliveryBatch {
    uint32_t count = 0;
    std::string bytes;
    std::vector<SharedBytes> payloads{};  // that items refer to

    void add(const DeliveryView& delivery);
    [[nodiscard]] bool holds(const SharedBytes& payload) const {
        return places_.contains(payload.view().data());
    }
    // Of `bytes` and `payloads`.
    [[nodiscard]] uint64_t memory_bytes() const;
    // Adds one whose message is already flat; its own qos and retain are overruled.
    void add_flat(const DeliveryView& delivery, std::string_view flat);
    template <typename Visit>
    void for_each(Visit&& visit) const {
        RecordReader in(bytes);
        std::vector<uint32_t> ids;
        while (!in.rest().empty())
            visit(read(in, ids));
    }
    // Reads one item of bytes that another node sent; false for what `add` would not have written.
    // Adds an empty place to `payloads` for each that it refers to.
    [[nodiscard]] bool check(RecordReader& in);

  private:
    void add_head(const DeliveryView& delivery);
    DeliveryView read(RecordReader& in, std::vector<uint32_t>& ids) const;

    std::map<const std::byte*, uint32_t> places_{};  // in `payloads`, of those that add() put there
};

// A message of a shared group for one of its members, a connection without a durable session.
struct SharedDelivery {
    ConnectionRef connection;
    uint64_t ticket = 0;  // of the group's leader; comes back in SharedAck
    ShardId shard;        // that holds the group
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    uint64_t group_hash = 0;  // hash64 of "name/filter": which of its memberships
    SharedBytes message;      // flat
    // Among other nodes, as SharedName: by which its loop knows what has come before.
    Term term{};
    uint64_t number = 0;  // 0: of QoS 0
    uint64_t done = 0;
    std::optional<OutboxSource> source{};
    // It waits for its member, since a return would reorder it.
    bool ordered = false;
};

// How a member settled shared messages, or that it has room for more.
struct SharedAck {
    enum class Kind : uint8_t {
        Settled,
        Unsent,
        UnackedQos1,
        UnackedQos2,
        NoRoom,  // not taken: the connection's window is full. Room follows
        Room,    // `connection` has room again; no ticket
        Denied,  // the member may not read it
        // For a group these are as Settled; a command's receipt tells them apart.
        Rejected,
        TooLarge,
        Dropped,
        Failed,  // From level 18: a job returns with `failure`.
    };
    ShardId shard;
    uint64_t ticket = 0;
    Kind kind = Kind::Settled;
    ConnectionRef connection{};  // of Room
    Term term{};                 // of the leader whose ticket it is; 0: of this node's own
    JobFailure failure{};
};

// A durable member of a shared group came back, or went away without leaving the group.
//
// `member` may be a Shard, which speaks for itself. A part tells the home that it lags
// (`connected`) or has stalled, with its backlog as `room`, or without `room` that it keeps up.
// The home asks a part to return `room` messages.
struct SharedPresence {
    ShardId shard;      // of the group
    std::string group;  // "name/filter"
    Destination member;
    bool connected = false;
    // How many more messages of shared groups its queue takes. 0.6.0 omits it just after a start.
    std::optional<uint32_t> room{};
    Term term{};  // with `room`: of the member's shard. What an earlier leader says is ignored
    // The group's messages in the queue of an absent member.
    uint32_t stranded = 0;
    // Its room begins at this and grows with each acknowledgement, up to its Receive Maximum.
    static constexpr uint32_t kFirstRoom = 32;
};

// The queue of a connection's session is above its threshold, so its own publishes are not paced
// (G11). Repeated while that lasts.
struct BacklogNotice {
    static constexpr std::chrono::milliseconds kRepeat{1'000};
    static constexpr std::chrono::milliseconds kValid{2'500};
    ConnectionRef connection;
};

// A durable session's connection can take what is queued from `next` on: `credit` numbers,
// and no further message once it was sent `room` bytes more than the `received` it has counted (of
// delivery_bytes(), on this connection). So a slow reader holds a bounded output, however large
// its window and the messages are.
struct Want {
    ShardId shard;
    SessionId session;
    Epoch epoch;
    MessageNumber next;
    uint32_t credit = 0;
    uint64_t received = 0;
    uint64_t room = 0;
    bool again = false;  // from `next` on, also what was sent before: some of it was lost
    // The connection's present window, if that is below the one of its Attach; else 0.
    uint16_t window = 0;
    std::optional<WorkerLoad> load{};  // From level 18, of a worker of declared queues.
};

// What a numbered delivery takes of Want::room.
[[nodiscard]] inline uint64_t delivery_bytes(const DeliveryView& delivery) {
    return delivery.pubrec_known
               ? 0
               : delivery.message.payload.size() + delivery.message.topic.size() +
                     delivery.message.forward.size() + delivery.message.origin.size();
}

// Where a scan of retained messages goes on.
struct RetainedCursor {
    ShardId shard;
    std::string after;  // topic; empty: from the start
};

// Retained messages that match a new subscription, page by page. `at` names the shard to begin
// with; when `whole_worker`, the scan goes on over all later shards of the same worker.
//
// For a durable session the messages do not come back: the worker puts them into the session's
// queue, in the same lane as live messages of its topics, so that no older value follows a newer
// one. Such a query goes first to the worker of the session's shard, which fills in the room.
// It names one shard at a time, in ascending order, so that the position means the same to any
// later connection; the worker sends a last Replay without messages when there is nothing more.
struct RetainedQuery {
    // The last three are for durable sessions. RouteCheck and End stay at the session's shard and
    // read nothing.
    enum class Kind : uint8_t {
        Page,
        SmallPage,   // the rest of the shard if that is small, else an empty page with `next` at
                     // `at`
        RouteCheck,  // an empty page with `next` at `at`; `full` until the filter's route is made
        End,         // no shard from `at` on has a match: the replay is over
        // Whole shards ahead of their turn, as many as make a small page; see Replay::ahead. The
        // page's `next` is the first shard that it does not cover.
        Ahead,
    };
    struct Durable {
        ShardId shard;
        SessionId session;
        std::string filter;  // whole, as subscribed
        ReplayId replay;
        RetainedCursor from;  // as the session's shard knows it; `at` may have passed what is empty
        std::optional<ShardId> then;  // the shard to go on with after this one
        // What counts as small; 0: the worker's own bound.
        uint32_t small_bytes = 0;
    };
    PortRef from;        // the loop that asks
    uint64_t token = 0;  // the loop's own
    std::string filter;
    RetainedCursor at;
    bool whole_worker = false;
    uint32_t room = 0;  // messages; of a durable session 0 until its shard's leader has said
    std::optional<Durable> durable;
    Kind kind = Kind::Page;
};
struct RetainedPage {
    uint64_t token = 0;
    WorkerId worker;
    std::optional<RetainedCursor> next;  // ask again with it; none: this worker has no more
    std::vector<SharedBytes> messages;   // flat, retain set
    bool full = false;                   // the durable session's queue: ask later
    bool noted = false;                  // its shard knows that `next` is where to go on
    std::optional<OwedReplay> then{};    // of the same session: see ReplayResult::then
    ReplayOutput output{};
};

// A page that a worker of another node has read for a session in memory. It passes the worker here
// that live messages of its topics pass, and overtakes none of them (G4).
struct PassingPage {
    LoopId loop;
    RetainedPage page;
};

// A question of a survey on its way through the workers of a node. Each adds the shards that it
// leads, and the last one answers.
struct SurveyVisit {
    PortRef asker;
    SurveyQuestion question;
    std::vector<ShardFinding> led;
};

// An answer and the group whose lane it belongs to.
struct GroupAnswer {
    GroupId group;
    Answer answer;
};

// A publish for a shared group, at its leader or on its way from an owner or outbox.
struct GroupPublish {
    PortRef from;
    GroupRoute group;
    Ticket ticket = 0;
    SharedBytes message;  // flat
    std::optional<OutboxSource> source;
    bool to_outbox = false;  // straight from an outbox: `source` is answered by HandOverDone
    // Its owner has chosen this shard among a group's parts, which takes it up to this load. It is
    // answered as group_parts.h says.
    std::optional<PartLoad> for_part{};
    // It is no message. The home answers it with one receiver when members have all that came
    // before it, or with none if that takes too long.
    bool barrier = false;
};

// An entry of a shard's outbox on its way to the worker that takes it over.
struct HandOver {
    OutboxSource source;
    std::string group;    // of Group targets: "name/filter"
    SharedBytes message;  // flat
    // Its place: after `prev` in this attempt of the source's leader; 0 begins an attempt.
    Term term{};
    uint32_t attempt = 0;
    OutboxNumber prev{};
};

// Every receiver of an outbox entry has it: the source shard may forget it.
struct HandOverDone {
    ShardId source;
    OutboxTarget target;
    OutboxNumber number;
    uint16_t hold_ms = 0;    // for the publisher's next PUBRECs; see TakenBatch::Taken
    bool unhurried = false;  // within the node only: no publisher waits for it
};

// A connection must let go of its session, asked by the session's shard.
struct LetGoRequest {
    ShardId shard;
    LetGo let_go;
};

// Publishes of one loop for the topics of one shard, on their way to the owner.
struct StreamParcel {
    ShardId shard;
    LoopId loop;
    std::optional<StreamBegin> begin;
    std::vector<StreamItem> items;
};

// The owner's answer to one item, or to a whole attempt.
struct StreamAnswer {
    ShardId shard;
    uint32_t attempt = 0;
    bool refused = false;  // the attempt: the loop begins again
    uint64_t number = 0;
    uint32_t receivers = 0;
    mqtt::ReasonCode code = mqtt::ReasonCode::Success;
    uint16_t hold_ms = 0;  // see TakenBatch::Taken
};

// A publish for the memory sessions of another node, and what became of it there. Of QoS 0 it has
// no number and no answer.
struct NodeCopy {
    Copy copy;
    Incarnation to;
};
struct NodeCopyAnswer {
    SourceFence fence;  // of the copy: names its sender
    Incarnation at;     // the node that answers
    uint64_t number = 0;
    CopyVerdict verdict = CopyVerdict::Taken;
    uint32_t receivers = 0;
    bool rejected = false;  // by a full queue, and its publisher is to be told
    uint16_t hold_ms = 0;   // see TakenBatch::Taken
};

// An owner asks a destination's node for the term of its replica of `shard`. The answer waits
// for the next parcel to the owner.
struct WitnessQuery {
    ShardId shard;
    ShardId via;         // the worker of this shard answers the owner anyway
    uint64_t token = 0;  // the owner's
};
// The term that the sender's replica of `shard` was in when the parcel was complete; see
// term_witness.h.
struct WitnessReport {
    ShardId shard;
    ReplicaId replica;
    Term term;
    uint64_t token = 0;  // of the query; 0: for the publishes in this parcel
};

// A loop's subscribers of a filter begin or end; within a node only.
struct NodeRouteOp {
    LoopId loop;
    std::string filter;
    bool add = false;
    uint64_t token = 0;  // of LoopPort::loop_route; 0: nobody waits
};

// Asks whether the QoS 0 messages that were sent before it have arrived, and comes back to its
// sender as the answer. It follows the path of those messages.
struct Receipt {
    ShardId shard;
    uint64_t token = 0;  // the sender's own
    // From a loop to the topic's owner, which asks the topic's destinations in turn. Empty in those
    // requests, which the shard's worker answers, and in all answers.
    std::string topic{};
};

// One step of a planned leadership transfer, from the shard's leader to the loops or the workers of
// every node. See nodes/transfer_drain.h.
struct TransferNotice {
    enum class Step : uint8_t {
        PausePublishes,  // loops send the owner nothing more
        PauseLive,       // workers keep QoS 0 for the shard's sessions and shared groups
        Confirm,         // loops have received what the leader has delivered
        Resume,          // to all: the transfer was given up. Not acknowledged
    };
    ShardId shard;
    Term term;
    uint64_t round = 0;
    Step step = Step::Resume;

    [[nodiscard]] bool for_loops() const { return step != Step::PauseLive; }
    [[nodiscard]] bool for_workers() const {
        return step == Step::PauseLive || step == Step::Resume;
    }
};

// One thread's answer to a TransferNotice. It follows everything that the thread has sent before.
struct TransferAck {
    ShardId shard;
    uint64_t round = 0;
    uint16_t threads = 0;  // how many threads of its node answer this round
};

// Asks a client's shard when its outbox has published the client's wills, or its retained QoS 2
// messages. The loop repeats the query until a report says done.
struct OutboxQuery {
    ShardId shard;
    ConnectionRef connection;
    uint64_t publisher = 0;
    bool wills = false;
};
struct OutboxReport {
    ConnectionRef connection;
    bool wills = false;
    bool done = false;
    std::vector<uint64_t> topics{};  // hash64 of the unfinished wills' topics; empty: unknown
};

// Asks the leader of a history for one page.
struct HistoryRequest {
    ShardId shard;
    uint64_t token = 0;  // the sender's own
    HistoryQuery query;
};
struct HistoryReply {
    uint64_t token = 0;
    HistoryPage page;

    [[nodiscard]] uint64_t message_bytes() const;
};

// Everything one thread has for a loop at the end of its turn. The loop reads it in the order of
// the members: messages come before the answers that make senders go on, and what was read of a
// retained register before what was written to it later.
struct LoopParcel {
    PortRef from;
    std::vector<RetainedPage> retained;
    PublishBatch publishes;
    DeliveryBatch deliveries;
    std::vector<SharedDelivery> shared;
    std::vector<LetGoRequest> let_go;
    TakenBatch taken;
    std::vector<GroupAnswer> answers;
    std::vector<StreamAnswer> stream_answers;
    std::vector<BacklogNotice> backlogs;
    std::vector<uint64_t> shown;  // tokens of LoopPort::loop_route
    std::vector<Receipt> receipts;
    std::vector<OutboxReport> outbox_reports;
    std::vector<SurveyAnswer> survey_answers;
    std::vector<PayloadNumber> payload_numbers;    // on links only: for deliveries.payloads
    std::vector<TransferNotice> transfer_notices;  // within the node only
    std::vector<HistoryReply> history_replies;     // the same: links carry them as for a worker

    // Bytes of messages in it: what Exchange::unread counts.
    [[nodiscard]] uint64_t message_bytes() const;
};

// The same for a worker.
struct WorkerParcel {
    // Flags of `owned`.
    static constexpr uint8_t kSkipLoops = 1;  // the loops of this node have it already
    // On a single node only; see sequencer.h.
    static constexpr uint8_t kInOrder = 2;  // for the sequencer, whichever worker owns the topic
    static constexpr uint8_t kWrite = 4;    // from a sequencer: Owner::write
    static constexpr uint8_t kRelease = 8;  // from a sequencer: Owner::release
    // The flag of `live`: its payload is left out, and is the next of `live_payloads`.
    static constexpr uint8_t kSharedPayload = 1;

    PortRef from;
    CommandParcel commands;
    PublishBatch owned;      // for the owner of the topic
    PublishBatch live;       // QoS 0 for connected durable sessions; the ticket: see live_ticket.h
    GroupBatch group_batch;  // from a loop
    std::vector<GroupPublish> groups;  // from a worker
    std::vector<Want> wants;
    std::vector<SharedAck> shared_acks;
    std::vector<SharedPresence> presence;
    std::vector<RetainedQuery> retained;
    std::vector<SurveyQuestion> surveys;  // for the worker of shard 0
    std::vector<HandOver> hand_overs;
    std::vector<HandOverDone> done;
    TakenBatch taken;                  // of publishes that this worker sent to the loop
    std::vector<GroupAnswer> answers;  // to commands of this worker's lanes
    std::vector<StreamParcel> streams;
    std::vector<NodeCopy> copies;
    std::vector<NodeCopyAnswer> copy_answers;  // to this worker
    std::vector<Receipt> receipts;             // requests; `taken` answers those of workers
    std::vector<OutboxQuery> outbox_queries;
    std::vector<TransferNotice> transfer_notices;
    std::vector<TransferAck> transfer_acks;
    std::vector<WitnessQuery> witness_queries;
    std::vector<WitnessReport> witnesses;
    std::vector<HistoryRequest> history_requests;
    std::vector<HistoryReply> history_replies;
    std::vector<PayloadNumber> payload_numbers;  // on links only: for live_payloads
    // The rest stays within the node.
    std::vector<SharedBytes> live_payloads;
    std::vector<NodeRouteOp> node_routes;
    std::vector<PassingPage> pages;
    std::vector<SurveyVisit> survey_visits;
    // Of this worker's own groups: their tables of this term, or up to this entry, are shown.
    std::vector<std::pair<GroupId, Term>> tables_shown;
    std::optional<LogIndex> wildcards_shown;
    // Of this worker's own groups to anyone: their routes are shown now.
    std::vector<GroupAnswer> shown_answers;
    // How often Outbound gave it out to be added to.
    uint32_t additions = 0;

    // Whether it has only a few publishes and acknowledgements for shared groups.
    [[nodiscard]] bool is_light_group_traffic() const;

    // Adds to `live` a message whose payload is that block.
    void add_live(Ticket ticket, mqtt::MessageView message, const SharedBytes& payload);
    // Calls `visit(Ticket, const MessageView&, const SharedBytes* payload)` for each of `live`;
    // the last is null unless the payload is shared.
    template <typename Visit>
    void for_each_live(Visit&& visit) const {
        std::size_t next = 0;
        live.for_each([&](Ticket ticket, uint8_t flags, const mqtt::MessageView& message) {
            if ((flags & kSharedPayload) == 0) return visit(ticket, message, nullptr);
            const SharedBytes& payload = live_payloads.at(next++);
            mqtt::MessageView whole = message;
            whole.payload = payload.text();
            visit(ticket, whole, &payload);
        });
    }
    [[nodiscard]] uint64_t message_bytes() const;
};

}  // namespace quorate::cluster
