#include "broker/edge/mqttsn/translator.h"

#include <algorithm>
#include <utility>

#include "proto/base/assert.h"
#include "proto/mqtt/encoder.h"

namespace quorate::broker::mqttsn {
namespace {

// Longer than the front-end waits for any commit.
constexpr LoopTime kLeavingMax{60'000};
// Times limits.connect_timeout, as for a DTLS handshake.
constexpr int kProvedPatience = 6;
// Common NATs keep an idle UDP port for at least 30 s.
constexpr LoopTime kAddressKept{25'000};

// What the broker has accepted from others is not judged again.
constexpr mqtt::DecodeLimits kFromChannel = [] {
    mqtt::DecodeLimits limits;
    limits.topics = {UINT32_MAX, UINT32_MAX};
    limits.properties = {UINT32_MAX, UINT32_MAX};
    limits.check_payload_format = false;
    limits.sender = mqtt::Sender::Server;
    return limits;
}();

}  // namespace

Translator::Translator(const Settings& settings, Link& link, const Opening& opening)
    : context_{settings, link, std::min(settings.message_bytes_max, opening.message_bytes_max)},
      handshake_(context_, opening.client_id, opening.first.flags,
                 opening.first.type == Type::Connect ? opening.first.duration : uint16_t{0}),
      topics_(context_, static_cast<uint16_t>(opening.random)),
      outbound_(context_, topics_, inbound_, static_cast<uint16_t>(opening.random >> 16U)),
      opened_by_(opening.first.type),
      address_proved_(opening.address_proved) {}

void Translator::start(LoopTime now, const Message& first) {
    context_.now = heard_at_ = now;
    // The client gets to repeat one lost answer. A proved address may be on a very slow link.
    const int patience = address_proved_ ? kProvedPatience : 1;
    give_up_at_ =
        now + patience * context_.settings.limits.connect_timeout + context_.settings.retry;
    if (first.type == Type::Disconnect) asked_sleep_s_ = first.duration;
    on_handshake({.type = Type::Connect});
}

Translator::Verdict Translator::on_message(LoopTime now, const Message& message) {
    context_.now = now;
    Verdict verdict = Verdict::Taken;
    const bool active = state_ == State::Active;
    if (wakes() && !address_proved_ && message.type == Type::Pingreq && message.data.empty()) {
        // It may be the keep-alive of another device, and must not fetch the open message.
        context_.refuse(refused::kUnnamedSleeper);
        return verdict;
    }
    heard_at_ = now;
    if (message.type == Type::Connect) {
        verdict = on_connect(message);
    } else if (message.type == Type::Pingreq) {
        verdict = on_pingreq(message);
    } else if (message.type == Type::Disconnect) {
        verdict = on_disconnect(message);
    } else if (message.type == Type::WillTopic || message.type == Type::WillMsg) {
        on_handshake(message);
    } else if (active) {
        on_request(message);
    } else {
        context_.refuse(refused::kNotActive);
    }
    if (verdict != Verdict::Taken) return verdict;
    advance();
    // The channel watches the keep-alive, and has to hear of datagrams that end here.
    if (active && state_ == State::Active && context_.to_broker.empty())
        mqtt::append_pingreq(context_.to_broker);
    return verdict;
}

// A late copy of CONNECT looks like a client that has restarted. Taking it for one would clean the
// session behind the client's back, so the session stays. The client is answered and told its topic
// IDs again, which harms neither.
Translator::Verdict Translator::on_connect(const Message& message) {
    const bool same = !wakes() && handshake_.is_same(message);
    const bool in_handshake = !spoke_ && state_ != State::Leaving;
    const bool recent = context_.now < connack_at_ + context_.settings.retry;
    if (!same || disconnected() || (!in_handshake && !recent))
        return state_ == State::Leaving ? Verdict::Defer : Verdict::Replace;
    context_.link.on_event(MqttSnEvent::Duplicate);
    if (state_ == State::Leaving) return Verdict::Taken;
    if (spoke_) {
        greets_again_ = true;
        topics_.on_restart();
        inbound_.on_restart(clean());
    }
    on_handshake(message);
    return Verdict::Taken;
}

void Translator::on_handshake(const Message& message) {
    if ((spoke_ && !greets_again_) || state_ == State::Leaving)
        return context_.link.on_event(MqttSnEvent::Duplicate);
    if (state_ == State::Attaching || !handshake_.on_message(message)) return;
    if (greets_again_) outbound_.on_restart();
    if (state_ == State::Active) return send_connack();
    state_ = State::Attaching;
    handshake_.connect_to_broker(wakes());
}

// An empty will topic, or a repeated handshake with another will, still has to be stored.
void Translator::send_connack() {
    if (!spoke_) connack_at_ = context_.now;
    if (handshake_.sets_will()) return wills_.set(handshake_.will(), Type::Connack);
    context_.link.send({.type = Type::Connack});
}

Translator::Verdict Translator::on_pingreq(const Message& message) {
    const bool other = !message.data.empty() && message.data != client_id();
    const bool answered_soon =
        state_ == State::Leaving ? farewell_ == Type::Pingresp : opened_by_ == Type::Pingreq;
    if (answered_soon && !other) {
        context_.link.on_event(MqttSnEvent::Duplicate);
        if (state_ != State::Active) return Verdict::Taken;
        if (spoke_) outbound_.on_heard();
        outbound_.repeat_on_request();
        return Verdict::Taken;
    }
    if (state_ == State::Leaving || opened_by_ == Type::Disconnect) return Verdict::Defer;
    if (other) return Verdict::Replace;
    if (state_ != State::Active) {
        context_.refuse(refused::kNotActive);
        return Verdict::Taken;
    }
    spoke_ = true;
    outbound_.on_heard();
    context_.link.send({.type = Type::Pingresp});
    return Verdict::Taken;
}

Translator::Verdict Translator::on_disconnect(const Message& message) {
    if (state_ == State::Prompting) return Verdict::Replace;
    if (state_ == State::Active) {
        asked_sleep_s_ = message.duration;
        leave_as_asked();
        return Verdict::Taken;
    }
    const bool asked =
        state_ == State::Leaving ? farewell_ == Type::Disconnect : opened_by_ == Type::Disconnect;
    if (asked && message.duration == asked_sleep_s_) {
        context_.link.on_event(MqttSnEvent::Duplicate);
    } else if (asked || state_ == State::Leaving) {
        return Verdict::Defer;
    } else {
        context_.refuse(refused::kNotActive);
    }
    return Verdict::Taken;
}

void Translator::on_request(const Message& message) {
    spoke_ = true;
    greets_again_ = false;
    outbound_.on_heard();
    switch (message.type) {
        case Type::Register:
            return inbound_.on_register(message);
        case Type::Publish:
            return inbound_.on_publish(message);
        case Type::Pubrel:
            return inbound_.on_pubrel(message);
        case Type::Subscribe:
        case Type::Unsubscribe:
            return inbound_.on_subscribe(message);
        case Type::Regack:
        case Type::Puback:
        case Type::Pubrec:
        case Type::Pubcomp:
        case Type::Pingresp:
            return outbound_.on_ack(message);
        case Type::WillTopicUpd:
        case Type::WillMsgUpd:
            return wills_.on_update(message);
        default:
            return;
    }
}

void Translator::leave_as_asked() {
    const std::optional<uint32_t> earlier = std::exchange(sleep_s_, std::nullopt);
    if (asked_sleep_s_ != 0) sleep_s_ = context_.settings.sleep_with_tolerance(asked_sleep_s_);
    // Only an address has named the session, and a shorter sleep could end it.
    if (opened_by_ == Type::Disconnect && !address_proved_ && sleep_s_ < earlier) {
        sleep_s_ = earlier;
        context_.refuse(refused::kShorterSleep);
    }
    if (asked_sleep_s_ > context_.settings.sleep_max_s) context_.link.on_exceeded(Exceeded::Sleep);
    leave(Type::Disconnect);
}

// The client is answered when the session's shard has committed it, so that it may rely on it.
void Translator::leave(Type farewell) {
    state_ = State::Leaving;
    left_ = true;
    farewell_ = farewell;
    give_up_at_ = context_.now + kLeavingMax;
    mqtt::append_disconnect(context_.to_broker, kMqtt5, {});
}

void Translator::on_packets(LoopTime now, ByteView packets) {
    context_.now = now;
    while (!packets.empty()) {
        const mqtt::FrameScan scan = mqtt::scan_frame(packets, mqtt::kPacketSizeMax);
        ASSERT(scan.state == mqtt::FrameScan::State::Complete, "a channel writes whole packets");
        on_packet(mqtt::frame_of(packets, scan));
        packets = packets.subspan(scan.total_size);
        if (state_ == State::Active && !ended_by_broker_) outbound_.advance();
    }
    advance();
}

void Translator::on_packet(const mqtt::Frame& frame) {
    using mqtt::PacketType;
    bool ok = true;
    if (frame.type == PacketType::Connack) {
        on_connack(frame);
    } else if (frame.type == PacketType::Disconnect) {
        ended_by_broker_ = true;
    } else if (frame.type == PacketType::Publish) {
        mqtt::PublishView publish;
        std::string scratch;
        ok = mqtt::decode_publish(kMqtt5, frame, kFromChannel, scratch, publish).ok();
        // Otherwise it stays in the session's queue: a steady stream must not keep a client awake.
        const bool wanted = !caught_up_ || publish.qos == mqtt::QoS::AtMostOnce;
        if (ok && wanted && state_ == State::Active) outbound_.push(publish);
    } else if (frame.type == PacketType::Suback) {
        mqtt::Suback answer;
        ok = mqtt::decode_suback(kMqtt5, frame, kFromChannel, answer).ok();
        if (ok) inbound_.on_answer(frame.type, answer.packet_id.value(), answer.reasons.front());
    } else if (frame.type == PacketType::Unsuback) {
        mqtt::Unsuback answer;
        ok = mqtt::decode_unsuback(kMqtt5, frame, kFromChannel, answer).ok();
        if (ok) inbound_.on_answer(frame.type, answer.packet_id.value(), answer.reasons.front());
    } else if (frame.type != PacketType::Pingresp) {
        mqtt::Ack ack;
        ok = mqtt::decode_ack(kMqtt5, frame, kFromChannel, ack).ok();
        if (ok && frame.type != PacketType::Pubrel) {
            inbound_.on_answer(frame.type, ack.packet_id.value(), ack.reason);
        } else if (ok && state_ == State::Active) {
            outbound_.release(ack.packet_id.value());
        }
    }
    if (!ok)
        context_.fail(cluster::DisconnectCause::Server,
                      "a packet for the client could not be translated");
}

void Translator::on_connack(const mqtt::Frame& frame) {
    mqtt::Connack connack;
    const bool ok = mqtt::decode_connack(kMqtt5, frame, kFromChannel, connack).ok();
    if (!ok || mqtt::is_failure(connack.reason)) {
        if (ok) refusal_ = return_code(connack.reason);
        ended_by_broker_ = true;
        return;
    }
    state_ = State::Active;
    attached_ = true;
    assigned_id_ = connack.properties.text(mqtt::PropertyId::AssignedClientIdentifier).value_or("");
    inbound_.set_receive_maximum(static_cast<uint16_t>(
        connack.properties.number(mqtt::PropertyId::ReceiveMaximum).value_or(UINT16_MAX)));
    if (opened_by_ == Type::Connect) return send_connack();
    if (opened_by_ == Type::Disconnect) return leave_as_asked();
    context_.link.on_event(MqttSnEvent::Wake);
}

void Translator::on_session(GatewaySession session) {
    has_session_ = true;
    const std::optional<Notes> earlier = decode_notes(session.notes);
    topics_.restore(std::move(session.topics));
    if (session.slept) topics_.remember(earlier);
    if (earlier) outbound_.restore(earlier->unanswered);
    if (handshake_.will()) session.will = handshake_.will();
    wills_.restore(std::move(session.will));
    if (wakes()) sleep_s_ = session.sleep_s;
}

std::string Translator::notes() const {
    if (!has_session_) return {};
    return encode_notes({outbound_.unanswered(wakes()), topics_.known_ids()});
}

void Translator::on_stored(LoopTime now, uint64_t token, StoreResult result) {
    context_.now = now;
    if (state_ != State::Active) return;
    if (result == StoreResult::Unknown) {
        context_.fail(cluster::DisconnectCause::Server,
                      "a topic ID or a will was not committed in time");
        return;
    }
    const bool stored = result == StoreResult::Stored;
    if (token == kWillToken) {
        wills_.on_stored(stored);
    } else {
        topics_.on_stored(static_cast<uint16_t>(token), stored);
        inbound_.on_topic_stored(static_cast<uint16_t>(token), stored);
    }
    advance();
}

void Translator::on_caught_up(LoopTime now) {
    context_.now = now;
    caught_up_ = true;
    advance();
}

void Translator::advance() {
    if (state_ != State::Active || ended_by_broker_ || context_.failure != nullptr) return;
    outbound_.advance();
    if (caught_up_ && outbound_.idle() && inbound_.idle() && wills_.idle()) leave(Type::Pingresp);
}

void Translator::tick(LoopTime now) {
    context_.now = now;
    inbound_.completed().tick(now);
    if (state_ == State::Prompting && now >= give_up_at_)
        context_.fail(cluster::DisconnectCause::ConnectionLost,
                      "the client did not send its will in time");
    if (state_ == State::Leaving && now >= give_up_at_)
        context_.fail(cluster::DisconnectCause::Server,
                      "the client's DISCONNECT was not committed in time");
    if (now >= address_expiry().value_or(LoopTime::max()))
        context_.fail(cluster::DisconnectCause::ConnectionLost,
                      "the client fell silent during a wake-up, and sleeps again");
    if (state_ != State::Active || ended_by_broker_ || context_.failure != nullptr) return;
    // A PINGREQ may be forged. A real sleeper repeats it, and that repeats the open request.
    if (outbound_.tick(!wakes() || spoke_ || address_proved_)) advance();
}

std::optional<LoopTime> Translator::address_expiry() const {
    if (state_ != State::Active || !wakes() || address_proved_) return std::nullopt;
    return heard_at_ + std::max(kAddressKept, context_.settings.retry);
}

std::optional<LoopTime> Translator::deadline() const {
    std::optional<LoopTime> due;
    if (state_ == State::Prompting || state_ == State::Leaving) due = give_up_at_;
    if (state_ == State::Active) due = outbound_.deadline();
    for (const auto& other : {inbound_.completed().deadline(), address_expiry()}) {
        if (other && (!due || other < due)) due = other;
    }
    return due;
}

void Translator::on_closed(LoopTime now, Ending ending) {
    context_.now = now;
    inbound_.on_closed();
    const State last = std::exchange(state_, State::Closed);
    committed_ = last == State::Leaving && ending == Ending::Orderly && !ended_by_broker_;
    if (committed_ && sleep_s_ && farewell_ == Type::Disconnect)
        context_.link.on_event(MqttSnEvent::Sleep);
    if (ending == Ending::Replaced || last == State::Prompting) return;
    if (last == State::Leaving) {
        // A DISCONNECT would confirm it; without an answer the client asks again.
        if (committed_) context_.link.send({.type = farewell_});
    } else if (!wakes()) {
        context_.link.send(last == State::Attaching
                               ? Message{.type = Type::Connack, .code = refusal_}
                               : Message{.type = Type::Disconnect});
    } else if (rejected() && asked_sleep_s_ == 0) {
        // A client that asks to sleep would take it for the confirmation.
        // After any other end the session still sleeps, and the client's next try finds it.
        context_.link.send({.type = Type::Disconnect});
    }
}

}  // namespace quorate::broker::mqttsn
