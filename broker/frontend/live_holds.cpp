#include "broker/frontend/live_holds.h"

#include <algorithm>
#include <utility>

#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kFiltersMatched = 64;  // With more replays, every topic counts as matching.
// A hold may keep this much under memory pressure, so a short replay keeps its order.
constexpr uint64_t kBytesUnderPressure = 64U << 10U;
constexpr uint64_t kMarkBytes = 48;
// Announced copies are awaited only this long: they may have expired, or been lost with a link.
constexpr LoopTime kAnnouncedWait{2'000};
constexpr std::size_t kMarksMax = 100'000;  // the limit for an abandoned hold

// Returns true if an offered message is sure to reach the client while that stays connected.
bool is_certain(const Client& client, mqtt::QoS qos) {
    return qos != mqtt::QoS::AtMostOnce &&
           client.channel().queue_limits().policy == QueueFull::Pace;
}

}  // namespace

LiveHolds::Hold* LiveHolds::find(const Client& client) {
    return client.replay.holds ? holds_[client.slot()].get() : nullptr;
}

void LiveHolds::open(Client& client) {
    if (holds_.size() <= client.slot()) holds_.resize(std::size_t{client.slot()} + 1);
    std::unique_ptr<Hold>& place = holds_[client.slot()];
    ASSERT(place == nullptr, "a hold ends before its client's slot is used again");
    place = std::make_unique<Hold>();
    place->client = client.key();
    place->began = loop_.now;
    client.replay.holds = true;
    ++count_;
}

uint64_t LiveHolds::begin(Client& client, std::string_view filter) {
    if (!client.session.attached) return 0;
    if (!client.replay.holds) open(client);
    Hold& of = *find(client);
    if (of.pushed == of.popped) of.progress_at = loop_.now;
    of.replays.emplace_hint(of.replays.end(), next_ticket_, Replay{std::string(filter), of.pushed});
    return next_ticket_++;
}

void LiveHolds::end(Client& client, uint64_t ticket) {
    Hold* of = find(client);
    if (of == nullptr || !of->replays.contains(ticket)) return;
    if (of->replays.at(ticket).uncounted) of->copies_until = loop_.now + kAnnouncedWait;
    // Repeated SUBSCRIBEs of a client that does not acknowledge must not pile up.
    if (of->ended.size() > kFiltersMatched) {
        of->replays.erase(ticket);
    } else {
        of->ended.push_back(ticket);
    }
    advance(client);
}

void LiveHolds::drop(Client& client) {
    const Hold* of = find(client);
    if (of == nullptr) return;
    if (of->queue) {
        loop_.channels.counters.queued_bytes -= of->queue->bytes() + of->marks.size() * kMarkBytes;
        loop_.channels.counters.queued_messages -= of->queue->size();
    }
    client.replay.holds = false;
    holds_[client.slot()].reset();
    --count_;
}

// A hold gets half of each limit: flow control begins there, and sees only the channel's queue.
std::string_view LiveHolds::exceeded(const Client& client, const Hold& of,
                                     const Offer& offer) const {
    const Channel& channel = client.channel();
    const MemoryQueueLimits limits = channel.queue_limits();
    const ChannelLimits& node = loop_.channels.limits;
    const uint64_t bytes = of.queue->counted_bytes() + PendingQueue::cost(offer) -
                           mqtt::uncounted_size(*offer.message);
    if (of.queue->size() + channel.queued_messages() >= limits.messages_max / 2)
        return "mqtt.max_queued_messages";
    if (bytes + channel.queued_bytes() > limits.bytes_max / 2) return "mqtt.max_queued_bytes";
    if (loop_.channels.queue_pressure && bytes > kBytesUnderPressure)
        return "limits.queue_memory_bytes";
    if (of.qos0_bytes > std::max(node.max_burst_bytes, node.max_output_bytes) / 2)
        return "limits.output_burst";
    return {};
}

bool LiveHolds::hold(Client& client, const Offer& offer, bool retained) {
    Hold& of = *find(client);
    const mqtt::MessageView& message = *offer.message;
    const auto matches = [&](const auto& replay) {
        return mqtt::filter_matches(replay.second.filter, message.topic);
    };
    if (of.pushed == of.popped && of.replays.size() <= kFiltersMatched &&
        std::ranges::none_of(of.replays, matches)) {
        return false;
    }
    if (!of.queue) of.queue = std::make_unique<PendingQueue>(loop_.channels);
    if (const auto option = of.abandoned ? "" : exceeded(client, of, offer); !option.empty())
        abandon(client, of, option);
    if (!client.replay.holds) return false;
    // An abandoned hold lets the message pass, but marks its value so that the replay skips it.
    // That is safe only if the live message cannot be dropped.
    if (of.abandoned) {
        if (retained && is_certain(client, offer.qos) && of.marks.size() < kMarksMax)
            set_mark(of, message);
        of.popped = ++of.pushed;
        return false;
    }
    if (retained) set_mark(of, message);
    ChannelCounters& counters = loop_.channels.counters;
    const std::size_t cost = PendingQueue::cost(offer);
    of.queue->push(loop_.now, offer);
    ++of.pushed;
    if (offer.qos == mqtt::QoS::AtMostOnce) of.qos0_bytes += cost;
    counters.queued_bytes += cost;
    ++counters.queued_messages;
    return true;
}

void LiveHolds::set_mark(Hold& of, const mqtt::MessageView& message) {
    const Mark last{of.pushed, hash64(message.payload)};
    if (of.marks.insert_or_assign(hash64(message.topic), last).second)
        loop_.channels.counters.queued_bytes += kMarkBytes;
}

void LiveHolds::offer_retained(Client& client, const Offer& offer) {
    bool wanted = access_.may_deliver(client, *offer.message);
    if (Hold* of = find(client); of != nullptr && !of->marks.empty()) {
        const auto mark = of->marks.find(hash64(offer.message->topic));
        // A message that was held before a subscription began has no copy for its identifier.
        const bool copies =
            loop_.options.subscriptions.copy_per_identifier && !offer.subscription_ids.empty();
        if (mark != of->marks.end() && mark->second.payload == hash64(offer.message->payload) &&
            !(copies && mark->second.index < of->replays.rbegin()->second.first)) {
            // The client gets this value live. Skip it, unless that message predates every replay.
            wanted = wanted && mark->second.index < of->replays.begin()->second.first;
        } else if (mark != of->marks.end()) {
            release(client, *of, mark->second.index + 1);  // The older value goes first (G4).
        }
    }
    const bool queued = wanted && client.channel().offer(loop_.now, offer) == OfferResult::Queued;
    Hold* of = find(client);
    if (of == nullptr) return;
    of->progress_at = loop_.now;
    if (queued) of->in_channel = client.channel().dequeued() + client.channel().queued_messages();
    if (!client.session.durable) return;
    --of->copies_due;
    advance(client);
}

void LiveHolds::on_page(const Client& client, const cluster::ReplayOutput& output) {
    Hold* of = find(client);
    // Empty pages are not progress, or thousands of filters would hold live messages for minutes.
    if (of == nullptr || output == cluster::ReplayOutput()) return;
    of->progress_at = loop_.now;
    of->last_queued = std::max(of->last_queued, output.last_queued);
    of->copies_due += output.live_copies;
}

void LiveHolds::on_page_lost(const Client& client) {
    Hold* of = find(client);
    if (of == nullptr || !client.session.durable) return;
    // All replays share one count, so the lost page's copies can pass for those of any other.
    for (auto& [ticket, replay] : of->replays)
        replay.uncounted = true;
}

void LiveHolds::before_queued(Client& client, std::string_view topic) {
    Hold* of = find(client);
    if (of == nullptr) return;
    if (client.channel().next_number() <= of->last_queued) of->progress_at = loop_.now;
    // The queued message may be a newer value of the topic, so the held value goes first (G4).
    const auto mark = of->marks.find(hash64(topic));
    if (mark != of->marks.end()) release(client, *of, mark->second.index + 1);
}

void LiveHolds::advance(Client& client) {
    Hold* of = find(client);
    if (of == nullptr) return;
    const Channel& channel = client.channel();
    if (channel.queued_messages() == 0 || channel.dequeued() >= of->in_channel) of->in_channel = 0;
    // A replay is over only when its messages have been written. They may still be in the channel's
    // queue, on their way from the shard, or in the durable session's queue.
    if (of->ended.empty() || of->in_channel != 0 || of->copies_due > 0 ||
        loop_.now < of->copies_until || channel.next_number() <= of->last_queued) {
        return;
    }
    for (const uint64_t ticket : std::exchange(of->ended, {}))
        of->replays.erase(ticket);
    if (!of->replays.empty()) {
        release(client, *of, of->replays.begin()->second.first);
    } else if (release(client, *of)) {
        drop(client);
    }
}

bool LiveHolds::release(Client& client, Hold& of, uint64_t below) {
    ChannelCounters& counters = loop_.channels.counters;
    PendingQueue::Entry entry;
    for (; of.popped < std::min(below, of.pushed); ++of.popped) {
        of.queue->front(entry);
        const auto mark = of.marks.find(hash64(entry.message.topic));
        // An abandoned hold keeps the mark, so that the replay still skips this value.
        if (mark != of.marks.end() && mark->second.index == of.popped &&
            !(of.abandoned && is_certain(client, entry.message.qos))) {
            of.marks.erase(mark);
            counters.queued_bytes -= kMarkBytes;
        }
        offer_held(client, of, entry);
        if (!client.replay.holds) return false;
        const std::size_t before = of.queue->bytes();
        of.queue->pop();
        const std::size_t cost = before - of.queue->bytes();
        if (entry.message.qos == mqtt::QoS::AtMostOnce) of.qos0_bytes -= cost;
        counters.queued_bytes -= cost;
        --counters.queued_messages;
        of.progress_at = loop_.now;
    }
    return true;
}

void LiveHolds::offer_held(Client& client, const Hold& of, PendingQueue::Entry& entry) {
    if (of.began <= loop_.channels.rights_changed && !access_.may_receive(client, entry.message))
        return client.channel().count_drop(DropCause::Denied);
    if (!entry.age(loop_.now)) return client.channel().count_drop(DropCause::Expired);
    Offer offer;
    offer.message = &entry.message;
    offer.qos = entry.message.qos;
    offer.retain = entry.message.retain;
    offer.subscription_ids = entry.subscription_ids;
    client.channel().offer(loop_.now, offer);
}

void LiveHolds::abandon(Client& client, Hold& of, std::string_view option) {
    loop_.log_limit({{"retained_order_abandoned",
                      "live messages sent before retained messages: a limit was reached"},
                     client.client_id(),
                     option});
    of.abandoned = true;
    release(client, of);
}

void LiveHolds::sweep() {
    // Nothing is delivered without a lease.
    if (count_ == 0 || !loop_.port->may_accept()) return;
    for (std::size_t slot = 0; count_ > 0 && slot < holds_.size(); ++slot) {
        if (holds_[slot] == nullptr) continue;
        Hold& of = *holds_[slot];
        Client& client = *loop_.find(of.client);
        // The memory budget is enforced by evicting from channels, so other clients would lose
        // messages for what this hold keeps.
        if (loop_.channels.queue_pressure && of.queue && of.queue->bytes() > kBytesUnderPressure) {
            abandon(client, of, "limits.queue_memory_bytes");
            continue;
        }
        const Channel& channel = client.channel();
        const bool unwritten = of.in_channel != 0 || channel.next_number() <= of.last_queued;
        const bool reader_is_slow =
            client.replay.waits ||
            (unwritten && (channel.credit() == 0 || channel.output_backlog() > 0));
        if (reader_is_slow) of.progress_at = loop_.now;
        if (client.session.durable && client.replay.waits && channel.output_backlog() > 0 &&
            (loop_.now - of.began) / std::chrono::seconds(1) % 3 == 2) {
            // The shard cannot see the slow socket, and would take the replay for stalled. It
            // counts any Unsubscribe as progress, so an empty one is sent every third second.
            (void)loop_.port->command(
                client.session.shard, 0,
                cluster::Unsubscribe{client.session.id, client.session.epoch, {}});
        }
        if (loop_.now - of.progress_at >= kStall && of.pushed > of.popped) {
            abandon(client, of, "10 s without a retained message (not configurable)");
            continue;
        }
        if (loop_.now - of.progress_at >= kAnnouncedWait) of.copies_due = 0;
        if (loop_.now - of.progress_at >= kStall / 2) of.last_queued = {};
        advance(client);
    }
}

}  // namespace quorate::broker
