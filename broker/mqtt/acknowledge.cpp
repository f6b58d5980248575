// PUBACK, PUBREC and PUBCOMP of the client: progress of what was sent to it. PUBREL is in
// publish.cpp. Spec: MQTT 5 §3.4 to §3.7, §4.3, §4.4, §4.9; rule R-6.
#include <algorithm>
#include <utility>

#include "broker/mqtt/channel.h"
#include "broker/mqtt/subscriber_flow.h"
#include "proto/mqtt/decoder.h"

namespace quorate::broker {
namespace {

using mqtt::PacketType;
using mqtt::ReasonCode;
using Slot = OutgoingWindow::Slot;

}  // namespace

Channel::Step Channel::on_ack(const mqtt::Frame& frame) {
    mqtt::Ack ack;
    const mqtt::DecodeResult result =
        mqtt::decode_ack(version_, frame, context_.limits.decode, ack);
    if (!result.ok()) [[unlikely]] {
        fail(result);
        return Step::Done;
    }
    if (ack.type == PacketType::Pubrel) return on_pubrel(ack);
    if (ack.type == PacketType::Puback) {
        on_puback(ack);
    } else if (ack.type == PacketType::Pubrec) {
        on_pubrec(ack);
    } else {
        on_pubcomp(ack);
    }
    return Step::Done;
}

void Channel::on_direct_acks(LoopTime now, std::span<const mqtt::Ack> acks) {
    for (const mqtt::Ack& ack : acks) {
        if (state_ != State::Connected) return;
        if (ack.type == PacketType::Puback) on_puback(ack);
        if (ack.type == PacketType::Pubrec) on_pubrec(ack);
        if (ack.type == PacketType::Pubcomp) on_pubcomp(ack);
    }
    after_acks(now);
}

// An identifier that is not in use names a message of an earlier connection or one that is done:
// nothing to do, and no error (§4.3.2).
void Channel::on_puback(const mqtt::Ack& ack) {
    const std::optional<uint64_t> number = window_.find(ack.packet_id);
    if (!number || window_.slot(*number) == Slot::Parked) {
        ++context_.counters.unknown_acks;
        return;
    }
    if (window_.slot(*number) != Slot::AwaitPuback) {
        fail(CloseKind::ProtocolError, ReasonCode::ProtocolError, "PUBACK for a QoS 2 message");
        return;
    }
    if (!mqtt::is_failure(ack.reason)) return settle(*number, AckKind::Puback);
    host_.on_refusal(ack.reason, ack.properties.text(mqtt::PropertyId::ReasonString).value_or(""));
    settle(*number, AckKind::Refused);
}

void Channel::on_pubrec(const mqtt::Ack& ack) {
    const bool failure = mqtt::is_failure(ack.reason);
    const std::optional<uint64_t> number = window_.find(ack.packet_id);
    if (!number) {  // §4.3.3: the client's state for it must end
        ++context_.counters.unknown_acks;
        if (!failure) {
            send_ack(PacketType::Pubrel, ack.packet_id, ReasonCode::PacketIdentifierNotFound);
        }
        return;
    }
    switch (window_.slot(*number)) {
        case Slot::AwaitPubrec:
            break;
        case Slot::AwaitPuback:
            fail(CloseKind::ProtocolError, ReasonCode::ProtocolError, "PUBREC for a QoS 1 message");
            return;
        case Slot::AwaitPubcomp:  // the client asks again
            if (!failure) send_ack(PacketType::Pubrel, ack.packet_id, ReasonCode::Success);
            return;
        case Slot::AwaitCommit:  // PUBREL follows anyway
        case Slot::Parked:
        case Slot::Settled:
            return;
    }
    if (failure) {
        settle(*number, AckKind::Refused);
        return;
    }
    tell(*number, AckKind::Pubrec, window_.ticket(*number));
    if (durable_) {
        window_.advance(*number, Slot::AwaitCommit);
        return;
    }
    window_.advance(*number, Slot::AwaitPubcomp);
    send_ack(PacketType::Pubrel, ack.packet_id, ReasonCode::Success);
}

// [MQTT-4.6.0-4]: commits come in the order of the PUBREC packets.
void Channel::on_ack_committed(MessageNumber number) {
    const uint64_t value = number.value();
    if (state_ != State::Connected || window_.slot(value) != Slot::AwaitCommit) return;
    window_.advance(value, Slot::AwaitPubcomp);
    send_ack(PacketType::Pubrel, window_.id_of(value), ReasonCode::Success);
}

void Channel::on_pubcomp(const mqtt::Ack& ack) {
    const std::optional<uint64_t> number = window_.find(ack.packet_id);
    if (!number || window_.slot(*number) == Slot::Parked) {
        ++context_.counters.unknown_acks;
        return;
    }
    if (window_.slot(*number) != Slot::AwaitPubcomp) {
        fail(CloseKind::ProtocolError, ReasonCode::ProtocolError, "PUBCOMP without PUBREL");
        return;
    }
    settle(*number, AckKind::Pubcomp);
}

void Channel::settle(uint64_t number, AckKind kind) {
    const uint64_t ticket = window_.ticket(number);
    window_.settle(number);
    --context_.counters.in_flight;
    acked_ = true;
    ++context_.settled;
    if (flow_) ++flow_->acknowledged;
    tell(number, kind, ticket);
}

void Channel::tell(uint64_t number, AckKind kind, uint64_t ticket) {
    if (durable_ || ticket != 0) host_.acknowledge(MessageNumber(number), kind, ticket);
}

// Once for all acknowledgements of an event.
void Channel::after_acks(LoopTime now) {
    if (!acked_) return;
    acked_ = false;
    const uint32_t count = std::exchange(context_.settled, 0);
    if (state_ != State::Connected) return;
    if (adapts_) {
        const bool busy = window_.in_flight() >= AdaptiveWindow::kMin / 2;
        uint32_t size = adaptive_.acknowledged(now, count, window(), busy);
        // Who has acknowledged the newest message has read those that it leaves open, so they delay
        // no PINGRESP.
        while (size <= window_.in_flight() && window_.slot(window_.next() - 1) == Slot::Settled)
            size *= 2;
        resize_window(size);
    }
    fill_window(now);
}

void Channel::resize_window(uint32_t size) {
    if (size < window()) size = std::max<uint32_t>(size, host_.window_min());
    const auto limit = static_cast<uint16_t>(std::min<uint32_t>(size, window_size_));
    if (limit == window()) return;
    window_.set_limit(limit);
    host_.on_window_resized();
    start_window_watch();
}

void Channel::widen_window() {
    if (adapts_ && host_.window_min() > window()) resize_window(host_.window_min());
}

void Channel::start_window_watch() {
    if (window_watched_) return;
    window_watched_ = true;
    host_.watch_window();
}

bool Channel::watch_window(LoopTime now, LoopTime& full_since) {
    if (state_ != State::Connected) return false;
    if (version_ == mqtt::ProtocolVersion::V5) return watch_unreleased(now, full_since);
    const uint16_t before = window();
    if (!window_.open() && adaptive_.stalled(now, full_since)) resize_window(2U * before);
    if (window_.in_flight() == 0 && adaptive_.idle(now)) resize_window(AdaptiveWindow::kMin);
    if (window_.open() || window() != before) full_since = now;
    if (window() != before) fill_window(now);
    window_watched_ = !window_.open() || window() > AdaptiveWindow::kMin;
    return window_watched_;
}

void Channel::fill_window(LoopTime now) {
    if (!durable_ || checks_deliveries_) pump(now);
    if (durable_) host_.window_open();
}

}  // namespace quorate::broker
