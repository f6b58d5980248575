#include "broker/admin/apply/queue_stage.h"

#include <algorithm>

#include <grpcpp/support/status.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/queues/queue_views.h"
#include "broker/admin/tenants/tenant_views.h"

namespace quorate::broker {
namespace {

// The same apply may create it.
std::optional<mqtt::TenantRecord> tenant_of_queue(const cluster::UserTable& records,
                                                  const v1::ApplyStageRequest& request,
                                                  const std::string& name) {
    const auto listed =
        std::ranges::find(request.queue_tenants(), name, &v1::TenantPutRequest::name);
    if (listed == request.queue_tenants().end()) return stored_tenant(records, name);
    const Result<mqtt::TenantRecord> wanted = wanted_tenant(*listed);
    return wanted.ok() ? std::optional(*wanted) : std::nullopt;
}

}  // namespace

grpc::Status stage_queues(const AdminTarget& target, const v1::ApplyStageRequest& request,
                          StageBuilder& builder) {
    const auto records = target.definitions.users();
    std::vector<cluster::QueueRecord> aliased;
    std::vector<cluster::QueueRecord> pruned;
    for (const v1::DeclaredQueuePutRequest& each : request.queues()) {
        const auto tenant = tenant_of_queue(*records, request, each.tenant());
        Result<cluster::QueueRecord> wanted =
            wanted_queue(target, each, tenant ? &*tenant : nullptr, std::nullopt);
        if (!wanted.ok()) return status_of(wanted.error());
        const auto stored = stored_queue(*records, wanted->name);
        builder.require(cluster::RecordKind::User, wanted->key(), if_revision_of(each));
        // A file without `full` does not take back a choice that a command has made.
        if (stored && stored->settings.chosen) wanted->settings.chosen = true;
        // Nor does a file without `cross_tenant` take the tenants from a queue of an older level.
        if (stored && stored->settings.cross_tenant == cluster::CrossTenant::Unmarked &&
            !each.settings().has_cross_tenant())
            wanted->settings.cross_tenant = cluster::CrossTenant::Unmarked;
        if (wanted->emqx && !(stored && stored->emqx)) aliased.push_back(*wanted);
        builder.add({cluster::RecordKind::User, wanted->key(), stored ? stored->text() : "",
                     wanted->text()});
    }
    for (const v1::DeclaredQueueRequest& each : request.remove_queues()) {
        const std::string name = stored_queue_name(each.name(), each.tenant());
        builder.require(cluster::RecordKind::User, std::string(cluster::kQueueKeyPrefix) + name,
                        if_revision_of(each));
        const auto stored = stored_queue(*records, name);
        if (!stored) continue;
        if (!request.delete_data()) pruned.push_back(*stored);
        builder.add({cluster::RecordKind::User, stored->key(), stored->text(), ""});
    }
    if (aliased.empty() && pruned.empty()) return grpc::Status::OK;
    std::vector<cluster::QueueRecord> asked = aliased;
    asked.insert(asked.end(), pruned.begin(), pruned.end());
    const QueueSurvey survey(target, asked, QueueSurvey::Shards::All);
    for (const cluster::QueueRecord& each : aliased) {
        if (grpc::Status taken = survey.check_aliases(each); !taken.ok()) return taken;
    }
    for (const cluster::QueueRecord& each : pruned) {
        if (grpc::Status held = survey.check_empty(each); !held.ok()) return held;
    }
    return grpc::Status::OK;
}

}  // namespace quorate::broker
