#include "tests/sim/bridge/remote_broker.h"

#include <algorithm>
#include <utility>

#include "proto/base/assert.h"
#include "proto/mqtt/encoder.h"
#include "proto/mqtt/topic.h"

namespace quorate::sim::bridges {
namespace {

void require_valid(const mqtt::DecodeResult& result) {
    ASSERT(result.ok(), "the bridge sent an invalid packet");
}

}  // namespace

void RemoteBroker::read(Wire& wire) {
    if (wire.closed || wire.frozen || wire.to_remote.empty()) return;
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

void RemoteBroker::lose_data() {
    lose_session(true);
    retained.clear();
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
    for (std::size_t i = 0; i < std::min(window, owed_.size()); ++i)
        send(owed_[i]);
}

void RemoteBroker::on_subscribe(const mqtt::Frame& frame) {
    mqtt::Subscribe subscribe;
    require_valid(mqtt::decode_subscribe(version_, frame, {}, subscribe));
    const bool is_new = !std::exchange(subscribed_, true);
    filter_ = subscribe.requests.front().filter;
    mqtt::Suback suback;
    suback.packet_id = subscribe.packet_id;
    suback.reasons.assign(subscribe.requests.size(), mqtt::ReasonCode::GrantedQos2);
    mqtt::append_suback(wire_->to_bridge, version_, suback);
    if (!is_new && subscribe.requests.front().retain_handling != mqtt::RetainHandling::Send) return;
    for (const auto& [topic, message] : retained) {
        if (mqtt::filter_matches(filter_, topic)) owe(message);
    }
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
    if (reason == kDisconnect) mqtt::append_disconnect(wire_->to_bridge, version_, {reason, {}});
    if (reason == kHangUp || reason == kDisconnect) return hang_up();
    wire_->frozen = reason == kFreeze;
    if (reason == kIgnore || reason == kFreeze) return;
    if (!mqtt::is_failure(reason)) {
        if (message.retain) store(message);
        if (twice) held_[id] = message;
        if (!twice || !delivers_at_pubrel) delivered.push_back(message);
    }
    if (id != 0) answer(twice ? mqtt::PacketType::Pubrec : mqtt::PacketType::Puback, id, reason);
    if (closes_after_refusal && mqtt::is_failure(reason)) hang_up();
}

void RemoteBroker::on_ack(const mqtt::Frame& frame) {
    mqtt::Ack ack;
    require_valid(mqtt::decode_ack(version_, frame, {}, ack));
    const uint16_t id = ack.packet_id.value();
    if (ack.type == mqtt::PacketType::Pubrel) {
        if (held_.contains(id) && held_[id].payload == ignored_pubrel) return;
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
        if (owed_.size() >= window) send(owed_[window - 1]);
    }
}

bool RemoteBroker::offer(const std::string& topic, const std::string& payload, mqtt::QoS qos) {
    if (!subscribed_) return false;
    mqtt::Message message;
    message.topic = topic;
    message.payload = payload;
    message.qos = qos;
    owe(message);
    return true;
}

void RemoteBroker::retain(const std::string& topic, const std::string& payload, mqtt::QoS qos) {
    mqtt::Message message;
    message.topic = topic;
    message.payload = payload;
    message.qos = qos;
    message.retain = true;
    store(message);
    if (subscribed_) owe(message);
}

void RemoteBroker::store(const mqtt::Message& message) {
    retained[message.topic] = message;
    if (message.payload.empty()) retained.erase(message.topic);
}

void RemoteBroker::owe(const mqtt::Message& message) {
    Owed live{message};
    const bool queued = message.qos != mqtt::QoS::AtMostOnce;
    Owed& owed = queued ? owed_.emplace_back(Owed{message, ++last_id_}) : live;
    if (wire_ != nullptr && !wire_->closed && (!queued || owed_.size() <= window)) send(owed);
}

void RemoteBroker::send(Owed& owed) {
    if (owed.received) return answer(mqtt::PacketType::Pubrel, owed.id);
    mqtt::PublishFields fields;
    fields.topic = owed.message.topic;
    fields.payload = owed.message.payload;
    fields.qos = owed.message.qos;
    fields.retain = owed.message.retain;
    fields.forward = owed.message.forward;
    fields.packet_id = PacketId(owed.id);
    fields.dup = owed.sent;
    owed.sent = true;
    mqtt::append_publish(wire_->to_bridge, version_, fields);
}

void RemoteBroker::answer(mqtt::PacketType type, uint16_t id, mqtt::ReasonCode reason) {
    mqtt::append_ack(wire_->to_bridge, version_, {type, PacketId(id), reason, {}});
}

}  // namespace quorate::sim::bridges
