// Messages to the client: of durable sessions as their shard numbers them, of expiry-0 sessions as
// they come. Spec: MQTT 5 §3.3, §4.3, §4.4, §4.9; rule R-6.
#include <algorithm>
#include <cstring>
#include <utility>

#include "broker/mqtt/channel.h"
#include "broker/mqtt/pending_queue.h"
#include "broker/mqtt/subscriber_flow.h"
#include "broker/mqtt/topic_alias.h"
#include "proto/base/assert.h"
#include "proto/mqtt/encoder.h"
#include "proto/mqtt/mount.h"

namespace quorate::broker {
namespace {

using mqtt::PacketType;
using mqtt::ProtocolVersion;
using mqtt::QoS;
using mqtt::ReasonCode;
using Slot = OutgoingWindow::Slot;

mqtt::PublishFields fields_of(const mqtt::MessageView& message) {
    mqtt::PublishFields fields;
    fields.topic = message.topic;
    fields.payload = message.payload;
    fields.forward = message.forward;
    fields.qos = message.qos;
    fields.retain = message.retain;
    fields.message_expiry_s = message.message_expiry_s;
    fields.stamp = message.stamp;
    return fields;
}

std::size_t unencoded_bytes(const mqtt::MessageView& message) {
    return message.topic.size() + message.forward.size() + message.payload.size();
}

}  // namespace

DeliverResult Channel::deliver(const Delivery& delivery) {
    if (state_ != State::Connected || !durable_) return DeliverResult::NotConnected;
    return window_.admits(delivery.number.value()) ? transmit(delivery)
                                                   : DeliverResult::OutOfWindow;
}

void Channel::reserve(const Delivery& delivery) {
    fly(delivery.number.value(), Slot::Parked, 0, delivery.packet_id);
}

void Channel::deliver_reserved(Delivery delivery) {
    delivery.packet_id = window_.id_of(delivery.number.value());
    if (transmit(delivery) == DeliverResult::Settled) host_.window_open();
}

void Channel::cancel_reserved(MessageNumber number) {
    window_.settle(number.value());
    --context_.counters.in_flight;
}

void Channel::place(const Delivery& delivery, Slot slot) {
    const uint64_t number = delivery.number.value();
    if (number >= window_.next()) [[likely]] {
        if (slot != Slot::Settled)
            return fly(number, slot, delivery.shared_ticket, delivery.packet_id);
        window_.take(number, slot, 0, delivery.packet_id);
    } else if (slot != Slot::Settled) {
        window_.advance(number, slot);
    } else {
        window_.settle(number);
        --context_.counters.in_flight;
    }
}

[[gnu::always_inline]] inline bool Channel::beyond_mount(const mqtt::MessageView& message) const {
    return !host_.mount()->holds(message.topic);
}

DeliverResult Channel::transmit(const Delivery& delivery) {
    const uint64_t number = delivery.number.value();
    const PacketId id =
        delivery.packet_id.value() != 0 ? delivery.packet_id : OutgoingWindow::packet_id(number);
    if (delivery.pubrec_known) {
        place(delivery, Slot::AwaitPubcomp);
        send_ack(PacketType::Pubrel, id, ReasonCode::Success);
        return DeliverResult::Sent;
    }
    if (delivery.set_aside) [[unlikely]] {
        place(delivery, Slot::Settled);
        return DeliverResult::Settled;
    }
    ASSERT(delivery.message != nullptr, "a PUBLISH has a message");
    if (delivery.denied || (mounted_ && beyond_mount(*delivery.message)))
        return withhold(delivery, AckKind::Denied);
    mqtt::PublishFields fields = fields_of(*delivery.message);
    const bool answered = fields.qos != QoS::AtMostOnce;
    fields.dup = delivery.dup && answered;
    if (answered) fields.packet_id = id;
    fields.subscription_ids = delivery.subscription_ids;
    if (context_.direct) [[unlikely]] {
        traffic_out_.add(context_.traffic_period, 1, unencoded_bytes(*delivery.message));
        host_.on_direct({delivery.message, fields.qos, fields.retain, delivery.number, id,
                         delivery.dup, delivery.subscription_ids});
    } else if (!write(fields)) {
        return withhold(delivery, AckKind::TooLarge);  // [MQTT-3.1.2-25]
    }
    if (delivery.dup) ++context_.counters.redeliveries;
    if (!answered) {  // queued for a sleeping client
        place(delivery, Slot::Settled);
        host_.acknowledge(delivery.number, AckKind::Puback, delivery.shared_ticket);
        return DeliverResult::Settled;
    }
    place(delivery, OutgoingWindow::slot_of(fields.qos));
    return DeliverResult::Sent;
}

// A QoS 2 message that the client may have had while it was allowed, or when it took larger ones,
// is completed as if its PUBREC had come again: else its Packet Identifier would stay taken in the
// client, which would then discard a later message.
DeliverResult Channel::withhold(const Delivery& delivery, AckKind why) {
    if (delivery.dup && delivery.message->qos == QoS::ExactlyOnce) {
        if (why == AckKind::Denied) count_drop(DropCause::Denied);
        place(delivery, Slot::AwaitCommit);
        host_.acknowledge(delivery.number, AckKind::Pubrec, delivery.shared_ticket);
        return DeliverResult::Sent;
    }
    place(delivery, Slot::Settled);
    host_.acknowledge(delivery.number, why, delivery.shared_ticket);
    return DeliverResult::Settled;
}

OfferResult Channel::offer(LoopTime now, const Offer& offer) {
    ASSERT(offer.message != nullptr, "an offer has a message");
    if (state_ != State::Connected) {
        return drop(DropCause::NotConnected, AckKind::Unsent, offer.shared_ticket);
    }
    if (mounted_ && beyond_mount(*offer.message)) [[unlikely]]
        return drop(DropCause::Denied, AckKind::Denied, offer.shared_ticket);
    if (checks_deliveries_ && !offer.cleared) [[unlikely]] {
        if (const auto screened = screen(now, offer)) return *screened;
    }
    if (offer.qos == QoS::AtMostOnce) {
        const std::size_t output = host_.output_bytes();
        if (output > context_.limits.max_output_bytes ||
            (output > OutputLoad::kShare && host_.output_load().congested())) {
            return offer_burst(offer);
        }
        if (!write_offer(offer, PacketId())) {
            return drop(DropCause::TooLarge, AckKind::TooLarge, offer.shared_ticket);
        }
        return OfferResult::Sent;
    }
    ASSERT(!durable_, "the shard numbers what a durable session gets: deliver()");
    if (flow_ && flow_->evicted) [[unlikely]]
        return drop(DropCause::NotConnected, AckKind::Unsent, offer.shared_ticket);
    if (pending_ && !pending_->empty()) pump(now);
    if ((pending_ && !pending_->empty()) || !window_.open() || output_full()) {
        return keep(now, offer);
    }
    const uint64_t number = window_.next_free();
    if (!write_offer(offer, OutgoingWindow::packet_id(number))) {
        return drop(DropCause::TooLarge, AckKind::TooLarge, offer.shared_ticket);
    }
    fly(number, OutgoingWindow::slot_of(offer.qos), offer.shared_ticket);
    return OfferResult::Sent;
}

bool Channel::writes_at_once(QoS qos) const {
    if (state_ != State::Connected || evicted() || !output_has_room()) return false;
    if (qos == QoS::AtMostOnce) return !checks_deliveries_ || queued_messages() == 0;
    return window_.open() && queued_messages() == 0;
}

bool Channel::output_has_room() const {
    const std::size_t output = host_.output_bytes();
    return output <= context_.limits.max_output_bytes / 2 &&
           (output <= OutputLoad::kShare || !host_.output_load().over_share());
}

// Requires: the window admits the number.
void Channel::fly(uint64_t number, Slot slot, uint64_t ticket, PacketId id) {
    window_.take(number, slot, ticket, id);
    ++context_.counters.in_flight;
    if (slot != Slot::AwaitPuback) host_.answer_awaited();
    if (adapts_ && !window_.open()) start_window_watch();
}

bool Channel::output_full() const {
    const std::size_t backlog = output_backlog();
    return backlog > context_.limits.max_output_bytes ||
           (backlog > OutputLoad::kShare && host_.output_load().over_share());
}

void Channel::write_shared(mqtt::PublishFields fields, mqtt::PublishSize size) {
    const SharedBytes& payload = context_.payloads.share(std::exchange(fields.payload, {}));
    size.total -= static_cast<uint32_t>(payload.size());
    mqtt::write_publish(host_.prepare(size.total), version_, fields, size);
    host_.commit(size.total);
    host_.append_shared(payload);
}

// Encodes one PUBLISH into the output; false, and nothing written, when the client does not take
// packets of this size. Gives it an alias when the client takes aliases.
bool Channel::write(mqtt::PublishFields& fields) {
    TopicAliasesOut::Choice choice;
    const std::string_view stored = fields.topic;
    if (mounted_) [[unlikely]]
        fields.topic.remove_prefix(host_.mount()->head(stored).size());
    const std::string_view topic = fields.topic;
    if (client_alias_max_ != 0) {
        if (!aliases_out_) aliases_out_ = std::make_unique<TopicAliasesOut>(client_alias_max_);
        choice = aliases_out_->choose(topic);
        fields.topic_alias = choice.alias;
        if (choice.known) fields.topic = {};
    }
    mqtt::PublishSize size = mqtt::publish_size(version_, fields);
    if (fields.topic_alias != 0 && !choice.known && size.total > client_packet_max_) {
        // The alias is ours to give: without it the message may be what the client takes.
        choice = {};
        fields.topic_alias = 0;
        size = mqtt::publish_size(version_, fields);
    }
    if (size.total == 0 || size.total > client_packet_max_) return false;
    if (shares(fields.payload)) [[unlikely]] {
        write_shared(fields, size);
    } else {
        mqtt::write_publish(host_.prepare(size.total), version_, fields, size);
        host_.commit(size.total);
    }
    traffic_out_.add(context_.traffic_period, 1, size.total);
    if (aliases_out_) aliases_out_->sent(choice, topic);
    ++context_.counters.packets_out[static_cast<std::size_t>(PacketType::Publish)];
    ++context_.counters.publish_out[static_cast<std::size_t>(fields.qos)];
    context_.counters.payload_out += fields.payload.size();
    if (context_.traced || fields.stamp != 0) [[unlikely]] {
        fields.topic = stored;
        host_.on_sent(fields);
    }
    return true;
}

// As write(), by copying what another receiver's offer has encoded where that is the same packet.
bool Channel::write_offer(const Offer& offer, PacketId id) {
    if (context_.direct) [[unlikely]] {
        traffic_out_.add(context_.traffic_period, 1, unencoded_bytes(*offer.message));
        host_.on_direct({offer.message, offer.qos, offer.retain, MessageNumber(), id});
        return true;
    }
    const bool same_for_all = version_ != ProtocolVersion::V5 ||
                              (offer.subscription_ids.empty() && client_alias_max_ == 0);
    const bool shared = shares(offer.message->payload);
    if (offer.cache == nullptr || !same_for_all || shared) {
        mqtt::PublishFields fields = fields_of(*offer.message);
        if (shared) fields.payload = offer.payload_in(context_.payloads).text();
        fields.qos = offer.qos;
        fields.retain = offer.retain;
        fields.packet_id = id;
        fields.subscription_ids = offer.subscription_ids;
        return write(fields);
    }
    const std::size_t hidden = mounted_ ? host_.mount()->head(offer.message->topic).size() : 0;
    const EncodedPublish encoded = offer.cache->get(version_, offer.qos, offer.retain, hidden);
    const std::size_t size = encoded.bytes.size();
    if (size == 0 || size > client_packet_max_) return false;
    std::byte* const out = host_.prepare(size);
    std::memcpy(out, encoded.bytes.data(), size);
    if (encoded.packet_id_offset != 0) mqtt::patch_packet_id(out + encoded.packet_id_offset, id);
    host_.commit(size);
    traffic_out_.add(context_.traffic_period, 1, size);
    ++context_.counters.packets_out[static_cast<std::size_t>(PacketType::Publish)];
    ++context_.counters.publish_out[static_cast<std::size_t>(offer.qos)];
    context_.counters.payload_out += offer.message->payload.size();
    if (context_.traced || offer.message->stamp != 0) [[unlikely]] {
        mqtt::PublishFields fields = fields_of(*offer.message);
        fields.qos = offer.qos;
        fields.retain = offer.retain;
        host_.on_sent(fields);
    }
    return true;
}

void Channel::count_drop(DropCause cause) {
    ++context_.counters.dropped[static_cast<std::size_t>(cause)];
    const bool by_limit = cause == DropCause::QueueMessages || cause == DropCause::QueueBytes ||
                          cause == DropCause::Output || cause == DropCause::Budget;
    if (by_limit) ++own_flow().dropped;
    host_.on_dropped(cause, 1);
}

OfferResult Channel::drop(DropCause cause, AckKind kind, uint64_t ticket) {
    // A group offers a denied message to its other members, and a queue keeps one that is too
    // large.
    if (ticket == 0 || (cause != DropCause::Denied && cause != DropCause::TooLarge))
        count_drop(cause);
    if (ticket != 0) host_.acknowledge(MessageNumber(), kind, ticket);
    return OfferResult::Dropped;
}

// Sends what waits, as far as window and output allow. A durable session has nothing here,
// unless its deliveries are checked.
void Channel::pump(LoopTime now) {
    if (checks_deliveries_) return pump_checked(now);
    if (evicted()) return;
    PendingQueue::Entry entry;
    while (pending_ && !pending_->empty() && window_.open() && !output_full()) {
        pending_->front(entry);
        if (entry.taken_at <= context_.rights_changed && !host_.may_receive(entry.message)) {
            drop(DropCause::Denied, AckKind::Denied, entry.ticket);
            pop_pending();
            continue;
        }
        if (!entry.age(now)) {
            drop(DropCause::Expired, AckKind::Dropped, entry.ticket);
            pop_pending();
            continue;
        }
        mqtt::PublishFields fields = fields_of(entry.message);
        fields.packet_id = OutgoingWindow::packet_id(window_.next_free());
        fields.subscription_ids = entry.subscription_ids;
        if (write(fields)) {
            fly(window_.next(), OutgoingWindow::slot_of(fields.qos), entry.ticket);
        } else {
            drop(DropCause::TooLarge, AckKind::TooLarge, entry.ticket);
        }
        pop_pending();
    }
    if (pending_ && !pending_->empty() && window_.open()) host_.await_drain();
}

// The shared groups get to know what became of their messages. Of a durable session the shard
// knows.
void Channel::return_shared() {
    if (durable_) return;
    for (const uint64_t number : window_.numbers_in_flight()) {
        const uint64_t ticket = window_.ticket(number);
        const Slot slot = window_.slot(number);
        if (ticket == 0) continue;
        host_.acknowledge(MessageNumber(number),
                          slot == Slot::AwaitPuback ? AckKind::UnackedQos1 : AckKind::UnackedQos2,
                          ticket);
    }
    while (flow_ && flow_->parked && flow_->parked->size() > 0) {
        const uint64_t ticket = flow_->parked->pop(flow_->parked->topics().begin()->first).ticket;
        if (ticket != 0) host_.acknowledge(MessageNumber(), AckKind::Unsent, ticket);
    }
    PendingQueue::Entry entry;
    while (pending_ && !pending_->empty()) {
        pending_->front(entry);
        const uint64_t ticket = entry.ticket;
        pop_pending();
        if (ticket != 0) host_.acknowledge(MessageNumber(), AckKind::Unsent, ticket);
    }
}

}  // namespace quorate::broker
