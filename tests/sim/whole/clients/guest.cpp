#include "tests/sim/whole/clients/guest.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "proto/mqtt/encoder.h"
#include "proto/mqtt/packets.h"

namespace quorate::sim::whole {
namespace {

constexpr std::size_t kWindow = 256;  // within the server's Receive Maximum
constexpr Micros kAgain_us = 100'000;

mqtt::PublishFields fields_of(std::string_view topic, std::string_view payload, PacketId id) {
    mqtt::PublishFields fields;
    fields.topic = topic;
    fields.payload = payload;
    fields.qos = mqtt::QoS::AtLeastOnce;
    fields.packet_id = id;
    return fields;
}

}  // namespace

Guest::~Guest() {
    *alive_ = false;
    vanish();
}

void Guest::connect(uint32_t node, uint32_t session_expiry_s, std::optional<Will> will) {
    node_ = node;
    expiry_s_ = session_expiry_s;
    will_ = std::move(will);
    wanted_ = true;
    session_present_ = false;
    open();
}

void Guest::open() {
    input_.clear();
    sent_ = 0;
    line_ = lines_.open(*this, stage_.present_from(node_));
    mqtt::Connect packet;
    packet.version = version_;
    packet.clean_start = !v5() && expiry_s_ == 0;
    packet.client_id = id_;
    std::string properties;
    mqtt::PropertyWriter(properties).four_byte(mqtt::PropertyId::SessionExpiryInterval, expiry_s_);
    if (v5()) packet.properties = mqtt::PropertyView(properties);
    std::string of_will;
    if (will_) {
        mqtt::PropertyWriter(of_will).four_byte(mqtt::PropertyId::WillDelayInterval,
                                                will_->delay_s);
        mqtt::Will will;
        will.topic = will_->topic;
        will.payload = will_->payload;
        will.qos = mqtt::QoS::AtLeastOnce;
        if (v5()) will.properties = mqtt::PropertyView(of_will);
        packet.will = will;
    }
    (void)mqtt::append_connect(output_, packet);
    flush();
}

Guest::Request& Guest::add_request() {
    requests_.push_back({PacketId(static_cast<uint16_t>(1 + asked_++ % UINT16_MAX)), {}});
    return requests_.back();
}

void Guest::flush() {
    while (connected_ && sent_ < std::min(requests_.size(), kWindow))
        output_ += requests_[sent_++].bytes;
    if (!output_.empty()) lines_.send(line_, std::exchange(output_, {}));
}

void Guest::subscribe(const std::string& filter, mqtt::RetainHandling handling,
                      uint32_t subscription_id) {
    Request& request = add_request();
    std::string properties;
    if (subscription_id != 0)
        mqtt::PropertyWriter(properties)
            .variable(mqtt::PropertyId::SubscriptionIdentifier, subscription_id);
    mqtt::Subscribe packet;
    packet.properties = mqtt::PropertyView(properties);
    packet.packet_id = request.id;
    mqtt::SubscriptionRequest wish;
    wish.filter = filter;
    wish.retain_handling = handling;
    wish.qos = mqtt::QoS::AtLeastOnce;
    packet.requests.push_back(wish);
    (void)mqtt::append_subscribe(request.bytes, version_, packet);
    flush();
}

void Guest::publish(const std::string& topic, const std::string& payload, uint32_t expiry_s,
                    std::string_view properties) {
    Request& request = add_request();
    mqtt::PublishFields fields = fields_of(topic, payload, request.id);
    fields.forward = properties;
    if (v5()) fields.message_expiry_s = expiry_s;
    (void)mqtt::append_publish(request.bytes, version_, fields);
    flush();
}

void Guest::retain(const std::string& topic, const std::string& payload) {
    Request& request = add_request();
    mqtt::PublishFields fields = fields_of(topic, payload, request.id);
    fields.retain = true;
    (void)mqtt::append_publish(request.bytes, version_, fields);
    flush();
}

void Guest::acknowledge(PacketId id, mqtt::ReasonCode reason) {
    if (!connected_) return;
    mqtt::Ack ack;
    ack.type = mqtt::PacketType::Puback;
    ack.packet_id = id;
    ack.reason = reason;
    (void)mqtt::append_ack(output_, version_, ack);
    flush();
}

void Guest::publish_qos0(const std::string& topic, const std::string& payload, bool retained) {
    mqtt::PublishFields fields;
    fields.topic = topic;
    fields.payload = payload;
    fields.retain = retained;
    (void)mqtt::append_publish(output_, version_, fields);
    flush();
}

void Guest::leave() {
    if (!connected_) return vanish();
    wanted_ = false;
    (void)mqtt::append_disconnect(output_, version_, {});
    flush();
}

void Guest::vanish() {
    wanted_ = connected_ = false;
    requests_.clear();
    if (line_ != 0) lines_.close(std::exchange(line_, 0));
}

bool Guest::idle() const {
    return wanted_ ? connected_ && requests_.empty() : line_ == 0;
}

const Guest::Heard* Guest::heard(std::string_view payload) const {
    const auto found = std::ranges::find(heard_, payload, &Heard::payload);
    return found == heard_.end() ? nullptr : &*found;
}

void Guest::note(std::string_view what) const {
    stage_.note(fmt::format("{} {}", id_, what));
}

void Guest::on_lost(uint64_t line, bool /*orderly*/) {
    if (line != line_) return;
    line_ = 0;
    connected_ = false;
    stage_.after(kAgain_us, [this, alive = alive_] {
        if (*alive && wanted_ && line_ == 0) open();
    });
}

void Guest::on_bytes(uint64_t line, std::string_view bytes) {
    if (line != line_) return;
    input_ += bytes;
    std::size_t at = 0;
    while (at < input_.size()) {
        const ByteView rest = as_bytes(std::string_view(input_).substr(at));
        const mqtt::FrameScan scan = mqtt::scan_frame(rest, mqtt::kPacketSizeMax);
        if (scan.state != mqtt::FrameScan::State::Complete) break;
        take(mqtt::frame_of(rest, scan));
        at += scan.total_size;
    }
    input_.erase(0, at);
    flush();
}

void Guest::take(const mqtt::Frame& frame) {
    mqtt::Connack connack;
    mqtt::Ack ack;
    mqtt::Suback suback;
    switch (frame.type) {
        case mqtt::PacketType::Connack:
            if (!mqtt::decode_connack(version_, frame, limits_, connack).ok()) return;
            if (mqtt::is_failure(connack.reason)) return;  // the server ends the connection
            connected_ = true;
            ++connections_;
            for (const mqtt::Property& property : connack.properties) {
                if (property.id == mqtt::PropertyId::UserProperty)
                    told_dropped_ += std::stoull(std::string(property.value));
            }
            session_present_ = connack.session_present;
            return note(fmt::format("is told CONNACK by node {}, session present {}", node_ + 1,
                                    session_present_));
        case mqtt::PacketType::Publish:
            return on_publish(frame);
        case mqtt::PacketType::Puback:
            if (!mqtt::decode_ack(version_, frame, limits_, ack).ok()) return;
            return on_answer(ack.packet_id, ack.reason);
        case mqtt::PacketType::Suback:
            if (!mqtt::decode_suback(version_, frame, limits_, suback).ok()) return;
            return on_answer(suback.packet_id, suback.reasons.front());
        default:
            return;
    }
}

void Guest::on_answer(PacketId id, mqtt::ReasonCode reason) {
    const auto request = std::ranges::find(requests_, id, &Request::id);
    if (request == requests_.end()) return stage_.violate("MQTT: an answer to nothing for " + id_);
    if (stage_.tracing())
        note(fmt::format("is told {:#04x} of {}", mqtt::number(reason), id.value()));
    const bool denied =
        reason == mqtt::ReasonCode::NotAuthorized || (mqtt::is_failure(reason) && !retrying_);
    if (mqtt::is_failure(reason) && !denied) {
        stage_.after(kAgain_us, [this, alive = alive_, line = line_, bytes = request->bytes] {
            if (*alive && line == line_) lines_.send(line, bytes);
        });
        return;
    }
    ++(denied ? denied_ : granted_);
    requests_.erase(request);
    --sent_;
}

void Guest::on_publish(const mqtt::Frame& frame) {
    mqtt::PublishView packet;
    std::string scratch;
    if (!mqtt::decode_publish(version_, frame, limits_, scratch, packet).ok()) return;
    heard_.push_back({std::string(packet.payload), packet.packet_id, stage_.now(), connections_});
    for (const mqtt::Property& property : packet.properties) {
        if (property.id == mqtt::PropertyId::SubscriptionIdentifier)
            heard_.back().subscription_ids.push_back(property.number);
        if (property.id == mqtt::PropertyId::UserProperty)
            heard_.back().user_properties.emplace(property.text, property.value);
    }
    if (stage_.tracing()) {
        note(fmt::format("<- {} id {}{}", packet.payload, packet.packet_id.value(),
                         packet.dup ? ", again" : ""));
    }
    if (packet.qos == mqtt::QoS::AtMostOnce || !acknowledging_) return;
    mqtt::Ack ack;
    ack.type = mqtt::PacketType::Puback;
    ack.packet_id = packet.packet_id;
    (void)mqtt::append_ack(output_, version_, ack);
}

}  // namespace quorate::sim::whole
