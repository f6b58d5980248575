// A subscriber that falls behind: the limits of its pending queue, pacing, eviction, and bursts of
// QoS 0 in its output. Spec: G11.

#include <algorithm>

#include "broker/mqtt/channel.h"
#include "broker/mqtt/pending_queue.h"
#include "broker/mqtt/subscriber_flow.h"
#include "proto/mqtt/origin.h"

namespace quorate::broker {
namespace {

// Retained messages are read again at will, so a few pages of them in memory are enough.
constexpr uint32_t kReplayMessagesMax = 5'000;
constexpr uint64_t kReplayBytesMax = uint64_t{16} << 20U;

uint64_t eviction_limit(uint64_t limit) {
    return limit + std::max<uint64_t>(1, limit / 4);
}

DropCause limit_behind(QueuePacer::Cause cause) {
    if (cause == QueuePacer::Cause::Budget) return DropCause::Budget;
    return cause == QueuePacer::Cause::Bytes ? DropCause::QueueBytes : DropCause::QueueMessages;
}

}  // namespace

SubscriberFlow& Channel::own_flow() {
    if (!flow_) flow_ = std::make_unique<SubscriberFlow>();
    return *flow_;
}

bool Channel::evicted() const {
    return flow_ && flow_->evicted;
}

void Channel::set_queue_limits(const MemoryQueueLimits& limits) {
    own_flow().limits = limits;
}

MemoryQueueLimits Channel::queue_limits() const {
    if (flow_ && flow_->limits) return *flow_->limits;
    const ChannelLimits& limits = context_.limits;
    return {limits.max_queued_messages, limits.max_queued_bytes, limits.queue_full};
}

MemoryQueueLimits Channel::replay_limits() const {
    const MemoryQueueLimits limits = queue_limits();
    const uint64_t bytes =
        std::min({limits.bytes_max / 4, kReplayBytesMax, context_.limits.queue_memory_bytes / 8});
    return {std::min(limits.messages_max / 4, kReplayMessagesMax),
            context_.queue_pressure ? 0 : bytes, limits.policy};
}

OfferResult Channel::keep(LoopTime now, const Offer& offer) {
    const MemoryQueueLimits limits = queue_limits();
    const bool paces = limits.policy == QueueFull::Pace;
    const uint64_t messages_max = paces ? eviction_limit(limits.messages_max) : limits.messages_max;
    // A queue that does not pace has to leave room in the node's budget for the others.
    const uint64_t memory_max = paces ? UINT64_MAX : context_.limits.queue_memory_bytes / 2;
    const uint64_t bytes_max = paces ? eviction_limit(limits.bytes_max) : limits.bytes_max;
    const std::size_t cost = PendingQueue::cost(offer);
    const std::size_t counted = cost - mqtt::uncounted_size(*offer.message);
    if (!pending_) pending_ = std::make_unique<PendingQueue>(context_);
    // What was acknowledged earlier cannot be refused any more, so only the budget limits it
    // . A rule is held back before its outputs get that far.
    const bool rejects = limits.policy == QueueFull::Reject;
    const bool owed = rejects && !offer.refusable && offer.shared_ticket == 0;
    if (const auto rule = owed && crowded() ? mqtt::rule_shard_of(*offer.message) : std::nullopt)
        host_.on_crowded(ShardId(*rule), offer.message->publisher);
    while (true) {
        const bool count_full = pending_->size() >= messages_max;
        const bool bytes_full =
            pending_->counted_bytes() + counted > bytes_max && !(paces && pending_->empty());
        const bool memory_full = pending_->bytes() + cost > memory_max;
        if (!memory_full && (owed || (!count_full && !bytes_full))) break;
        DropCause cause = owed || !bytes_full || memory_max < bytes_max ? DropCause::Budget
                                                                        : DropCause::QueueBytes;
        if (count_full && !owed) cause = DropCause::QueueMessages;
        if (paces) {
            evict(cause);
            return drop(DropCause::NotConnected, AckKind::Unsent, offer.shared_ticket);
        }
        if (limits.policy == QueueFull::Disconnect) {
            drop(cause, AckKind::Dropped, offer.shared_ticket);
            disconnect(mqtt::ReasonCode::QuotaExceeded, "the session's queue is full");
            return OfferResult::Dropped;
        }
        if (rejects && offer.refusable) {
            host_.on_queue_refused(cause);
            return OfferResult::Rejected;
        }
        if (rejects || limits.policy == QueueFull::DropNewest || pending_->empty())
            return drop(cause, AckKind::Dropped, offer.shared_ticket);
        PendingQueue::Entry oldest;
        pending_->front(oldest);
        const uint64_t ticket = oldest.ticket;
        pop_pending();
        drop(cause, AckKind::Dropped, ticket);
    }
    pending_->push(now, offer);
    context_.counters.queued_bytes += cost;
    ++context_.counters.queued_messages;
    if (output_full()) host_.await_drain();
    return OfferResult::Queued;
}

bool Channel::crowded() const {
    const MemoryQueueLimits limits = queue_limits();
    return limits.policy == QueueFull::Reject &&
           (queued_messages() > limits.messages_max / 2 ||
            queued_bytes() >
                std::min(limits.bytes_max / 2, context_.limits.queue_memory_bytes / 8));
}

uint64_t Channel::queued_memory() const {
    return pending_ ? pending_->memory_share() : 0;
}

void Channel::pop_pending() {
    const std::size_t before = pending_->bytes();
    pending_->pop();
    context_.counters.queued_bytes -= before - pending_->bytes();
    --context_.counters.queued_messages;
    if (flow_ && pending_->empty()) flow_->pacer = {};
}

uint16_t Channel::pace(LoopTime now, const mqtt::MessageView* message) {
    const MemoryQueueLimits limits = queue_limits();
    if (limits.policy != QueueFull::Pace || !pending_) return 0;
    // A queue within one window is no backlog, unless it is large for its limits.
    const bool is_long =
        pending_->size() > std::min<uint64_t>(window_size_, limits.messages_max / 4) ||
        pending_->counted_bytes() >
            std::min(context_.limits.max_output_bytes, limits.bytes_max / 4);
    if (!is_long && flow_) flow_->pacer = {};
    if (!is_long) return 0;
    QueuePacer& pacer = own_flow().pacer;
    const bool above = pacer.above_threshold();
    const bool was_pacing = pacer.pacing();
    pacer.observe(now, {{pending_->size(), pending_->counted_bytes()},
                        {limits.messages_max, limits.bytes_max},
                        flow_->acknowledged,
                        context_.queue_pressure});
    if ((pacer.above_threshold() && !above) || (pacer.pacing() && !was_pacing))
        host_.on_backlog(limit_behind(pacer.cause()));
    if (message != nullptr &&
        !pacer.charge({message->publisher, message->topic.size() + message->payload.size()}))
        return 0;
    return pacer.hold_ms(context_.limits.max_pace_delay);
}

void Channel::evict(DropCause cause) {
    if (std::exchange(own_flow().evicted, true)) return;
    const std::size_t lost =
        queued_messages() + (flow_->parked && !durable_ ? flow_->parked->size() : 0);
    context_.counters.dropped[static_cast<std::size_t>(cause)] += lost;
    host_.on_evicted(cause, lost);
}

std::size_t Channel::output_backlog() const {
    const std::size_t output = host_.output_bytes();
    return flow_ ? output - std::min<std::size_t>(output, flow_->burst_bytes) : output;
}

// The output is above max_output_bytes, or congested. What a burst adds is not held against QoS 1
// and 2, and does not stop the reading of the client's own packets.
OfferResult Channel::offer_burst(const Offer& offer) {
    const uint64_t after = host_.output_bytes() + offer.message->payload.size();
    const bool allowed =
        after <= std::max(context_.limits.max_burst_bytes, context_.limits.max_output_bytes) &&
        host_.reads_output();
    uint64_t copied = host_.output_load().copied;
    if (allowed && shares(offer.message->payload)) {
        (void)offer.payload_in(context_.payloads);  // counts from here on, once for all receivers
    } else {
        copied += offer.message->payload.size();
    }
    const uint64_t others = context_.counters.burst_bytes - (flow_ ? flow_->burst_copied : 0) +
                            context_.output_payload_bytes();
    if (!allowed || others + copied > context_.burst_bytes_max) {
        if (flow_) set_burst(std::min<uint64_t>(flow_->burst_bytes, host_.output_bytes()));
        return drop(allowed ? DropCause::Budget : DropCause::Output, AckKind::Dropped,
                    offer.shared_ticket);
    }
    if (!write_offer(offer, PacketId()))
        return drop(DropCause::TooLarge, AckKind::TooLarge, offer.shared_ticket);
    set_burst(host_.output_bytes());
    host_.await_drain();
    return OfferResult::Sent;
}

void Channel::set_burst(uint64_t bytes) {
    const uint64_t copied = bytes == 0 ? 0 : std::min<uint64_t>(bytes, host_.output_load().copied);
    own_flow().burst_bytes = bytes;
    context_.counters.burst_bytes += copied - std::exchange(flow_->burst_copied, copied);
}

}  // namespace quorate::broker
