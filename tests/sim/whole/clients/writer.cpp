#include "tests/sim/whole/clients/writer.h"

#include <fmt/format.h>

#include "proto/mqtt/encoder.h"

namespace quorate::sim::whole {

void Writer::publish(Publication message) {
    message.publisher = options().id;
    if (!options().v5) message.expiry_s = 0;
    waiting_.push_back(journal_.size());
    journal_.push_back(std::move(message));
    // A burst leaves in one write.
    if (std::exchange(fill_due_, true)) return;
    after(1, [this] {
        fill_due_ = false;
        fill_window();
    });
}

void Writer::fill_window() {
    while (connected() && !waiting_.empty() && open_.size() < options().window) {
        send(waiting_.front());
        waiting_.pop_front();
    }
}

void Writer::send(std::size_t message) {
    Publication& entry = journal_[message];
    const std::string payload = payload_of(journal_, message);
    mqtt::PublishFields fields;
    fields.topic = entry.topic;
    fields.payload = payload;
    fields.qos = entry.qos;
    fields.retain = entry.retain;
    fields.dup = entry.sent != 0;
    if (entry.expiry_s != 0) fields.message_expiry_s = entry.expiry_s;
    if (entry.qos != mqtt::QoS::AtMostOnce) {
        fields.packet_id = PacketId(static_cast<uint16_t>(message + 1));
        open_.emplace(fields.packet_id, message);
    }
    entry.sent_again = fields.dup;
    if (entry.sent == 0) entry.sent = stage().now();
    if (stage().tracing()) note("-> " + describe(journal_, message));
    (void)mqtt::append_publish(output(), version(), fields);
}

void Writer::on_connected() {
    for (const auto& [id, message] : open_) {
        if (journal_[message].acknowledged) {
            send_ack(mqtt::PacketType::Pubrel, id);
        } else {
            send(message);
        }
    }
    fill_window();
}

// Closing is a way to refuse (G10), and a refusal can be lost with a killed node.
void Writer::on_disconnected(bool closed_by_server) {
    for (const auto& [id, message] : open_) {
        Publication& entry = journal_[message];
        if (entry.acknowledged) continue;
        const bool outbox_may_fill =
            entry.qos == mqtt::QoS::ExactlyOnce && stage().plan.limits.small_outbox();
        if (closed_by_server || outbox_may_fill || stage().timed_out_at(node()) > entry.sent)
            entry.maybe_refused = true;
    }
    if (!options().durable) open_.clear();
}

void Writer::on_packet(const mqtt::Frame& frame) {
    mqtt::Ack ack;
    if (!mqtt::decode_ack(version(), frame, limits(), ack).ok())
        return protocol_error("a malformed acknowledgement");
    const auto found = open_.find(ack.packet_id);
    if (found == open_.end()) return protocol_error("an answer to nothing");
    if (stage().tracing()) {
        note(fmt::format("is told {} {:#04x} of message {}", mqtt::to_string(ack.type),
                         mqtt::number(ack.reason), found->second));
    }
    const bool accepted = ack.type != mqtt::PacketType::Pubcomp && !mqtt::is_failure(ack.reason);
    if (accepted) journal_[found->second].acknowledged = true;
    if (accepted && ack.type == mqtt::PacketType::Pubrec)
        return send_ack(mqtt::PacketType::Pubrel, ack.packet_id);
    open_.erase(found);
    fill_window();
}

}  // namespace quorate::sim::whole
