#include "broker/admin/apply/tenant_stage.h"

#include <algorithm>
#include <vector>

#include <grpcpp/support/status.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/tenants/tenant_sweep.h"
#include "broker/admin/tenants/tenant_views.h"

namespace quorate::broker {
namespace {

grpc::Status prune_tenants(const AdminTarget& target, const v1::ApplyStageRequest& request,
                           StageBuilder& builder) {
    const auto records = target.users();
    std::vector<mqtt::TenantRecord> pruned;
    for (const std::string& name : request.remove_tenants()) {
        std::optional<mqtt::TenantRecord> record = stored_tenant(*records, name);
        if (!record || record->removing) continue;
        const auto leaving = leaving_tenant(target, *record, request.delete_data());
        if (!leaving.ok()) return status_of(leaving.error());
        builder.add({cluster::RecordKind::User, mqtt::tenant_key(name), mqtt::tenant_text(*record),
                     mqtt::tenant_text(*leaving), true});
        pruned.push_back(std::move(*record));
    }
    if (request.delete_data()) return grpc::Status::OK;
    std::ranges::sort(pruned, {}, &mqtt::TenantRecord::name);
    const Result<TenantFindings> found =
        sweep_tenants(target, {TenantSweep::Purpose::Removal, pruned});
    return found.ok() ? check_empty_tenants(*found) : status_of(found.error());
}

}  // namespace

grpc::Status stage_tenants(const AdminTarget& target, const v1::ApplyStageRequest& request,
                           StageBuilder& builder, v1::ApplyReply& reply) {
    const auto records = target.users();
    std::vector<mqtt::TenantRecord> fresh;
    for (const v1::TenantPutRequest& each : request.tenants()) {
        const Result<mqtt::TenantRecord> wanted = wanted_tenant(each);
        if (!wanted.ok()) return status_of(wanted.error());
        const std::optional<mqtt::TenantRecord> stored = stored_tenant(*records, wanted->name);
        if (stored && (!stored->active() || stored->prefix != wanted->prefix)) {
            return {grpc::StatusCode::FAILED_PRECONDITION,
                    !stored->active()
                        ? fmt::format("tenant {} is being removed", stored->name)
                        : fmt::format("the prefix of tenant {} cannot change; it is {}",
                                      stored->name, stored->prefix)};
        }
        builder.add({cluster::RecordKind::User, mqtt::tenant_key(wanted->name),
                     stored ? mqtt::tenant_text(*stored) : "", mqtt::tenant_text(*wanted)});
        if (!stored) fresh.push_back(*wanted);
    }
    std::ranges::sort(fresh, {}, &mqtt::TenantRecord::name);
    std::vector<std::string> warnings;
    const grpc::Status status = check_new_tenants(target, fresh, warnings);
    reply.mutable_warnings()->Add(warnings.begin(), warnings.end());
    return status.ok() ? prune_tenants(target, request, builder) : status;
}

}  // namespace quorate::broker
