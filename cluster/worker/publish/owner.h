// The owner of topics, on the worker of their shards: takes publishes that must be committed,
// brings each to every destination, and answers when all have it.
//
// A retained publish is first a command to the topic's shard; later messages of that topic wait
// until it is applied, so that whoever sees an older value of the register sees it before a newer
// one. To a shard with a durable match of QoS 1 or 2 the message goes as Enqueue in this
// worker's publish lane; to a shared group by way of its leader; to a loop as a numbered copy.
//
// A publish of QoS 1 or 2 whose match is cut off at its step limit is refused with Quota Exceeded
// and goes nowhere; an outbox entry, which was accepted before, is matched whole. So is a publish
// to be retained for which there is no room, while such an entry is passed on without being
// retained.
//
// Thread: its worker's. Owner: the WorkerMode. Errors: refusals of shards come back as the reason
// code of the answer. Bounded by what its askers may have unanswered: loops by their credit,
// outboxes by their window. What waits for retained writes is bounded by OwnerLimits.
// Spec; MQTT 5 §3.3.1.3 (RETAIN), §4.6 (ordering).
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cluster/exchange/traffic.h"
#include "cluster/routes/directory.h"
#include "cluster/shard/command.h"
#include "cluster/worker/publish/match_history.h"
#include "cluster/worker/publish/resend_order.h"
#include "proto/base/ids.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/trace_mark.h"

namespace quorate {
class Log;
class MetricsShard;
}  // namespace quorate

namespace quorate::cluster {

// What a topic's shard knows of a message that comes again.
struct EarlierWrite {
    Audience audience;      // of its own retained write, or of its stream's next one to the topic
    bool replaced = false;  // the topic has a newer retained value
};

// What the owner needs of its worker; implemented by the WorkerMode.
class OwnerHost {
  public:
    virtual ~OwnerHost() = default;

    // False when it was cut off at its step limit, which it is not when `whole` is asked for.
    [[nodiscard]] virtual bool match(std::string_view topic, Destinations& out, bool whole) = 0;
    // See Enqueue::tenant.
    [[nodiscard]] virtual mqtt::TenantKey tenant_of(const mqtt::MessageView& /*message*/) {
        return {};
    }
    // False when the limit of retained messages is reached and the topic has none.
    [[nodiscard]] virtual bool may_retain(const mqtt::MessageView& message, bool accepted) = 0;
    // Whether that is why may_retain() says no.
    [[nodiscard]] virtual bool disk_full(ShardId /*shard*/) { return false; }
    // Loops bring publishes again, and the shard can remember a refusal.
    [[nodiscard]] virtual bool refusals_last(ShardId /*shard*/) { return false; }
    // Whether the shard voids the retained writes of that incarnation's loops.
    [[nodiscard]] virtual bool fenced(ShardId /*shard*/, Incarnation /*node*/) { return false; }
    // False: so much waits for answers of that shard, or of its shared groups, that it has none to
    // give. What was accepted before may go there all the same.
    [[nodiscard]] virtual bool may_enqueue(ShardId /*shard*/) { return true; }
    // In this worker's publish lane, in the name of shard `of`, as is retain() in that of its
    // own; answered by Owner::on_command(token, ...).
    virtual void enqueue(ShardId shard, uint64_t token, const Enqueue& body, ShardId of) = 0;
    // The same for one of several shards, if a message is large or goes to many. `flat` is
    // `body.message`, and `total_bytes` its size times their number.
    struct FanOut {
        const SharedBytes& flat;
        uint64_t total_bytes = 0;
    };
    [[nodiscard]] virtual bool paces(uint64_t /*total_bytes*/) const { return false; }
    virtual void enqueue_paced(ShardId shard, uint64_t token, const Enqueue& body, ShardId of,
                               const FanOut& /*fan_out*/) {
        enqueue(shard, token, body, of);
    }
    virtual void retain(ShardId shard, uint64_t token, const Retain& body) = 0;
    // This worker has committed the retained write of that asker's publish, as the shard's leader.
    virtual void committed(PortRef /*asker*/, Ticket /*ticket*/) {}
    // Answered by Owner::on_taken(ticket).
    virtual void to_group(const GroupRoute& group, Ticket ticket, const SharedBytes& flat,
                          const OutboxSource* source) = 0;
    // The same when ticket != 0. Another node's loop filters repeats by `source`.
    virtual void to_loop(LoopId loop, Ticket ticket, const mqtt::MessageView& message,
                         const OutboxSource* source) = 0;
    // To another node, in the name of shard `of`; answered by Owner::on_copied(token).
    // False: there is no such node, nobody answers.
    [[nodiscard]] virtual bool to_node(Incarnation /*node*/, uint64_t /*token*/,
                                       const SharedBytes& /*flat*/, const OutboxSource* /*source*/,
                                       ShardId /*of*/) {
        return false;
    }
    // QoS 0 to these loops of this node, a bit each.
    virtual void pass_to_loops(uint64_t loops, const Series& series) = 0;
    // A run of QoS 0 to another node, in the name of shard `of`; answered by nobody.
    virtual void pass_on(Incarnation /*node*/, std::string_view /*run*/, ShardId /*of*/) {}
    // False: this node owns the topics of `of` no more, or has heard a later owner.
    [[nodiscard]] virtual bool owns(ShardId /*of*/) { return true; }
    // Whether this node's loops have not had this hand-over. On a single node nothing is repeated.
    [[nodiscard]] virtual bool first_time(const OutboxSource& /*source*/) { return true; }
    // A destination has refused it, and whether this node's loops therefore refuse its repeat.
    virtual void note_refused(const OutboxSource& /*source*/) {}
    [[nodiscard]] virtual bool refuses(const OutboxSource& /*source*/) { return false; }
    // Whether resends keep their order at QoS 1 too, and writes store their audience (level 18).
    [[nodiscard]] virtual bool orders_resends() const { return false; }
    // The next two are asked only then. `stored`: the message is to be retained itself.
    [[nodiscard]] virtual Tenure tenure(ShardId /*shard*/) const { return {}; }
    [[nodiscard]] virtual std::optional<EarlierWrite> earlier_write(
        const OutboxSource& /*source*/, const mqtt::MessageView& /*message*/, bool /*stored*/) {
        return std::nullopt;
    }
    // Whether another node may have become the owner without this one knowing it.
    [[nodiscard]] virtual bool may_be_deposed() const { return false; }
    // Begins a round. Unless it returns false, `done` later says if a quorum confirmed it.
    [[nodiscard]] virtual bool begin_round(ShardId /*of*/,
                                           const std::function<void(bool)>& /*done*/) {
        return false;
    }
    // QoS 0, or QoS 1 where the best is 0: to connected durable sessions. True: it has to wait, and
    // Owner::on_taken(token) follows when it leaves; otherwise nobody answers.
    [[nodiscard]] virtual bool to_live(ShardId shard, uint64_t token,
                                       const mqtt::MessageView& message) = 0;

    // Asks whether the QoS 0 that this worker has sent to the shard's sessions, or to that node in
    // the name of shard `of`, has arrived. True: Owner::on_taken(token) follows.
    [[nodiscard]] virtual bool probe(ShardId /*shard*/, uint64_t /*token*/) { return false; }
    [[nodiscard]] virtual bool probe(Incarnation /*node*/, ShardId /*of*/, uint64_t /*token*/) {
        return false;
    }
    // QoS 0 messages that go nowhere because another node owns their topic now.
    virtual void count_lost(uint64_t /*messages*/) {}
    // QoS 0 messages that exceed OwnerLimits::unanswered_bytes_max.
    virtual void count_dropped(uint64_t /*messages*/) {}
    virtual void report(const mqtt::Sighting& /*sighting*/) {}
    // Answers Owner::request_receipt.
    virtual void receipt(PortRef /*loop*/, const Receipt& /*answer*/) {}

    virtual void answer(PortRef asker, const TakenBatch::Taken& taken) = 0;
    virtual void answer(const HandOverDone& done) = 0;
};

// A loop that waits, by its ticket.
struct LoopAsker {
    PortRef port;
    Ticket ticket = 0;
};

// Bounds on the memory of messages that wait for retained writes to commit, or for a round.
struct OwnerLimits {
    // QoS 0 that nobody answers, over all topics. More is dropped and counted.
    uint64_t unanswered_bytes_max = uint64_t{32} << 20U;
    // All other messages, per shard. Loops time out and send more, so their credit is no bound.
    uint64_t backlog_bytes_max = uint64_t{256} << 20U;
    uint64_t history_bytes_max = uint64_t{16} << 20U;  // see MatchHistory
};

class Owner {
  public:
    Owner(OwnerHost& host, const ShardLayout& layout, const OwnerLimits& limits = {})
        : host_(host),
          layout_(layout),
          limits_(limits),
          backlog_bytes_(layout.shards),
          history_(limits.history_bytes_max) {}

    // From a loop. `ticket` 0: nobody waits. With `source` the topic's shard retains it once, and
    // the destinations filter repeats, since the loop may have to come again. `overtaken` is as in
    // StreamItem.
    void publish(PortRef asker, Ticket ticket, const mqtt::MessageView& message, bool skip_loops,
                 const OutboxSource* source = nullptr, Incarnation from = {},
                 bool overtaken = false);
    // QoS 0 that is not retained: to everybody, answered to nobody.
    void pass_on(const Series& series);
    // From the outbox of a shard. Answered to `asker` when one is given, else to the outbox.
    void hand_over(const HandOver& item, const std::optional<LoopAsker>& asker = std::nullopt);

    // The three parts of publish(), for a Sequencer. write() waits for the topic, retains the
    // message if it is to be retained, and answers. After success it holds the topic until
    // release(). distribute_now() waits for nothing and may run on any worker of a single node.
    void write(PortRef asker, Ticket ticket, const mqtt::MessageView& message);
    void distribute_now(PortRef asker, Ticket ticket, const mqtt::MessageView& message,
                        bool skip_loops);
    void release(std::string_view topic) { release_topic(topic); }
    [[nodiscard]] bool holds(std::string_view topic) const { return held_.contains(topic); }
    // Whether the value with this hash64 may be in the shard already, but not yet distributed.
    [[nodiscard]] bool will_distribute(std::string_view topic, uint64_t payload) const;
    // A page has the topic's retained value, so no older one may be sent from now on.
    void paged(std::string_view topic);
    // A write is never applied in the turn in which it begins.
    void end_turn() { ++turn_; }
    // Begins the rounds that messages with tombstones wait for. Call it once per iteration.
    void begin_rounds();

    // Answered by OwnerHost::receipt when the QoS 0 messages that came before it on the topic have
    // reached the threads of their destinations, shared groups excepted.
    void request_receipt(PortRef loop, const Receipt& request);
    // QoS 0 messages of the shard's topics that wait for a retained write.
    [[nodiscard]] uint64_t waiting_qos0(ShardId shard) const;
    // Whether the shard has reached OwnerLimits::backlog_bytes_max. Its streams then have to wait.
    [[nodiscard]] bool backlogged(ShardId shard) const {
        return backlog_bytes_[shard.value()] >= limits_.backlog_bytes_max;
    }

    // `led_here`: the answer is from a replica on this node.
    void on_command(uint64_t token, const Answer& answer, bool led_here = false);
    void on_taken(const TakenBatch::Taken& taken);
    // Stale: a node has heard a later owner, so that this one answers nothing.
    void on_copied(const TakenBatch::Taken& taken, bool stale);
    // Another node owns the shard's topics, or nobody: what is under way for them is answered by
    // nobody, and what is held goes nowhere. Loops and outboxes come to the next owner.
    void follow(ShardId shard);
    // In place of one answer. The publish is then answered by nobody.
    void abandon(uint64_t token);

    [[nodiscard]] std::size_t in_progress() const { return operations_.size() - free_.size(); }
    [[nodiscard]] std::size_t held() const { return held_count_; }
    // Publishes whose match ended at its step limit: refused, or of QoS 0 not sent to everybody.
    [[nodiscard]] uint64_t cut_off() const { return cut_off_; }
    // Messages that were to be retained and found no room.
    [[nodiscard]] uint64_t not_retained() const { return not_retained_; }
    // The same for lack of disk space, and those of them at QoS 0, whose publishers are not told.
    [[nodiscard]] uint64_t not_retained_disk() const { return not_retained_disk_; }
    [[nodiscard]] uint64_t not_retained_qos0() const { return not_retained_qos0_; }

    // Messages with a stamp are told to the debug log, and their match is timed. Both outlive it.
    void watch(const Log& log, MetricsShard& metrics) {
        log_ = &log;
        metrics_ = &metrics;
    }

  private:
    using Asker = std::variant<LoopAsker, HandOverDone>;

    enum class Job : uint8_t { Publish, Write, Receipt };

    // One publish on its way. The message is kept only while it must wait.
    struct Operation {
        Asker asker;
        ShardId shard;  // of the topic
        Job job = Job::Publish;
        bool open = false;
        uint32_t awaited = 0;
        uint32_t receivers = 0;
        mqtt::ReasonCode code = mqtt::ReasonCode::Success;
        uint16_t hold_ms = 0;  // the longest that a destination asked for
        bool retaining = false;
        bool disk_full = false;  // which is why it is not retained
        bool skip_loops = false;
        SharedBytes message;                 // flat, while it waits
        std::optional<OutboxSource> source;  // by which destinations know repeats
        bool from_outbox = false;
        bool abandoned = false;  // nobody is told: a later owner does it
        uint32_t generation = 0;
        mqtt::TraceMark untold;  // of a traced message whose publisher hears of no refusal
        std::vector<Tombstone> tombstones;  // that wait with it for a round
        bool confirmed = false;             // by that round
        bool overtaken = false;
        std::optional<EarlierWrite> earlier;
    };
    struct Waiting {
        Asker asker;
        bool skip_loops = false;
        bool from_outbox = false;
        std::optional<OutboxSource> source;
        SharedBytes message;
        Job job = Job::Publish;
        Incarnation from{};  // of a stream
        bool overtaken = false;

        // QoS 0 without a ticket, or a request for its receipt. No credit bounds these.
        [[nodiscard]] bool droppable() const;
        [[nodiscard]] uint64_t bytes() const { return sizeof(Waiting) + message.size(); }
    };

    struct HeldTopic {
        std::deque<Waiting> items;
        uint64_t payload = 0;  // hash64, of the last write
        uint64_t turn = 0;     // in which that began
    };
    // The sum in which an item of held_ counts.
    [[nodiscard]] uint64_t& account_of(const Waiting& item, std::string_view topic);
    void accept(Waiting&& item, const mqtt::MessageView& message);
    // True when it holds its topic from now on.
    bool start(const Waiting& item, const mqtt::MessageView& message);
    // Sets what the operation needs to keep its order if it is a resend, or becomes one.
    void recall(Operation& operation, const Waiting& item, const mqtt::MessageView& message);
    // What its retained write stores; may be empty.
    [[nodiscard]] std::string audience_of(const Operation& operation,
                                          const mqtt::MessageView& message);
    // Changes destinations_ so that an outbox entry of QoS 1 takes no live path.
    void avoid_live_path(const Operation& operation);
    // Removes from destinations_ those where the message would follow a newer one.
    void narrow(Operation& operation, const mqtt::MessageView& message);
    // To destinations_.loops. False: it is a repeat of QoS 0, which goes nowhere.
    [[nodiscard]] bool to_loops(uint64_t token, const mqtt::MessageView& message);
    // As start(), for a message that is not stored.
    bool start_unstored(uint64_t token, const mqtt::MessageView& message);
    // True when the message waits for a round, and holds its topic until then.
    bool distribute(uint64_t token, const mqtt::MessageView& message);
    // Sends those that have to precede the message to destinations_. False: it has to wait.
    [[nodiscard]] bool send_tombstones(uint64_t token, const mqtt::MessageView& message);
    void send_tombstone(const Operation& next, const Tombstone& tombstone);
    void on_round(uint64_t token, bool confirmed);
    // Of a traced message, with destinations_. `loops`: those that it goes to.
    void report_route(const mqtt::MessageView& message, uint64_t loops, bool first);
    void probe_destinations(uint64_t token, const mqtt::MessageView& message);
    // As OwnerHost::match, into destinations_.
    [[nodiscard]] bool match(const mqtt::MessageView& message, bool from_outbox);
    void to_sessions(uint64_t token, const mqtt::MessageView& message, bool committed);
    void arrived(uint64_t token, uint32_t receivers, mqtt::ReasonCode code);
    void finish(Operation& operation);
    void release_topic(std::string_view topic);
    [[nodiscard]] static uint64_t count_unanswered(const std::deque<Waiting>& items);

    [[nodiscard]] uint64_t open(Asker asker);
    [[nodiscard]] Operation* find(uint64_t token);
    void close(uint64_t token);

    OwnerHost& host_;
    ShardLayout layout_;
    OwnerLimits limits_;
    uint64_t unanswered_bytes_ = 0;
    std::vector<uint64_t> backlog_bytes_;  // by shard
    std::vector<Operation> operations_;
    std::vector<uint32_t> free_;
    std::map<std::string, HeldTopic, std::less<>> held_;  // by topic being retained
    std::size_t held_count_ = 0;
    uint64_t turn_ = 0;
    uint64_t cut_off_ = 0;
    uint64_t not_retained_ = 0;
    uint64_t not_retained_disk_ = 0;
    uint64_t not_retained_qos0_ = 0;
    Destinations destinations_;
    MatchHistory history_;
    ShownTopics shown_;
    // The tokens of messages that wait for a round which has not begun.
    std::map<ShardId, std::vector<uint64_t>> unconfirmed_;
    const Log* log_ = nullptr;  // null: nobody watches
    MetricsShard* metrics_ = nullptr;
};

}  // namespace quorate::cluster
