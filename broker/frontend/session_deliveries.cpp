// What durable sessions are sent: pulled by Wants, taken in the order of its numbers.
#include <algorithm>

#include "broker/frontend/client.h"
#include "broker/frontend/front_end.h"
#include "broker/frontend/session_desk.h"

namespace quorate::broker {
namespace {

cluster::AckKind ack_kind(AckKind kind) {
    switch (kind) {
        case AckKind::Puback:
            return cluster::AckKind::Puback;
        case AckKind::Pubrec:
            return cluster::AckKind::PubrecOk;
        case AckKind::Pubcomp:
            return cluster::AckKind::Pubcomp;
        case AckKind::Refused:
            return cluster::AckKind::PubrecError;
        case AckKind::TooLarge:
            return cluster::AckKind::TooLarge;
        case AckKind::Denied:
            return cluster::AckKind::Denied;
        case AckKind::Dropped:
        case AckKind::Unsent:  // this and the next of memory sessions only: never asked for here
        case AckKind::UnackedQos1:
        case AckKind::UnackedQos2:
            return cluster::AckKind::Expired;
    }
    return cluster::AckKind::Puback;
}

}  // namespace

// Half the room is left at the least when more is asked for, so that deliveries do not pause; with
// less of it the connection says when its output is written.
void SessionDesk::send_want(Client& client) {
    client.want_staged_ = false;
    const Channel& channel = client.channel();
    const uint64_t most = front_end_.channel_context().limits.max_output_bytes;
    const uint64_t waits = channel.output_backlog();
    const uint64_t room = most > waits ? most - waits : 0;
    if (room < most / 2) client.await_drain();
    Client::Extras& extras = client.extras();
    extras.granted = extras.received + room;
    port_.want({client.shard_, client.session_, client.epoch_, channel.next_number(),
                channel.credit(), extras.received, room, client.want_again_});
    client.want_again_ = false;
}

void SessionDesk::on_deliveries(const cluster::DeliveryBatch& batch) {
    const LoopTime now = front_end_.now();
    batch.for_each([&](const cluster::DeliveryView& view) {
        Client* client = front_end_.client(view.connection.slot);
        if (client == nullptr || client->generation() != view.connection.generation) return;
        if (client->epoch_ != view.epoch || !client->attached_) return;
        if (view.number.value() == 0) {
            if (among_others_ && view.term < heard_[client->shard_.value()])
                return port_.count_stale_qos0();
            if (among_others_) heard_[client->shard_.value()] = view.term;
            if (!front_end_.may_receive(*client, view.message.topic)) return;
            Offer offer;
            offer.message = &view.message;
            offer.retain = view.retain;
            offer.subscription_ids = view.subscription_ids;
            client->channel().offer(now, offer);
            return;
        }
        const MessageNumber expected = client->channel().next_number();
        if (view.number < expected) return;  // it came before, by an earlier Want
        // The shard counts fewer messages in flight, since it gave some back to a shared group. The
        // Want that follows the next acknowledgement asks again.
        if (client->channel().credit() == 0) {
            client->want_again_ = true;
            client->gap_asked_ = false;
            return;
        }
        if (view.from > expected) {
            if (!client->gap_asked_) want_again(*client);
            return;
        }
        Delivery delivery;
        delivery.number = view.number;
        delivery.message = &view.message;
        delivery.packet_id = view.packet_id;
        delivery.dup = view.dup;
        delivery.pubrec_known = view.pubrec_known;
        delivery.denied =
            !view.pubrec_known && !front_end_.may_receive(*client, view.message.topic);
        delivery.subscription_ids = view.subscription_ids;
        // Settled unsent: its number is free without a packet from the client.
        const DeliverResult result = client->channel().deliver(delivery);
        if (result == DeliverResult::OutOfWindow) {
            if (!client->gap_asked_) want_again(*client);
            return;
        }
        client->gap_asked_ = false;
        Client::Extras& extras = client->extras();
        extras.received += cluster::delivery_bytes(view);
        extras.largest = std::max(extras.largest, cluster::delivery_bytes(view));
        const uint64_t reserve = front_end_.channel_context().limits.max_output_bytes / 2;
        if (result == DeliverResult::Settled || extras.received + reserve >= extras.granted) {
            window_open(*client);
        }
    });
}

void SessionDesk::want_again(Client& client) {
    if (!client.gap_asked_) gaps_.push_back({client.slot(), client.generation()});
    client.gap_asked_ = true;
    client.want_again_ = true;
    window_open(client);
}

void SessionDesk::on_moved(ShardId shard) {
    if (shard.value() >= moved_.size()) return;
    moved_[shard.value()] = true;
    any_moved_ = true;
}

// One look at all clients, however many shards have moved in a turn.
void SessionDesk::want_moved() {
    any_moved_ = false;
    for (uint32_t slot = 0; slot < front_end_.slots(); ++slot) {
        Client* client = front_end_.client(slot);
        if (client == nullptr || !client->attached_ || !client->durable_) continue;
        if (!moved_[client->shard_.value()]) continue;
        client->want_again_ = true;
        window_open(*client);
    }
    std::fill(moved_.begin(), moved_.end(), false);
}

void SessionDesk::acknowledge(Client& client, MessageNumber number, AckKind kind) {
    client.extras().acks.push_back({number, ack_kind(kind)});
    client.acks_staged_ = true;
    stage(client);
}

void SessionDesk::window_open(Client& client) {
    if (!client.durable_ || !client.attached_) return;
    client.want_staged_ = true;
    stage(client);
}

void SessionDesk::stage(Client& client) {
    const bool again = !staged_.empty() && staged_.back().generation == client.generation();
    if (!again) staged_.push_back({client.slot(), client.generation()});
}

void SessionDesk::flush_acks(Client& client) {
    if (client.acks_staged_) send_acks(client);
}

void SessionDesk::send_acks(Client& client) {
    cluster::Ack body;
    body.session = client.session_;
    body.epoch = client.epoch_;
    body.items = client.extras().acks;
    Acking acking;
    for (const cluster::AckItem& item : body.items) {
        if (item.kind == cluster::AckKind::PubrecOk) acking.pubrecs.push_back(item.number);
    }
    const uint64_t token = begin(client, std::move(acking));
    if (!port_.command(client.shard_, token, body)) {
        operations_.erase(token);
        return;  // kept; tried again at the end of the next turn
    }
    client.extras().acks_sent += body.items.size();
    client.extras().acks.clear();
    client.acks_staged_ = false;
}

// Among other nodes an Ack costs as much as the message did: an entry, and a sync on three disks.
// Nobody waits for it while what it frees is a small part of window and queue. If this node dies
// meanwhile, messages of QoS 1 come again.
bool SessionDesk::acks_may_wait(Client& client) const {
    if (!among_others_ || !client.acks_staged_ || client.want_again_) return false;
    const auto& limits = front_end_.channel_context().limits;
    const Client::Extras& extras = client.extras();
    const std::size_t count = extras.acks.size();
    const MemoryQueueLimits queue = client.channel().queue_limits();
    const bool few_bytes = count * extras.largest <= queue.bytes_max / 64 &&
                           extras.received + limits.max_output_bytes / 2 < extras.granted;
    // A shared group gives a new member little, and more with each acknowledgement.
    const bool few = count <= client.channel().credit() / 4 && count <= queue.messages_max / 64 &&
                     count * 2 <= cluster::SharedPresence::kFirstRoom + extras.acks_sent;
    return few && few_bytes && std::ranges::all_of(extras.acks, [](const cluster::AckItem& item) {
               return item.kind == cluster::AckKind::Puback;
           });
}

void SessionDesk::send_staged(bool all) {
    for (const Staged& entry : std::exchange(staged_, {})) {
        Client* client = front_end_.client(entry.client);
        if (client == nullptr || client->generation() != entry.generation) continue;
        if (!client->attached_) continue;
        if (!all && acks_may_wait(*client)) {
            unhurried_.push_back(entry);
            continue;
        }
        if (client->acks_staged_) {
            send_acks(*client);
            if (client->acks_staged_) stage(*client);
        }
        if (client->want_staged_) send_want(*client);
    }
}

}  // namespace quorate::broker
