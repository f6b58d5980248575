// PUBLISH and PUBREL of the client, and the answers it is owed. Spec: MQTT 5 §3.3, §3.6, §4.3,
// §4.6; rules R-2 (order of answers), R-5 (what was received), R-9 (credit).
#include <cstring>

#include "broker/mqtt/channel.h"
#include "broker/mqtt/operations.h"
#include "broker/mqtt/received_ids.h"
#include "broker/mqtt/topic_alias.h"
#include "proto/mqtt/decoder.h"
#include "proto/mqtt/envelope.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/publish_timeout.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker {
namespace {

using mqtt::PacketType;
using mqtt::ProtocolVersion;
using mqtt::QoS;
using mqtt::ReasonCode;

// Names the queue in a ticket: QoS 1 and 2 have one each.
constexpr uint32_t kExactlyOnceTicket = 0x80000000;

// A message may have to be stored in every shard, which takes seconds for this much. A further one
// would use up its mqtt.publish_timeout behind the others, so it waits unread for its turn.
constexpr uint16_t kUnansweredKibMax = 1024;

// How long a client at the Receive Maximum may stay silent although it has all its PUBREC packets.
constexpr LoopTime kReleaseGrace{3'000};

// Rounded down, so that only Receive Maximum limits small messages.
uint16_t counted_kib(std::size_t payload_bytes) {
    const bool alone = mqtt::publish_timeout_factor(payload_bytes) > 1;
    return alone ? kUnansweredKibMax + 1 : static_cast<uint16_t>(payload_bytes / 1024);
}

bool payload_is_not_the_text_it_claims(const mqtt::PublishView& publish) {
    const mqtt::PropertyView properties(publish.forward);
    return properties.number(mqtt::PropertyId::PayloadFormatIndicator) == 1U &&
           !mqtt::valid_utf8_payload(publish.payload);
}

}  // namespace

[[gnu::always_inline]] inline Channel::Step Channel::take_publish(const mqtt::PublishView& publish,
                                                                  std::string_view topic,
                                                                  const mqtt::Envelope* envelope) {
    if (mounted_ && !mount_topic(topic)) [[unlikely]]
        return Step::Done;
    InboundPublish inbound{mqtt::message_of(publish, topic, publisher_), publish.packet_id,
                           publish.dup, 0, envelope};
    const bool bad_payload =
        context_.limits.validate_payload_format && payload_is_not_the_text_it_claims(publish);
    return admit(inbound, bad_payload);
}

Channel::Step Channel::on_publish(const mqtt::Frame& frame) {
    const ChannelLimits& limits = context_.limits;
    mqtt::PublishView publish;
    const mqtt::DecodeResult result =
        mqtt::decode_publish(version_, frame, limits.decode, context_.scratch, publish);
    if (!result.ok()) [[unlikely]] {
        fail(result);
        return Step::Done;
    }
    const auto unsupported = [&](ReasonCode reason, const char* why) {
        if (context_.traced)
            host_.on_publish_skipped(mqtt::message_of(publish, publish.topic, 0), reason, why);
        fail(CloseKind::NotSupported, reason, why);
        return Step::Done;
    };
    if (publish.qos > limits.max_qos) [[unlikely]]  // [MQTT-3.2.2-11]
        return unsupported(ReasonCode::QosNotSupported, "QoS above Maximum QoS");
    if (publish.retain && !limits.retain_available) [[unlikely]]  // [MQTT-3.2.2-14]
        return unsupported(ReasonCode::RetainNotSupported, "retain is not available");
    std::string_view topic = publish.topic;
    if (publish.topic_alias != 0 && !resolve_topic(publish, topic)) return Step::Done;
    if (topic.front() == '$') [[unlikely]]
        return on_dollar_publish(publish, topic);
    return take_publish(publish, topic, nullptr);
}

// A bridge passes a command on as it is, since it has no rights of its own to give one.
Channel::Step Channel::on_dollar_publish(mqtt::PublishView& publish, std::string_view topic) {
    const auto envelope = mqtt::open_envelope(topic, context_.direct ? "" : publish.forward,
                                              context_.limits.delayed_publish);
    if (!envelope) return take_publish(publish, topic, nullptr);
    if (envelope->kind == mqtt::Envelope::Kind::Command) publish.forward = envelope->forward;
    if (envelope->kind == mqtt::Envelope::Kind::Delayed) has_delayed_ = true;
    return take_publish(publish, envelope->topic, &*envelope);
}

// §3.3.2.3.4. The decoder refused alias 0 and those above the maximum.
bool Channel::resolve_topic(const mqtt::PublishView& publish, std::string_view& topic) {
    if (!publish.topic.empty()) {
        if (!aliases_in_) aliases_in_ = std::make_unique<TopicAliasesIn>();
        aliases_in_->set(publish.topic_alias, publish.topic);
        return true;
    }
    if (aliases_in_) topic = aliases_in_->get(publish.topic_alias);
    if (!topic.empty()) return true;
    fail(CloseKind::TopicAliasInvalid, ReasonCode::ProtocolError,
         "the topic alias is not mapped to a topic");
    return false;
}

[[gnu::always_inline]] inline bool Channel::mount_topic(std::string_view& topic) {
    const std::string_view head = host_.mount()->head(topic);
    const std::size_t size = head.size() + topic.size();
    if (size > mqtt::kTopicBytesMax) [[unlikely]] {
        fail(CloseKind::TopicInvalid, ReasonCode::TopicNameInvalid,
             "the topic is too long for the client's topic prefix");
        return false;
    }
    // The buffer only grows, because assign() and append() would cost twice as much.
    std::string& buffer = context_.mounted_topic;
    if (buffer.size() < size) buffer.resize(size);
    std::memcpy(buffer.data(), head.data(), head.size());
    std::memcpy(buffer.data() + head.size(), topic.data(), topic.size());
    topic = {buffer.data(), size};
    return true;
}

Channel::Step Channel::admit(InboundPublish& publish, bool bad_payload) {
    const QoS qos = publish.message.qos;
    const uint16_t kib = counted_kib(publish.message.payload.size());
    if (qos != QoS::AtMostOnce) {
        if (operations_ && operations_->refusing) [[unlikely]]
            return wait();
        const bool repeat =
            qos == QoS::ExactlyOnce && received_ && received_->contains(publish.packet_id);
        if (const std::optional<Step> step = check_quota(repeat)) return *step;
        if (unanswered_kib_ > 0 && unanswered_kib_ + kib > kUnansweredKibMax) return wait();
        if (repeat) ++context_.counters.repeated_publishes;
        if (repeat && !durable_) {
            if (context_.traced) host_.on_publish_skipped(publish.message, ReasonCode::Success, "");
            repeat_received(publish.packet_id);
            return Step::Done;
        }
        publish.ticket = answers(qos).next_ticket();
        if (qos == QoS::ExactlyOnce) publish.ticket |= kExactlyOnceTicket;
    }
    if (bad_payload && context_.traced) [[unlikely]] {
        host_.on_publish_skipped(publish.message, ReasonCode::PayloadFormatInvalid,
                                 "the payload is marked as text and is not UTF-8");
    }
    const PublishVerdict verdict =
        bad_payload ? PublishVerdict{PublishVerdict::Kind::Done, ReasonCode::PayloadFormatInvalid}
                    : host_.publish(publish);
    if (verdict.kind == PublishVerdict::Kind::Busy) return wait_for_host();
    ++context_.counters.publish_in[static_cast<std::size_t>(qos)];
    context_.counters.payload_in += publish.message.payload.size();
    count_received(publish.message, 0);
    if (qos == QoS::AtMostOnce) return Step::Done;
    if (qos == QoS::ExactlyOnce) {
        if (!received_) received_ = std::make_unique<ReceivedIds>();
        received_->insert(publish.packet_id);
    }
    AnswerQueue& queue = answers(qos);
    const bool done = verdict.kind == PublishVerdict::Kind::Done;
    if (done && mqtt::is_failure(verdict.reason) && version_ != ProtocolVersion::V5 &&
        unanswered_publishes() != 0) [[unlikely]] {
        operations().refusing = true;
    } else if (done && queue.empty() && !verdict.held) {
        answer_publish(qos, publish.packet_id, verdict.reason);
        return Step::Done;
    }
    const uint32_t ticket = queue.push(publish.packet_id, false, kib);
    unanswered_kib_ += kib;
    if (done) queue.answer(ticket, verdict.reason, verdict.held);
    return Step::Done;
}

// Nothing when one more QoS 1 or 2 PUBLISH may be taken. [MQTT-3.3.4-7], §4.9. Common clients
// ignore the Receive Maximum, so one that reaches it waits for our answers. A version 3 client was
// told no maximum, and its PUBRELs may stand behind any number of PUBLISH packets. What it has not
// released costs its Packet Identifiers, 65,535 at most.
std::optional<Channel::Step> Channel::check_quota(bool repeat) {
    awaits_release_ = false;
    if (repeat) {
        if (answers_qos2_.size() < 2U * receive_maximum_) return std::nullopt;
        return wait();
    }
    if (unanswered_publishes() >= receive_maximum_) return wait();
    if (version_ != ProtocolVersion::V5 || may_overrun_ || open_publishes() < receive_maximum_)
        return std::nullopt;
    if (owes_answers()) return wait();
    awaits_release_ = true;
    if (!window_watched_) host_.watch_window();
    window_watched_ = true;
    return wait();
}

uint32_t Channel::open_publishes() const {
    return answers_qos1_.size() + std::max(answers_qos2_.size(), received_ ? received_->size() : 0);
}

bool Channel::owes_answers() const {
    return unanswered_publishes() != 0 || (operations_ && operations_->releases != 0);
}

// Waiting cannot help a client that does not release its messages.
bool Channel::watch_unreleased(LoopTime now, LoopTime& since) {
    if (open_publishes() < receive_maximum_) return window_watched_ = may_overrun_ = false;
    if (advanced_ || owes_answers() || output_backlog() > 0 || (blocked_ && !awaits_release_))
        since = now;
    advanced_ = false;
    if (now - since < kReleaseGrace) return true;
    fail(CloseKind::ReceiveMaximumExceeded, ReasonCode::ReceiveMaximumExceeded,
         "more unacknowledged messages than Receive Maximum");
    return false;
}

// the identifier is taken, so this is the same message again. PUBREC only, after the first's.
void Channel::repeat_received(PacketId id) {
    const uint32_t ticket = answers_qos2_.push(id, true);
    answers_qos2_.answer(ticket, ReasonCode::Success);
    answer_ready(QoS::ExactlyOnce);
}

void Channel::on_published(uint32_t ticket, ReasonCode reason, bool held) {
    if (state_ != State::Connected && state_ != State::LettingGo) return;
    const QoS qos = (ticket & kExactlyOnceTicket) != 0 ? QoS::ExactlyOnce : QoS::AtLeastOnce;
    if (!answers(qos).answer(ticket & ~kExactlyOnceTicket, reason,
                             held && state_ == State::Connected))
        return;
    answer_ready(qos);
    blocked_ = false;
    if (state_ == State::LettingGo && unanswered_publishes() == 0) finish_letting_go();
}

void Channel::release_answer(uint32_t ticket) {
    if (state_ != State::Connected) return;
    const QoS qos = (ticket & kExactlyOnceTicket) != 0 ? QoS::ExactlyOnce : QoS::AtLeastOnce;
    answers(qos).release(ticket & ~kExactlyOnceTicket);
    answer_ready(qos);
    blocked_ = false;
}

void Channel::release_answers() {
    if (state_ != State::Connected) return;
    for (const QoS qos : {QoS::AtLeastOnce, QoS::ExactlyOnce}) {
        answers(qos).release_all();
        answer_ready(qos);
    }
    blocked_ = false;
}

// The messages are stored, so a client that did not hear so would only repeat them. A refusal stays
// unsent: it would end a connection of version 3 from within its ending.
void Channel::send_held_answers() {
    for (const QoS qos : {QoS::AtLeastOnce, QoS::ExactlyOnce}) {
        AnswerQueue& queue = answers(qos);
        queue.release_all();
        while (queue.next_is_success()) {
            if (const auto answer = take_answer(qos))
                answer_publish(qos, answer->packet_id, answer->reason);
        }
    }
}

std::optional<AnswerQueue::Answer> Channel::take_answer(QoS qos) {
    const std::optional<AnswerQueue::Answer> answer = answers(qos).take_ready();
    if (answer) unanswered_kib_ -= answer->payload_kib;
    return answer;
}

// [MQTT-4.6.0-2] [MQTT-4.6.0-3]. In MQTT 3 a refusal closes the connection, so it waits for the
// answers of the other QoS. The client would otherwise resend those stored messages together with
// the refused one, on every connection.
void Channel::answer_ready(QoS qos) {
    const QoS other_qos = qos == QoS::AtLeastOnce ? QoS::ExactlyOnce : QoS::AtLeastOnce;
    const AnswerQueue& own = answers(qos);
    const AnswerQueue& other = answers(other_qos);
    for (;;) {
        if (version_ != ProtocolVersion::V5 && state_ == State::Connected && !other.empty() &&
            own.next_is_failure() && !other.next_is_failure()) [[unlikely]] {
            operations().refusing = true;
            return;
        }
        const std::optional<AnswerQueue::Answer> answer = take_answer(qos);
        if (!answer) break;
        if (state_ == State::Connected) answer_publish(qos, answer->packet_id, answer->reason);
    }
    if (own.empty() && other.next_is_failure()) [[unlikely]]
        answer_ready(other_qos);
}

void Channel::answer_publish(QoS qos, PacketId id, ReasonCode reason) {
    const bool failure = mqtt::is_failure(reason);
    if (failure && qos == QoS::ExactlyOnce) {  // the identifier is free again, §4.3.3
        if (received_) received_->erase(id);
        answers_qos2_.refuse_repeats(id, reason);
    }
    const char* const cause = reason == ReasonCode::QuotaExceeded ? host_.quota_cause() : nullptr;
    if (failure && version_ != ProtocolVersion::V5) {  // [MQTT-3.3.5-2] of 3.1.1
        fail(reason == ReasonCode::NotAuthorized ? CloseKind::NotAuthorized
                                                 : CloseKind::PublishRefused,
             reason,
             cause != nullptr ? cause : "a PUBLISH was refused, which MQTT 3 cannot report");
        return;
    }
    const PacketType type = qos == QoS::AtLeastOnce ? PacketType::Puback : PacketType::Pubrec;
    if (failure || has_delayed_) [[unlikely]] {
        std::string text = host_.take_answer_text(id);
        if (cause != nullptr) text = cause;
        std::string properties;
        if (failure) {
            mqtt::PropertyWriter(properties).text(mqtt::PropertyId::ReasonString, text);
        } else if (!text.empty()) {
            mqtt::PropertyWriter(properties).user(mqtt::kDelayedIdProperty, text);
        }
        std::string packet;
        const mqtt::Ack ack{type, id, reason, mqtt::PropertyView(properties)};
        if (!text.empty() && version_ == ProtocolVersion::V5 &&
            want_problem_information_ &&  // [MQTT-3.1.2-29]
            mqtt::append_ack(packet, version_, ack, client_packet_max_))
            return send(type, packet);
    }
    send_ack(type, id, reason);
}

Channel::Step Channel::on_pubrel(const mqtt::Ack& ack) {
    if (durable_) {
        if (operations().releases >= receive_maximum_) return wait();
        ++operations().releases;
        awaits_release_ = false;  // on_released() ends the wait
        host_.release(ack.packet_id);
        return Step::Done;
    }
    const bool found = received_ && received_->erase(ack.packet_id);
    if (!found) ++context_.counters.unknown_acks;
    if (found && awaits_release_) blocked_ = awaits_release_ = false;
    send_ack(PacketType::Pubcomp, ack.packet_id,
             found ? ReasonCode::Success : ReasonCode::PacketIdentifierNotFound);
    return Step::Done;
}

void Channel::on_released(PacketId packet_id, bool found) {
    if (state_ != State::Connected || !operations_ || operations_->releases == 0) return;
    --operations_->releases;
    blocked_ = false;
    // What was acknowledged and dropped (content rules) never reached the shard.
    const bool known = (received_ && received_->erase(packet_id)) || found;
    if (!known) ++context_.counters.unknown_acks;
    send_ack(PacketType::Pubcomp, packet_id,
             known ? ReasonCode::Success : ReasonCode::PacketIdentifierNotFound);
}

}  // namespace quorate::broker
