#include "broker/inspect/usage_exchange.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "broker/admin/tenants/tenant_views.h"
#include "broker/inspect/requests.h"
#include "broker/inspect/tenant_census.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kUsageAnswerWithin{1'000};
// The main thread comes about once a second, and also whenever the cluster's records change.
constexpr std::chrono::milliseconds kUsageRoundPause{700};
constexpr int kUsagePausePerWork = 20;
constexpr uint64_t kOfferedClientsMax = 50'000;

}  // namespace

struct UsageExchange::Share {
    std::shared_ptr<TenantUsage> usage;
    TenantUsage::Reading reading;  // from before the census
    mqtt::TenantQuotas held;
    UsageTotals use;  // of the shards that are led here
};

struct UsageExchange::Others {
    UsageTotals use;
    std::vector<uint64_t> clients;
    std::vector<RateDemand> demands;
};

UsageExchange::UsageExchange(cluster::Cluster& cluster, UsageTable& table, NodeDoor door)
    : cluster_(cluster), table_(table), nodes_(std::move(door), kUsageAnswerWithin) {}

void UsageExchange::supervise() {
    if (busy_ || Clock::now() < next_round_) return;
    if (!table_.has_tenants() && report()->tenants == nullptr) return;
    busy_ = true;
    const bool taken = thread_.submit([this] {
        run_round(Round::WithOthers);
        busy_ = false;
    });
    if (!taken) busy_ = false;
}

v1::TenantUsagePart UsageExchange::part() const {
    const std::lock_guard lock(mutex_);
    return part_;
}

std::shared_ptr<const TenantReport> UsageExchange::report() const {
    const std::lock_guard lock(mutex_);
    return report_;
}

void UsageExchange::run_round(Round round) {
    next_round_ = Clock::now() + kUsageRoundPause;
    auto report = std::make_shared<TenantReport>();
    report->tenants = table_.tenants();
    std::map<uint64_t, uint64_t> totals;
    std::map<uint64_t, uint64_t> held;
    if (report->tenants != nullptr) {
        const std::vector all(report->tenants->all().begin(), report->tenants->all().end());
        std::vector<Share> shares(all.size());
        read_usages(*report->tenants, shares);
        const std::optional<TenantCensus> census = take_census(cluster_, report->tenants);
        if (!census) return;
        next_round_ = std::max(next_round_, read_at_ + kUsagePausePerWork * census->work);
        for (std::size_t at = 0; at < all.size(); ++at) {
            Share& share = shares[at];
            share.held = census->held[at];
            share.usage->set_delayed_bytes(census->delayed_bytes[at]);
            share.use.amounts = census->led[at];
            share.use.amounts.connections = share.reading.connections;
            const uint64_t most = all[at].record.quotas.queued_bytes;
            if (most == 0) continue;
            totals[share.usage->holder()] = most;
            held[share.usage->holder()] = share.held.queued_bytes;
        }
        offer(*report->tenants, shares);
        std::vector<Others> others(all.size());
        if (round == Round::WithOthers) ask_others(*report, others);
        for (std::size_t at = 0; at < all.size(); ++at) {
            report->uses.push_back(
                settle(all[at], shares[at], std::move(others[at]), census->complete));
        }
    }
    // Trimming cannot be undone, so it never goes by a quota that has been changed meanwhile.
    if (table_.tenants() == report->tenants) cluster_.set_tenant_totals(std::move(totals), held);
    const std::lock_guard lock(mutex_);
    if (report->tenants == nullptr) part_.Clear();
    report_ = std::move(report);
}

void UsageExchange::read_usages(const TenantTable& tenants, std::vector<Share>& shares) {
    const Clock::time_point now = Clock::now();
    const std::chrono::duration<double> passed = now - std::exchange(read_at_, now);
    const auto earlier = std::exchange(readings_, {});
    for (const Tenant& tenant : tenants.all()) {
        Share& share = shares[tenants.index_of(tenant)];
        share.usage = table_.of(tenant.record.name);
        share.reading = share.usage->read();
        readings_.emplace_hint(readings_.end(), tenant.record.name, share.reading);
        share.use.published = share.reading.published;
        share.use.refused = share.reading.refused;
        const auto before = earlier.find(tenant.record.name);
        if (before == earlier.end() || before->second.published > share.reading.published) continue;
        share.use.publish_rate =
            static_cast<double>(share.reading.published - before->second.published) /
            passed.count();
        share.use.waits = share.reading.waits != before->second.waits;
    }
}

void UsageExchange::offer(const TenantTable& tenants, const std::vector<Share>& shares) {
    const std::shared_ptr<const TenantReport> last = report();
    v1::TenantUsagePart part;
    uint64_t clients = 0;
    for (const Tenant& tenant : tenants.all()) {
        const Share& share = shares[tenants.index_of(tenant)];
        const UsageTotals& use = share.use;
        if (use.amounts == mqtt::TenantQuotas() && use.published + use.refused == 0) continue;
        v1::TenantUsagePart::Entry& entry = *part.add_tenants();
        entry.set_name(tenant.record.name);
        describe_usage(use, *entry.mutable_usage());
        entry.set_waits(use.waits);
        const uint64_t most = tenant.record.quotas.connections;
        const uint64_t here = use.amounts.connections;
        if (most == 0 || clients + here > kOfferedClientsMax ||
            std::max(last->use_of(tenant.record.name).amounts.connections, here) < most)
            continue;
        for (const uint64_t client : share.usage->clients())
            entry.add_clients(client);
        clients += here;
    }
    const std::lock_guard lock(mutex_);
    part_ = std::move(part);
}

void UsageExchange::ask_others(TenantReport& report, std::vector<Others>& others) const {
    std::vector<NodeId> nodes = nodes_.running();
    std::erase(nodes, node_of(cluster_.incarnation()));
    const auto answers = nodes_.ask<requests::ReportTenantUsage>(nodes, {});
    for (const auto& [node, why] : answers.missing)
        report.missing_nodes.push_back(node.value());
    for (const auto& [node, part] : answers.parts) {
        for (const v1::TenantUsagePart::Entry& entry : part.tenants()) {
            const Tenant* const tenant = report.tenants->find(entry.name());
            if (tenant == nullptr) continue;
            Others& sum = others[report.tenants->index_of(*tenant)];
            add_usage(entry.usage(), sum.use);
            sum.use.waits = sum.use.waits || entry.waits();
            sum.clients.insert(sum.clients.end(), entry.clients().begin(), entry.clients().end());
            sum.demands.push_back({entry.usage().publish_rate(), entry.waits()});
        }
    }
}

UsageTotals UsageExchange::settle(const Tenant& tenant, const Share& own, Others others,
                                  bool complete) {
    UsageTotals total = others.use;
    // The leaders' sum misses or doubles a shard whose leader has just changed.
    for (const mqtt::TenantQuota& each : mqtt::kTenantQuotas) {
        uint64_t& amount = total.amounts.*each.field;
        amount += own.use.amounts.*each.field;
        if (each.field == &mqtt::TenantQuotas::connections) continue;
        amount = std::max(own.held.*each.field, complete ? 0 : amount);
    }
    total.publish_rate += own.use.publish_rate;
    total.amounts.publish_rate = static_cast<uint64_t>(std::llround(total.publish_rate));
    total.waits = total.waits || own.use.waits;
    total.published_here = own.use.published;
    total.published += own.use.published;
    total.refused_here = own.use.refused;
    total.refused += own.use.refused;
    std::ranges::sort(others.clients);
    const uint64_t rate = tenant.record.quotas.publish_rate;
    own.usage->settle(
        {.connections = others.use.amounts.connections,
         .clients = std::move(others.clients),
         .sessions = total.amounts.sessions - own.held.sessions,
         .retained = static_cast<int64_t>(total.amounts.retained) - own.reading.retained,
         .retained_bytes =
             static_cast<int64_t>(total.amounts.retained_bytes) - own.reading.retained_bytes,
         .rate_share = rate != 0 ? rate_share(rate, others.demands) : 1});
    return total;
}

}  // namespace quorate::broker
