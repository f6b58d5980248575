#include "broker/edge/mqttsn/outbound.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "proto/base/hash.h"

namespace quorate::broker::mqttsn {
namespace {

// For one message. Copies of one rejection count too, so it is well above any number of retries.
constexpr uint32_t kRejectionsMax = 16;
// The order is a courtesy to simple clients, and must not hold up a message for long.
constexpr LoopTime kWaitingMax{1'000};
// Some clients read a message ID as signed.
constexpr uint16_t kRegisterIdMax = 127;
// A client that answers no PINGREQ in so many visits may answer REGISTER.
constexpr uint16_t kVisitsWithPingOnly = 3;
constexpr int kLikeOneHaste = 10;

}  // namespace

Outbound::Outbound(PeerContext& context, TopicTable& topics, const Inbound& inbound,
                   uint16_t random)
    : context_(context),
      topics_(topics),
      inbound_(inbound),
      watch_(context.settings.ignored_max),
      register_id_(static_cast<uint16_t>(random % kRegisterIdMax)) {}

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
            watch_.end();
        }
    }
    if (step_ == Step::Waiting &&
        !inbound_.precedes(waits_for_, queue_.front().topic, queue_.front().payload))
        step_ = Step::Idle;
    while (step_ == Step::Idle && !queue_.empty())
        start(queue_.front());
}

// A registered ID comes first: the client that subscribed by name expects it.
void Outbound::start(Item& item) {
    if (item.topic.empty()) return begin(Step::Releasing);
    if (encoded_size({.type = Type::Publish, .data = item.payload}) > context_.message_bytes_max)
        return discard(Discard::TooLarge);
    TopicTable::Entry* entry = topics_.find(item.topic);
    if (entry != nullptr && entry->known) return publish(item, TopicType::Normal, entry->id);
    if (entry == nullptr && item.rejections == 0) {
        if (const uint16_t id = context_.settings.predefined.id_of(item.topic); id != 0)
            return publish(item, TopicType::Predefined, id);
        if (item.topic.size() == 2) return publish(item, TopicType::Short, id_of_bytes(item.topic));
    }
    if (encoded_size(registration(item)) > context_.message_bytes_max)
        return discard(Discard::TooLarge);
    entry = topics_.find_or_add(item.topic, TopicTable::Origin::Gateway);
    if (entry == nullptr) return discard(Discard::NoTopicId);
    if (entry->stored) return announce(item, *entry);
    step_ = Step::Storing;
}

void Outbound::announce(Item& item, TopicTable::Entry& entry) {
    if (entry.ignored) return discard(Discard::Ignored);
    watch_.begin(Asked::Register, static_cast<uint32_t>(hash64(item.topic)), 0);
    item.topic_id = entry.id;
    next_register_id();
    if (!entry.assumed || !watch_.doubtful()) return begin(Step::Registering);
    // Its answer is not awaited, but one that comes corrects the judgement.
    context_.link.send(registration(item));
    watch_.expect_no_regack();
    watch_.end();
    entry.known = true;
}

void Outbound::publish(Item& item, TopicType type, uint16_t topic_id) {
    waits_for_ = inbound_.requests();
    if (!item.waited && inbound_.precedes(waits_for_, item.topic, item.payload)) {
        item.waited = true;
        step_ = Step::Waiting;
        due_ = context_.now + kWaitingMax;
        return;
    }
    item.topic_type = type;
    item.topic_id = topic_id;
    if (item.qos != mqtt::QoS::AtMostOnce) return begin(Step::Publishing);
    context_.link.send({.type = Type::Publish,
                        .flags = flags_of(item.qos, type, item.retain),
                        .topic_id = topic_id,
                        .data = item.payload});
    last_qos0_.clear();
    if (item.rejections != 0) return pop();
    queued_bytes_ -= item.bytes();
    last_qos0_.splice(last_qos0_.end(), queue_, queue_.begin());
    step_ = Step::Idle;
}

void Outbound::begin(Step step) {
    const Item& item = queue_.front();
    step_ = step;
    if (step == Step::Releasing) watch_.begin(Asked::Release, item.packet_id, 0);
    if (step == Step::Publishing) {
        watch_.begin(Asked::Publish, static_cast<uint32_t>(hash64(item.payload, item.packet_id)),
                     encoded_size({.type = Type::Publish, .data = item.payload}));
    }
    if (watch_.exhausted()) return give_up();
    requested_repeats_ = 0;
    repeats_ = 0;
    probed_ = in_reach_ = false;
    due_ = context_.now + context_.settings.retry;
    transmit();
}

Message Outbound::registration(const Item& item) const {
    return {.type = Type::Register,
            .topic_id = item.topic_id,
            .message_id = register_id_,
            .data = item.topic};
}

void Outbound::next_register_id() {
    register_id_ = static_cast<uint16_t>(register_id_ % kRegisterIdMax + 1);
}

void Outbound::transmit() {
    Item& item = queue_.front();
    if (step_ == Step::Releasing) {
        context_.link.send({.type = Type::Pubrel, .message_id = item.packet_id});
    } else if (step_ == Step::Registering) {
        context_.link.send(registration(item));
    } else {
        const bool dup = std::exchange(item.dup, true) && !item.without_dup;
        if (dup) ++item.sent_with_dup;
        context_.link.send({.type = Type::Publish,
                            .flags = flags_of(item.qos, item.topic_type, item.retain, dup),
                            .topic_id = item.topic_id,
                            .message_id = item.packet_id,
                            .data = item.payload});
    }
    if (probed_ || watch_.wants_probe(repeats_, context_.settings.retries)) probe();
}

// Not every client answers PINGREQ (§6.11). REGISTER comes second, because some clients take a new
// place in their table for each.
void Outbound::probe() {
    const Item& item = queue_.front();
    const bool tried = std::exchange(pinged_, true) || watch_.visits() >= kVisitsWithPingOnly;
    probed_ = true;
    context_.link.send({.type = Type::Pingreq});
    if (!tried || answers_pings_ || step_ != Step::Publishing ||
        item.topic_type != TopicType::Normal ||
        encoded_size(registration(item)) > context_.message_bytes_max)
        return;
    next_register_id();
    context_.link.send(registration(item));
}

bool Outbound::on_probe_answer(const Message& message) {
    const bool pong = message.type == Type::Pingresp;
    const bool regack = message.type == Type::Regack && step_ == Step::Publishing &&
                        message.message_id == register_id_;
    if (!probed_ || !awaits_answer() || (!pong && !regack)) return false;
    answers_pings_ = answers_pings_ || pong;
    watch_.on_proof();
    // A steady stream of such messages must not hold up the others.
    if (watch_.like_one_given_up())
        due_ = std::min(due_, context_.now + context_.settings.retry / kLikeOneHaste);
    return true;
}

void Outbound::on_ack(const Message& message) {
    if (message.type == Type::Regack && message.message_id == register_id_ &&
        step_ != Step::Registering)
        watch_.expect_regack();
    if (on_probe_answer(message)) return;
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
        watch_.on_answered();
        if (queue_.front().unannounced) watch_.expect_no_regack();
        step_ = Step::Committing;
        return context_.acknowledge(mqtt::PacketType::Pubrec, message.message_id);
    }
    if (message.type == Type::Pubcomp && answers(Step::Releasing)) {
        watch_.on_answered();
        context_.acknowledge(mqtt::PacketType::Pubcomp, message.message_id);
        return pop();
    }
    context_.link.on_event(MqttSnEvent::Duplicate);
}

void Outbound::on_regack(const Message& message) {
    // Message IDs are few, so this may be a late answer to an earlier connection.
    if (message.topic_id != 0 && message.topic_id != queue_.front().topic_id)
        return context_.link.on_event(MqttSnEvent::Duplicate);
    watch_.on_answered();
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
    if (message.code == ReturnCode::Accepted && item.qos != mqtt::QoS::AtLeastOnce) return;
    watch_.on_answered();
    switch (message.code) {
        case ReturnCode::Accepted:
            if (item.unannounced) watch_.expect_no_regack();
            context_.acknowledge(mqtt::PacketType::Puback, item.packet_id);
            return pop();
        case ReturnCode::Congestion:
            repeats_ = 0;
            return;
        case ReturnCode::InvalidTopicId:
            if (TopicTable::Entry* entry = topics_.find(item.topic))
                entry->known = entry->assumed = false;
            item.unannounced = false;
            step_ = Step::Idle;
            if (++item.rejections > kRejectionsMax) discard(Discard::Rejected);
            return;
        default:
            if (item.sent_with_dup == 0) return discard(Discard::Rejected);
            // It may be the flag that the client does not support.
            --item.sent_with_dup;
            repeats_ = 0;
            if (!std::exchange(item.without_dup, true)) repeat();
            return;
    }
}

void Outbound::on_restart() {
    if (step_ != Step::Publishing || queue_.front().topic_type != TopicType::Normal) return;
    step_ = Step::Idle;
    watch_.end();
}

void Outbound::on_qos0_rejected(uint16_t topic_id) {
    if (TopicTable::Entry* entry = topics_.find(topic_id)) entry->known = entry->assumed = false;
    if (last_qos0_.empty() || last_qos0_.front().topic_id != topic_id) return;
    last_qos0_.front().rejections = 1;
    queued_bytes_ += last_qos0_.front().bytes();
    // It keeps its place before later messages, except one whose exchange is open.
    const bool may_pass = step_ == Step::Idle || queue_.front().qos == mqtt::QoS::AtMostOnce;
    if (may_pass) {
        step_ = Step::Idle;
        watch_.end();
    }
    queue_.splice(may_pass ? queue_.begin() : std::next(queue_.begin()), last_qos0_);
}

void Outbound::give_up() {
    watch_.give_up();
    if (step_ == Step::Registering) {
        if (TopicTable::Entry* entry = topics_.find(queue_.front().topic)) entry->ignored = true;
    }
    if (step_ != Step::Releasing) return discard(Discard::Ignored);
    // The client has the message.
    context_.acknowledge(mqtt::PacketType::Pubcomp, queue_.front().packet_id);
    pop();
}

MessageSummary Outbound::open_message() const {
    if (!awaits_answer()) return {};
    return {queue_.front().topic, queue_.front().payload.size()};
}

void Outbound::discard(Discard cause) {
    const Item& item = queue_.front();
    if (item.qos != mqtt::QoS::AtMostOnce) {
        const bool qos1 = item.qos == mqtt::QoS::AtLeastOnce;
        context_.acknowledge(qos1 ? mqtt::PacketType::Puback : mqtt::PacketType::Pubrec,
                             item.packet_id, mqtt::ReasonCode::ImplementationSpecificError);
    }
    context_.link.on_discarded(cause, {item.topic, item.payload.size()});
    pop();
}

void Outbound::pop() {
    queued_bytes_ -= queue_.front().bytes();
    queue_.pop_front();
    step_ = Step::Idle;
}

void Outbound::repeat_on_request() {
    if (!awaits_answer() || requested_repeats_ >= context_.settings.retries) return;
    ++requested_repeats_;
    repeat();
}

void Outbound::repeat() {
    context_.link.on_event(MqttSnEvent::Retransmission);
    transmit();
}

bool Outbound::awaits_answer() const {
    return step_ == Step::Registering || step_ == Step::Publishing || step_ == Step::Releasing;
}

std::optional<LoopTime> Outbound::deadline() const {
    if (awaits_answer() || step_ == Step::Waiting) return due_;
    return std::nullopt;
}

// Some clients ignore REGISTER, but remember the IDs that they asked for. For a silent one the
// PUBLISH takes the place of the last repeat.
bool Outbound::publish_unannounced() {
    Item& item = queue_.front();
    TopicTable::Entry* entry = step_ == Step::Registering ? topics_.find(item.topic) : nullptr;
    const uint32_t retries = context_.settings.retries;
    const bool silent = !watch_.doubtful();
    if (entry == nullptr || !entry->assumed || (silent && repeats_ + 1 < retries)) return false;
    if (!silent) watch_.expect_no_regack();
    watch_.end();
    entry->known = true;
    item.unannounced = item.waited = true;
    publish(item, TopicType::Normal, entry->id);
    if (silent && !queue_.empty() && step_ == Step::Publishing) repeats_ = retries;
    return true;
}

bool Outbound::tick(bool may_repeat) {
    if (!deadline() || context_.now < due_) return false;
    if (step_ == Step::Waiting) {
        step_ = Step::Idle;
        return true;
    }
    in_reach_ = watch_.on_timeout() || in_reach_;
    if (may_repeat && publish_unannounced()) return true;
    if (watch_.exhausted()) {
        give_up();
        return true;
    }
    if (repeats_++ >= context_.settings.retries) {
        ran_out_ = !std::exchange(in_reach_, false);
        if (ran_out_) {
            context_.fail(cluster::DisconnectCause::ConnectionLost,
                          "the client did not acknowledge a message; see mqttsn.retries");
            return false;
        }
        repeats_ = 1;
    }
    due_ = context_.now + context_.settings.retry;
    if (may_repeat) repeat();
    return false;
}

}  // namespace quorate::broker::mqttsn
