#include "broker/admin/overview/tenant_problems.h"

#include <utility>

#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

#include "broker/admin/overview/problems.h"

namespace quorate::broker {

void add_near_quota_problem(const TenantReport& report, v1::OverviewReply& out) {
    constexpr double kNear = 0.8;  // as in the alert
    if (report.tenants == nullptr) return;
    std::size_t count = 0;
    double fullest = 0;
    std::string text;
    std::string_view name;
    for (const Tenant& tenant : report.tenants->all()) {
        const mqtt::TenantRecord& record = tenant.record;
        if (record.quotas == mqtt::TenantQuotas()) continue;
        const UsageTotals use = report.use_of(record.name);
        const mqtt::TenantQuota& quota = use.fullest(record.quotas);
        const double filled = use.filled(quota, record.quotas);
        if (filled < kNear || filled >= 1) continue;
        ++count;
        if (filled <= fullest) continue;
        fullest = filled;
        name = record.name;
        text = fmt::format("Tenant {} uses {:.0f}% of its quota {} of {}", name, 100 * filled,
                           quota.key, record.quotas.*quota.field);
    }
    if (count == 0) return;
    if (count > 1) text += fmt::format("; {} tenants are near a quota", count);
    describe_problem(ProblemKind::TenantQuotaNear, text + ".", name, *out.add_problems());
}

void TenantRefusals::record(std::chrono::seconds now, const TenantReport& report) {
    now_ = now;
    std::map<std::string, LastRise> before = std::exchange(refused_, {});
    if (report.tenants == nullptr) return;
    for (const Tenant& tenant : report.tenants->all()) {
        const std::string& name = tenant.record.name;
        if (const uint64_t total = report.use_of(name).refused_here; total > 0)
            refused_.emplace(name, before[name]).first->second.record(now, total);
    }
}

void TenantRefusals::add_problem(v1::OverviewPart& out) const {
    std::size_t count = 0;
    std::string_view first;
    for (const auto& [name, refusals] : refused_) {
        if (refusals.is_recent(now_) && ++count == 1) first = name;
    }
    if (count == 0) return;
    describe_problem(
        ProblemKind::TenantRefused,
        fmt::format("A quota has refused clients of tenant {}{} in the last {} minutes.", first,
                    count > 1 ? " and of " + count_text(count - 1, "other") : "",
                    RecentEvents::kWindow.count()),
        first, *out.add_problems());
}

}  // namespace quorate::broker
