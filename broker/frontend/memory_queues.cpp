#include "broker/frontend/memory_queues.h"

#include <algorithm>
#include <utility>

#include "broker/frontend/loop_context.h"
#include "broker/mqtt/subscriber_flow.h"
#include "broker/queues/queue_rules.h"
#include "proto/mqtt/publisher.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kTicksPerLook = 10;
constexpr std::memory_order kAnyOrder = std::memory_order_relaxed;
// Outputs keep this budget however small limits.queue_memory_bytes is.
constexpr uint64_t kOutputBudgetMin = uint64_t{32} << 20U;

// Updates this loop's share of a node-wide sum from `reported` to `now`, and returns the sum.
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
    auto limits = rules != nullptr ? rules->resolve(client.principal()) : std::nullopt;
    if (!limits) return std::nullopt;
    client.channel().set_queue_limits(
        {limits->messages_max, limits->bytes_max, memory_policy(limits->policy)});
    return limits;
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

void MemoryQueues::refused(const Client& client, DropCause cause) {
    loop_.note_refused(cause == DropCause::Budget ? RefusalReason::QueueBudget
                                                  : RefusalReason::QueueFull);
    loop_.log_limit({{"messages_refused", "messages refused: a queue limit was reached"},
                     client.client_id(),
                     option_behind(cause)});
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
         evicting_for_.empty() ? option_behind(cause) : evicting_for_,
         std::max<uint64_t>(lost, 1)});
    // This call comes from inside the channel, so the client is disconnected later, in end_turn().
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
    // The bytes are rounded down to whole steps. Otherwise every iteration of every loop would
    // write to the shared sum.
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

void MemoryQueues::send(const RuleHold& hold, bool release) {
    constexpr uint64_t kUnwatchedToken = (uint64_t{1} << cluster::kAckDelayShift) - 1;
    const auto& [client, shard, publisher] = hold;
    const uint64_t queue =
        hash64(as_text(std::as_bytes(std::span(&client, 1))),
               loop_.port->incarnation().value() * cluster::kLoopsMax + loop_.port->loop().value());
    // A full lane is harmless: a hold is sent again later, and without a release the hold expires.
    (void)loop_.port->command(shard, kUnwatchedToken, cluster::HoldRule{publisher, queue, release});
}

void MemoryQueues::hold_rule(const Client& client, ShardId rule_shard, uint64_t publisher) {
    if (rule_shard.value() >= loop_.port->layout().shards) return;
    const auto [hold, is_new] = holds_.try_emplace({client.key(), rule_shard, publisher});
    // Outputs that still arrive after kRepeatAfter show that the rule's leader lacks the hold.
    if (!is_new && loop_.now - hold->second < cluster::HoldRule::kRepeatAfter) return;
    hold->second = loop_.now;
    send(hold->first, false);
}

void MemoryQueues::renew_holds() {
    for (auto at = holds_.begin(); at != holds_.end();) {
        const Client* client = loop_.find(std::get<ClientKey>(at->first));
        const bool release = client == nullptr || !client->channel().crowded();
        if (release || loop_.now - at->second >= cluster::HoldRule::kRenewAfter) {
            at->second = loop_.now;
            send(at->first, release);
        }
        at = release ? holds_.erase(at) : std::next(at);
    }
}

void MemoryQueues::evict(uint32_t slot, std::string_view option) {
    evicting_for_ = option;
    if (Client* client = loop_.client(slot)) client->channel().evict(DropCause::Budget);
    evicting_for_ = {};
    end_turn();
}

void MemoryQueues::tick() {
    renew_holds();
    const ChannelContext& context = loop_.channels;
    pressed_ticks_ = context.queue_pressure ? pressed_ticks_ + 1 : 0;
    // Without pressure the scan serves only the metrics and the quotas, so once a second is enough.
    if (!context.queue_pressure && ++ticks_ % kTicksPerLook != 0) return;
    QueueRanking users(node_.users, loop_.port->loop().value());
    QueueRanking accounts(node_.accounts, loop_.port->loop().value());
    QueueRanking tenants(node_.tenants, loop_.port->loop().value());
    uint64_t pacing = 0;
    const bool any = context.counters.queued_bytes > 0;
    for (uint32_t slot = 0; any && slot < loop_.clients.size(); ++slot) {
        Client* client = loop_.client(slot);
        if (client == nullptr || client->channel().queued_bytes() == 0) continue;
        if (client->channel().pace(loop_.now) != 0) ++pacing;
        const uint64_t bytes = client->channel().queued_bytes();
        const uint32_t user = mqtt::publishing_user(client->publisher());
        uint64_t holder = user != 0 ? user : client->publisher();
        if (const TenantUsage* const tenant = client->tenant_usage()) {
            holder = tenant->holder();
            if (const uint64_t most = tenant->queued_bytes_max(); most != 0)
                tenants.add(holder, slot, bytes, most);
        }
        if (context.queue_pressure) users.add(holder, slot, client->channel().queued_memory());
        const auto [rule, account] = client->quota();
        if (rule != nullptr && rule->limits.total_bytes != 0)
            accounts.add(account, slot, bytes, rule->limits.total_bytes);
    }
    loop_.metrics.set<Metric::PacingQueues>(pacing);
    // The metric is summed over all loops, so only one loop reports the node's limit.
    if (loop_.port->loop() == LoopId(0))
        loop_.metrics.set<Metric::QueueBudgetLimit>(BudgetLabel::Memory,
                                                    context.limits.queue_memory_bytes);

    for (const uint32_t slot : accounts.take_above_limits())
        evict(slot, "max_total_queued_bytes in mqtt.queue_rules");
    for (const uint32_t slot : tenants.take_above_limits())
        evict(slot, "max_queued_bytes of the tenant");
    // Loops rank their users only under pressure. Eviction waits for the third such tick, by which
    // the other loops have reported their queues.
    const bool informed = pressed_ticks_ > 2;
    while (informed && node_.queued.load(kAnyOrder) > context.limits.queue_memory_bytes) {
        const auto slot = users.take_largest();
        if (!slot) break;
        evict(*slot, {});
    }
    users.report();
    accounts.report();
    tenants.report();
}

}  // namespace quorate::broker
