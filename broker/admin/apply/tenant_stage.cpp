#include "broker/admin/apply/tenant_stage.h"

#include <algorithm>
#include <vector>

#include <grpcpp/support/status.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/tenants/tenant_admission.h"
#include "broker/admin/tenants/tenant_leftovers.h"
#include "broker/admin/tenants/tenant_views.h"

namespace quorate::broker {
namespace {

// A file may have thousands of tenants, so a warning speaks of the first and counts the others.
class TenantWarning {
  public:
    void add(const std::string& text) {
        if (!text.empty() && count_++ == 0) first_ = text;
    }
    void tell(v1::ApplyReply& reply) const {
        if (count_ == 0) return;
        reply.add_warnings(
            count_ == 1 ? first_ : fmt::format("{}. Likewise for {} more", first_, count_ - 1));
    }

  private:
    std::string first_;
    std::size_t count_ = 0;
};

grpc::Status prune_tenants(const AdminTarget& target, const v1::ApplyStageRequest& request,
                           StageBuilder& builder, v1::ApplyReply& reply) {
    const auto records = target.definitions.users();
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
    const bool deletes = request.delete_data();
    if (deletes && !request.stage().options().dry_run()) return grpc::Status::OK;
    std::ranges::sort(pruned, {}, &mqtt::TenantRecord::name);
    std::vector<std::string> warnings;
    Result<TenantFindings> found = survey_tenants(target, pruned, warnings);
    if (!found.ok()) return deletes ? grpc::Status::OK : status_of(found.error());
    reply.mutable_warnings()->Add(warnings.begin(), warnings.end());
    if (grpc::Status refused = check_empty_tenants(*found); !deletes && !refused.ok())
        return refused;
    TenantWarning stays;
    for (auto& [name, holdings] : *found) {
        foresee_removal(target, deletes, holdings);
        if (holdings.other_queues() > 0)
            stays.add(fmt::format("messages of tenant {} stay, guarded, in {}", name,
                                  leftovers_text(holdings)));
    }
    stays.tell(reply);
    return grpc::Status::OK;
}

// An entry is whole, so what it leaves out has its default. Only the mark is kept, since the
// upgrade sets that, and to close the tenant would lock its clients out.
std::optional<mqtt::TenantRecord> mark_of(const std::optional<mqtt::TenantRecord>& stored) {
    if (!stored) return std::nullopt;
    mqtt::TenantRecord kept;
    kept.access = stored->access;
    return kept;
}

// A tombstone that a new tenant replaces is forgotten first, so that the tenant's owner stays.
void stage_new_tenants(const cluster::UserTable& records,
                       const std::vector<mqtt::TenantRecord>& tenants,
                       const std::vector<mqtt::TenantRecord>& tombstones, StageBuilder& builder) {
    for (const mqtt::TenantRecord& each : tombstones) {
        builder.add({cluster::RecordKind::User, mqtt::tenant_key(each.name),
                     mqtt::tenant_text(each), mqtt::kForgetTenant, true});
    }
    for (const mqtt::TenantRecord& each : tenants) {
        const std::string key = mqtt::tenant_key(each.name);
        const std::string* const stored = records.find(key);
        builder.add({cluster::RecordKind::User, key,
                     stored != nullptr ? *stored : std::string_view(), mqtt::tenant_text(each)});
    }
}

}  // namespace

grpc::Status stage_tenants(const AdminTarget& target, const v1::ApplyStageRequest& request,
                           StageBuilder& builder, v1::ApplyReply& reply,
                           const std::function<bool()>& go_on) {
    const auto records = target.definitions.users();
    std::vector<mqtt::TenantRecord> fresh;
    TenantWarning left_open;
    for (const v1::TenantPutRequest& each : request.tenants()) {
        const std::optional<mqtt::TenantRecord> stored = stored_tenant(*records, each.name());
        mqtt::TenantRecord wanted;
        grpc::Status status = requested_tenant(target, each, mark_of(stored), wanted);
        if (!status.ok()) return status;
        builder.require(cluster::RecordKind::User, mqtt::tenant_key(wanted.name),
                        if_revision_of(each));
        if (!stored) {
            fresh.push_back(std::move(wanted));
            continue;
        }
        if (!stored->active())
            return {grpc::StatusCode::FAILED_PRECONDITION,
                    fmt::format("tenant {} is being removed", stored->name)};
        builder.add({cluster::RecordKind::User, mqtt::tenant_key(wanted.name),
                     mqtt::tenant_text(*stored), mqtt::tenant_text(wanted)});
        if (!each.has_open() && wanted.access == mqtt::TenantAccess::Open)
            left_open.add(fmt::format(
                "tenant {} stays open, although its entry does not say so; write `open: true` or "
                "`open: false`",
                wanted.name));
    }
    left_open.tell(reply);
    std::ranges::sort(fresh, {}, &mqtt::TenantRecord::name);
    TenantAdmission admitted;
    const grpc::Status status = admit_tenants(
        target, fresh, std::ranges::all_of(request.tenants(), &v1::TenantPutRequest::reuse),
        {request.stage().options().dry_run(), go_on}, admitted,
        {request.later_queues().begin(), request.later_queues().end()});
    if (!status.ok()) return status;
    reply.mutable_warnings()->Add(admitted.warnings.begin(), admitted.warnings.end());
    stage_new_tenants(*records, fresh, admitted.tombstones, builder);
    return prune_tenants(target, request, builder, reply);
}

}  // namespace quorate::broker
