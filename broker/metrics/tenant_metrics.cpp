#include "broker/metrics/tenant_metrics.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <vector>

#include "broker/metrics/families.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kTenantsWithSeries = 100;

struct RankedTenant {
    const mqtt::TenantRecord* record = nullptr;
    UsageTotals use{};
    double filled = 0;
};

void add_tenant_series(Families& out, const std::vector<RankedTenant>& shown) {
    out.begin("quorate_tenant_usage",
              "What a tenant uses in the whole cluster. Every node reports the same.");
    for (const RankedTenant& each : shown) {
        for (const mqtt::TenantQuota& quota : mqtt::kTenantQuotas) {
            out.add({{"tenant", each.record->name}, {"resource", quota.name}},
                    static_cast<double>(each.use.amounts.*quota.field));
        }
    }
    out.begin("quorate_tenant_quota", "The quotas that a tenant has.");
    for (const RankedTenant& each : shown) {
        for (const mqtt::TenantQuota& quota : mqtt::kTenantQuotas) {
            if (const uint64_t most = each.record->quotas.*quota.field; most != 0)
                out.add({{"tenant", each.record->name}, {"resource", quota.name}},
                        static_cast<double>(most));
        }
    }
    out.begin("quorate_tenant_published_total", "Messages of a tenant's clients on this node.");
    for (const RankedTenant& each : shown)
        out.add({{"tenant", each.record->name}}, static_cast<double>(each.use.published_here));
    out.begin("quorate_tenant_refused_total",
              "Connections and retained messages that this node has refused for a tenant's quota.");
    for (const RankedTenant& each : shown)
        out.add({{"tenant", each.record->name}}, static_cast<double>(each.use.refused_here));
}

}  // namespace

std::string tenant_metrics(const TenantReport& report) {
    if (report.tenants == nullptr || report.tenants->all().empty()) return {};
    std::vector<RankedTenant> ranked;
    ranked.reserve(report.tenants->all().size());
    for (const Tenant& tenant : report.tenants->all()) {
        const UsageTotals use = report.use_of(tenant.record.name);
        const mqtt::TenantQuotas& quotas = tenant.record.quotas;
        ranked.push_back({&tenant.record, use, use.filled(use.fullest(quotas), quotas)});
    }
    Families out;
    out.begin("quorate_tenants", "Tenants of the cluster.");
    out.add({}, static_cast<double>(ranked.size()));
    out.begin("quorate_tenants_at_quota", "Tenants that are at one of their quotas.");
    out.add({}, static_cast<double>(std::ranges::count(ranked, 1.0, &RankedTenant::filled)));
    std::ranges::stable_sort(ranked, std::greater<>(), [](const RankedTenant& each) {
        return std::tuple(each.filled, each.use.amounts.connections);
    });
    ranked.resize(std::min(ranked.size(), kTenantsWithSeries));
    add_tenant_series(out, ranked);
    return out.take();
}

}  // namespace quorate::broker
