// What a client does with the packets of its server.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "proto/mqtt/encoder.h"
#include "tests/sim/whole/clients/sim_client.h"

namespace quorate::sim::whole {

void SimClient::on_bytes(uint64_t line, std::string_view bytes) {
    if (line != line_ || state_ == State::Away) return;
    input_ += bytes;
    std::size_t at = 0;
    while (at < input_.size() && line == line_ && state_ != State::Away) {
        const ByteView rest = as_bytes(std::string_view(input_).substr(at));
        const mqtt::FrameScan scan = mqtt::scan_frame(rest, mqtt::kPacketSizeMax);
        if (scan.state == mqtt::FrameScan::State::NeedMore) break;
        if (scan.state == mqtt::FrameScan::State::Error) return broken("bytes that are no packet");
        take(mqtt::frame_of(rest, scan));
        at += scan.total_size;
    }
    if (line == line_) input_.erase(0, at);
}

void SimClient::broken(const char* what) {
    stage_.violate(fmt::format("MQTT: client {} gets {}", index_, what));
}

void SimClient::take(const mqtt::Frame& frame) {
    if (state_ == State::Leaving && frame.type == mqtt::PacketType::Puback)
        return on_late_puback(frame);
    // After its DISCONNECT it sends nothing, so it takes nothing that asks for an answer.
    if (state_ == State::Leaving && frame.type != mqtt::PacketType::Disconnect) return;
    switch (frame.type) {
        case mqtt::PacketType::Connack:
            return on_connack(frame);
        case mqtt::PacketType::Publish:
            return on_publish(frame);
        case mqtt::PacketType::Puback:
        case mqtt::PacketType::Pubrec:
        case mqtt::PacketType::Pubrel:
        case mqtt::PacketType::Pubcomp:
            return on_ack(frame);
        case mqtt::PacketType::Suback:
            return on_suback(frame);
        case mqtt::PacketType::Unsuback:
            return on_unsuback(frame);
        case mqtt::PacketType::Disconnect: {
            if (!v5()) return broken("a DISCONNECT, which servers of MQTT 3 do not send");
            mqtt::Disconnect packet;
            if (!mqtt::decode_disconnect(version_, frame, limits_, packet).ok()) {
                return broken("a malformed DISCONNECT");
            }
            told_off_ = true;
            if (stage_.tracing()) {
                stage_.note(fmt::format("client {} is told DISCONNECT {:#04x}", index_,
                                        mqtt::number(packet.reason)));
            }
            return;
        }
        case mqtt::PacketType::Pingresp:
            return;
        default:
            return broken("a packet that servers do not send");
    }
}

void SimClient::on_connack(const mqtt::Frame& frame) {
    mqtt::Connack packet;
    if (!mqtt::decode_connack(version_, frame, limits_, packet).ok()) {
        return broken("a malformed CONNACK");
    }
    if (state_ != State::Connecting) return broken("a second CONNACK");
    if (stage_.tracing()) {
        stage_.note(fmt::format("client {} is told CONNACK {:#04x} by node {}, session present {}",
                                index_, mqtt::number(packet.reason), node_ + 1,
                                packet.session_present));
    }
    if (mqtt::is_failure(packet.reason)) return;  // the server ends the connection
    ++stage_.counts[Count::Connects];
    state_ = State::Connected;
    since_ = answered_ = stage_.now();
    will_.in_force = true;
    packet_max_ =
        packet.properties.number(mqtt::PropertyId::MaximumPacketSize).value_or(UINT32_MAX);
    if (version_ == mqtt::ProtocolVersion::V31) {
        ++stage_.counts[Count::Mqtt31Connects];
        // It is not told, and relies on it.
        packet.session_present = session_;
    }
    if (packet.session_present) {
        if (!v5()) ++stage_.counts[Count::Mqtt3Resumed];
        will_resumed();
        // The CONNACK that made it may have been lost.
        if (!session_) ledger_.session_began(index_, durable_);
        ledger_.session_resumed(index_);
    } else {
        ledger_.session_began(index_, durable_);
        outgoing_.clear();
        incoming_.clear();
        ids_.clear();
        for (Wish& wish : wishes_)
            wish.granted = false;
    }
    session_ = true;
    if (former_ != 0) haunt();
    resume();
}

void SimClient::on_publish(const mqtt::Frame& frame) {
    mqtt::PublishView packet;
    std::string scratch;
    if (!mqtt::decode_publish(version_, frame, limits_, scratch, packet).ok()) {
        return broken("a malformed PUBLISH");
    }
    // As with an identifier that stands for an earlier message.
    const bool reused = stage_.plan.mistake == Mistake::IdentifierReused && !incoming_.empty();
    const bool again = packet.qos == mqtt::QoS::ExactlyOnce &&
                       (!incoming_.insert(packet.packet_id.value()).second || reused);
    if (stage_.tracing()) {
        stage_.note(fmt::format("client {} <- {} {} QoS {} id {}{}", index_,
                                packet.payload.substr(0, packet.payload.find(' ')), packet.topic,
                                static_cast<int>(packet.qos), packet.packet_id.value(),
                                again ? " again" : ""));
    }
    if (!again) {
        hear({std::string(packet.topic), std::string(packet.payload), packet.qos, packet.retain,
              packet.dup});
    }
    if (packet.qos == mqtt::QoS::AtLeastOnce) answer(mqtt::PacketType::Puback, packet.packet_id);
    if (packet.qos == mqtt::QoS::ExactlyOnce) answer(mqtt::PacketType::Pubrec, packet.packet_id);
}

void SimClient::tell(const Heard& message) {
    if (!v5())
        ++stage_.counts[durable_ ? Count::Mqtt3DurableDelivered : Count::Mqtt3CleanDelivered];
    ledger_.delivered(index_, node_, message.topic, message.payload, message.qos, message.retained,
                      message.dup);
}

void SimClient::hear(const Heard& message) {
    const bool answered = message.qos != mqtt::QoS::AtMostOnce && !message.retained;
    const bool shared = member_ && message.topic == kSharedTopic;
    switch (stage_.plan.mistake) {
        case Mistake::SharedTwice:
            if (shared && random_.chance(1, 5)) tell(message);
            break;
        case Mistake::SharedLost:
            if (shared && random_.chance(1, 5)) return;
            break;
        case Mistake::Twice:
            if (message.qos == mqtt::QoS::ExactlyOnce && random_.chance(1, 20)) tell(message);
            break;
        case Mistake::Lost:
            if (answered && random_.chance(1, 20)) return;
            break;
        case Mistake::Swapped:
            if (answered && held_.empty() && random_.chance(1, 20)) return held_.push_back(message);
            break;
        case Mistake::OlderRetained:
            if (message.retained) return held_.push_back(message);
            break;
        case Mistake::Corrupted:
            if (message.payload.size() > link::kItemBytesMax) {
                Heard other = message;
                other.payload[random_.below(link::kFragmentBytes) + link::kFragmentBytes] ^= 1;
                return tell(other);
            }
            break;
        case Mistake::None:
        case Mistake::WillAfterGoodBye:
        case Mistake::AfterUnsubscribe:
        case Mistake::IdentifierReused:
        case Mistake::NotLetGo:
        case Mistake::WillThoughResumed:
        case Mistake::Pretended:
        case Mistake::QueueUnchecked:
        case Mistake::Unordered:
        case Mistake::UnorderedQos0:
        case Mistake::WillNotAwaited:
        case Mistake::TransferUndrained:
        case Mistake::RetainedUnchecked:
        case Mistake::LiveUnchecked:
        case Mistake::SharedUnchecked:
        case Mistake::PublishUnchecked:
        case Mistake::WillUnchecked:
        case Mistake::RulesAnsweredEarly:
            break;
    }
    tell(message);
    // Behind one that it must not follow.
    const auto overtaken = [&](const Heard& late) {
        return late.topic == message.topic && late.qos == message.qos;
    };
    for (const Heard& late : held_) {
        if (overtaken(late)) tell(late);
    }
    std::erase_if(held_, overtaken);
}

void SimClient::answer(mqtt::PacketType type, PacketId id, mqtt::ReasonCode reason) {
    mqtt::Ack ack;
    ack.type = type;
    ack.packet_id = id;
    ack.reason = reason;
    std::string bytes;
    (void)mqtt::append_ack(bytes, version_, ack);
    out(std::move(bytes));
}

// It will send the message again, as one that has not read this. But later ones may have passed it.
void SimClient::on_late_puback(const mqtt::Frame& frame) {
    mqtt::Ack ack;
    if (!mqtt::decode_ack(version_, frame, limits_, ack).ok()) return broken("a malformed PUBACK");
    const auto found = std::ranges::find(outgoing_, ack.packet_id, &Outgoing::id);
    if (found != outgoing_.end() && mqtt::is_failure(ack.reason)) ledger_.given_up(found->message);
}

void SimClient::on_ack(const mqtt::Frame& frame) {
    mqtt::Ack ack;
    if (!mqtt::decode_ack(version_, frame, limits_, ack).ok()) {
        return broken("a malformed acknowledgement");
    }
    answered_ = stage_.now();
    if (ack.type == mqtt::PacketType::Pubrel) {
        const bool known = incoming_.erase(ack.packet_id.value()) > 0;
        return answer(
            mqtt::PacketType::Pubcomp, ack.packet_id,
            known ? mqtt::ReasonCode::Success : mqtt::ReasonCode::PacketIdentifierNotFound);
    }
    const auto found = std::ranges::find(outgoing_, ack.packet_id, &Outgoing::id);
    if (found == outgoing_.end()) return;
    const bool exactly_once = found->qos == mqtt::QoS::ExactlyOnce;
    if (exactly_once != (ack.type != mqtt::PacketType::Puback)) {
        return broken("an acknowledgement of another QoS");
    }
    if (stage_.tracing()) {
        stage_.note(fmt::format("client {} is told {} {:#04x} of message {}", index_,
                                mqtt::to_string(ack.type), mqtt::number(ack.reason),
                                found->message));
    }
    if (ack.type != mqtt::PacketType::Pubrec) return settle(found, ack.reason);
    if (mqtt::is_failure(ack.reason)) return settle(found, ack.reason);
    if (!std::exchange(found->received, true)) acknowledged(*found);
    send_pubrel(*found);
}

void SimClient::acknowledged(const Outgoing& message) {
    if (!v5()) ++stage_.counts[Count::Mqtt3Acknowledged];
    ledger_.acknowledged(message.message, node_, message.sent);
}

void SimClient::settle(std::deque<Outgoing>::iterator message, mqtt::ReasonCode reason) {
    const bool refused = mqtt::is_failure(reason) && !message->received;
    const Micros alone = stage_.alone_since(node_);
    if (refused && stage_.plan.mistake != Mistake::Pretended) {
        ++stage_.counts[Count::Refused];
        if (alone != 0 && message->sent > alone) ++stage_.counts[Count::MinorityRefused];
    } else if (message->qos == mqtt::QoS::AtLeastOnce) {
        acknowledged(*message);
    }
    ids_.erase(message->id.value());
    outgoing_.erase(message);
}

void SimClient::on_suback(const mqtt::Frame& frame) {
    mqtt::Suback packet;
    if (!mqtt::decode_suback(version_, frame, limits_, packet).ok()) {
        return broken("a malformed SUBACK");
    }
    answered_ = stage_.now();
    const auto wish = std::ranges::find_if(
        wishes_, [&](const Wish& each) { return each.asked && each.id == packet.packet_id; });
    if (wish == wishes_.end()) return broken("a SUBACK for nothing");
    wish->asked = false;
    ids_.erase(wish->id.value());
    if (stage_.tracing()) {
        stage_.note(fmt::format("client {} is told SUBACK {:#04x} of {}", index_,
                                mqtt::number(packet.reasons.front()), wish->filter));
    }
    if (mqtt::is_failure(packet.reasons.front())) return ask_for(*wish);
    if (packet.reasons.front() != static_cast<mqtt::ReasonCode>(wish->qos)) {
        return broken("another QoS than asked for");
    }
    wish->granted = true;
    ledger_.subscribed(index_, wish->filter);
}

void SimClient::on_unsuback(const mqtt::Frame& frame) {
    mqtt::Unsuback packet;
    if (!mqtt::decode_unsuback(version_, frame, limits_, packet).ok()) {
        return broken("a malformed UNSUBACK");
    }
    answered_ = stage_.now();
    const auto wish = std::ranges::find_if(
        wishes_, [&](const Wish& each) { return each.asked && each.id == packet.packet_id; });
    if (wish == wishes_.end()) return broken("an UNSUBACK for nothing");
    wish->asked = false;
    ids_.erase(wish->id.value());
    if (v5() && mqtt::is_failure(packet.reasons.front())) return ask_for(*wish);
    wish->granted = false;
    ledger_.unsubscribed(index_, wish->filter);
}

}  // namespace quorate::sim::whole
