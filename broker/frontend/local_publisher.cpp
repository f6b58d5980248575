#include "broker/frontend/local_publisher.h"

#include <bit>
#include <chrono>

#include "broker/frontend/limit_events.h"
#include "proto/base/assert.h"

namespace quorate::broker {
namespace {

// This loop counts as one destination. So does an owner, in place of the shards and groups.
mqtt::Sighting route_sighting(const mqtt::MessageView& message, const RoutePlan& plan,
                              bool to_owner) {
    const std::size_t replicated =
        to_owner ? 1 : plan.remote.shards.size() + plan.remote.groups.size();
    return {.mark = mqtt::trace_mark(message),
            .routed = true,
            .destinations = 1 + static_cast<uint32_t>(std::popcount(plan.remote.loops)) +
                            static_cast<uint32_t>(replicated)};
}

// QoS 0 counts as refused too, as at a topic's owner: nothing was acknowledged.
void note_cut_off(LoopContext& loop, Client& from) {
    loop.note_refused(RefusalReason::MatchLimit);
    log_limit_on(loop, from,
                 {"match_limit_reached", "publish refused or dropped: its match takes too long"},
                 "steps of one match (not configurable)");
}

// `loops` has one bit for each receiving loop. The loops share one copy of a large payload.
void pass_to_loops(LoopContext& from, uint64_t loops, cluster::Ticket ticket,
                   const mqtt::MessageView& message) {
    const SharedBytes payload = message.payload.size() >= PayloadPool::kBytesMin
                                    ? from.channels.payloads.block_of(message.payload)
                                    : SharedBytes();
    for (; loops != 0; loops &= loops - 1) {
        const LoopId loop(static_cast<uint16_t>(std::countr_zero(loops)));
        from.port->publish_to_loop(loop, ticket, message, payload);
    }
}

}  // namespace

PublishVerdict LocalPublisher::publish(Client& from, const InboundPublish& publish) {
    const std::string_view topic = publish.message.topic;
    if (publish.message.retain || from.order.in_turn > 0 || holds(topic))
        return by_owner(&from, publish);
    return route(from, publish, plan_for(topic));
}

const RoutePlan& LocalPublisher::plan_for(std::string_view topic) {
    constexpr uint32_t kSampleMask = 63;
    const uint64_t before = cache_.matches();
    if ((++planned_ & kSampleMask) != 0) [[likely]] {
        const RoutePlan& plan = cache_.plan(topic);
        if (cache_.matches() != before) loop_.look_at_time();
        return plan;
    }
    const auto started = std::chrono::steady_clock::now();
    const RoutePlan& plan = cache_.plan(topic);
    const std::chrono::nanoseconds took = std::chrono::steady_clock::now() - started;
    loop_.metrics.observe<Metric::Match>(took);
    loop_.metrics.observe<Metric::RoutingFanout>(
        uint64_t{plan.local.size() + plan.remote.shards.size() + plan.remote.groups.size() +
                 static_cast<std::size_t>(std::popcount(plan.remote.loops))});
    return plan;
}

PublishVerdict LocalPublisher::route(Client& from, const InboundPublish& publish,
                                     const RoutePlan& plan) {
    const mqtt::MessageView& message = publish.message;
    const bool answered = message.qos != mqtt::QoS::AtMostOnce;
    if (plan.cut_off || plan.local_cut_off) {
        note_cut_off(loop_, from);
        // Success would claim delivery to subscribers that the match did not reach.
        if (answered) return {PublishVerdict::Kind::Done, mqtt::ReasonCode::QuotaExceeded};
    }
    // Sent straight to a shard, it would overtake the connection's messages at the sequencer.
    const bool follows = from.order.under_way > 0 && !plan.remote.shards.empty();
    const bool to_owner = answered && (plan.commits || follows);
    const bool to_others = plan.remote.loops != 0 || plan.remote.replicated();
    if (answered && plan.remote.loops != 0 && !loop_.port->loops_ready(plan.remote.loops))
        return {PublishVerdict::Kind::Busy, {}};
    const cluster::Ticket ticket = answered && to_others ? open(&from, publish) : 0;
    uint32_t awaited = 0;
    // The steps that can refuse come first, so that a refused publish has gone nowhere.
    if (to_owner) {
        const WorkerId via = parts_.order.sequencer_for(from, message.topic);
        if (!loop_.port->publish_in_order(via, ticket, message, true)) {
            close(ticket);
            return {PublishVerdict::Kind::Busy, {}};
        }
        count_in_order(*find(ticket), from, {}, message.topic);
        ++awaited;
    } else {
        bool first = true;
        for (const cluster::GroupRoute& group : plan.remote.groups) {
            if (loop_.port->publish_to_group(group, ticket, message)) {
                if (answered) ++awaited;
            } else if (first) {
                close(ticket);
                return {PublishVerdict::Kind::Busy, {}};
            } else {
                // Earlier groups already have the message. A retry after Busy would repeat it
                // there, so it is refused instead.
                find(ticket)->code = mqtt::ReasonCode::QuotaExceeded;
            }
            first = false;
        }
        for (const cluster::ShardRoute& shard : plan.remote.shards)
            loop_.port->publish_to_shard(shard.shard, message);
    }
    awaited > 0 ? loop_.note_passed_on(message.qos) : loop_.note_handled_here();
    if (mqtt::is_traced(message)) [[unlikely]]
        loop_.status.traces.report(route_sighting(message, plan, to_owner));
    const auto [receivers, code, hold_ms] = offer_local(plan, message, answered);
    if (look_due(plan.local.size())) loop_.look_at_time();
    if (plan.remote.loops != 0) pass_to_loops(loop_, plan.remote.loops, ticket, message);
    if (answered) awaited += static_cast<uint32_t>(std::popcount(plan.remote.loops));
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
        const bool held =
            code == mqtt::ReasonCode::Success && parts_.pacer.hold(from, publish.ticket, hold_ms);
        return {PublishVerdict::Kind::Done, code, held};
    }
    ++unmatched_;
    return {PublishVerdict::Kind::Done, mqtt::ReasonCode::NoMatchingSubscribers};
}

PublishVerdict LocalPublisher::by_owner(Client* from, const InboundPublish& publish) {
    const bool answered = publish.message.qos != mqtt::QoS::AtMostOnce;
    const cluster::Ticket ticket = open(answered ? from : nullptr, publish);
    const mqtt::MessageView& message = publish.message;
    const bool sent = from == nullptr ? loop_.port->publish_to_owner(ticket, message, false)
                                      : loop_.port->publish_in_order(
                                            parts_.order.sequencer_for(*from, message.topic),
                                            ticket, message, false);
    if (!sent) {
        close(ticket);
        return {PublishVerdict::Kind::Busy, {}};
    }
    loop_.note_passed_on(message.qos);
    Waiting& waiting = *find(ticket);
    if (from != nullptr) count_in_order(waiting, *from, {true, message.retain}, message.topic);
    waiting.awaited = 1;
    // Other messages need not hold their topic: ConnectionOrder::in_turn keeps their order.
    if (message.retain || from == nullptr) {
        waiting.held = true;
        waiting.topic = message.topic;
        ++held_[waiting.topic];
    }
    return {answered ? PublishVerdict::Kind::Pending : PublishVerdict::Kind::Done, {}};
}

void LocalPublisher::release_topic(const std::string& topic) {
    const auto held = held_.find(topic);
    ASSERT(held != held_.end(), "a held topic is in the table");
    if (--held->second == 0) held_.erase(held);
}

}  // namespace quorate::broker
