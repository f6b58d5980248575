#include "broker/connector/runtime/dead_letter_writer.h"

#include <algorithm>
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
    waiting_.push_back({std::move(letter), mqtt::ReasonCode::QuotaExceeded, publishes});
}

std::string DeadLetterWriter::notice_of(const Client& client, const Outgoing& letter) const {
    mqtt::MessageView notice = letter.message.view();
    const AccessDesk& access = front_end_.access();
    if (access.guards_certificates(notice.topic) || access.guards_events(notice.topic) ||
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
    // Of outbound ones a full disk refuses only QoS 0, which must not stop the queue that fills it.
    const bool live = letter.original.outbound;
    waiting_.push_back({std::move(letter), live ? reason : mqtt::ReasonCode::QuotaExceeded});
    return std::nullopt;
}

void DeadLetterWriter::send(Client& client) {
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
        sent_[*operation] = {letter.token, waiting_.front().if_refused};
    }
}

std::optional<Published> DeadLetterWriter::on_stored(uint64_t operation, cluster::AnswerCode code) {
    using enum cluster::AnswerCode;
    const auto sent = sent_.extract(operation);
    if (!sent) return std::nullopt;
    if (code == Applied || code == Duplicate) return Published{sent.mapped().token};
    if (code == LimitExceeded) return sent.mapped();
    return std::nullopt;
}

}  // namespace quorate::broker::connector
