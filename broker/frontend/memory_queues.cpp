#include "broker/frontend/memory_queues.h"

#include <algorithm>
#include <utility>

#include "broker/frontend/loop_context.h"
#include "broker/mqtt/subscriber_flow.h"
#include "broker/queues/queue_rules.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kTicksPerLook = 10;
constexpr std::memory_order kAnyOrder = std::memory_order_relaxed;
// However small the budget for queues is set, outputs keep this.
constexpr uint64_t kOutputBudgetMin = uint64_t{32} << 20U;

// Brings this loop's part of the sum up to date.
uint64_t report(std::atomic<uint64_t>& sum, uint64_t now, uint64_t& reported) {
    if (now != reported) sum.fetch_add(now - std::exchange(reported, now), kAnyOrder);
    return sum.load(kAnyOrder);
}

uint64_t output_budget(const ChannelLimits& limits) {
    return std::clamp(limits.queue_memory_bytes, kOutputBudgetMin, UINT64_MAX / 4);
}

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

std::optional<cluster::QueueLimits> MemoryQueues::apply_rules(Client& client) {
    const QueueRules* rules = loop_.options.queue_rules.get();
    const auto limits = rules != nullptr ? rules->resolve(client.principal()) : std::nullopt;
    if (!limits) return std::nullopt;
    client.channel().set_queue_limits(
        {limits->messages_max, limits->bytes_max, memory_policy(limits->policy)});
    return loop_.port->has(cluster::Feature::FlowControl) ? limits : std::nullopt;
}

void MemoryQueues::dropped(const Client& client, DropCause cause, uint64_t count) {
    std::string_view reason;
    if (cause == DropCause::Expired) reason = "expired";
    if (cause == DropCause::Denied) reason = "denied";
    if (cause == DropCause::NotConnected) reason = "session_ended";
    if (!reason.empty()) return loop_.log_limit(discard_event(client.client_id(), reason, count));
    loop_.log_limit({{"messages_dropped", "messages dropped: a subscriber limit was reached"},
                     client.client_id(),
                     option_behind(cause),
                     count});
}

void MemoryQueues::backlog(Client& client, DropCause cause) {
    pacer_.backlogged(client, LoopTime(0));
    if (!client.channel().flow()->pacer.pacing()) return;
    loop_.log_limit({{"publishers_paced", "publishers are paced: the subscriber is slow"},
                     client.client_id(),
                     option_behind(cause)});
}

void MemoryQueues::evicted(const Client& client, DropCause cause, uint64_t lost) {
    loop_.metrics.add<Metric::Evictions>();
    loop_.log_limit(
        {{"slow_subscriber_disconnected", "slow subscriber disconnected: its queue is full"},
         client.client_id(),
         option_behind(cause),
         std::max<uint64_t>(lost, 1)});
    evicted_.push_back(client.key());
}

void MemoryQueues::disconnect_evicted() {
    for (const ClientKey& each : std::exchange(evicted_, {})) {
        Client* client = loop_.find(each);
        if (client == nullptr) continue;
        client->channel().disconnect(mqtt::ReasonCode::QuotaExceeded,
                                     "the session's queue is full");
        loop_.after_event(*client);
    }
}

void MemoryQueues::end_turn() {
    if (!evicted_.empty()) disconnect_evicted();
    report_usage();
}

void MemoryQueues::report_usage() {
    ChannelContext& context = loop_.channels;
    const uint64_t queued = report(node_.queued, context.queue_memory(), reported_queued_);
    const uint64_t payloads =
        report(node_.payloads, context.output_payload_bytes(), reported_payloads_);
    const uint64_t bursts = report(node_.bursts, context.counters.burst_bytes, reported_bursts_);
    report(node_.messages, context.counters.queued_messages, reported_messages_);
    const uint64_t budget = context.limits.queue_memory_bytes;
    context.queue_pressure = queued >= budget / 2;
    const uint64_t for_bursts = budget - budget / 4;
    const uint64_t elsewhere = bursts - reported_bursts_ + payloads - reported_payloads_ +
                               node_.history_pages.load(kAnyOrder);
    context.burst_bytes_max = for_bursts - std::min(for_bursts, queued + elsewhere);
}

uint64_t MemoryQueues::report_copied(uint64_t bytes) {
    // In whole steps, or every turn of every loop would write the sum.
    constexpr uint64_t kStep = uint64_t{1} << 20U;
    const uint64_t bursts = loop_.channels.counters.burst_bytes;
    const uint64_t own = (bytes - std::min(bytes, bursts)) / kStep * kStep;
    const uint64_t elsewhere = report(node_.copied, own, reported_copied_) - own;
    const uint64_t budget = output_budget(loop_.channels.limits);
    return budget - std::min(budget, elsewhere) + bursts;
}

uint64_t MemoryQueues::payload_room() const {
    const uint64_t budget = 2 * output_budget(loop_.channels.limits);
    const uint64_t used =
        node_.payloads.load(kAnyOrder) - reported_payloads_ + loop_.channels.output_payload_bytes();
    return budget - std::min(budget, used);
}

void MemoryQueues::tick() {
    const ChannelContext& context = loop_.channels;
    pressed_ticks_ = context.queue_pressure ? pressed_ticks_ + 1 : 0;
    // Without pressure it looks only for the metric.
    if (!context.queue_pressure && ++ticks_ % kTicksPerLook != 0) return;
    std::atomic<uint64_t>& published = node_.largest[loop_.port->loop().value()];
    std::vector<std::pair<uint64_t, uint32_t>> queues;  // bytes and slot
    uint64_t pacing = 0;
    const bool any = context.counters.queued_bytes > 0;
    for (uint32_t slot = 0; any && slot < loop_.clients.size(); ++slot) {
        Client* client = loop_.client(slot);
        if (client == nullptr || client->channel().queued_bytes() == 0) continue;
        if (client->channel().pace(loop_.now) != 0) ++pacing;
        if (context.queue_pressure) queues.emplace_back(client->channel().queued_bytes(), slot);
    }
    loop_.metrics.set<Metric::PacingQueues>(pacing);
    // The loops' values add up.
    if (loop_.port->loop() == LoopId(0))
        loop_.metrics.set<Metric::QueueBudgetLimit>(BudgetLabel::Memory,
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
        if (Client* client = loop_.client(queues.back().second))
            client->channel().evict(DropCause::Budget);
        queues.pop_back();
        end_turn();
    }
    published.store(queues.empty() ? 0 : queues.back().first, kAnyOrder);
}

}  // namespace quorate::broker
