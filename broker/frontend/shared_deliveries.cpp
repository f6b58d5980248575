#include "broker/frontend/shared_deliveries.h"

#include <algorithm>

#include "broker/frontend/envelope_sender.h"
#include "broker/frontend/job_desk.h"
#include "broker/frontend/subscription_desk.h"
#include "broker/mqtt/pending_queue.h"
#include "proto/base/assert.h"

namespace quorate::broker {
namespace {

// The channel keeps only one number for a message of a shared group. That number packs the leader's
// ticket, which has 48 bits, and the leader's shard.
constexpr uint32_t kShardBits = 16;
constexpr uint64_t kShardMask = (1U << kShardBits) - 1;

uint64_t shared_ticket(const cluster::SharedDelivery& delivery) {
    ASSERT(delivery.shard.value() <= kShardMask && delivery.ticket >> (64 - kShardBits) == 0,
           "a shard and a leader's ticket fit into one number");
    return (delivery.ticket << kShardBits) | delivery.shard.value();
}

// Returns null if the client is not a member of the group.
const Client::SharedMembership* membership(const Client& client, uint64_t group_hash) {
    const auto all = client.memberships();
    const auto found = std::ranges::find(all, group_hash, &Client::SharedMembership::group_hash);
    return found == all.end() ? nullptr : &*found;
}

}  // namespace

void SharedDeliveries::on_shared(const cluster::SharedDelivery& delivery) {
    Client* found = loop_.find(delivery.connection);
    const bool there = found != nullptr && found->channel().state() == Channel::State::Connected;
    if (delivery.group_hash == no_group_) [[unlikely]]
        return on_direct(there ? found : nullptr, delivery);
    // The client's UNSUBSCRIBE may have overtaken the message (G3).
    const auto* member = there ? membership(*found, delivery.group_hash) : nullptr;
    // When a member subscribes again with a lower QoS, the part of a spread group learns of it only
    // after the SUBACK. What the part still sends at the old QoS is returned.
    if (member == nullptr || (delivery.shard != member->shard && delivery.qos > member->qos)) {
        loop_.port->shared_ack(
            {delivery.shard, delivery.ticket, cluster::SharedAck::Kind::Unsent, {}});
        return;
    }
    const auto message = mqtt::decode_message(delivery.message.text());
    ASSERT(message.has_value(), "a message of this process is well formed");
    const bool answered = delivery.qos != mqtt::QoS::AtMostOnce;
    if (!access_.may_deliver(*found, *message)) {
        if (!answered) return found->channel().count_drop(DropCause::Denied);
        return shared_settled(shared_ticket(delivery), AckKind::Denied);
    }
    if (member->window != jobs_.window_of(*found, delivery.group_hash))
        subscriptions_.tell_window(*found);
    const uint64_t ticket = shared_ticket(delivery);
    Offer offer;
    offer.message = &*message;
    offer.qos = delivery.qos;
    offer.retain = message->retain && member->retain_as_published;
    offer.shared = &delivery.message;
    offer.shared_ticket = answered ? ticket : 0;
    const uint32_t subscription_id = member->subscription_id;
    if (subscription_id != 0) offer.subscription_ids = {&subscription_id, 1};
    // A message of an ordered group waits here, since returning it would reorder it. It must fit
    // into the queue, though, or a drop policy would discard it.
    const bool keeps =
        delivery.ordered && found->channel().queued_bytes() + PendingQueue::cost(offer) <=
                                found->channel().queue_limits().bytes_max;
    const bool is_job = delivery.qos == mqtt::QoS::AtLeastOnce &&
                        jobs_.settings_of(*found, delivery.group_hash) != nullptr;
    JobDesk::Turn turn = JobDesk::Turn::Now;
    // No deadline would free a job from a window that overdue ones have filled.
    const bool may_hang = is_job && found->worker() != nullptr && found->worker()->told.overdue > 0;
    if (answered && !found->session.durable && !has_room(*found, keeps && !may_hang)) {
        turn = JobDesk::Turn::NoRoom;
    } else if (is_job) {
        turn = jobs_.begin(*found, ticket, delivery.group_hash, *message);
    }
    if (turn == JobDesk::Turn::Later)
        return jobs_.hold(*found, ticket, delivery.group_hash, offer, false);
    if (turn == JobDesk::Turn::NoRoom) {
        // The member's window is full, so the group shall pick another member.
        loop_.port->shared_ack(
            {delivery.shard, delivery.ticket, cluster::SharedAck::Kind::NoRoom, {}});
        no_room_.push_back({found->key(), delivery.shard, found->channel().credit() == 0});
        return;
    }
    const OfferResult result = found->channel().offer(loop_.now, offer);
    const bool dropped = result == OfferResult::Dropped;
    if (answered && dropped) shared_settled(ticket, AckKind::Dropped);
}

void SharedDeliveries::on_direct(Client* client, const cluster::SharedDelivery& delivery) {
    using Kind = cluster::SharedAck::Kind;
    const auto message = mqtt::decode_message(delivery.message.text());
    ASSERT(message.has_value(), "a message of this process is well formed");
    const auto end = mqtt::DeviceCommandEnd::of(*message);
    if (end) envelopes_.on_device_command_end(*end);
    if (end || client == nullptr)
        return loop_.port->shared_ack(
            {delivery.shard, delivery.ticket, end ? Kind::Settled : Kind::Unsent, {}});
    Offer offer;
    offer.message = &*message;
    offer.qos = std::min(delivery.qos, envelopes_.delivery_qos(*client, *message));
    offer.shared = &delivery.message;
    const uint64_t ticket = shared_ticket(delivery);
    const bool answered = offer.qos != mqtt::QoS::AtMostOnce;
    offer.shared_ticket = answered ? ticket : 0;
    // No subscription stands behind a command, so the right to read it is checked here.
    if (!access_.may_receive(*client, *message)) return shared_settled(ticket, AckKind::Denied);
    const OfferResult result = client->channel().offer(loop_.now, offer);
    if (result == OfferResult::Dropped) return shared_settled(ticket, AckKind::Dropped);
    if (!answered) shared_settled(ticket, AckKind::Puback);
}

// The member's window may be full because its other subscriptions share it. While the member makes
// progress, a message waits in its queue, since returning the message costs two commits and its
// place in the order.
bool SharedDeliveries::has_room(Client& client, bool ordered) const {
    const Channel& channel = client.channel();
    if (channel.credit() > 0 && channel.queued_messages() == 0) return true;
    const MemoryQueueLimits limits = ordered ? channel.queue_limits() : channel.replay_limits();
    if (ordered)
        return channel.queued_messages() < limits.messages_max &&
               channel.queued_bytes() < limits.bytes_max;
    std::size_t windows = 0;
    for (const Client::SharedMembership& member : client.memberships())
        windows += member.window;
    // If the window has room, queued messages wait for the auth hook and not for a slow member.
    const bool awaits_hook = channel.credit() > 0 && access_.asks_hook(client);
    return (awaits_hook || loop_.now < client.extras().takes_shared_until) &&
           channel.queued_messages() < std::min<std::size_t>(windows, limits.messages_max) &&
           channel.queued_bytes() < limits.bytes_max;
}

void SharedDeliveries::note_progress(Client& client) const {
    client.extras().takes_shared_until = loop_.now + LoopTime(1'000);
}

void SharedDeliveries::shared_settled(uint64_t ticket, AckKind kind) {
    if (kind == AckKind::Pubrec) return;
    cluster::SharedAck ack{ShardId(static_cast<uint32_t>(ticket & kShardMask)),
                           ticket >> kShardBits,
                           cluster::SharedAck::Kind::Settled,
                           {}};
    if (kind == AckKind::Unsent) ack.kind = cluster::SharedAck::Kind::Unsent;
    if (kind == AckKind::UnackedQos1) ack.kind = cluster::SharedAck::Kind::UnackedQos1;
    if (kind == AckKind::UnackedQos2) ack.kind = cluster::SharedAck::Kind::UnackedQos2;
    if (kind == AckKind::Refused) ack.kind = cluster::SharedAck::Kind::Rejected;
    if (kind == AckKind::TooLarge) ack.kind = cluster::SharedAck::Kind::TooLarge;
    if (kind == AckKind::Dropped) ack.kind = cluster::SharedAck::Kind::Dropped;
    if (kind == AckKind::Denied) ack.kind = cluster::SharedAck::Kind::Denied;
    loop_.port->shared_ack(ack);
}

void SharedDeliveries::return_job(uint64_t ticket, cluster::JobFailure failure) {
    if (failure.cause == cluster::JobFailure::Cause::Unsent)
        return shared_settled(ticket, AckKind::Unsent);
    loop_.port->shared_ack({.shard = ShardId(static_cast<uint32_t>(ticket & kShardMask)),
                            .ticket = ticket >> kShardBits,
                            .kind = cluster::SharedAck::Kind::Failed,
                            .failure = std::move(failure)});
}

void SharedDeliveries::tell_room() {
    std::erase_if(no_room_, [this](const NoRoom& entry) {
        Client* found = loop_.find(entry.who);
        if (found == nullptr) return true;
        if (!has_room(*found)) return false;
        // Output also drains for a member that hangs, which must not get a second window for that.
        if (entry.window_full && found->channel().credit() > 0 &&
            found->channel().queued_messages() == 0)
            note_progress(*found);
        loop_.port->shared_ack({entry.shard, 0, cluster::SharedAck::Kind::Room, found->ref()});
        return true;
    });
}

}  // namespace quorate::broker
