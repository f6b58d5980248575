#include "broker/frontend/publish_desk.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <optional>
#include <utility>

#include "broker/frontend/client.h"
#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"
#include "proto/base/assert.h"

namespace quorate::broker {
namespace {

// From so many receivers on a message is encoded once for all of them.
constexpr std::size_t kShareFrom = 2;
// A buffer that one large message has grown beyond this is given back.
constexpr std::size_t kKeepBytes = 64 << 10;
// Some hundred microseconds.
constexpr std::size_t kReceiversPerLook = 1000;

}  // namespace

PublishDesk::PublishDesk(FrontEnd& front_end, cluster::LoopPort& port, LocalSubscriptions& local)
    : front_end_(front_end),
      port_(port),
      among_others_(port.owner_distributes()),
      cache_(local, port) {}

PublishVerdict PublishDesk::publish(Client& from, const InboundPublish& publish) {
    if (among_others_) return in_stream(&from, publish);
    const std::string_view topic = publish.message.topic;
    if (publish.message.retain || from.order_.in_turn > 0 || holds(topic))
        return by_owner(&from, publish);
    return route(from, publish, plan_for(topic));
}

const RoutePlan& PublishDesk::plan_for(std::string_view topic) {
    constexpr uint32_t kSampleMask = 63;
    const uint64_t before = cache_.matches();
    if ((++planned_ & kSampleMask) != 0) [[likely]] {
        const RoutePlan& plan = cache_.plan(topic);
        if (cache_.matches() != before) front_end_.look_at_time();
        return plan;
    }
    const auto started = std::chrono::steady_clock::now();
    const RoutePlan& plan = cache_.plan(topic);
    front_end_.note_match(std::chrono::steady_clock::now() - started,
                          plan.local.size() + plan.remote.shards.size() +
                              plan.remote.groups.size() +
                              static_cast<std::size_t>(std::popcount(plan.remote.loops)));
    return plan;
}

PublishVerdict PublishDesk::route(Client& from, const InboundPublish& publish,
                                  const RoutePlan& plan) {
    const mqtt::MessageView& message = publish.message;
    const bool answered = message.qos != mqtt::QoS::AtMostOnce;
    if (plan.cut_off || plan.local_cut_off) {
        front_end_.note_cut_off();
        // Success would be a promise to subscribers that were not looked for.
        if (answered) return {PublishVerdict::Kind::Done, mqtt::ReasonCode::QuotaExceeded};
    }
    // Sent straight to a shard, it would overtake the connection's messages at the sequencer.
    const bool follows = from.order_.under_way > 0 && !plan.remote.shards.empty();
    const bool to_owner = answered && (plan.commits || follows);
    const bool to_others = plan.remote.loops != 0 || plan.remote.replicated();
    if (answered && plan.remote.loops != 0 && !port_.loops_ready(plan.remote.loops)) {
        return {PublishVerdict::Kind::Busy, {}};
    }
    cluster::Ticket ticket = 0;
    if (answered && to_others) ticket = open(&from, publish);
    uint32_t awaited = 0;
    // What can be refused comes first: a refused publish has gone nowhere.
    if (to_owner) {
        const WorkerId via = front_end_.order().sequencer_for(from, message.topic);
        if (!port_.publish_in_order(via, ticket, message, true)) {
            close(ticket);
            return {PublishVerdict::Kind::Busy, {}};
        }
        count_in_order(*find(ticket), from, {}, message.topic);
        ++awaited;
    } else {
        bool first = true;
        for (const cluster::GroupRoute& group : plan.remote.groups) {
            if (port_.publish_to_group(group, ticket, message)) {
                if (answered) ++awaited;
            } else if (first) {
                close(ticket);
                return {PublishVerdict::Kind::Busy, {}};
            } else {
                // Some groups have it: the client's resend would repeat it there, a refusal not.
                find(ticket)->code = mqtt::ReasonCode::QuotaExceeded;
            }
            first = false;
        }
        for (const cluster::ShardRoute& shard : plan.remote.shards) {
            port_.publish_to_shard(shard.shard, message);
        }
    }
    const auto [receivers, code, hold_ms] = offer_local(plan, message);
    if (look_due(plan.local.size())) front_end_.look_at_time();
    for (uint64_t loops = plan.remote.loops; loops != 0; loops &= loops - 1) {
        const LoopId loop(static_cast<uint16_t>(std::countr_zero(loops)));
        port_.publish_to_loop(loop, ticket, message);
        if (answered) ++awaited;
    }
    if (awaited > 0) {
        Waiting& waiting = *find(ticket);
        waiting.awaited = awaited;
        waiting.receivers = receivers;
        waiting.hold_ms = hold_ms;
        if (code != mqtt::ReasonCode::Success) waiting.code = code;
        return {PublishVerdict::Kind::Pending, {}};
    }
    if (ticket != 0) close(ticket);
    if (receivers > 0 || to_others) {
        const bool held = code == mqtt::ReasonCode::Success &&
                          front_end_.pacer().hold(from, publish.ticket, hold_ms);
        return {PublishVerdict::Kind::Done, code, held};
    }
    ++unmatched_;
    return {PublishVerdict::Kind::Done, mqtt::ReasonCode::NoMatchingSubscribers};
}

PublishVerdict PublishDesk::by_owner(Client* from, const InboundPublish& publish) {
    const bool answered = publish.message.qos != mqtt::QoS::AtMostOnce;
    const cluster::Ticket ticket = open(answered ? from : nullptr, publish);
    const mqtt::MessageView& message = publish.message;
    const bool sent = from == nullptr ? port_.publish_to_owner(ticket, message, false)
                                      : port_.publish_in_order(
                                            front_end_.order().sequencer_for(*from, message.topic),
                                            ticket, message, false);
    if (!sent) {
        close(ticket);
        return {PublishVerdict::Kind::Busy, {}};
    }
    Waiting& waiting = *find(ticket);
    if (from != nullptr) count_in_order(waiting, *from, {true, message.retain}, message.topic);
    waiting.awaited = 1;
    // Other messages of a connection keep their place by its own count.
    if (message.retain || from == nullptr) {
        waiting.held = true;
        waiting.topic = message.topic;
        ++held_[waiting.topic];
    }
    return {answered ? PublishVerdict::Kind::Pending : PublishVerdict::Kind::Done, {}};
}

PublishVerdict PublishDesk::in_stream(Client* from, const InboundPublish& publish) {
    const bool answered = publish.message.qos != mqtt::QoS::AtMostOnce;
    const std::string_view topic = publish.message.topic;
    OrderMarks marks;
    if (from != nullptr) marks = {front_end_.order().ordered(topic), publish.message.retain};
    const bool awaited = answered || marks.retained;
    const cluster::Ticket ticket = awaited ? open(answered ? from : nullptr, publish) : 0;
    if (!port_.publish_to_owner(ticket, publish.message, false)) {
        if (awaited) close(ticket);
        if (from != nullptr && port_.transferring(topic)) OrderDesk::note_wait(*from);
        return {PublishVerdict::Kind::Busy, {}};
    }
    if (awaited) find(ticket)->awaited = 1;
    if (marks.in_turn || marks.retained) [[unlikely]] {
        if (awaited) count_in_order(*find(ticket), *from, marks, topic);
        if (!answered) front_end_.order().await_receipt(*from, marks, topic);
    }
    return {answered ? PublishVerdict::Kind::Pending : PublishVerdict::Kind::Done, {}};
}

void PublishDesk::count_in_order(Waiting& waiting, Client& from, OrderMarks marks,
                                 std::string_view topic) {
    waiting.order_client = from.slot();
    waiting.order_generation = from.generation();
    waiting.marks = marks;
    front_end_.order().sent(from, marks, topic);
}

void PublishDesk::settle_order(Waiting& waiting) {
    if (waiting.order_generation == 0) return;
    const uint32_t generation = std::exchange(waiting.order_generation, 0);
    Client* client = front_end_.client(waiting.order_client);
    if (client != nullptr && client->generation() == generation)
        front_end_.order().settled(*client, waiting.marks);
}

void PublishDesk::publish_own(const mqtt::MessageView& message) {
    InboundPublish publish;
    publish.message = message;
    (void)(among_others_ ? in_stream(nullptr, publish) : by_owner(nullptr, publish));
}

void PublishDesk::gone(const Client& client) {
    if (among_others_) port_.publisher_gone(client.publisher());
}

PublishDesk::Offered PublishDesk::offer_local(const RoutePlan& plan,
                                              const mqtt::MessageView& message) {
    if (plan.local.empty()) return {};
    const LoopTime now = front_end_.now();
    Offer offer;
    offer.message = &message;
    SharedBytes shared;
    if (plan.local.size() >= kShareFrom) {
        encoded_.begin(message);
        offer.cache = &encoded_;
        if (message.qos != mqtt::QoS::AtMostOnce) {
            flat_.clear();
            mqtt::encode_message(flat_, message);
            shared = SharedBytes(as_bytes(flat_));
            offer.shared = &shared;
            if (flat_.capacity() > kKeepBytes) std::string().swap(flat_);
        }
    }
    Offered offered;
    for (const LocalTarget& target : plan.local) {
        Client* client = front_end_.client(target.client);
        if (client == nullptr) continue;
        const bool own = message.publisher == client->publisher();
        if (own && !target.own) continue;
        if ((target.partly || front_end_.looks_again()) &&
            !front_end_.may_receive(*client, message.topic)) {
            continue;
        }
        offer.qos = std::min(message.qos, own ? target.own_qos : target.qos);
        offer.retain =
            message.retain && (own ? target.own_retain_as_published : target.retain_as_published);
        offer.subscription_ids = {plan.subscription_ids.data() + target.ids_begin,
                                  own ? target.own_ids_count : target.ids_count};
        const OfferResult result = client->channel().offer(now, offer);
        if (result == OfferResult::Queued) {
            offered.hold_ms = std::max(offered.hold_ms, client->channel().pace(now));
        } else if (result == OfferResult::Rejected) [[unlikely]] {
            offered.code = mqtt::ReasonCode::QuotaExceeded;
        }
        ++offered.receivers;
    }
    return offered;
}

bool PublishDesk::look_due(std::size_t receivers) {
    receivers_ += receivers;
    if (receivers_ < kReceiversPerLook) return false;
    receivers_ = 0;
    return true;
}

bool PublishDesk::on_publishes(cluster::PublishBatch& batch) {
    return batch.read_on([&](cluster::Ticket ticket, uint8_t, const mqtt::MessageView& message) {
        const uint64_t before = cache_.matches();
        const RoutePlan& plan = cache_.local_plan(message.topic);
        const bool matched = cache_.matches() != before;
        const std::size_t cost = matched ? kReceiversPerLook : plan.local.size() + 1;
        const auto [receivers, code, hold_ms] = offer_local(plan, message);
        if (ticket != 0) {
            const bool may_hold =
                hold_ms != 0 && (!among_others_ || port_.has(cluster::Feature::FlowControl));
            port_.taken(batch.from, {ticket, receivers, code, may_hold ? hold_ms : uint16_t{0}});
        }
        return !look_due(cost) || front_end_.has_time_for_mail();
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
    // The shard that refused may be on another node, and its answer does not say why.
    if (waiting->code == mqtt::ReasonCode::QuotaExceeded && !waiting->marks.retained) [[unlikely]] {
        const Client* client = front_end_.client(waiting->client);
        if (client != nullptr && client->generation() == waiting->client_generation) {
            front_end_.log_limit({"publish refused: a disk or a subscriber's queue is full",
                                  client->client_id(),
                                  "storage.disk_high_water or mqtt.queue_full"});
        }
    }
    settle_order(*waiting);
    answer(*waiting);
    close(ticket);
}

void PublishDesk::answer(Waiting& waiting) {
    if (waiting.client_generation == 0) return;
    Client* client = front_end_.client(waiting.client);
    if (client == nullptr || client->generation() != waiting.client_generation) return;
    mqtt::ReasonCode code = waiting.code;
    if (code == mqtt::ReasonCode::Success && waiting.receivers == 0) {
        code = mqtt::ReasonCode::NoMatchingSubscribers;
        ++unmatched_;
    }
    // The stream gives up what a closed connection is owed; no quorum was late for that.
    if (code == mqtt::ReasonCode::ImplementationSpecificError && !client->closed_) {
        front_end_.note_unanswered();
        log_unanswered(front_end_, *client);
    }
    front_end_.note_ack(waiting.qos, waiting.since);
    front_end_.end_span(*client, waiting.channel_ticket, code);
    const bool held = !mqtt::is_failure(code) &&
                      front_end_.pacer().hold(*client, waiting.channel_ticket, waiting.hold_ms);
    client->channel().on_published(waiting.channel_ticket, code, held);
    front_end_.after_event(*client);
}

void PublishDesk::sweep(LoopTime now, LoopTime limit) {
    for (std::size_t i = 0; i < tickets_.size(); ++i) {
        Waiting& waiting = tickets_[i];
        if (!waiting.in_use || waiting.client_generation == 0 || now - waiting.since < limit) {
            continue;
        }
        front_end_.note_unanswered();
        if (Client* client = front_end_.client(waiting.client);
            client != nullptr && client->generation() == waiting.client_generation) {
            log_unanswered(front_end_, *client);
        }
        waiting.code = mqtt::ReasonCode::QuotaExceeded;
        answer(waiting);
        // Its place stays taken until the answer that is still owed comes, so that a late one
        // cannot be mistaken for that of a newer publish, and its topic stays held.
        tickets_[i].client_generation = 0;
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
    waiting.client = from == nullptr ? 0 : from->slot();
    waiting.client_generation = from == nullptr ? 0 : from->generation();
    waiting.channel_ticket = publish.ticket;
    waiting.qos = publish.message.qos;
    waiting.awaited = 0;
    waiting.receivers = 0;
    waiting.hold_ms = 0;
    waiting.code = mqtt::ReasonCode::Success;
    waiting.held = false;
    waiting.since = from == nullptr ? front_end_.now() : from->waits_since(front_end_.now());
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
        const auto held = held_.find(waiting->topic);
        ASSERT(held != held_.end(), "a held topic is in the table");
        if (--held->second == 0) held_.erase(held);
        waiting->topic.clear();
    }
    waiting->in_use = false;
    ++waiting->generation;
    free_.push_back(static_cast<uint32_t>((ticket & 0xFFFFFFFFU) - 1));
}

}  // namespace quorate::broker
