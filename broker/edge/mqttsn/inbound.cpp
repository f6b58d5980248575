#include "broker/edge/mqttsn/inbound.h"

#include <algorithm>
#include <utility>

#include "proto/base/hash.h"
#include "proto/mqtt/encoder.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker::mqttsn {
namespace {

// QoS 2 keeps the client's ID, by which the shard knows the message after a fail-over. Some clients
// count from 0, which MQTT does not allow.
uint16_t qos2_packet_id(uint16_t message_id) {
    return message_id != 0 ? message_id : uint16_t{UINT16_MAX};
}

uint32_t content_hash(std::string_view topic, std::string_view payload) {
    return static_cast<uint32_t>(hash64(payload, hash64(topic)));
}

}  // namespace

Inbound::Request Inbound::request_of(RequestKind kind, const Message& message) {
    const uint64_t header = uint64_t{static_cast<uint8_t>(message.type)} << 24U |
                            uint64_t{message.topic_id} << 8U | (message.flags & (kDup - 1U));
    return {.kind = kind,
            .message_id = message.message_id,
            .topic_id = message.type == Type::Publish ? message.topic_id : uint16_t{0},
            .fingerprint = static_cast<uint32_t>(hash64(message.data, header))};
}

Inbound::Request* Inbound::find_open(RequestKind kind, uint16_t message_id) {
    for (auto at = open_.rbegin(); at != open_.rend(); ++at) {
        if (at->kind == kind && at->message_id == message_id) return &*at;
    }
    return nullptr;
}

bool Inbound::absorb(const Request& request, bool dup) {
    const bool qos2 = request.kind == RequestKind::Qos2;
    if (const Request* first = find_open(request.kind, request.message_id)) {
        if (!qos2 && first->fingerprint != request.fingerprint) return false;
        if (first->number <= cleaned_ && first->fingerprint != request.fingerprint) {
            // It would be acknowledged as a copy of a message from before the restart.
            context_.fail(cluster::DisconnectCause::ConnectionLost,
                          "the client restarted with CleanSession during a QoS 2 exchange");
            return true;
        }
        if (first->awaits == Awaits::Pubrel) reply(*first, Type::Pubrec, ReturnCode::Accepted);
        context_.link.on_event(MqttSnEvent::Duplicate);
        return true;
    }
    // Some clients use one ID for all requests, so the newest may be meant again. Executing it
    // twice is harmless; an older one would undo what has followed it.
    if (!qos2 && last_subscription_id_ == request.message_id) return false;
    const auto* done = completed_.find(request.kind, request.message_id, context_.now);
    if (done == nullptr || done->fingerprint != request.fingerprint) return false;
    if (done->answer == Type::Pubrec) return false;  // the shard knows whether it was released
    if (done->answer == Type::Pubcomp) {
        if (!dup && reuses_qos2_id_ && last_qos2_id_ == request.message_id) return false;
        // A late copy needs no answer, and a new message that looks the same must not get one:
        // its sender repeats it until the entry has expired.
        context_.link.on_event(MqttSnEvent::Duplicate);
        return true;
    }
    context_.link.on_event(MqttSnEvent::Duplicate);
    context_.link.send({.type = done->answer,
                        .flags = done->flags,
                        .topic_id = done->topic_id,
                        .message_id = done->message_id,
                        .code = done->code});
    return true;
}

bool Inbound::has_room(bool opens_request) {
    if (context_.to_broker.size() < kWaitingBytesMax && (!opens_request || open_.size() < kOpenMax))
        return true;
    context_.refuse(refused::kTooManyRequests);
    return false;
}

bool Inbound::has_quota() {
    const auto publishes = static_cast<std::size_t>(std::ranges::count_if(
        open_, [](const Request& each) { return each.kind <= RequestKind::Qos2; }));
    if (publishes < std::min<std::size_t>(receive_maximum_, kOpenMax)) return true;
    if (idle())
        context_.fail(cluster::DisconnectCause::ProtocolError,
                      "too many QoS 2 messages were never released with PUBREL");
    context_.refuse(refused::kTooManyRequests);
    return false;
}

void Inbound::open(const Request& request) {
    if (request.awaits == Awaits::Pubrec)
        reuses_qos2_id_ = std::exchange(last_qos2_id_, request.message_id) == request.message_id;
    open_.push_back(request);
    if (request.number == 0) open_.back().number = ++requests_;
}

uint16_t Inbound::next_packet_id() {
    if (++last_packet_id_ == 0) ++last_packet_id_;
    return last_packet_id_;
}

void Inbound::on_register(const Message& message) {
    const Request request = request_of(RequestKind::Registration, message);
    if (absorb(request) || !has_room(true)) return;
    if (!context_.settings.allows_topic(message.data))
        return refuse(request, Type::Regack, refused::kInvalidTopic, message.data);
    await_topic(request, message.data);
}

void Inbound::on_publish(const Message& message) {
    const mqtt::QoS qos = message.qos();
    const bool acknowledged = qos != mqtt::QoS::AtMostOnce;
    const bool qos2 = qos == mqtt::QoS::ExactlyOnce;
    Request request{.message_id = message.message_id, .topic_id = message.topic_id};
    if (acknowledged) {
        request = request_of(qos2 ? RequestKind::Qos2 : RequestKind::Qos1, message);
        if (absorb(request, message.has(kDup))) return;
    }
    const Settings& settings = context_.settings;
    const std::string two_characters = short_name(message.topic_id);
    mqtt::PublishFields fields;
    if (message.topic_type() == TopicType::Normal) fields.topic = topics_.name_of(message.topic_id);
    if (message.topic_type() == TopicType::Predefined)
        fields.topic = settings.predefined.name_of(message.topic_id);
    if (message.topic_type() == TopicType::Short) fields.topic = two_characters;
    if (!settings.allows_topic(fields.topic)) return refuse_topic_id(request, Type::Puback);
    if (message.topic_type() == TopicType::Normal) topics_.find(message.topic_id)->known = true;
    fields.payload = message.data;
    fields.qos = qos;
    fields.retain = message.has(kRetain);
    if (!settings.allows_publish(qos, fields.retain, fields.topic.size() + message.data.size()))
        return refuse(request, Type::Puback, refused::kUnsupportedMessage, fields.topic);
    if ((acknowledged && !has_quota()) || !has_room(acknowledged)) return;
    if (acknowledged) {
        request.awaits = qos2 ? Awaits::Pubrec : Awaits::Puback;
        request.packet_id = qos2 ? qos2_packet_id(message.message_id) : next_packet_id();
        fields.packet_id = PacketId(request.packet_id);
        fields.dup = message.has(kDup);
        request.content = content_hash(fields.topic, fields.payload);
        open(request);
    }
    mqtt::append_publish(context_.to_broker, kMqtt5, fields);
}

void Inbound::on_pubrel(const Message& message) {
    Request* request = find_open(RequestKind::Qos2, message.message_id);
    if (request != nullptr && request->awaits != Awaits::Pubrel)
        return context_.link.on_event(MqttSnEvent::Duplicate);
    if (request == nullptr) {
        const auto* done = completed_.find(RequestKind::Qos2, message.message_id, context_.now);
        if (done != nullptr && done->answer == Type::Pubcomp) {
            context_.link.on_event(MqttSnEvent::Duplicate);
            return context_.link.send({.type = Type::Pubcomp, .message_id = message.message_id});
        }
        // An earlier connection of the session may have received the PUBLISH.
        if (!has_room(true)) return;
        open({.kind = RequestKind::Qos2,
              .message_id = message.message_id,
              .packet_id = qos2_packet_id(message.message_id),
              .fingerprint = done != nullptr ? done->fingerprint : 0});
        request = &open_.back();
    }
    request->awaits = Awaits::Pubcomp;
    context_.acknowledge(mqtt::PacketType::Pubrel, request->packet_id);
}

void Inbound::on_subscribe(const Message& message) {
    Request request = request_of(RequestKind::Subscription, message);
    if (absorb(request) || !has_room(true)) return;
    last_subscription_id_ = message.message_id;
    const bool predefined = message.topic_type() == TopicType::Predefined;
    std::string_view filter = message.data;
    if (predefined) {
        request.topic_id = id_of_bytes(message.data);
        filter = context_.settings.predefined.name_of(request.topic_id);
    }
    const bool valid =
        message.topic_type() != TopicType::Reserved && context_.settings.allows_filter(filter);
    if (message.type == Type::Unsubscribe) {
        if (valid) return unsubscribe(request, filter);
        return reply(request, Type::Unsuback, ReturnCode::Accepted);
    }
    if (predefined && filter.empty()) return refuse_topic_id(request, Type::Suback);
    if (!valid) return refuse(request, Type::Suback, refused::kInvalidTopic, filter);
    if (message.has(kQosMinusOne))
        return refuse(request, Type::Suback, refused::kUnsupportedMessage, "QoS -1 in SUBSCRIBE");
    request.qos = message.qos();
    const auto parsed = mqtt::parse_client_filter(filter);
    const bool one_topic = parsed && !parsed->shared() && !mqtt::has_wildcard(filter);
    if (message.topic_type() == TopicType::Normal && one_topic) return await_topic(request, filter);
    subscribe(request, filter);
}

void Inbound::await_topic(Request request, std::string_view name) {
    const TopicTable::Entry* entry = topics_.find_or_add(name, TopicTable::Origin::Client);
    if (entry == nullptr) return finish_topic(request, false);
    request.topic_id = entry->id;
    if (entry->stored) return finish_topic(request, true);
    request.awaits = Awaits::Store;
    open(request);
}

void Inbound::on_topic_stored(uint16_t id, bool stored) {
    const auto waits = [id](const Request& each) {
        return each.awaits == Awaits::Store && each.topic_id == id;
    };
    for (auto at = std::ranges::find_if(open_, waits); at != open_.end();
         at = std::ranges::find_if(open_, waits)) {
        const Request request = *at;
        open_.erase(at);
        finish_topic(request, stored);
    }
}

void Inbound::finish_topic(Request request, bool stored) {
    const Type answer = request.kind == RequestKind::Registration ? Type::Regack : Type::Suback;
    if (!stored) {
        context_.link.on_exceeded(Exceeded::Topics);
        request.topic_id = 0;
        return reply(request, answer, ReturnCode::NotSupported);
    }
    if (answer == Type::Suback) return subscribe(request, topics_.name_of(request.topic_id));
    reply(request, answer, ReturnCode::Accepted);
}

void Inbound::subscribe(Request request, std::string_view filter) {
    request.awaits = Awaits::Suback;
    request.packet_id = next_packet_id();
    open(request);
    mqtt::Subscribe packet;
    packet.packet_id = PacketId(request.packet_id);
    packet.requests.push_back({.filter = filter, .qos = request.qos});
    mqtt::append_subscribe(context_.to_broker, kMqtt5, packet);
}

void Inbound::unsubscribe(Request request, std::string_view filter) {
    request.awaits = Awaits::Unsuback;
    request.packet_id = next_packet_id();
    open(request);
    mqtt::Unsubscribe packet;
    packet.packet_id = PacketId(request.packet_id);
    packet.filters.push_back(filter);
    mqtt::append_unsubscribe(context_.to_broker, kMqtt5, packet);
}

void Inbound::on_answer(mqtt::PacketType type, uint16_t packet_id, mqtt::ReasonCode reason) {
    const Awaits awaited = type == mqtt::PacketType::Puback    ? Awaits::Puback
                           : type == mqtt::PacketType::Pubrec  ? Awaits::Pubrec
                           : type == mqtt::PacketType::Pubcomp ? Awaits::Pubcomp
                           : type == mqtt::PacketType::Suback  ? Awaits::Suback
                                                               : Awaits::Unsuback;
    const auto at = std::ranges::find_if(open_, [&](const Request& each) {
        return each.awaits == awaited && each.packet_id == packet_id;
    });
    if (at == open_.end()) return;
    const ReturnCode code = return_code(reason);
    if (awaited == Awaits::Pubrec && code == ReturnCode::Accepted) {
        at->awaits = Awaits::Pubrel;
        return reply(*at, Type::Pubrec, code);
    }
    Request request = *at;
    // The client would take this answer for that of a later request with the same ID.
    const bool superseded = find_open(request.kind, request.message_id) != &*at;
    open_.erase(at);
    if (superseded) return;
    // The repeat of a refused message does not show that the client uses one ID for all.
    if (awaited == Awaits::Pubrec && !reuses_qos2_id_) last_qos2_id_.reset();
    if (code == ReturnCode::Congestion && (awaited == Awaits::Puback || awaited == Awaits::Pubrec))
        return context_.refuse(refused::kCongestion, mqtt::describe(reason));
    if (awaited == Awaits::Pubcomp) return complete(request, Type::Pubcomp, ReturnCode::Accepted);
    if (code != ReturnCode::Accepted) context_.refuse(refused::kDenied, mqtt::describe(reason));
    if (awaited == Awaits::Unsuback) {
        // UNSUBACK cannot refuse, so the client is left to ask again.
        if (code == ReturnCode::Accepted) complete(request, Type::Unsuback, code);
        return;
    }
    if (awaited != Awaits::Suback) return complete(request, Type::Puback, code);
    request.qos = mqtt::is_failure(reason) ? mqtt::QoS::AtMostOnce : static_cast<mqtt::QoS>(reason);
    if (code != ReturnCode::Accepted) request.topic_id = 0;
    complete(request, Type::Suback, code);
}

void Inbound::complete(const Request& request, Type answer, ReturnCode code) {
    // A copy cannot be told from a new message, and QoS 1 allows a duplicate but no loss.
    if (request.kind == RequestKind::Qos1) return reply(request, answer, code);
    completed_.add({context_.now + context_.settings.retry, request.fingerprint, request.message_id,
                    request.topic_id, request.kind, answer, flags_of(request.qos), code},
                   context_.now);
    reply(request, answer, code);
}

void Inbound::reply(const Request& request, Type answer, ReturnCode code) {
    if (code == ReturnCode::Accepted && (answer == Type::Regack || answer == Type::Suback)) {
        if (TopicTable::Entry* entry = topics_.find(request.topic_id)) entry->known = true;
    }
    context_.link.send({.type = answer,
                        .flags = flags_of(request.qos),
                        .topic_id = request.topic_id,
                        .message_id = request.message_id,
                        .code = code});
}

void Inbound::refuse(const Request& request, Type answer, const Refusal& refusal,
                     std::string_view topic) {
    context_.refuse(refusal, topic);
    reply(request, answer, ReturnCode::NotSupported);
}

void Inbound::refuse_topic_id(const Request& request, Type answer) {
    context_.refuse(refused::kUnknownTopicId, "topic ID " + std::to_string(request.topic_id));
    reply(request, answer, ReturnCode::InvalidTopicId);
}

// A SUBSCRIBE that is answered from memory would not bring the retained messages.
void Inbound::on_restart(bool clean) {
    if (clean) cleaned_ = requests_;
    completed_.keep_only(Type::Pubcomp);
}

bool Inbound::precedes(uint64_t number, std::string_view topic, std::string_view payload) const {
    std::optional<uint32_t> content;
    return std::ranges::any_of(open_, [&](const Request& each) {
        if (each.number > number) return false;
        if (each.awaits != Awaits::Puback && each.awaits != Awaits::Pubrec)
            return each.kind == RequestKind::Subscription;
        if (!content) content = content_hash(topic, payload);
        return each.content == content;
    });
}

void Inbound::on_closed() {
    for (const Request& request : open_) {
        if (request.awaits != Awaits::Pubrel && request.awaits != Awaits::Pubcomp) continue;
        completed_.add({.until = context_.now + context_.settings.retry,
                        .fingerprint = request.fingerprint,
                        .message_id = request.message_id,
                        .kind = RequestKind::Qos2,
                        .answer = Type::Pubrec},
                       context_.now);
    }
    completed_.keep_only(Type::Pubrec);
}

bool Inbound::idle() const {
    return std::ranges::all_of(open_,
                               [](const Request& each) { return each.awaits == Awaits::Pubrel; });
}

}  // namespace quorate::broker::mqttsn
