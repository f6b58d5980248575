#include "broker/frontend/publish_desk.h"

#include <algorithm>
#include <utility>

#include "broker/frontend/limit_events.h"
#include "proto/mqtt/publish_timeout.h"

namespace quorate::broker {
namespace {

// From so many receivers on a message is encoded once for all of them.
constexpr std::size_t kShareFrom = 2;
// A buffer that one large message has grown beyond this is given back.
constexpr std::size_t kKeepBytes = 64 << 10;
// Some hundred microseconds.
constexpr std::size_t kReceiversPerLook = 1000;

void note_fate(mqtt::Sighting* sighting, const Client& client, mqtt::Fate fate) {
    if (sighting != nullptr) [[unlikely]]
        sighting->add(client.client_id(), fate);
}

void note_fate(mqtt::Sighting* sighting, const Client& client, OfferResult result) {
    if (sighting == nullptr) [[likely]]
        return;
    mqtt::Fate fate = mqtt::Fate::Queued;
    if (result == OfferResult::Rejected) fate = mqtt::Fate::QueueFull;
    if (result == OfferResult::Dropped)
        fate = client.lifecycle.closed ? mqtt::Fate::Offline : mqtt::Fate::Dropped;
    sighting->add(client.client_id(), fate);
}

}  // namespace

void PublishDesk::count_in_order(Waiting& waiting, Client& from, OrderMarks marks,
                                 std::string_view topic) {
    waiting.order_client = from.key();
    waiting.marks = marks;
    parts_.order.sent(from, marks, topic);
}

void PublishDesk::settle_order(Waiting& waiting) {
    if (waiting.order_client.generation == 0) return;
    if (Client* client = loop_.find(std::exchange(waiting.order_client, {})))
        parts_.order.settled(*client, waiting.marks);
}

PublishDesk::Offered PublishDesk::offer_local(const RoutePlan& plan,
                                              const mqtt::MessageView& message, bool refusable) {
    if (!mqtt::is_traced(message)) [[likely]]
        return plan.local.empty() ? Offered() : offer_to_clients(plan, message, refusable, nullptr);
    mqtt::Sighting sighting{.mark = mqtt::trace_mark(message), .reached = 1};
    const Offered offered =
        plan.local.empty() ? Offered() : offer_to_clients(plan, message, refusable, &sighting);
    loop_.status.traces.report(sighting);
    return offered;
}

PublishDesk::Offered PublishDesk::offer_to_clients(const RoutePlan& plan,
                                                   const mqtt::MessageView& message, bool refusable,
                                                   mqtt::Sighting* sighting) {
    const LoopTime now = loop_.now;
    Offer offer{.message = &message, .subscription_ids = {}, .refusable = refusable};
    SharedBytes shared;
    if (plan.local.size() >= kShareFrom) {
        encoded_.begin(message);
        offer.cache = &encoded_;
        if (message.qos != mqtt::QoS::AtMostOnce &&
            message.payload.size() < PayloadPool::kBytesMin) {
            flat_.clear();
            mqtt::encode_message(flat_, message);
            shared = SharedBytes(as_bytes(flat_));
            offer.shared = &shared;
            if (flat_.capacity() > kKeepBytes) std::string().swap(flat_);
        }
    }
    // The loop makes one copy for all its receivers.
    const bool fits = message.payload.size() <= cluster::kUnfragmentedPacketMax ||
                      loop_.port->admit_large(cluster::LargeUse::Output, message.payload.size());
    const bool checks_each = parts_.access.checks_each(message);
    Offered offered;
    for (const LocalTarget& target : plan.local) {
        Client* client = loop_.client(target.client);
        if (client == nullptr) continue;
        const bool own = message.publisher == client->publisher();
        if (own && !target.own) {
            note_fate(sighting, *client, mqtt::Fate::NoLocal);
            continue;
        }
        if ((target.partly || checks_each || parts_.access.checks_each(*client)) &&
            !parts_.access.may_deliver(*client, message)) {
            note_fate(sighting, *client, mqtt::Fate::Denied);
            continue;
        }
        // Its channel would drop it without saying why.
        if (sighting != nullptr && parts_.access.asks_hook(*client) &&
            parts_.access.clear(*client, message, false) == Clearance::Denied) [[unlikely]] {
            sighting->add(client->client_id(), mqtt::Fate::Denied);
            ++offered.receivers;  // as without a trace
            continue;
        }
        if (!fits) [[unlikely]] {
            // As shedding would, but before the copy is made.
            client->note_end(cluster::DisconnectCause::Server);
            loop_.ending.push_back(
                {client->key(), mqtt::ReasonCode::QuotaExceeded, "the server is out of memory"});
            note_fate(sighting, *client, mqtt::Fate::Dropped);
            continue;
        }
        offer.qos = std::min(message.qos, own ? target.own_qos : target.qos);
        offer.retain =
            message.retain && (own ? target.own_retain_as_published : target.retain_as_published);
        offer.subscription_ids = {plan.subscription_ids.data() + target.ids_begin,
                                  own ? target.own_ids_count : target.ids_count};
        ++offered.receivers;
        const OfferResult result = parts_.holds.keep(*client, offer, message.retain)
                                       ? OfferResult::Sent
                                       : client->channel().offer(now, offer);
        note_fate(sighting, *client, result);
        if (result == OfferResult::Queued) {
            offered.hold_ms = std::max(offered.hold_ms, client->channel().pace(now, &message));
        } else if (result == OfferResult::Rejected) [[unlikely]] {
            offered.code = mqtt::ReasonCode::QuotaExceeded;
        }
    }
    return offered;
}

bool PublishDesk::retain_own(const mqtt::MessageView& message, uint64_t token) {
    const cluster::Ticket ticket = open(nullptr, {message, {}});
    if (!loop_.port->publish_to_owner(ticket, message, false)) {
        close(ticket);
        return false;
    }
    Waiting& waiting = *find(ticket);
    waiting.awaited = 1;
    waiting.own_token = token;
    return true;
}

bool PublishDesk::look_due(std::size_t receivers) {
    receivers_ += receivers;
    if (receivers_ < kReceiversPerLook) return false;
    receivers_ = 0;
    return true;
}

bool PublishDesk::on_publishes(cluster::PublishBatch& batch) {
    const PayloadPool::Sources sources(loop_.channels.payloads, batch.blocks);
    return batch.read_on(
        [&](cluster::Ticket ticket, uint8_t flags, const mqtt::MessageView& message) {
            const uint64_t before = cache_.matches();
            // An outbox entry passes its owner without the step limit, and cannot be refused here.
            const RoutePlan& plan =
                cache_.local_plan(message.topic, message.qos != mqtt::QoS::AtMostOnce);
            const bool matched = cache_.matches() != before;
            const std::size_t cost = matched ? kReceiversPerLook : plan.local.size() + 1;
            const bool refusable = ticket != 0 && flags != cluster::PublishBatch::kOwed;
            const auto [receivers, code, hold_ms] = offer_local(plan, message, refusable);
            if (ticket != 0) loop_.port->taken(batch.from, {ticket, receivers, code, hold_ms});
            return !look_due(cost) || loop_.has_time_for_mail();
        });
}

void PublishDesk::on_taken(const cluster::TakenBatch& batch) {
    for (const auto& taken : batch.taken) {
        if (Waiting* waiting = taken.hold_ms != 0 ? find(taken.ticket) : nullptr)
            waiting->hold_ms = std::max(waiting->hold_ms, taken.hold_ms);
        arrived(taken.ticket, taken.receivers, taken.code);
    }
}

void PublishDesk::arrived(cluster::Ticket ticket, uint32_t receivers, mqtt::ReasonCode code) {
    Waiting* waiting = find(ticket);
    if (waiting == nullptr) return;
    waiting->receivers += receivers;
    if (code != mqtt::ReasonCode::Success) waiting->code = code;
    if (--waiting->awaited > 0) return;
    if (waiting->code == mqtt::ReasonCode::QuotaExceeded) [[unlikely]] {
        if (Client* client = loop_.find(waiting->client))
            log_storage_refusal(loop_, *client, waiting->marks.retained);
    }
    if (waiting->own_token != 0) [[unlikely]]
        own_answers_.push_back({std::exchange(waiting->own_token, 0), waiting->code});
    settle_order(*waiting);
    answer(*waiting);
    close(ticket);
}

void PublishDesk::answer(Waiting& waiting) {
    if (waiting.client.generation == 0) return;
    Client* client = loop_.find(waiting.client);
    if (client == nullptr) return;
    mqtt::ReasonCode code = waiting.code;
    if (code == mqtt::ReasonCode::Success && waiting.receivers == 0) {
        code = mqtt::ReasonCode::NoMatchingSubscribers;
        ++unmatched_;
    }
    // The stream gives up what a closed connection is owed; no quorum was late for that.
    if (code == mqtt::ReasonCode::ImplementationSpecificError && !client->lifecycle.closed) {
        loop_.note_unanswered();
        log_unanswered(loop_, *client);
    }
    loop_.note_ack(waiting.qos, waiting.since);
    parts_.tracer.end_span(*client, waiting.channel_ticket, code);
    outcomes_.published(*client, waiting.channel_ticket, code);
    const bool held = !mqtt::is_failure(code) &&
                      parts_.pacer.hold(*client, waiting.channel_ticket, waiting.hold_ms);
    client->channel().on_published(waiting.channel_ticket, code, held);
    loop_.after_event(*client);
}

void PublishDesk::sweep(LoopTime now, LoopTime limit) {
    for (std::size_t i = 0; i < tickets_.size(); ++i) {
        Waiting& waiting = tickets_[i];
        if (!waiting.in_use || waiting.client.generation == 0 ||
            now - waiting.since < limit * waiting.timeout_factor) {
            continue;
        }
        Client* const client = loop_.find(waiting.client);
        if (client != nullptr && !client->policy().has_session) {
            // The publish API tells an unknown outcome from a quota. answer() counts and logs it.
            waiting.code = mqtt::ReasonCode::ImplementationSpecificError;
        } else {
            loop_.note_unanswered();
            if (client != nullptr) log_unanswered(loop_, *client);
            waiting.code = mqtt::ReasonCode::QuotaExceeded;
        }
        if (client != nullptr)
            outcomes_.published(*client, waiting.channel_ticket, waiting.code, kNoQuorumInTime);
        answer(waiting);
        // Its place stays taken until the answer that is still owed comes, so that a late one
        // cannot be mistaken for that of a newer publish, and its topic stays held.
        tickets_[i].client.generation = 0;
    }
}

cluster::Ticket PublishDesk::open(Client* from, const InboundPublish& publish) {
    uint32_t index = 0;
    if (free_.empty()) {
        index = static_cast<uint32_t>(tickets_.size());
        tickets_.emplace_back();
    } else {
        index = free_.back();
        free_.pop_back();
    }
    Waiting& waiting = tickets_[index];
    waiting.in_use = true;
    waiting.client = from == nullptr ? ClientKey() : from->key();
    waiting.channel_ticket = publish.ticket;
    waiting.qos = publish.message.qos;
    waiting.awaited = 0;
    waiting.receivers = 0;
    waiting.hold_ms = 0;
    waiting.code = mqtt::ReasonCode::Success;
    waiting.held = false;
    waiting.timeout_factor = mqtt::publish_timeout_factor(publish.message.payload.size());
    waiting.since = from == nullptr ? loop_.now : from->waits_since(loop_.now);
    return (static_cast<uint64_t>(waiting.generation) << 32) | (uint64_t{index} + 1);
}

PublishDesk::Waiting* PublishDesk::find(cluster::Ticket ticket) {
    const uint64_t index = (ticket & 0xFFFFFFFFU) - 1;
    if (ticket == 0 || index >= tickets_.size()) return nullptr;
    Waiting& waiting = tickets_[index];
    if (!waiting.in_use || waiting.generation != ticket >> 32) return nullptr;
    return &waiting;
}

void PublishDesk::close(cluster::Ticket ticket) {
    Waiting* waiting = find(ticket);
    if (waiting == nullptr) return;
    if (waiting->held) {
        release_topic(waiting->topic);
        waiting->topic.clear();
    }
    waiting->in_use = false;
    ++waiting->generation;
    free_.push_back(static_cast<uint32_t>((ticket & 0xFFFFFFFFU) - 1));
}

}  // namespace quorate::broker
