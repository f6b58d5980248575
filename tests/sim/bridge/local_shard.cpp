#include "tests/sim/bridge/local_shard.h"

#include <utility>

#include "tests/unit/shard/invariants.h"

namespace quorate::sim::bridges {
namespace {

constexpr std::string_view kConnectorId = "$connector/bridge/0";
constexpr uint64_t kConnectorPublisher = 7;
constexpr ClusterTime kShardTime{1000};

std::string flattened(const mqtt::Message& message) {
    std::string out;
    mqtt::encode_message(out, message.view());
    return out;
}

void run_oldest(std::deque<std::function<void()>>& commands) {
    if (commands.empty()) return;
    commands.front()();
    commands.pop_front();
}

}  // namespace

LocalShard::LocalShard() : state_({ShardId(0), cluster::ShardLayout{1, 0}}, {}) {
    const Status loaded = state_.load(store_);
    ASSERT(loaded.ok(), "memory does not fail");
}

cluster::Answer LocalShard::apply(const cluster::CommandBody& body) {
    cluster::CommandHeader header;
    header.lane = {make_incarnation(NodeId(9), 1), 0, cluster::LaneClass::Control};
    if (std::holds_alternative<cluster::NodeDown>(body) ||
        std::holds_alternative<cluster::OutboxDone>(body)) {
        header.lane.lane_class = cluster::LaneClass::Leader;
    } else {
        header.number = ++number_;
    }
    std::string command;
    cluster::encode_command(command, header, body);
    storage::StateBatch batch;
    cluster::Actions actions;
    const Status applied = state_.apply(kShardTime, command, batch, actions);
    state_.end_entry(batch);
    cluster::testing::assert_invariants(state_);
    const Status written = store_.write(batch);
    ASSERT(applied.ok() && written.ok(), "the command is well-formed");
    return actions.answers.empty() ? cluster::Answer{} : actions.answers.back();
}

void LocalShard::enqueue(const std::string& topic, const std::string& payload, mqtt::QoS qos) {
    mqtt::Message message;
    message.topic = topic;
    message.payload = payload;
    message.qos = qos;
    route(message);
}

void LocalShard::retain(const std::string& topic, const std::string& payload, mqtt::QoS qos) {
    mqtt::Message message;
    message.topic = topic;
    message.payload = payload;
    message.qos = qos;
    message.retain = true;
    route(message);
}

void LocalShard::route(const mqtt::Message& message) {
    if (message.retain) retained[message.topic] = message;
    if (message.retain && message.payload.empty()) retained.erase(message.topic);
    deliver(message);
}

void LocalShard::deliver(const mqtt::Message& message) {
    if (!message.topic.starts_with("out/") ||
        (no_local && message.publisher == kConnectorPublisher))
        return;
    if (message.qos == mqtt::QoS::AtMostOnce) return live.push_back(message);
    const std::string flat = flattened(message);
    apply(cluster::Enqueue{flat, std::nullopt, std::nullopt});
}

void LocalShard::end_node() {
    if (starts_ != 0) apply(cluster::NodeDown{make_incarnation(NodeId(1), starts_)});
}

cluster::AttachResult LocalShard::attach() {
    end_node();
    live.clear();
    no_local = true;
    cluster::Attach body;
    body.client_id = kConnectorId;
    body.session_expiry_s = cluster::kNeverExpires;
    body.receive_maximum = 16;
    body.connection.incarnation = make_incarnation(NodeId(1), ++starts_);
    body.queue_limits = cluster::QueueLimits{10'000, 1U << 24U, cluster::QueuePolicy::Reject};
    cluster::AttachResult result = std::get<cluster::AttachResult>(apply(body).result);
    apply(cluster::Subscribe{
        result.session, result.epoch, {{"out/#", mqtt::QoS::ExactlyOnce, false, true}}});
    return result;
}

void LocalShard::remove_session() {
    end_node();
    apply(cluster::EndSession{kConnectorId});
}

void LocalShard::drain_outbox() {
    for (const cluster::OutboxTarget& target : state_.outbox_targets()) {
        cluster::OutboxDone done{target, {}};
        const Status read = state_.outbox_window(target, OutboxNumber(), 64, kShardTime,
                                                 [&](const cluster::OutboxEntryView& entry) {
                                                     published.emplace_back(entry.message);
                                                     done.numbers.push_back(entry.source.number);
                                                 });
        ASSERT(read.ok(), "memory does not fail");
        if (!done.numbers.empty()) apply(done);
    }
}

uint64_t LocalShard::queued() const {
    return state_.counts().queued_messages;
}

Attachment::Attachment(LocalShard& shard)
    : shard_(shard),
      attached_(shard.attach()),
      info_{"00000000000000c1",
            "stream",
            attached_.epoch.value(),
            1U << 16U,
            kConnectorPublisher,
            attached_.subscriptions.empty(),
            shard.marked},
      next_(attached_.first_unacked) {}

bool Attachment::current() const {
    const auto status = shard_.state().queue_status(attached_.session);
    return status && status->connection && status->epoch == attached_.epoch;
}

bool Attachment::applied(const cluster::CommandBody& body) {
    return shard_.apply(body).code == cluster::AnswerCode::Applied;
}

void Attachment::feed() {
    if (!current()) return;
    feed_queue();
    for (mqtt::Message& content : std::exchange(shard_.live, {})) {
        connector::Message message;
        message.content = std::move(content);
        events.emplace_back(connector::Delivered{std::move(message)});
    }
}

void Attachment::feed_queue() {
    const MessageNumber end = shard_.state().queue_status(attached_.session)->window_end;
    if (next_ > end) return;
    const auto deliver = [&](const cluster::QueueEntryView& entry) {
        if (entry.number > end) return false;
        next_ = MessageNumber(entry.number.value() + 1);
        numbers_[entry.packet_id.value()] = entry.number;
        if (entry.pubrec_known) {
            events.emplace_back(connector::Releasable{entry.packet_id.value()});
            return true;
        }
        connector::Message message;
        message.number = entry.number.value();
        message.packet_id = entry.packet_id.value();
        message.dup = entry.dup;
        message.content = mqtt::Message(entry.message);
        events.emplace_back(connector::Delivered{std::move(message)});
        return true;
    };
    const Status read =
        shard_.state().read_queue(attached_.session, next_, 64, 1U << 20U, kShardTime, deliver);
    ASSERT(read.ok(), "memory does not fail");
}

void Attachment::acknowledge(uint16_t packet_id, connector::Ack kind) {
    using enum connector::Ack;
    const cluster::AckItem item{numbers_.at(packet_id),
                                kind == Done        ? cluster::AckKind::Puback
                                : kind == Received  ? cluster::AckKind::PubrecOk
                                : kind == Completed ? cluster::AckKind::Pubcomp
                                                    : cluster::AckKind::PubrecError};
    acks_.emplace_back([this, item, packet_id] {
        if (applied(cluster::Ack{attached_.session, attached_.epoch, {item}}) &&
            item.kind == cluster::AckKind::PubrecOk)
            events.emplace_back(connector::Releasable{packet_id});
    });
}

void Attachment::fence(uint64_t token) {
    acks_.emplace_back([this, token] {
        if (!applied(cluster::Ack{attached_.session, attached_.epoch, {}})) return;
        feed();
        events.emplace_back(connector::Fenced{token});
    });
}

void Attachment::resubscribe(const connector::Resubscription& request) {
    inputs_.emplace_back([this, request] {
        if (!current()) return;
        shard_.no_local = !request.own;
        if (!request.retained) return;
        for (const auto& [topic, message] : shard_.retained)
            shard_.deliver(message);
    });
}

void Attachment::mark(bool marked) {
    inputs_.emplace_back([this, marked] {
        if (current()) shard_.marked = marked;
    });
}

void Attachment::release(uint16_t packet_id) {
    inputs_.emplace_back([this, packet_id] {
        if (applied(cluster::Release{attached_.session, attached_.epoch, PacketId(packet_id)}))
            events.emplace_back(connector::Released{packet_id});
    });
}

mqtt::ReasonCode Attachment::take(const connector::Outgoing& outgoing) {
    const mqtt::Message& message = outgoing.message;
    const auto reason = shard_.verdict ? shard_.verdict(message) : mqtt::ReasonCode::Success;
    if (mqtt::is_failure(reason)) return reason;
    if (message.qos != mqtt::QoS::ExactlyOnce) {
        shard_.published.push_back(message);
        mqtt::Message own = message;
        own.publisher = kConnectorPublisher;
        shard_.route(own);
        return reason;
    }
    const std::string flat = flattened(message);
    const cluster::Answer answer = shard_.apply(
        cluster::OutboxPut{attached_.session, attached_.epoch, PacketId(outgoing.packet_id), flat});
    shard_.drain_outbox();
    return std::get<cluster::OutboxPutResult>(answer.result).code;
}

void Attachment::publish(connector::Outgoing outgoing) {
    inputs_.emplace_back([this, kept = std::move(outgoing)] {
        if (!current()) return;
        const mqtt::ReasonCode reason = take(kept);
        if (kept.message.qos != mqtt::QoS::AtMostOnce)
            events.emplace_back(connector::Published{kept.token, reason});
    });
}

void Attachment::commit_ack() {
    run_oldest(acks_);
}

void Attachment::commit_input() {
    run_oldest(inputs_);
}

}  // namespace quorate::sim::bridges
