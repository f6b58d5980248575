// Messages whose right the host may have to ask for first. They wait in the pending queue, also at
// QoS 0, so that they keep their order, and flow control sees them. Spec: G9, G11.
#include <map>

#include "broker/mqtt/channel.h"
#include "broker/mqtt/operations.h"
#include "broker/mqtt/pending_queue.h"
#include "broker/mqtt/subscriber_flow.h"

namespace quorate::broker {

std::optional<OfferResult> Channel::screen(LoopTime now, const Offer& offer) {
    if (evicted()) return drop(DropCause::NotConnected, AckKind::Unsent, offer.shared_ticket);
    pump_checked(now);
    const bool next = queued_messages() == 0;
    const Clearance clearance = host_.clear(*offer.message, next);
    if (clearance == Clearance::Denied) {
        if (offer.shared_ticket != 0)
            return drop(DropCause::Denied, AckKind::Denied, offer.shared_ticket);
        return OfferResult::Dropped;
    }
    const bool parks = next && must_park(*offer.message, clearance);
    if (parks && park(now, offer)) return OfferResult::Sent;
    if (clearance == Clearance::Allowed && next && !parks) return std::nullopt;
    return offer.qos == mqtt::QoS::AtMostOnce ? keep_qos0(now, offer) : keep(now, offer);
}

// It stays below half of each limit, where publishers would be slowed for it.
OfferResult Channel::keep_qos0(LoopTime now, const Offer& offer) {
    constexpr uint64_t kBytesUnderPressure = 64U << 10U;
    const MemoryQueueLimits limits = queue_limits();
    const std::size_t cost = PendingQueue::cost(offer);
    const uint64_t bytes_max = context_.queue_pressure ? kBytesUnderPressure : limits.bytes_max / 2;
    // Retained messages come a page at a time, however small the limit is.
    const bool too_many = !offer.retain && queued_messages() >= limits.messages_max / 2;
    if (queued_messages() > 0 && (too_many || queued_bytes() + cost > bytes_max)) {
        return drop(context_.queue_pressure ? DropCause::Budget : DropCause::Output,
                    AckKind::Dropped, offer.shared_ticket);
    }
    if (!pending_) pending_ = std::make_unique<PendingQueue>(context_);
    pending_->push(now, offer);
    context_.counters.queued_bytes += cost;
    ++context_.counters.queued_messages;
    if (offer.retain && durable_) ++own_flow().retained_qos0;
    return OfferResult::Sent;
}

bool Channel::retained_waits() const {
    return flow_ && flow_->retained_qos0 > 0;
}

void Channel::send_checked(const Offer& offer, Clearance clearance, bool expired) {
    const uint64_t number = offer.qos != mqtt::QoS::AtMostOnce ? window_.next_free() : 0;
    if (clearance == Clearance::Denied) {
        drop(DropCause::Denied, AckKind::Denied, offer.shared_ticket);
    } else if (expired) {
        drop(DropCause::Expired, AckKind::Dropped, offer.shared_ticket);
    } else if (!write_offer(offer, number != 0 ? OutgoingWindow::packet_id(number) : PacketId())) {
        drop(DropCause::TooLarge, AckKind::TooLarge, offer.shared_ticket);
    } else if (number != 0) {
        fly(number, OutgoingWindow::slot_of(offer.qos), offer.shared_ticket);
    }
}

void Channel::pump_checked(LoopTime now) {
    if (flow_ && flow_->parked_due && !evicted()) release_parked(now);
    PendingQueue::Entry entry;
    while (queued_messages() > 0 && !evicted()) {
        pending_->front(entry);
        const mqtt::MessageView& message = entry.message;
        if (message.qos != mqtt::QoS::AtMostOnce && !window_.open()) return;
        if (output_full()) return host_.await_drain();
        const Clearance clearance = host_.clear(message, true);
        const bool parks = must_park(message, clearance);
        if (clearance == Clearance::Unknown && !parks) return;
        const bool expired = !entry.age(now);
        const Offer offer{&message, message.qos, message.retain, entry.subscription_ids,
                          entry.ticket};
        if (!parks || expired) {
            send_checked(offer, clearance, expired);
        } else if (!park(now, offer)) {
            return;
        }
        if (offer.retain && durable_) --flow_->retained_qos0;
        pop_pending();
    }
}

bool Channel::must_park(const mqtt::MessageView& message, Clearance clearance) const {
    if (flow_ && flow_->parked && flow_->parked->topics().contains(message.topic)) return true;
    return clearance == Clearance::Unknown && may_park(message) && host_.check_fails(message.topic);
}

bool Channel::may_park(const mqtt::MessageView& message) const {
    const uint64_t of_loop = context_.counters.parked_bytes + mqtt::encoded_message_size(message);
    if (context_.queue_pressure || of_loop > context_.limits.queue_memory_bytes / 16) return false;
    if (!flow_ || !flow_->parked) return true;
    const ParkedMessages& all = *flow_->parked;
    const MemoryQueueLimits limits = queue_limits();
    return all.size() < limits.messages_max / 4 && all.bytes() < limits.bytes_max / 4 &&
           (all.topics().size() < ParkedMessages::kTopicsMax ||
            all.topics().contains(message.topic));
}

ParkedMessages& Channel::parked() {
    if (!own_flow().parked) flow_->parked = std::make_unique<ParkedMessages>(context_.counters);
    return *flow_->parked;
}

bool Channel::park(LoopTime now, const Offer& offer) {
    if (!may_park(*offer.message)) return false;
    ParkedMessages::Entry entry{mqtt::Message(*offer.message),
                                {offer.subscription_ids.begin(), offer.subscription_ids.end()},
                                now,
                                offer.shared_ticket};
    entry.message.qos = offer.qos;
    entry.message.retain = offer.retain;
    parked().push(std::move(entry));
    return true;
}

DeliverResult Channel::park(LoopTime now, const Delivery& delivery) {
    if (state_ != State::Connected) return DeliverResult::NotConnected;
    if (!window_.admits(delivery.number.value())) return DeliverResult::OutOfWindow;
    fly(delivery.number.value(), OutgoingWindow::Slot::Parked, 0, delivery.packet_id);
    parked().push({mqtt::Message(*delivery.message),
                   {delivery.subscription_ids.begin(), delivery.subscription_ids.end()},
                   now,
                   0,
                   delivery.number,
                   delivery.dup});
    return DeliverResult::Sent;
}

// Topics that are released together keep their order among each other.
void Channel::release_parked(LoopTime now) {
    const ParkedMessages::Topics& topics = parked().topics();
    std::map<uint64_t, std::string> heads;
    for (const auto& [topic, line] : topics)
        heads.emplace(line.front().arrival, topic);
    while (!heads.empty()) {
        const std::string topic = std::move(heads.extract(heads.begin()).mapped());
        if (!durable_ && !window_.open()) return;
        if (output_full()) return host_.await_drain();
        const Clearance clearance =
            host_.clear_parked(topics.find(topic)->second.front().message.view());
        if (clearance == Clearance::Unknown) continue;
        send_parked(now, topic, clearance);
        if (const auto line = topics.find(topic); line != topics.end())
            heads.emplace(line->second.front().arrival, topic);
    }
    flow_->parked_due = false;
    if (topics.empty()) flow_->parked.reset();
}

void Channel::send_parked(LoopTime now, std::string_view topic, Clearance clearance) {
    const ParkedMessages::Entry kept = parked().pop(topic);
    PendingQueue::Entry entry{
        kept.message.view(), kept.ticket, kept.taken_at, kept.message.message_expiry_s, {}};
    const bool expired = !entry.age(now);
    const mqtt::QoS qos = kept.message.qos;
    if (kept.number == MessageNumber())
        return send_checked(
            {&entry.message, qos, kept.message.retain, kept.subscription_ids, kept.ticket},
            clearance, expired);
    if (expired) entry.message.message_expiry_s = 0;
    const Delivery delivery{kept.number,
                            &entry.message,
                            kept.dup,
                            false,
                            clearance == Clearance::Denied,
                            kept.subscription_ids,
                            0,
                            window_.id_of(kept.number.value())};
    // A delivery that may have begun is completed (G8).
    const DeliverResult result =
        expired && !kept.dup ? withhold(delivery, AckKind::Dropped) : transmit(delivery);
    if (result == DeliverResult::Settled) host_.window_open();
}

void Channel::on_cleared(LoopTime now) {
    if (state_ == State::Authenticating && awaits_will_) {
        awaits_will_ = false;
        AuthOutcome accepted;
        accepted.identity = handshake_->identity;
        accepted.data = handshake_->data;
        judge(accepted, nullptr);
    } else if (state_ == State::Connected) {
        resume(now);
        if (flow_ && flow_->parked) flow_->parked_due = true;
        if (checks_deliveries_) pump_checked(now);
    }
}

}  // namespace quorate::broker
