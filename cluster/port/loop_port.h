// A front-end loop's door into the cluster: what it asks of shards, and what comes back.
//
// Everything a loop sends is staged and leaves once per turn, one batch per destination thread, in
// the order it was staged for that destination. Answers come to the loop's LoopSink, on the loop.
//
// Thread: the loop's; `LoopSink` is called on the loop, from `LoopPort::receive`.
// Owner: the front-end of the loop. Errors: a full lane refuses; the caller stops reading
// PUBLISH from that socket until `LoopSink::on_credit`.
// Spec: rules.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/exchange/large_message.h"
#include "cluster/exchange/traffic.h"
#include "cluster/history/history_query.h"
#include "cluster/meta/features.h"
#include "cluster/routes/directory.h"
#include "cluster/shard/command.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

class LoopSink {
  public:
    virtual ~LoopSink() = default;

    // Answers LoopPort::retained: the messages, but for durable sessions, and where to go on.
    virtual void on_retained(const RetainedPage& page) = 0;
    // Answers the calls of LoopPort::survey of one turn.
    virtual void on_surveyed(const SurveyResult& /*result*/) {}
    // Publishes of other threads of this node, to be matched against this loop's subscriptions.
    // Each with a ticket is to be answered by LoopPort::taken(batch.from, ...). False when a turn
    // has no time for all of them: the rest comes first when LoopPort::receive is called again.
    virtual bool on_publishes(PublishBatch& batch) = 0;
    virtual void on_taken(const TakenBatch& batch) = 0;
    // The answer to `command`; `token` is the caller's. Views and references die with the call.
    // SubscribeResult comes when every route it needs is made and shown to all loops.
    virtual void on_answer(uint64_t token, const Answer& answer) = 0;
    virtual void on_deliveries(const DeliveryBatch& batch) = 0;
    virtual void on_shared(const SharedDelivery& delivery) = 0;
    virtual void on_let_go(const LetGoRequest& request) = 0;
    virtual void on_backlog(const BacklogNotice& /*notice*/) {}
    // Answers LoopPort::loop_route.
    virtual void on_shown(uint64_t token) = 0;
    // Answers LoopPort::request_receipt.
    virtual void on_receipt(uint64_t /*token*/) {}
    // Answers LoopPort::query_outbox.
    virtual void on_outbox(const OutboxReport& /*report*/) {}
    // Answers LoopPort::history. The page may be moved from.
    virtual void on_history(uint64_t /*token*/, HistoryPage& /*page*/) {}
    // Room in a lane that had refused.
    virtual void on_credit() = 0;
    // Another node leads the shard now, or the way to its leader broke: Wants and retained pages
    // that were asked for there are to be asked for again. Commands and publishes follow by
    // themselves. Never on a single node.
    virtual void on_moved(ShardId shard) = 0;
    // This node may write no PUBLISH for longer than publishers wait. What came for sessions
    // that end with their connection is given up, so those that are there are to end before.
    virtual void end_memory_sessions() = 0;
};

class LoopPort {
  public:
    virtual ~LoopPort() = default;

    // Stages a command in the loop's control lane to a shard. False when the lane is full: nothing
    // was staged. Every command is answered, also by refusal (AnswerCode).
    [[nodiscard]] virtual bool command(ShardId shard, uint64_t token, const CommandBody& body) = 0;
    // Commands that can wait should leave the rest of the lane to those that cannot, such as an
    // Attach. LoopSink::on_credit follows when that ends.
    [[nodiscard]] virtual bool lane_crowded(ShardId /*shard*/) const { return false; }
    // Nobody wants the sessions any more that these Attaches ask for: one that has not changed
    // anything yet never will. All are answered nevertheless.
    virtual void give_up(std::vector<uint64_t> tokens) = 0;

    // A publish that must be committed, or is retained, or follows a retained one of its topic: to
    // the owner of its topic, which distributes it to all destinations but, when `skip_loops`, to
    // no loop of this node (the caller has done so). Answered by on_taken(ticket) when ticket != 0.
    // False when the owner's queue is full.
    [[nodiscard]] virtual bool publish_to_owner(Ticket ticket, const mqtt::MessageView& message,
                                                bool skip_loops) = 0;
    // The same on a single node, by the Sequencer of worker `via`: it distributes the messages of
    // one publisher in the order of these calls, whatever their topics.
    [[nodiscard]] virtual bool publish_in_order(WorkerId /*via*/, Ticket ticket,
                                                const mqtt::MessageView& message, bool skip_loops) {
        return publish_to_owner(ticket, message, skip_loops);
    }
    // Among other nodes: on_receipt(token) follows when the QoS 0 that was published on the topic
    // up to the end of this turn has reached its destinations, or never. False: nothing was asked.
    [[nodiscard]] virtual bool request_receipt(std::string_view /*topic*/, uint64_t /*token*/) {
        return false;
    }
    // Whether publish_to_owner refuses the topic because its shard's leadership is being
    // transferred. on_credit follows.
    [[nodiscard]] virtual bool transferring(std::string_view /*topic*/) const { return false; }
    // Answered by on_outbox, unless the query or its answer is lost.
    virtual void query_outbox(const OutboxQuery& /*query*/) {}
    // Among other nodes the owner alone knows where a topic leads: then every publish goes to it,
    // answered ones with a ticket, in the order of the calls for each topic, and `match`,
    // `publish_to_shard`, `publish_to_group` and `publish_to_loop` are not for publishes of
    // clients. What waits longer than the publish timeout is answered by on_taken with a failure.
    [[nodiscard]] virtual bool owner_distributes() const = 0;
    // Whether a publish may be judged and handed on: ask after its bytes were read. False
    // for as long as this node lacks a lease, and so may have access rules of before.
    [[nodiscard]] virtual bool may_accept() = 0;
    // The connection of this publisher (MessageView::publisher) is gone: what it had not sent to an
    // owner yet is dropped, and what it had sent is not sent again.
    virtual void publisher_gone(uint64_t publisher) = 0;
    // Something that such a connection had sent is still unanswered.
    [[nodiscard]] virtual bool awaits_gone(uint64_t /*publisher*/) const { return false; }
    // A QoS 0 publish for the durable sessions of a shard that are connected. Dropped, and counted,
    // when its queue is full.
    virtual void publish_to_shard(ShardId shard, const mqtt::MessageView& message) = 0;
    // A publish for a shared group. Answered by on_taken(ticket) when ticket != 0.
    [[nodiscard]] virtual bool publish_to_group(const GroupRoute& group, Ticket ticket,
                                                const mqtt::MessageView& message) = 0;
    // Whether these loops of this node (a bit each) may be sent a publish that is answered: not
    // while one of them has too many of this loop unanswered. Then on_credit follows.
    [[nodiscard]] virtual bool loops_ready(uint64_t loops) = 0;
    // A publish for another loop of this node. Answered by on_taken(ticket) when ticket != 0, and
    // then to be asked for by loops_ready(); else dropped, and counted, when the loop is far
    // behind.
    // `payload`: the message's, if it is large; else empty.
    virtual void publish_to_loop(LoopId loop, Ticket ticket, const mqtt::MessageView& message,
                                 const SharedBytes& payload) = 0;
    // Counts a QoS 0 message that the loop dropped because it came from a deposed leader.
    virtual void count_stale_qos0() = 0;
    // Answers tickets of a batch; `port` is the batch's sender.
    virtual void taken(PortRef port, const TakenBatch::Taken& taken) = 0;

    // Sets `shards` to whether this turn sends publishes to the node that leads each of them, so
    // that a command would cost no message of its own. False, and unchanged, when it sends none.
    [[nodiscard]] virtual bool leaders_addressed(std::vector<bool>& /*shards*/) const {
        return false;
    }
    virtual void want(const Want& want) = 0;
    virtual void shared_ack(const SharedAck& ack) = 0;
    // Asks for one page of a scan; answered by on_retained.
    virtual void retained(const RetainedQuery& query) = 0;
    // Asks the shard's leader for one page. Answered by on_history, unless the query or its answer
    // is lost: ask again after on_moved, and after some seconds.
    virtual void history(ShardId /*shard*/, uint64_t /*token*/, const HistoryQuery& /*query*/) {}
    // Asks all nodes which shards have no retained match of the filter, whose route must be made.
    // Returns its place in the result, which always comes. Nothing: ask again after that result.
    // Requires: owner_distributes().
    [[nodiscard]] virtual std::optional<uint32_t> survey(std::string_view /*filter*/) {
        return std::nullopt;
    }

    // The first shard from `from` on that has retained messages. What is retained later than a
    // subscription was made reaches it live.
    [[nodiscard]] virtual std::optional<ShardId> next_retained(ShardId from) = 0;

    // The loop's first subscriber of a filter, or its last one gone. on_shown(token) follows when
    // every thread of this node matches with it. token 0: nobody waits.
    virtual void loop_route(std::string_view filter, bool add, uint64_t token) = 0;

    // Where a topic leads, as of this turn's table (pinned on first use in a turn). False when the
    // match was cut off: see DirectoryTable::match.
    [[nodiscard]] virtual bool match(std::string_view topic, Destinations& out) = 0;
    // Changes whenever what `match` answers may have; valid in this turn.
    [[nodiscard]] virtual uint64_t table_version() = 0;

    // Begins a turn: hands what has arrived to the sink, as far as that has time.
    virtual void receive() = 0;
    // Ends a turn: hands over what was staged and lets go of the table. Call before sleeping.
    virtual void flush() = 0;

    // Whether every node of the cluster understands the feature. Once true it stays true.
    [[nodiscard]] virtual bool has(Feature /*feature*/) const { return true; }
    // Whether this step of a message above kUnfragmentedPacketMax may be taken now.
    [[nodiscard]] virtual bool admit_large(LargeUse /*use*/, std::size_t /*bytes*/) { return true; }
    [[nodiscard]] virtual uint16_t workers() const = 0;
    [[nodiscard]] virtual WorkerId worker_of(ShardId shard) const = 0;
    [[nodiscard]] virtual LoopId loop() const = 0;
    [[nodiscard]] virtual Incarnation incarnation() const = 0;
    [[nodiscard]] virtual const ShardLayout& layout() const = 0;
};

}  // namespace quorate::cluster
