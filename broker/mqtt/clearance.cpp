// Messages whose right the host may have to ask for first. They wait in the pending queue, also at
// QoS 0, so that they keep their order, and flow control sees them. Spec: G9, G11.
#include "broker/mqtt/channel.h"
#include "broker/mqtt/operations.h"
#include "broker/mqtt/pending_queue.h"
#include "broker/mqtt/subscriber_flow.h"

namespace quorate::broker {

std::optional<OfferResult> Channel::screen(LoopTime now, const Offer& offer) {
    if (evicted()) return drop(DropCause::NotConnected, AckKind::Unsent, offer.shared_ticket);
    pump_checked(now);
    const bool next = queued_messages() == 0;
    const Clearance clearance = host_.clear(offer.message->topic, next);
    if (clearance == Clearance::Denied) {
        if (offer.shared_ticket != 0)
            return drop(DropCause::Denied, AckKind::Denied, offer.shared_ticket);
        return OfferResult::Dropped;
    }
    if (clearance == Clearance::Allowed && next) return std::nullopt;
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

void Channel::pump_checked(LoopTime now) {
    PendingQueue::Entry entry;
    while (queued_messages() > 0 && !evicted()) {
        pending_->front(entry);
        const mqtt::QoS qos = entry.message.qos;
        if (qos != mqtt::QoS::AtMostOnce && !window_.open()) return;
        if (output_full()) return host_.await_drain();
        const Clearance clearance = host_.clear(entry.message.topic, true);
        if (clearance == Clearance::Unknown) return;
        Offer offer;
        offer.message = &entry.message;
        offer.qos = qos;
        offer.retain = entry.message.retain;
        offer.subscription_ids = entry.subscription_ids;
        const uint64_t number = qos != mqtt::QoS::AtMostOnce ? window_.next_free() : 0;
        if (clearance == Clearance::Denied) {
            drop(DropCause::Denied, AckKind::Denied, entry.ticket);
        } else if (!entry.age(now)) {
            drop(DropCause::Expired, AckKind::Dropped, entry.ticket);
        } else if (!write_offer(offer,
                                number != 0 ? OutgoingWindow::packet_id(number) : PacketId())) {
            drop(DropCause::TooLarge, AckKind::TooLarge, entry.ticket);
        } else if (number != 0) {
            fly(number,
                qos == mqtt::QoS::AtLeastOnce ? OutgoingWindow::Slot::AwaitPuback
                                              : OutgoingWindow::Slot::AwaitPubrec,
                entry.ticket);
        }
        if (offer.retain && durable_) --flow_->retained_qos0;
        pop_pending();
    }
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
        if (checks_deliveries_) pump_checked(now);
    }
}

}  // namespace quorate::broker
