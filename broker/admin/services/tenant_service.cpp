#include "broker/admin/services/tenant_service.h"

#include <algorithm>

#include <quorate/v1/tenants.grpc.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/services/change_wait.h"
#include "broker/admin/tenants/tenant_admission.h"
#include "broker/admin/tenants/tenant_leftovers.h"
#include "broker/admin/tenants/tenant_sweep.h"
#include "broker/admin/tenants/tenant_views.h"
#include "proto/base/ascii.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kTenantsListed = 1000;
constexpr uint32_t kTenantsListedMax = 10'000;
constexpr std::chrono::seconds kRemovalAwaited{8};

grpc::Status tenant_conflict(const std::string& text) {
    return {grpc::StatusCode::FAILED_PRECONDITION, text};
}

grpc::Status being_removed(const std::string& name) {
    return tenant_conflict(
        fmt::format("tenant {0} is being removed; see `quoratectl tenant show {0}`", name));
}

grpc::Status no_tombstone(const std::string& name) {
    return not_found("removed tenant", name);
}

void put_tenant(cluster::ChangeList& list, const mqtt::TenantRecord& tenant) {
    list.put(cluster::RecordKind::User, mqtt::tenant_key(tenant.name), mqtt::tenant_text(tenant));
}

TenantCaller tenant_caller(const grpc::ServerContext& context, bool dry_run) {
    return {dry_run, [&context] { return !context.IsCancelled(); }};
}

template <typename Reply>
void name_uncounted(const TenantReport& report, Reply& reply) {
    for (const uint32_t node : report.missing_nodes) {
        v1::MissingNode& missing = *reply.add_missing();
        missing.set_node(node);
        missing.set_why("it did not report what the tenants use");
    }
}

class TenantService final : public v1::Tenants::Service {
  public:
    explicit TenantService(const AdminTarget& target) : target_(target) {}

    grpc::Status TenantList(grpc::ServerContext*, const v1::TenantListRequest* request,
                            v1::TenantListReply* reply) override {
        const cluster::BrokerRecords records = target_.definitions.records();
        const auto tenants = records.users->tenants();
        if (tenants == nullptr) return grpc::Status::OK;
        const auto report = target_.data.tenant_report();
        const std::string wanted = lower_case(request->text());
        const uint32_t limit =
            request->limit() == 0 ? kTenantsListed : std::min(request->limit(), kTenantsListedMax);
        reply->set_total(static_cast<uint32_t>(tenants->all().size()));
        reply->set_removed(static_cast<uint32_t>(tenants->tombstones().size()));
        const auto& listed = request->removed() ? tenants->tombstones() : tenants->all();
        for (const Tenant& each : listed.after(request->after())) {
            const std::string& name = each.record.name;
            if (!lower_case(name).contains(wanted)) continue;
            if (std::cmp_equal(reply->tenants_size(), limit)) {
                reply->set_next(reply->tenants().rbegin()->name());
                break;
            }
            describe(records, each.record, *report, *reply->add_tenants());
        }
        name_uncounted(*report, *reply);
        return grpc::Status::OK;
    }

    grpc::Status TenantShow(grpc::ServerContext*, const v1::TenantShowRequest* request,
                            v1::TenantReply* reply) override {
        const cluster::BrokerRecords records = target_.definitions.records();
        const auto stored = request->removed() ? tombstone(*records.users, request->name())
                                               : stored_tenant(*records.users, request->name());
        if (!stored && request->removed()) return no_tombstone(request->name());
        if (!stored) return not_found("tenant", request->name());
        const auto report = target_.data.tenant_report();
        describe(records, *stored, *report, *reply->mutable_tenant());
        name_uncounted(*report, *reply);
        if (stored->active()) return grpc::Status::OK;
        const Result<TenantFindings> found = holdings_of(*stored, *reply);
        if (!found.ok()) reply->add_warnings(found.error().message);
        return grpc::Status::OK;
    }

    grpc::Status TenantCreate(grpc::ServerContext* context, const v1::TenantPutRequest* request,
                              v1::TenantReply* reply) override {
        AdminChange& audited = AdminCall::of(*context).change;
        grpc::Status status = write(*request, *reply, [&](cluster::ChangeList& list) {
            return create(*context, *request, list, *reply, audited);
        });
        reply->set_created(!request->dry_run());
        return status;
    }

    grpc::Status TenantUpdate(grpc::ServerContext* context, const v1::TenantPutRequest* request,
                              v1::TenantReply* reply) override {
        AdminChange& audited = AdminCall::of(*context).change;
        return write(*request, *reply, [&](cluster::ChangeList& list) {
            return update(*request, list, *reply, audited);
        });
    }

    grpc::Status TenantRemove(grpc::ServerContext* context, const v1::TenantRemoveRequest* request,
                              v1::TenantReply* reply) override {
        AdminChange& audited = AdminCall::of(*context).change;
        bool closes = false;
        const grpc::Status begun = write(*request, *reply, [&](cluster::ChangeList& list) {
            return remove(*request, list, *reply, audited, closes);
        });
        if (!begun.ok() || request->dry_run()) return begun;
        const cluster::BrokerRecords records = await_removal(*context, request->name());
        const auto left = stored_tenant(*records.users, request->name());
        if (left && left->active() && closes) return stays(*left);
        reply->clear_tenant();
        if (left) describe(records, *left, *target_.data.tenant_report(), *reply->mutable_tenant());
        return grpc::Status::OK;
    }

    grpc::Status TenantPurge(grpc::ServerContext* context,
                             const v1::TenantTombstoneRequest* request,
                             v1::TenantReply* reply) override {
        AdminChange& audited = AdminCall::of(*context).change;
        return purge(*context, *request, *reply, audited);
    }

    grpc::Status TenantForget(grpc::ServerContext* context,
                              const v1::TenantTombstoneRequest* request,
                              v1::TenantReply* /*reply*/) override {
        AdminChange& audited = AdminCall::of(*context).change;
        return target_.definitions.write(request->dry_run(), [&](cluster::ChangeList& list) {
            return forget(*context, *request, list, audited);
        });
    }

  private:
    [[nodiscard]] static std::optional<mqtt::TenantRecord> tombstone(
        const cluster::UserTable& records, const std::string& name) {
        const auto stored = tenant_or_tombstone(records, name);
        return stored && stored->removed ? stored : std::nullopt;
    }

    static void describe(const cluster::BrokerRecords& records, const mqtt::TenantRecord& record,
                         const TenantReport& report, v1::Tenant& out) {
        describe_tenant(record, report.use_of(record.name), out);
        const std::string key = mqtt::tenant_key(record.name);
        out.set_owner(owner_of(records, cluster::RecordKind::User, key));
        out.set_revision(records.revision_of(cluster::RecordKind::User, key));
    }

    Result<TenantFindings> holdings_of(const mqtt::TenantRecord& record,
                                       v1::TenantReply& reply) const {
        std::vector<std::string> warnings;
        Result<TenantFindings> found = survey_tenants(target_, {&record, 1}, warnings);
        reply.mutable_warnings()->Add(warnings.begin(), warnings.end());
        if (found.ok() && !found->empty()) *reply.mutable_holdings() = found->begin()->second;
        return found;
    }

    // `plan` describes the tenant in the reply, which then gets the new revision.
    grpc::Status write(const auto& request, v1::TenantReply& reply, const auto& plan) const {
        const std::string key = mqtt::tenant_key(request.name());
        cluster::NewRevisions revisions;
        grpc::Status status = target_.definitions.write(
            request.dry_run(),
            [&](cluster::ChangeList& list) {
                reply.Clear();
                list.require(cluster::RecordKind::User, key, if_revision_of(request));
                return plan(list);
            },
            &revisions);
        if (revisions.contains(key)) reply.mutable_tenant()->set_revision(revisions[key]);
        return status;
    }

    grpc::Status create(const grpc::ServerContext& context, const v1::TenantPutRequest& request,
                        cluster::ChangeList& list, v1::TenantReply& reply,
                        AdminChange& audited) const {
        mqtt::TenantRecord wanted;
        grpc::Status status = requested_tenant(target_, request, std::nullopt, wanted);
        if (!status.ok()) return status;
        if (const auto stored = stored_tenant(*list.read().users, wanted.name)) {
            if (!stored->active()) return being_removed(stored->name);
            return tenant_conflict(fmt::format(
                "tenant {} exists; `quoratectl tenant set` changes its quotas", stored->name));
        }
        TenantAdmission admitted;
        status = admit_tenants(target_, {&wanted, 1}, request.reuse(),
                               tenant_caller(context, request.dry_run()), admitted);
        if (!status.ok()) return status;
        reply.mutable_warnings()->Add(admitted.warnings.begin(), admitted.warnings.end());
        add_hint(wanted, reply);
        describe_tenant(wanted, {}, *reply.mutable_tenant());
        audited = {"none", audited_tenant(wanted)};
        for (const mqtt::TenantRecord& each : admitted.tombstones)
            list.put(cluster::RecordKind::User, mqtt::tenant_key(each.name), mqtt::kForgetTenant);
        put_tenant(list, wanted);
        return grpc::Status::OK;
    }

    void add_hint(const mqtt::TenantRecord& tenant, v1::TenantReply& reply) const {
        if (const std::string hint = missing_rule_hint(target_, tenant); !hint.empty())
            reply.add_warnings(hint);
    }

    grpc::Status update(const v1::TenantPutRequest& request, cluster::ChangeList& list,
                        v1::TenantReply& reply, AdminChange& audited) const {
        const auto stored = stored_tenant(*list.read().users, request.name());
        if (!stored) return not_found("tenant", request.name());
        if (!stored->active()) return being_removed(stored->name);
        mqtt::TenantRecord wanted;
        if (grpc::Status refused = requested_tenant(target_, request, stored, wanted);
            !refused.ok())
            return refused;
        const auto report = target_.data.tenant_report();
        describe(list.read(), wanted, *report, *reply.mutable_tenant());
        if (wanted.access != stored->access) add_hint(wanted, reply);
        const uint64_t most = wanted.quotas.queued_bytes;
        if (most != 0 && most < reply.tenant().usage().queued_bytes())
            reply.add_warnings(
                "its queues hold more than the new quota; they keep that, but cannot grow");
        audited = {audited_tenant(stored), audited_tenant(wanted)};
        put_tenant(list, wanted);
        return grpc::Status::OK;
    }

    grpc::Status remove(const v1::TenantRemoveRequest& request, cluster::ChangeList& list,
                        v1::TenantReply& reply, AdminChange& audited, bool& closes) const {
        const auto stored = stored_tenant(*list.read().users, request.name());
        if (!stored) return not_found("tenant", request.name());
        const Result<TenantFindings> found = holdings_of(*stored, reply);
        if (!request.delete_data() && !stored->removing) {
            if (!found.ok()) return status_of(found.error());
            if (grpc::Status refused = check_empty_tenants(*found); !refused.ok()) return refused;
        }
        if (!found.ok()) reply.add_warnings(found.error().message);
        if (reply.has_holdings())
            foresee_removal(target_, request.delete_data() || stored->removing,
                            *reply.mutable_holdings());
        const std::string held = holdings_text(reply.holdings());
        audited = {audited_tenant(stored) + (held.empty() ? "" : "; " + held), "none"};
        const auto leaving = leaving_tenant(target_, *stored, request.delete_data());
        if (!leaving.ok()) return status_of(leaving.error());
        if (*leaving != *stored) put_tenant(list, *leaving);
        closes = leaving->closing;
        describe(list.read(), *stored, *target_.data.tenant_report(), *reply.mutable_tenant());
        return grpc::Status::OK;
    }

    grpc::Status purge(const grpc::ServerContext& context,
                       const v1::TenantTombstoneRequest& request, v1::TenantReply& reply,
                       AdminChange& audited) const {
        const auto stored = tombstone(*target_.definitions.users(), request.name());
        if (!stored) return no_tombstone(request.name());
        using enum TenantSweep::Purpose;
        const Result<TenantFindings> found =
            sweep_tenants(target_, {request.dry_run() ? Search : Purge,
                                    {&*stored, 1},
                                    tenant_caller(context, request.dry_run()).go_on});
        if (!found.ok()) return status_of(found.error());
        if (found->empty()) return grpc::Status::OK;
        v1::TenantHoldings& deleted = *reply.mutable_holdings() = found->begin()->second;
        deleted.clear_users();
        deleted.clear_in_transit();
        deleted.clear_other_queues();
        deleted.clear_leftovers();
        const std::string held = holdings_text(deleted);
        audited = {fmt::format("{} messages in groups{}{}", deleted.group_messages(),
                               held.empty() ? "" : ", ", held),
                   "none"};
        return grpc::Status::OK;
    }

    grpc::Status forget(const grpc::ServerContext& context,
                        const v1::TenantTombstoneRequest& request, cluster::ChangeList& list,
                        AdminChange& audited) const {
        const auto stored = tombstone(*list.read().users, request.name());
        if (!stored) return no_tombstone(request.name());
        grpc::Status status =
            check_nothing_left(target_, {&*stored, 1}, tenant_caller(context, request.dry_run()));
        audited = {"a tombstone with the prefix " + stored->prefix, "none"};
        list.put(cluster::RecordKind::User, mqtt::tenant_key(stored->name), mqtt::kForgetTenant);
        return status;
    }

    // Returns the records as they are when the removal has ended, or the wait for it.
    [[nodiscard]] cluster::BrokerRecords await_removal(const grpc::ServerContext& context,
                                                       const std::string& name) const {
        const auto until = std::chrono::steady_clock::now() + kRemovalAwaited;
        for (ChangeWait wait(context);;) {
            cluster::BrokerRecords records = target_.definitions.records();
            const auto stored = stored_tenant(*records.users, name);
            if (!stored || stored->active() || std::chrono::steady_clock::now() >= until ||
                !wait.pause())
                return records;
        }
    }

    [[nodiscard]] static grpc::Status stays(const mqtt::TenantRecord& record) {
        return tenant_conflict(
            fmt::format("tenant {} came into use during its removal, and stays; removing it with "
                        "what it holds needs --delete-data",
                        record.name));
    }

    const AdminTarget& target_;
};

}  // namespace

AdminService make_tenant_service(const AdminTarget& target) {
    return make_admin_service<v1::Tenants, TenantService>(target);
}

}  // namespace quorate::broker
