#include "tests/sim/bridge/remote_broker.h"

#include <algorithm>

#include "proto/base/assert.h"
#include "proto/mqtt/encoder.h"

namespace quorate::sim::bridges {
namespace {

void require_valid(const mqtt::DecodeResult& result) {
    ASSERT(result.ok(), "the bridge sent an invalid packet");
}

}  // namespace

void RemoteBroker::read(Wire& wire) {
    if (wire.closed || wire.to_remote.empty()) return;
    const mqtt::FrameScan scan = mqtt::scan_frame(as_bytes(wire.to_remote), mqtt::kPacketSizeMax);
    ASSERT(scan.state == mqtt::FrameScan::State::Complete, "the bridge writes whole packets");
    const std::string packet = wire.to_remote.substr(0, scan.total_size);
    wire.to_remote.erase(0, scan.total_size);
    const mqtt::Frame frame = mqtt::frame_of(as_bytes(packet), scan);
    if (frame.type == mqtt::PacketType::Connect) return on_connect(wire, frame);
    ASSERT(&wire == wire_, "CONNECT comes first");
    if (frame.type == mqtt::PacketType::Publish) return on_publish(frame);
    if (frame.type == mqtt::PacketType::Subscribe) return on_subscribe(frame);
    if (frame.type == mqtt::PacketType::Pingreq) return mqtt::append_pingresp(wire.to_bridge);
    if (frame.type == mqtt::PacketType::Disconnect) return hang_up();
    on_ack(frame);
}

void RemoteBroker::hang_up() {
    if (wire_ != nullptr) wire_->closed = true;
    wire_ = nullptr;
}

std::vector<std::string> RemoteBroker::lose_session(bool restart_ids) {
    hang_up();
    std::vector<std::string> lost;
    lost.reserve(owed_.size());
    for (const Owed& each : owed_)
        lost.push_back(each.message.payload);
    owed_.clear();
    held_.clear();
    has_session_ = subscribed_ = false;
    if (restart_ids) last_id_ = 0;
    return lost;
}

void RemoteBroker::on_connect(Wire& wire, const mqtt::Frame& frame) {
    std::string scratch;
    mqtt::Connect connect;
    require_valid(mqtt::decode_connect(frame, {}, scratch, connect));
    if (connect.clean_start) lose_session(true);
    hang_up();
    wire_ = &wire;
    version_ = connect.version;
    mqtt::append_connack(wire.to_bridge, version_, {has_session_, mqtt::ReasonCode::Success, {}});
    has_session_ = true;
    for (Owed& each : owed_)
        send(each);
}

void RemoteBroker::on_subscribe(const mqtt::Frame& frame) {
    mqtt::Subscribe subscribe;
    require_valid(mqtt::decode_subscribe(version_, frame, {}, subscribe));
    subscribed_ = true;
    mqtt::Suback suback;
    suback.packet_id = subscribe.packet_id;
    suback.reasons.assign(subscribe.requests.size(), mqtt::ReasonCode::GrantedQos2);
    mqtt::append_suback(wire_->to_bridge, version_, suback);
}

void RemoteBroker::on_publish(const mqtt::Frame& frame) {
    std::string scratch;
    mqtt::PublishView view;
    require_valid(mqtt::decode_publish(version_, frame, {}, scratch, view));
    const mqtt::Message message(mqtt::message_of(view, view.topic, 0));
    const uint16_t id = view.packet_id.value();
    const bool twice = view.qos == mqtt::QoS::ExactlyOnce;
    if (twice && held_.contains(id)) return answer(mqtt::PacketType::Pubrec, id);
    const mqtt::ReasonCode reason = verdict ? verdict(message) : mqtt::ReasonCode::Success;
    if (reason == kHangUp) return hang_up();
    if (!mqtt::is_failure(reason)) {
        if (twice) held_[id] = message;
        if (!twice || !delivers_at_pubrel) delivered.push_back(message);
    }
    if (id != 0) answer(twice ? mqtt::PacketType::Pubrec : mqtt::PacketType::Puback, id, reason);
}

void RemoteBroker::on_ack(const mqtt::Frame& frame) {
    mqtt::Ack ack;
    require_valid(mqtt::decode_ack(version_, frame, {}, ack));
    const uint16_t id = ack.packet_id.value();
    if (ack.type == mqtt::PacketType::Pubrel) {
        if (held_.contains(id) && delivers_at_pubrel) delivered.push_back(held_[id]);
        held_.erase(id);
        return answer(mqtt::PacketType::Pubcomp, id);
    }
    const auto found = std::ranges::find(owed_, id, &Owed::id);
    if (found == owed_.end()) return;
    if (ack.type == mqtt::PacketType::Pubrec) {
        found->received = true;
        send(*found);
    } else {
        owed_.erase(found);
    }
}

bool RemoteBroker::offer(const std::string& topic, const std::string& payload, mqtt::QoS qos) {
    if (!subscribed_) return false;
    Owed& owed = owed_.emplace_back();
    owed.message.topic = topic;
    owed.message.payload = payload;
    owed.message.qos = qos;
    owed.id = ++last_id_;
    if (wire_ != nullptr && !wire_->closed) send(owed);
    return true;
}

void RemoteBroker::send(Owed& owed) {
    if (owed.received) return answer(mqtt::PacketType::Pubrel, owed.id);
    mqtt::PublishFields fields;
    fields.topic = owed.message.topic;
    fields.payload = owed.message.payload;
    fields.qos = owed.message.qos;
    fields.packet_id = PacketId(owed.id);
    fields.dup = owed.sent;
    owed.sent = true;
    mqtt::append_publish(wire_->to_bridge, version_, fields);
}

void RemoteBroker::answer(mqtt::PacketType type, uint16_t id, mqtt::ReasonCode reason) {
    mqtt::append_ack(wire_->to_bridge, version_, {type, PacketId(id), reason, {}});
}

}  // namespace quorate::sim::bridges
