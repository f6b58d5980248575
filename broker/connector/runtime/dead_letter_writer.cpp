#include "broker/connector/runtime/dead_letter_writer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/connector/runtime/output_gate.h"
#include "proto/base/environment.h"
#include "proto/mqtt/dead_letter.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker::connector {
namespace {

cluster::DeadLetterKind letter_kind(const Original& original) {
    using enum cluster::DeadLetterKind;
    if (original.partial) return Partial;
    if (original.number != 0 && !original.records) return Queued;
    return original.outbound ? Live : Inbound;
}

// A skip is a command that somebody waits for, so it fails instead.
std::optional<mqtt::ReasonCode> refusal_of_skip(const Original& original) {
    return original.skipped ? std::optional(mqtt::ReasonCode::QuotaExceeded) : std::nullopt;
}

}  // namespace

uint32_t DeadLetterWriter::packet_size_max() const {
    constexpr uint32_t kRoomForProperties = 128U << 10U;
    return std::min(front_end_.channel_context().limits.max_packet_size + kRoomForProperties,
                    mqtt::kPacketSizeMax);
}

bool DeadLetterWriter::publishes_itself(const Outgoing& letter) const {
    return of_rule_ && letter.dead_letter && letter.original.number != 0;
}

void DeadLetterWriter::keep_and_publish(Outgoing letter) {
    const bool publishes = may_publish(letter);
    const std::optional<mqtt::ReasonCode> if_refused = refusal_of_skip(letter.original);
    waiting_.push_back({std::move(letter), if_refused, publishes});
}

std::string DeadLetterWriter::notice_of(const Client& client, const Outgoing& letter) const {
    mqtt::MessageView notice = letter.message.view();
    if (front_end_.access().reserved(client, notice) != nullptr ||
        !fits_packet(notice, packet_size_max()))
        return {};
    notice.publisher = client.publisher();
    front_end_.stamp_origin(client, notice);
    front_end_.admission().limit_expiry(notice);
    notice.payload = {};
    std::string flat;
    mqtt::encode_message(flat, notice);
    return flat;
}

// On a dead-letter topic the topic alone decides, since a client's copy has lost its properties
// there. Elsewhere anybody can have set them, so such a message gets one more dead letter, whose
// mark ends a circle through another broker.
bool DeadLetterWriter::may_publish(const Outgoing& letter) const {
    const mqtt::Message& original = letter.original.message;
    if (letter.message.topic.empty() ||
        front_end_.reads_as_dead_letter(original.topic, letter.message.forward))
        return false;
    for (const mqtt::Property& each : mqtt::PropertyView(original.forward)) {
        if (each.id == mqtt::PropertyId::UserProperty && each.text == mqtt::kDeadLetterAgain)
            return false;
    }
    return true;
}

std::optional<Published> DeadLetterWriter::keep(Outgoing letter,
                                                std::optional<mqtt::ReasonCode> published) {
    const mqtt::ReasonCode reason = published.value_or(mqtt::ReasonCode::NotAuthorized);
    const bool repeated = mqtt::is_failure(reason) && !is_permanent(reason);
    if ((repeated && !letter.original.skipped) ||
        !mqtt::valid_topic_name(letter.original.message.topic))
        return Published{letter.token, reason};
    // Nobody was promised QoS 0, which must not stop the queue that fills a disk.
    const Original& original = letter.original;
    const bool live = original.outbound && original.message.qos == mqtt::QoS::AtMostOnce;
    const auto if_refused = live ? std::optional(reason) : refusal_of_skip(original);
    waiting_.push_back({std::move(letter), if_refused});
    return std::nullopt;
}

void DeadLetterWriter::send(Client& client) {
    if (!held_.empty() && front_end_.now() >= retry_at_) {
        retry_at_ = LoopTime::max();  // until its answer
        waiting_.push_back(std::move(held_.front()));
        held_.pop_front();
    }
    for (; !waiting_.empty() && client.session.attached; waiting_.pop_front()) {
        const Outgoing& letter = waiting_.front().letter;
        mqtt::MessageView message = letter.original.message.view();
        message.payload = letter.message.payload;
        std::string flat;
        mqtt::encode_message(flat, message);
        const std::string notice = waiting_.front().publishes ? notice_of(client, letter) : "";
        const cluster::KeepDeadLetter command{client.session.id,
                                              client.session.epoch,
                                              letter_kind(letter.original),
                                              MessageNumber(letter.original.number),
                                              limits_.messages,
                                              limits_.bytes,
                                              static_cast<uint64_t>(SystemClock().wall().count()),
                                              letter.original.cause,
                                              flat,
                                              notice};
        const std::optional<uint64_t> operation = front_end_.sessions().store(client, command);
        if (!operation) return;
        sent_[*operation] = std::move(waiting_.front());
    }
}

DeadLetterWriter::Stored DeadLetterWriter::on_stored(uint64_t operation, cluster::AnswerCode code) {
    using enum cluster::AnswerCode;
    constexpr LoopTime kHeldRetry{500};
    auto node = sent_.extract(operation);
    if (!node || (code != Applied && code != Duplicate && code != LimitExceeded)) return {true};
    Waiting& sent = node.mapped();
    if (code != LimitExceeded) {
        if (sent.was_held) {
            held_since_.reset();
            holds_inbound_ = false;
            waiting_.insert(waiting_.begin(), std::make_move_iterator(held_.begin()),
                            std::make_move_iterator(held_.end()));
            for (std::size_t at = 0; at < held_.size(); ++at)
                waiting_[at].was_held = false;
            held_.clear();
        }
        return {false, Published{sent.letter.token}};
    }
    if (sent.if_refused) return {false, Published{sent.letter.token, *sent.if_refused}};
    if (!held_since_) held_since_ = front_end_.now();
    if (held_.empty() || sent.was_held) retry_at_ = front_end_.now() + kHeldRetry;
    holds_inbound_ = holds_inbound_ || !sent.letter.original.outbound;
    const auto place = std::exchange(sent.was_held, true) ? held_.begin() : held_.end();
    held_.insert(place, std::move(sent));
    return {};
}

// The shard's answer does not say which limit it was.
std::string DeadLetterWriter::obstacle() const {
    constexpr LoopTime kHeldPatience{1000};
    if (!held_since_ || front_end_.now() - *held_since_ < kHeldPatience) return {};
    std::string text =
        "the dead letters are full, so the connector waits: redrive or purge them with "
        "`connector dead-letters`, or raise dead_letter_queue";
    if (of_rule_ || holds_inbound_) {
        text += "; if they are not, a disk is above storage.disk_high_water";
        if (of_rule_)
            text += ", or the shard's outbox is above a quarter of mqtt.max_outbox_messages";
    }
    return text;
}

}  // namespace quorate::broker::connector
