#include "broker/tenants/usage_sums.h"

#include <algorithm>
#include <cmath>

namespace quorate::broker {
namespace {

constexpr uint64_t kOfferedClientsMax = 50'000;
constexpr std::size_t kGoneTenantsMax = 1024;

mqtt::TenantQuotas amounts_stored(const cluster::StoredUsage& stored) {
    return {.sessions = static_cast<uint64_t>(stored.sessions),
            .retained = static_cast<uint64_t>(stored.retained),
            .retained_bytes = static_cast<uint64_t>(stored.retained_bytes),
            .queued_bytes = static_cast<uint64_t>(stored.queued_bytes)};
}

void add_totals(const UsageTotals& part, UsageTotals& sum) {
    for (const mqtt::TenantQuota& each : mqtt::kTenantQuotas)
        sum.amounts.*each.field += part.amounts.*each.field;
    sum.publish_rate += part.publish_rate;
    sum.waits = sum.waits || part.waits;
    sum.published += part.published;
    sum.refused += part.refused;
}

}  // namespace

std::vector<cluster::TenantTotal> UsageSums::read(std::chrono::duration<double> passed) {
    // The table comes last, so that it has every change that has put a name into the list.
    std::set<std::string> names = std::exchange(again_, {});
    for (std::string& name : table_.take_changed())
        names.insert(std::move(name));
    tenants_ = table_.tenants();
    std::vector<cluster::TenantTotal> totals;
    for (const std::string& name : names) {
        const Tenant* const tenant = tenants_ != nullptr ? tenants_->find(name) : nullptr;
        cluster::TenantTotal& total = totals.emplace_back(mqtt::tenant_holder(name));
        if (tenant == nullptr) {
            drop_tenant(name);
            continue;
        }
        read_tenant(tenant->record, *table_.of(name), passed.count());
        total.limit = tenant->record.quotas.queued_bytes;
        total.held = static_cast<uint64_t>(own_.at(name).reading.held.queued_bytes);
    }
    return totals;
}

void UsageSums::read_tenant(const mqtt::TenantRecord& tenant, TenantUsage& usage, double seconds) {
    const auto known = own_.find(tenant.name);
    const Own none;
    const Own& before = known != own_.end() ? known->second : none;
    const TenantUsage::Reading now = usage.read();
    UsagePart::Entry entry{{.amounts = amounts_stored(now.led),
                            .waits = now.waits != before.reading.waits,
                            .published = now.published,
                            .refused = now.refused}};
    entry.use.amounts.connections = now.connections;
    if (now.published > before.reading.published)
        entry.use.publish_rate =
            static_cast<double>(now.published - before.reading.published) / seconds;
    const uint64_t most = tenant.quotas.connections;
    if (most != 0 && std::max(usage.totals().amounts.connections, now.connections) >= most) {
        if (offered_clients_ - before.entry.clients.size() + now.connections <=
            kOfferedClientsMax) {
            entry.clients = usage.clients();
        } else {
            again_.insert(tenant.name);
        }
    }
    gone_.erase(tenant.name);
    due_.insert(tenant.name);
    // A rate falls without any event.
    if (entry.use.publish_rate > 0 || entry.use.waits) again_.insert(tenant.name);
    const int64_t taken = std::max<int64_t>(now.retained - before.reading.retained, 0);
    const int64_t taken_bytes =
        std::max<int64_t>(now.retained_bytes - before.reading.retained_bytes, 0);
    if (taken > 0 || taken_bytes > 0) again_.insert(tenant.name);
    offer(tenant.name, now, std::move(entry));
    Own& own = own_.at(tenant.name);
    own.retained.taken_lately = taken;
    own.retained_bytes.taken_lately = taken_bytes;
}

void UsageSums::drop_tenant(const std::string& name) {
    if (!table_.forget(name)) again_.insert(name);
    if (!own_.contains(name)) return;
    offer(name, {}, {});
    gone_.insert(name);
    if (gone_.size() < kGoneTenantsMax) return;
    const std::lock_guard lock(mutex_);
    for (const std::string& each : std::exchange(gone_, {}))
        by_version_.erase({own_.extract(each).mapped().version, each});
    oldest_version_ = version_;
}

void UsageSums::offer(const std::string& name, const TenantUsage::Reading& reading,
                      UsagePart::Entry entry) {
    const std::lock_guard lock(mutex_);
    Own& own = own_[name];
    own.reading = reading;
    if (own.entry == entry) return;
    offered_clients_ += entry.clients.size() - own.entry.clients.size();
    own.entry = std::move(entry);
    by_version_.erase({own.version, name});
    own.version = ++version_;
    by_version_.emplace(own.version, name);
}

UsagePart UsageSums::part(uint64_t since) const {
    const std::lock_guard lock(mutex_);
    UsagePart out{version_, since >= oldest_version_ && since <= version_};
    for (auto at = by_version_.lower_bound({out.changes_only ? since + 1 : 0, {}});
         at != by_version_.end(); ++at) {
        const UsagePart::Entry& entry = own_.at(at->second).entry;
        if (out.changes_only || entry != UsagePart::Entry()) out.tenants.emplace(at->second, entry);
    }
    return out;
}

uint64_t UsageSums::version_of(NodeId node) const {
    const auto found = others_.find(node);
    return found != others_.end() ? found->second.version : 0;
}

void UsageSums::take(NodeId node, UsagePart part) {
    UsagePart& known = others_[node];
    known.version = part.version;
    if (!part.changes_only) {
        for (const auto& [name, entry] : known.tenants)
            part.tenants.try_emplace(name);
    }
    for (auto& [name, entry] : part.tenants) {
        const auto at = known.tenants.try_emplace(name).first;
        if (at->second != entry) due_.insert(name);
        at->second = std::move(entry);
        if (at->second == UsagePart::Entry()) known.tenants.erase(at);
    }
}

void UsageSums::forget_all_but(std::span<const NodeId> nodes) {
    for (auto at = others_.begin(); at != others_.end();) {
        const bool stays = std::ranges::contains(nodes, at->first);
        if (!stays) take(at->first, {});
        at = stays ? std::next(at) : others_.erase(at);
    }
}

std::size_t UsageSums::settle(bool complete) {
    // Every tenant has been read once, so `own_` has them all.
    if (std::exchange(complete_, complete) != complete) {
        for (const auto& [name, own] : own_)
            due_.insert(name);
    }
    const std::set<std::string> names = std::exchange(due_, {});
    for (const std::string& name : names) {
        const Tenant* const tenant = tenants_ != nullptr ? tenants_->find(name) : nullptr;
        if (tenant != nullptr && own_.contains(name)) settle_tenant(tenant->record);
    }
    return names.size();
}

void UsageSums::settle_tenant(const mqtt::TenantRecord& tenant) {
    Own& own = own_.at(tenant.name);
    UsageTotals total;
    TenantUsage::Elsewhere elsewhere;
    std::vector<RateDemand> demands;
    for (const auto& [node, part] : others_) {
        const auto found = part.tenants.find(tenant.name);
        if (found == part.tenants.end()) continue;
        const auto& [use, clients] = found->second;
        add_totals(use, total);
        elsewhere.clients.insert(elsewhere.clients.end(), clients.begin(), clients.end());
        demands.push_back({use.publish_rate, use.waits});
    }
    std::ranges::sort(elsewhere.clients);
    elsewhere.connections = total.amounts.connections;
    add_totals(own.entry.use, total);
    // The leaders' sum misses or doubles a shard whose leader has just changed.
    const mqtt::TenantQuotas held = amounts_stored(own.reading.held);
    for (const mqtt::TenantQuota& each : mqtt::kTenantQuotas) {
        uint64_t& amount = total.amounts.*each.field;
        if (each.field != &mqtt::TenantQuotas::connections)
            amount = std::max(held.*each.field, complete_ ? 0 : amount);
    }
    total.amounts.publish_rate = static_cast<uint64_t>(std::llround(total.publish_rate));
    total.published_here = own.reading.published;
    total.refused_here = own.reading.refused;
    elsewhere.sessions = total.amounts.sessions - held.sessions;
    elsewhere.retained =
        own.retained.settle(static_cast<int64_t>(total.amounts.retained) - own.reading.retained);
    elsewhere.retained_bytes = own.retained_bytes.settle(
        static_cast<int64_t>(total.amounts.retained_bytes) - own.reading.retained_bytes);
    if (tenant.quotas.publish_rate != 0)
        elsewhere.rate_share = rate_share(tenant.quotas.publish_rate, demands);
    const std::shared_ptr<TenantUsage> usage = table_.of(tenant.name);
    // Whether its clients are offered depends on the sum.
    if (usage->totals().amounts.connections != total.amounts.connections &&
        tenant.quotas.connections != 0)
        again_.insert(tenant.name);
    usage->settle(std::move(elsewhere), total);
}

}  // namespace quorate::broker
