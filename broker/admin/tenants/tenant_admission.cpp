#include "broker/admin/tenants/tenant_admission.h"

#include <algorithm>
#include <map>
#include <set>

#include <grpcpp/support/status.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/tenants/tenant_leftovers.h"
#include "broker/admin/tenants/tenant_views.h"
#include "cluster/meta/features.h"
#include "cluster/meta/queue_table.h"
#include "proto/mqtt/tenant_reach.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

grpc::Status not_admitted(const std::string& why) {
    return {grpc::StatusCode::FAILED_PRECONDITION, why};
}

// Empty: no two of them, and none of them and a stored one, overlap.
std::string overlap_text(const TenantTable& stored, std::span<const mqtt::TenantRecord> tenants) {
    std::vector<const mqtt::TenantRecord*> all;
    for (const mqtt::TenantRecord& each : tenants) {
        all.push_back(&each);
        const std::vector<const Tenant*> near = stored.overlapping(each.prefix);
        const auto live =
            std::ranges::find(near, false, [](auto* one) { return one->record.removed; });
        if (live == near.end()) continue;
        all = {&each, &(*live)->record};
        break;
    }
    std::ranges::sort(all, {}, &mqtt::TenantRecord::prefix);
    const auto pair = std::ranges::adjacent_find(all, [](const auto* one, const auto* next) {
        return next->prefix.starts_with(one->prefix);
    });
    if (pair == all.end()) return {};
    return fmt::format("the prefix {} of tenant {} overlaps {} of tenant {}", pair[1]->prefix,
                       pair[1]->name, pair[0]->prefix, pair[0]->name);
}

// They are sorted by name.
std::vector<mqtt::TenantRecord> tombstones_in_way(const TenantTable& stored,
                                                  std::span<const mqtt::TenantRecord> tenants) {
    std::map<std::string_view, const Tenant*> in_way;
    for (const mqtt::TenantRecord& each : tenants) {
        std::vector<const Tenant*> near = stored.overlapping(each.prefix);
        near.push_back(stored.named(each.name));
        for (const Tenant* const one : near) {
            if (one != nullptr && one->record.removed) in_way.emplace(one->name(), one);
        }
    }
    std::vector<mqtt::TenantRecord> found;
    found.reserve(in_way.size());
    for (const auto& [name, tombstone] : in_way)
        found.push_back(tombstone->record);
    return found;
}

grpc::Status check_names_unused(const AdminTarget& target,
                                std::span<const mqtt::TenantRecord> tenants,
                                const TenantCaller& caller) {
    const Result<TenantFindings> found =
        sweep_tenants(target, {TenantSweep::Purpose::Creation, tenants, caller.go_on});
    if (!found.ok()) return status_of(found.error());
    if (found->empty()) return grpc::Status::OK;
    const auto& [name, holdings] = *found->begin();
    return not_admitted(fmt::format(
        "the names of tenant {} are in use: {}; delete that, or choose another prefix or name",
        name, holdings_text(holdings)));
}

// A filter that begins with a wildcard is an operator's own, and matches tenants only by the way.
void warn_of_skipping_queues(const cluster::UserTable& records, const mqtt::TenantRecord& tenant,
                             const std::set<std::string>& later_queues,
                             std::vector<std::string>& warnings) {
    const auto queues = records.queues();
    for (const cluster::QueueRecord& each : queues->all()) {
        if (each.settings.cross_tenant != cluster::CrossTenant::NotAsked ||
            each.filter.find_first_of("+#") == 0 || later_queues.contains(each.name) ||
            !mqtt::reaches_tenant(each.filter, tenant.name, tenant.prefix))
            continue;
        warnings.push_back(fmt::format(
            "queue {0} matches topics of tenant {1}, but stores them only after `quoratectl queue "
            "set {0} --cross-tenant`",
            each.name, tenant.name));
        return;
    }
}

void warn_of_narrow_prefix(uint32_t hashed, std::span<const mqtt::TenantRecord> tenants,
                           std::vector<std::string>& warnings) {
    const auto narrow = std::ranges::find_if(tenants, [hashed](const mqtt::TenantRecord& each) {
        return hashed != 0 && mqtt::level_count(each.prefix) > hashed;
    });
    if (narrow == tenants.end()) return;
    warnings.push_back(fmt::format(
        "all topics of tenant {} lie in one shard, because cluster.topic_hash_levels is {} and "
        "the prefix {} fills those levels; a prefix with fewer levels spreads them",
        narrow->name, hashed, narrow->prefix));
}

}  // namespace

grpc::Status requested_tenant(const AdminTarget& target, const v1::TenantPutRequest& request,
                              const std::optional<mqtt::TenantRecord>& stored,
                              mqtt::TenantRecord& out) {
    const bool marks = target.membership.has(cluster::Feature::ClosedRights);
    if (request.has_open() && !marks)
        return not_admitted(
            fmt::format("tenant {} cannot be marked open or closed below feature level 18; finish "
                        "the upgrade of all nodes first",
                        request.name()));
    mqtt::TenantRecord fresh;
    if (marks) fresh.access = mqtt::TenantAccess::Closed;
    Result<mqtt::TenantRecord> wanted = wanted_tenant(request, stored.value_or(fresh));
    if (!wanted.ok()) return status_of(wanted.error());
    out = std::move(wanted).value();
    if (stored || !mqtt::has_placeholder(out.prefix)) return grpc::Status::OK;
    return {grpc::StatusCode::INVALID_ARGUMENT,
            fmt::format("the prefix {} of tenant {} has a placeholder, which would not be "
                        "replaced; write a fixed prefix, and separate clients with ACL rules",
                        out.prefix, out.name)};
}

grpc::Status admit_tenants(const AdminTarget& target, std::span<const mqtt::TenantRecord> tenants,
                           bool reuse, const TenantCaller& caller, TenantAdmission& out,
                           const std::set<std::string>& later_queues) {
    if (tenants.empty()) return grpc::Status::OK;
    const auto read = target.definitions.users()->tenants();
    const TenantTable none;
    const TenantTable& stored = read != nullptr ? *read : none;
    if (const std::string overlap = overlap_text(stored, tenants); !overlap.empty())
        return not_admitted(overlap);
    out.tombstones = tombstones_in_way(stored, tenants);
    if (!out.tombstones.empty() && !reuse)
        return not_admitted(fmt::format(
            "tenant {} was removed, and its name and its prefix {} are reserved; choose others, or "
            "add --reuse, which works once nothing of it is left",
            out.tombstones.front().name, out.tombstones.front().prefix));
    grpc::Status status = check_nothing_left(target, out.tombstones, caller);
    if (status.ok()) status = check_names_unused(target, tenants, caller);
    if (!status.ok()) return status;
    warn_of_narrow_prefix(target.layout.topic_hash_levels, tenants, out.warnings);
    warn_of_skipping_queues(*target.definitions.users(), tenants.front(), later_queues,
                            out.warnings);
    return status;
}

std::string missing_rule_hint(const AdminTarget& target, const mqtt::TenantRecord& tenant) {
    if (tenant.access != mqtt::TenantAccess::Closed) return {};
    const TenantRules rules = target.access.tenant_rules(tenant.name);
    if (!rules.apply || rules.allow) return {};
    return fmt::format(
        "an ACL applies and no rule allows anything in tenant {0}, so its clients can do nothing "
        "yet; add rules with `tenant: {0}`, or allow what no rule denies with `quoratectl tenant "
        "set {0} --open`",
        tenant.name);
}

}  // namespace quorate::broker
