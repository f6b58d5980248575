#include "broker/frontend/memory_queues.h"

#include <algorithm>
#include <utility>

#include "broker/frontend/client.h"
#include "broker/frontend/front_end.h"
#include "broker/mqtt/subscriber_flow.h"
#include "broker/queues/queue_rules.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kTicksPerLook = 10;
constexpr std::memory_order kAnyOrder = std::memory_order_relaxed;

std::string_view option_behind(DropCause cause) {
    switch (cause) {
        case DropCause::QueueMessages:
            return "mqtt.max_queued_messages";
        case DropCause::QueueBytes:
            return "mqtt.max_queued_bytes";
        case DropCause::Output:
            return "limits.output_buffer and limits.output_burst";
        case DropCause::Budget:
            return "limits.queue_memory_bytes";
        case DropCause::TooLarge:
        case DropCause::Expired:
        case DropCause::NotConnected:
        case DropCause::Denied:
            break;
    }
    return "the client's Maximum Packet Size";
}

QueueFull memory_policy(cluster::QueuePolicy policy) {
    switch (policy) {
        case cluster::QueuePolicy::DropOldest:
            return QueueFull::DropOldest;
        case cluster::QueuePolicy::DropNewest:
            return QueueFull::DropNewest;
        case cluster::QueuePolicy::Reject:
            return QueueFull::Reject;
        case cluster::QueuePolicy::Pace:
            break;
    }
    return QueueFull::Pace;
}

}  // namespace

std::optional<cluster::QueueLimits> MemoryQueues::apply_rules(Client& client,
                                                              const QueueRules* rules) {
    const auto limits = rules != nullptr ? rules->resolve(client.principal()) : std::nullopt;
    if (!limits) return std::nullopt;
    client.channel().set_queue_limits(
        {limits->messages_max, limits->bytes_max, memory_policy(limits->policy)});
    return front_end_.port().has(cluster::Feature::FlowControl) ? limits : std::nullopt;
}

void MemoryQueues::dropped(const Client& client, DropCause cause, uint64_t count) {
    front_end_.log_limit({"messages dropped: a limit of the subscriber was reached",
                          client.client_id(), option_behind(cause), count});
}

void MemoryQueues::backlog(Client& client, DropCause cause) {
    front_end_.pacer().backlogged(client, LoopTime(0));
    if (!client.channel().flow()->pacer.pacing()) return;
    front_end_.log_limit(
        {"publishers are paced: the subscriber is slow", client.client_id(), option_behind(cause)});
}

void MemoryQueues::evicted(const Client& client, DropCause cause, uint64_t lost) {
    metrics_.add<Metric::Evictions>();
    front_end_.log_limit({"slow subscriber disconnected: its queue is full", client.client_id(),
                          option_behind(cause), std::max<uint64_t>(lost, 1)});
    evicted_.push_back({client.slot(), client.generation()});
}

void MemoryQueues::disconnect_evicted() {
    for (const Evicted& each : std::exchange(evicted_, {})) {
        Client* client = front_end_.client(each.slot);
        if (client == nullptr || client->generation() != each.generation) continue;
        client->channel().disconnect(mqtt::ReasonCode::QuotaExceeded,
                                     "the queue of the session is full");
        front_end_.after_event(*client);
    }
}

void MemoryQueues::end_turn() {
    if (!evicted_.empty()) disconnect_evicted();
    report_usage();
}

void MemoryQueues::report_usage() {
    ChannelContext& context = front_end_.channel_context();
    const auto report = [](std::atomic<uint64_t>& sum, uint64_t now, uint64_t& reported) {
        if (now != reported) sum.fetch_add(now - std::exchange(reported, now), kAnyOrder);
        return sum.load(kAnyOrder);
    };
    const uint64_t queued = report(node_.queued, context.counters.queued_bytes, reported_queued_);
    const uint64_t bursts = report(node_.bursts, context.counters.burst_bytes, reported_bursts_);
    const uint64_t budget = context.limits.queue_memory_bytes;
    context.queue_pressure = queued >= budget / 2;
    const uint64_t for_bursts = budget - budget / 4;
    context.burst_bytes_max = for_bursts - std::min(for_bursts, queued + bursts - reported_bursts_);
}

void MemoryQueues::tick() {
    const ChannelContext& context = front_end_.channel_context();
    pressed_ticks_ = context.queue_pressure ? pressed_ticks_ + 1 : 0;
    // Without pressure it looks only for the metric.
    if (!context.queue_pressure && ++ticks_ % kTicksPerLook != 0) return;
    std::atomic<uint64_t>& published = node_.largest[front_end_.port().loop().value()];
    std::vector<std::pair<uint64_t, uint32_t>> queues;  // bytes and slot
    uint64_t pacing = 0;
    const bool any = context.counters.queued_bytes > 0;
    for (uint32_t slot = 0; any && slot < front_end_.slots(); ++slot) {
        Client* client = front_end_.client(slot);
        if (client == nullptr || client->channel().queued_bytes() == 0) continue;
        if (client->channel().pace(front_end_.now()) != 0) ++pacing;
        if (context.queue_pressure) queues.emplace_back(client->channel().queued_bytes(), slot);
    }
    metrics_.set<Metric::PacingQueues>(pacing);
    // The loops' values add up.
    if (front_end_.port().loop() == LoopId(0))
        metrics_.set<Metric::QueueBudgetLimit>(BudgetLabel::Memory,
                                               context.limits.queue_memory_bytes);

    uint64_t elsewhere = 0;
    for (const std::atomic<uint64_t>& each : node_.largest) {
        if (&each != &published) elsewhere = std::max(elsewhere, each.load(kAnyOrder));
    }
    std::ranges::sort(queues);
    // By the third tick under pressure the other loops have said how large their queues are.
    const bool informed = pressed_ticks_ > 2;
    // Queues of about the same size count as equal, or many of them would go one a tick.
    while (informed && !queues.empty() && queues.back().first >= elsewhere - elsewhere / 4 &&
           node_.queued.load(kAnyOrder) > context.limits.queue_memory_bytes) {
        if (Client* client = front_end_.client(queues.back().second))
            client->channel().evict(DropCause::Budget);
        queues.pop_back();
        end_turn();
    }
    published.store(queues.empty() ? 0 : queues.back().first, kAnyOrder);
}

}  // namespace quorate::broker
