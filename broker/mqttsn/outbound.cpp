#include "broker/mqttsn/outbound.h"

#include <iterator>

namespace quorate::broker::mqttsn {
namespace {

// For one message. Copies of one rejection count too, so it is well above any number of retries.
constexpr uint32_t kRejectionsMax = 16;

}  // namespace

void Outbound::push(const mqtt::PublishView& publish) {
    Item& item = queue_.emplace_back();
    item.topic = publish.topic;
    item.payload = publish.payload;
    item.qos = publish.qos;
    item.retain = publish.retain;
    item.dup = publish.dup;
    item.packet_id = publish.packet_id.value();
    queued_bytes_ += item.bytes();
}

void Outbound::release(uint16_t packet_id) {
    if (step_ == Step::Committing && queue_.front().packet_id == packet_id)
        return begin(Step::Releasing);
    queue_.push_back({.qos = mqtt::QoS::ExactlyOnce, .packet_id = packet_id});
    queued_bytes_ += queue_.back().bytes();
}

void Outbound::advance() {
    if (step_ == Step::Storing || step_ == Step::Registering) {
        const TopicTable::Entry* entry = topics_.find(queue_.front().topic);
        if (entry == nullptr) {
            discard(Discard::NoTopicId);
        } else if (step_ == Step::Storing ? entry->stored : entry->known) {
            step_ = Step::Idle;
        }
    }
    while (step_ == Step::Idle && !queue_.empty())
        start(queue_.front());
}

// A registered ID comes first: the client that subscribed by name expects it.
void Outbound::start(Item& item) {
    if (item.topic.empty()) return begin(Step::Releasing);
    const Settings& settings = context_.settings;
    if (encoded_size({.type = Type::Publish, .data = item.payload}) > settings.message_bytes_max)
        return discard(Discard::TooLarge);
    const TopicTable::Entry* entry = topics_.find(item.topic);
    if (entry != nullptr && entry->known) return publish(item, TopicType::Normal, entry->id);
    if (entry == nullptr && item.rejections == 0) {
        if (const uint16_t id = settings.predefined.id_of(item.topic); id != 0)
            return publish(item, TopicType::Predefined, id);
        if (item.topic.size() == 2) return publish(item, TopicType::Short, id_of_bytes(item.topic));
    }
    if (encoded_size({.type = Type::Register, .data = item.topic}) > settings.message_bytes_max)
        return discard(Discard::TooLarge);
    entry = topics_.find_or_add(item.topic, TopicTable::Origin::Gateway);
    if (entry == nullptr) return discard(Discard::NoTopicId);
    if (!entry->stored) {
        step_ = Step::Storing;
        return;
    }
    item.topic_id = entry->id;
    if (++register_id_ == 0) ++register_id_;
    begin(Step::Registering);
}

void Outbound::publish(Item& item, TopicType type, uint16_t topic_id) {
    item.topic_type = type;
    item.topic_id = topic_id;
    begin(Step::Publishing);
    if (item.qos != mqtt::QoS::AtMostOnce) return;
    last_qos0_.clear();
    if (item.rejections != 0) return pop();
    queued_bytes_ -= item.bytes();
    last_qos0_.splice(last_qos0_.end(), queue_, queue_.begin());
    step_ = Step::Idle;
}

void Outbound::begin(Step step) {
    step_ = step;
    requested_repeats_ = 0;
    repeats_ = 0;
    due_ = context_.now + context_.settings.retry;
    transmit();
}

void Outbound::transmit() {
    Item& item = queue_.front();
    if (step_ == Step::Releasing)
        return context_.link.send({.type = Type::Pubrel, .message_id = item.packet_id});
    if (step_ == Step::Registering) {
        return context_.link.send({.type = Type::Register,
                                   .topic_id = item.topic_id,
                                   .message_id = register_id_,
                                   .data = item.topic});
    }
    context_.link.send({.type = Type::Publish,
                        .flags = flags_of(item.qos, item.topic_type, item.retain, item.dup),
                        .topic_id = item.topic_id,
                        .message_id = item.packet_id,
                        .data = item.payload});
    item.dup = item.qos != mqtt::QoS::AtMostOnce;
}

void Outbound::on_ack(const Message& message) {
    if (message.type == Type::Puback && message.message_id == 0) {
        if (message.code == ReturnCode::InvalidTopicId) on_qos0_rejected(message.topic_id);
        return;
    }
    const auto answers = [&](Step step) {
        return step_ == step &&
               message.message_id ==
                   (step == Step::Registering ? register_id_ : queue_.front().packet_id);
    };
    if (message.type == Type::Regack && answers(Step::Registering)) return on_regack(message);
    if (message.type == Type::Puback && answers(Step::Publishing)) return on_puback(message);
    if (message.type == Type::Pubrec && answers(Step::Publishing) &&
        queue_.front().qos == mqtt::QoS::ExactlyOnce) {
        step_ = Step::Committing;
        return context_.acknowledge(mqtt::PacketType::Pubrec, message.message_id);
    }
    if (message.type == Type::Pubcomp && answers(Step::Releasing)) {
        context_.acknowledge(mqtt::PacketType::Pubcomp, message.message_id);
        return pop();
    }
    context_.link.on_event(MqttSnEvent::Duplicate);
}

void Outbound::on_regack(const Message& message) {
    if (message.code == ReturnCode::Congestion) {
        repeats_ = 0;  // the client is alive, and the timer asks again
    } else if (message.code != ReturnCode::Accepted) {
        discard(Discard::Rejected);
    } else if (TopicTable::Entry* entry = topics_.find(queue_.front().topic)) {
        entry->known = true;
    }
}

void Outbound::on_puback(const Message& message) {
    Item& item = queue_.front();
    switch (message.code) {
        case ReturnCode::Accepted:
            if (item.qos != mqtt::QoS::AtLeastOnce) return;
            context_.acknowledge(mqtt::PacketType::Puback, item.packet_id);
            return pop();
        case ReturnCode::Congestion:
            repeats_ = 0;
            return;
        case ReturnCode::InvalidTopicId:
            if (TopicTable::Entry* entry = topics_.find(item.topic)) entry->known = false;
            if (++item.rejections > kRejectionsMax)
                context_.failure = "the client keeps rejecting a topic ID that it has accepted";
            step_ = Step::Idle;
            return;
        default:
            return discard(Discard::Rejected);
    }
}

void Outbound::on_qos0_rejected(uint16_t topic_id) {
    if (TopicTable::Entry* entry = topics_.find(topic_id)) entry->known = false;
    if (last_qos0_.empty() || last_qos0_.front().topic_id != topic_id) return;
    last_qos0_.front().rejections = 1;
    queued_bytes_ += last_qos0_.front().bytes();
    // It keeps its place before later messages, except one whose exchange is open.
    const bool may_pass = step_ == Step::Idle || queue_.front().qos == mqtt::QoS::AtMostOnce;
    if (may_pass) step_ = Step::Idle;
    queue_.splice(may_pass ? queue_.begin() : std::next(queue_.begin()), last_qos0_);
}

void Outbound::discard(Discard cause) {
    const Item& item = queue_.front();
    if (item.qos != mqtt::QoS::AtMostOnce) {
        const bool qos1 = item.qos == mqtt::QoS::AtLeastOnce;
        context_.acknowledge(qos1 ? mqtt::PacketType::Puback : mqtt::PacketType::Pubrec,
                             item.packet_id, mqtt::ReasonCode::ImplementationSpecificError);
    }
    context_.link.on_discarded(cause);
    pop();
}

void Outbound::pop() {
    queued_bytes_ -= queue_.front().bytes();
    queue_.pop_front();
    step_ = Step::Idle;
}

void Outbound::repeat_on_request() {
    if (!deadline() || requested_repeats_ >= context_.settings.retries) return;
    ++requested_repeats_;
    repeat();
}

void Outbound::repeat() {
    context_.link.on_event(MqttSnEvent::Retransmission);
    transmit();
}

std::optional<LoopTime> Outbound::deadline() const {
    if (step_ == Step::Registering || step_ == Step::Publishing || step_ == Step::Releasing)
        return due_;
    return std::nullopt;
}

void Outbound::tick(bool may_repeat) {
    if (!deadline() || context_.now < due_) return;
    if (repeats_++ >= context_.settings.retries) {
        context_.failure = "the client did not acknowledge a message; see mqttsn.retries";
        return;
    }
    due_ = context_.now + context_.settings.retry;
    if (may_repeat) repeat();
}

}  // namespace quorate::broker::mqttsn
