// What durable sessions are sent: pulled by Wants, taken in the order of its numbers.
#include <algorithm>
#include <optional>

#include "broker/frontend/front_end.h"
#include "broker/frontend/session_desk.h"

namespace quorate::broker {
namespace {

// G5 allows 100 ms from a subscriber's acknowledgement to its commit. The loop and the shard's
// leader share this much of it, and the rest is for the commit itself.
constexpr LoopTime kAckDelayMax{90};
// So long acknowledgements gather, so that a busy subscriber's make few commands.
constexpr LoopTime kAckGather{30};
constexpr LoopTime kAckSearchEvery{3};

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

// A payload that the batch shares is looked up once, and not for each of its receivers.
const mqtt::MessageView* message_of(const cluster::DeliveryView& view, const Client& client,
                                    PayloadPool& pool, std::optional<mqtt::MessageView>& pooled) {
    if (view.payload == nullptr || view.pubrec_known || !client.takes_shared())
        return &view.message;
    pooled = view.message;
    pooled->payload = pool.share(view.message.payload, *view.payload).text();
    return &*pooled;
}

// By the auth hook. A message without its answer stays in the session's queue.
Clearance clearance_of(AccessDesk& access, const Client& client, const cluster::DeliveryView& view,
                       bool next) {
    if (!access.asks_hook(client) || view.pubrec_known) [[likely]]
        return Clearance::Allowed;
    if (client.channel().retained_waits()) return Clearance::Unknown;
    return access.clear(client, view.message, next);
}

// The client may have its packet ID from an earlier connection, and only that ID tells it a repeat.
bool keeps_packet_id(const cluster::DeliveryView& view) {
    return view.dup && view.message.qos == mqtt::QoS::ExactlyOnce;
}

// A job is never parked, since it would then be sent without a deadline.
JobDesk::Turn turn_of(JobDesk& jobs, Client& client, const cluster::DeliveryView& view,
                      bool allowed, bool parks) {
    if (view.group_hash == 0 || view.qos != mqtt::QoS::AtLeastOnce || !(allowed || parks) ||
        client.channel().state() != Channel::State::Connected ||
        jobs.settings_of(client, view.group_hash) == nullptr)
        return JobDesk::Turn::Now;
    if (parks) return JobDesk::Turn::NoRoom;
    return jobs.begin(client, view.number.value(), view.group_hash, view.message);
}

}  // namespace

// Half the room is left at the least when more is asked for, so that deliveries do not pause; with
// less of it the connection says when its output is written.
void SessionDesk::send_want(Client& client) {
    client.session.want_staged = false;
    const Channel& channel = client.channel();
    const uint64_t most = loop_.channels.limits.max_output_bytes;
    const uint64_t waits = channel.output_backlog();
    uint64_t room = most > waits ? most - waits : 0;
    if (room < most / 2) client.await_drain();
    if (front_end_.copies_scarce()) [[unlikely]] {
        const bool over_share = client.output_load().over_share();
        if (over_share) client.await_drain();
        room = over_share ? 0 : std::min<uint64_t>(room, OutputLoad::kShare);
    }
    if (InternalClient* internal = client.internal_transport()) [[unlikely]]
        room = internal->grant(room);
    Client::Extras& extras = client.extras();
    if (extras.payload_turn == PayloadTurn::Waits) room = 0;
    extras.granted = extras.received + room;
    loop_.port->want(
        {client.session.shard, client.session.id, client.session.epoch, channel.next_number(),
         channel.credit(), extras.received, room, client.session.want_again,
         channel.window_reduced() ? channel.window() : uint16_t{0},
         client.worker() != nullptr ? std::optional(client.worker()->told) : std::nullopt});
    client.session.want_again = false;
}

void SessionDesk::on_deliveries(const cluster::DeliveryBatch& batch) {
    batch.for_each([&](const cluster::DeliveryView& view) {
        Client* client = loop_.find(view.connection);
        if (client == nullptr) return;
        if (client->session.epoch != view.epoch || !client->session.attached) return;
        view.number.value() == 0 ? on_qos0(*client, view) : on_numbered(*client, view);
    });
}

inline void SessionDesk::on_qos0(Client& client, const cluster::DeliveryView& view) {
    if (!loop_.mode->accepts_qos0(client.session.shard, view.term)) return;
    std::optional<mqtt::MessageView> pooled;
    Offer offer;
    offer.message = message_of(view, client, loop_.channels.payloads, pooled);
    offer.retain = view.retain;
    offer.subscription_ids = view.subscription_ids;
    if (view.replayed) return front_end_.holds().offer_retained(client, offer);
    if (!front_end_.access().may_deliver(client, view.message)) return;
    if (front_end_.suspensions().withholds(client, view.message.topic)) return;
    if (!front_end_.holds().keep(client, offer, view.published_retained))
        client.channel().offer(loop_.now, offer);
}

// Every connection was granted room for a full output, and the node cannot keep that promise to
// all of them at once.
inline bool SessionDesk::output_takes(Client& client, const cluster::DeliveryView& view) {
    if (view.pubrec_known) return true;
    if (view.message.payload.size() >= PayloadPool::kBytesMin && client.takes_shared())
        return front_end_.payload_scheduler().admit(client, view.message.payload, view.payload);
    if (!front_end_.copies_scarce() || !client.output_load().congested()) return true;
    client.await_drain();
    return false;
}

inline SessionDesk::Access SessionDesk::access_to(Client& client,
                                                  const cluster::DeliveryView& view) {
    using Verdict = SuspensionDesk::Verdict;
    if (view.pubrec_known) return Access::Allowed;
    SuspensionDesk& suspensions = front_end_.suspensions();
    Verdict verdict = suspensions.watches(client)
                          ? suspensions.judge(client, view.message.topic, keeps_packet_id(view))
                          : Verdict::Passes;
    if (verdict == Verdict::Passes) [[likely]] {
        const Clearance clearance = clearance_of(front_end_.access(), client, view, true);
        if (clearance == Clearance::Unknown) return Access::Unknown;
        if (clearance == Clearance::Allowed &&
            front_end_.access().may_deliver(client, view.message))
            return Access::Allowed;
        verdict = suspensions.judge_denied(client, view.message.topic, keeps_packet_id(view));
    }
    if (verdict == Verdict::Passes) return Access::Denied;
    return verdict == Verdict::Kept ? Access::Suspended : Access::Waits;
}

bool SessionDesk::hand_back(Client& client, const cluster::DeliveryView& view) {
    std::string flat;
    mqtt::encode_message(flat, view.message);
    const cluster::SetAside body{client.session.id,
                                 client.session.epoch,
                                 view.number,
                                 flat,
                                 {view.subscription_ids.begin(), view.subscription_ids.end()}};
    const uint64_t token = begin(client, Acking{});
    if (send_unhurried_command(client.session.shard, token, body)) return true;
    operations_.erase(token);
    return false;
}

bool SessionDesk::send_suspend(Client& client, cluster::SuspendChange change,
                               const cluster::Suspensions& rights) {
    const uint64_t token = begin(client, Suspending{change != cluster::SuspendChange::Widen});
    const cluster::Suspend body{client.session.id, client.session.epoch, change,
                                client.channel().next_number(), rights};
    if (send_unhurried_command(client.session.shard, token, body)) return true;
    operations_.erase(token);
    return false;
}

inline bool SessionDesk::prepare(Client& client, const cluster::DeliveryView& view, Access access,
                                 bool& parks) {
    Channel& channel = client.channel();
    if (access == Access::Waits) return false;
    if (access == Access::Suspended) [[unlikely]] {
        parks = keeps_packet_id(view);
        if (parks) channel.check_deliveries();
        const bool taken = parks ? channel.may_park(view.message) : hand_back(client, view);
        // Parked messages make room only when a suspension ends, which resumes the client anyway.
        if (!taken && !parks) front_end_.suspensions().retry_later(client);
        return taken;
    }
    const Clearance clearance = access == Access::Unknown ? Clearance::Unknown : Clearance::Allowed;
    parks = channel.checks_deliveries() && !view.pubrec_known && !channel.retained_waits() &&
            channel.must_park(view.message, clearance);
    if (!parks) return access != Access::Unknown && output_takes(client, view);
    // It would count as sent, and a group takes no such message of QoS 2 back.
    const bool stays = view.message.qos == mqtt::QoS::ExactlyOnce &&
                       front_end_.subscriptions().holds_shared(client);
    return !stays && channel.may_park(view.message);
}

inline void SessionDesk::on_numbered(Client& client, const cluster::DeliveryView& view) {
    const MessageNumber expected = client.channel().next_number();
    if (view.number < expected) return;  // it came before, by an earlier Want
    // The shard counts fewer messages in flight, since it gave some back to a shared group. The
    // Want that follows the next acknowledgement asks again.
    if (client.channel().credit() == 0) {
        client.session.want_again = true;
        client.session.gap_asked = false;
        return;
    }
    if (view.from > expected) {
        if (!client.session.gap_asked) want_again(client);
        (void)clearance_of(front_end_.access(), client, view, false);
        return;
    }
    if (client.session.woken && !front_end_.gateways().may_deliver(client, view.number)) {
        client.session.gap_asked = false;
        return;
    }
    const Access access = access_to(client, view);
    bool parks = false;
    const JobDesk::Turn turn =
        prepare(client, view, access, parks)
            ? turn_of(front_end_.jobs(), client, view, access == Access::Allowed, parks)
            : JobDesk::Turn::NoRoom;
    if (turn == JobDesk::Turn::NoRoom) [[unlikely]] {
        // Those that follow leave a gap, and must not ask before there is an answer, or room.
        client.session.want_again = true;
        client.session.gap_asked = true;
        return;
    }
    std::optional<mqtt::MessageView> pooled;
    if (client.replay.holds) front_end_.holds().before_queued(client, view.message.topic);
    Delivery delivery;
    delivery.number = view.number;
    delivery.message = message_of(view, client, loop_.channels.payloads, pooled);
    delivery.packet_id = view.packet_id;
    delivery.dup = view.dup;
    delivery.pubrec_known = view.pubrec_known;
    delivery.denied = access == Access::Denied;
    delivery.set_aside = access == Access::Suspended && !parks;
    delivery.subscription_ids = view.subscription_ids;
    DeliverResult result = DeliverResult::Sent;  // Settled: its number is free without an answer.
    if (turn == JobDesk::Turn::Later) [[unlikely]] {
        client.channel().reserve(delivery);
        front_end_.jobs().hold(client, view.number.value(), view.group_hash,
                               {&view.message, view.qos, view.retain, view.subscription_ids},
                               view.dup);
    } else {
        result =
            parks ? client.channel().park(loop_.now, delivery) : client.channel().deliver(delivery);
    }
    if (result == DeliverResult::OutOfWindow) {
        if (!client.session.gap_asked) want_again(client);
        return;
    }
    client.session.gap_asked = false;
    Client::Extras& extras = client.extras();
    extras.received += cluster::delivery_bytes(view);
    extras.largest = std::max(extras.largest, cluster::delivery_bytes(view));
    const uint64_t reserve = loop_.channels.limits.max_output_bytes / 2;
    if (client.replay.holds) front_end_.holds().advance(client);
    if (delivery.set_aside && client.session.woken) front_end_.gateways().check_caught_up(client);
    // The shard takes skipped numbers from the credit of a reduced window.
    const bool skipped = view.number > expected && client.channel().window_reduced();
    if (result == DeliverResult::Settled || skipped ||
        extras.received + reserve >= extras.granted) {
        window_open(client);
    }
}

void SessionDesk::want_again(Client& client) {
    if (!client.session.gap_asked) gaps_.push_back(client.key());
    client.session.gap_asked = true;
    client.session.want_again = true;
    window_open(client);
}

void SessionDesk::on_cleared(Client& client) {
    if (!client.session.gap_asked) return;
    client.session.want_again = true;
    window_open(client);
}

void SessionDesk::on_moved(ShardId shard) {
    moved_.resize(loop_.port->layout().shards);
    if (shard.value() >= moved_.size()) return;
    moved_[shard.value()] = true;
    any_moved_ = true;
}

// One look at all clients, however many shards have moved in a turn.
void SessionDesk::want_moved() {
    any_moved_ = false;
    for (const auto& client : loop_.clients) {
        if (client == nullptr || !client->session.attached || !client->session.durable) continue;
        if (!moved_[client->session.shard.value()]) continue;
        client->session.want_again = true;
        window_open(*client);
    }
    std::fill(moved_.begin(), moved_.end(), false);
}

void SessionDesk::acknowledge(Client& client, MessageNumber number, AckKind kind) {
    if (client.extras().acks.empty()) client.extras().acks_since = loop_.now;
    client.extras().acks.push_back({number, ack_kind(kind)});
    client.session.acks_staged = true;
    stage(client);
    if (client.session.woken) front_end_.gateways().check_caught_up(client);
}

void SessionDesk::window_open(Client& client) {
    if (!client.session.durable || !client.session.attached) return;
    client.session.want_staged = true;
    stage(client);
}

void SessionDesk::stage(Client& client) {
    const bool again = !staged_.empty() && staged_.back() == client.key();
    if (!again) staged_.push_back(client.key());
}

void SessionDesk::flush_acks(Client& client) {
    if (client.session.acks_staged) send_acks(client);
}

bool SessionDesk::fence(Client& client, uint64_t token) {
    flush_acks(client);
    if (client.session.acks_staged || deferred_.contains(client.session.shard)) return false;
    const uint64_t operation = begin(client, Acking{{}, token});
    const cluster::Ack empty{client.session.id, client.session.epoch, {}};
    if (loop_.port->command(client.session.shard, operation, empty)) return true;
    operations_.erase(operation);
    return false;
}

void SessionDesk::send_acks(Client& client, bool may_wait) {
    cluster::Ack body;
    body.session = client.session.id;
    body.epoch = client.session.epoch;
    body.items = client.extras().acks;
    Acking acking;
    for (const cluster::AckItem& item : body.items) {
        if (item.kind == cluster::AckKind::PubrecOk) acking.pubrecs.push_back(item.number);
    }
    const uint64_t token = begin(client, std::move(acking));
    const LoopTime left = kAckDelayMax - (loop_.now - client.extras().acks_since);
    const auto delay_ms =
        static_cast<uint8_t>(may_wait ? std::clamp(left, LoopTime(0), kAckDelayMax).count() : 0);
    if (!loop_.port->command(client.session.shard, cluster::with_ack_delay(token, delay_ms),
                             body)) {
        operations_.erase(token);
        return;  // kept; tried again at the end of the next turn
    }
    client.extras().acks_sent += body.items.size();
    client.extras().acks.clear();
    client.session.acks_staged = false;
}

void SessionDesk::send_gathered(Client& client, bool may_wait) {
    if (client.session.acks_staged) {
        send_acks(client, may_wait);
        if (client.session.acks_staged) stage(client);
    }
    if (client.session.want_staged) send_want(client);
}

void SessionDesk::send_staged() {
    for (const ClientKey& entry : std::exchange(staged_, {})) {
        Client* client = loop_.find(entry);
        if (client == nullptr || !client->session.attached) continue;
        if (!loop_.mode->acks_may_wait(*client) || JobDesk::needs_acks_now(*client)) {
            send_gathered(*client, false);
            continue;
        }
        const LoopTime since = client->extras().acks_since;
        const bool listed = !unhurried_.empty() && unhurried_.back().client == entry &&
                            unhurried_.back().since == since;
        if (!listed) unhurried_.push_back({entry, client->session.shard, since});
    }
}

void SessionDesk::send_unhurried(bool all) {
    if (unhurried_.empty()) return;
    const LoopTime gathered = loop_.now - kAckGather;
    if (!all) {
        if (unhurried_.front().since > gathered || loop_.now < next_unhurried_) return;
        if (!loop_.port->leaders_addressed(addressed_)) return;
        next_unhurried_ = loop_.now + kAckSearchEvery;
    }
    std::erase_if(unhurried_, [&](const Unhurried& entry) {
        if (!all && (entry.since > gathered || !addressed_[entry.shard.value()])) return false;
        Client* client = loop_.find(entry.client);
        if (client == nullptr || !client->session.attached) return true;
        // Those have left, and the later ones have an entry of their own.
        if (!all && client->session.acks_staged && client->extras().acks_since != entry.since)
            return true;
        send_gathered(*client, loop_.mode->acks_may_wait(*client));
        return true;
    });
}

}  // namespace quorate::broker
