#include "broker/admin/services/apply_service.h"

#include <algorithm>

#include <quorate/v1/apply.grpc.pb.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/apply/queue_stage.h"
#include "broker/admin/apply/stage_builder.h"
#include "broker/admin/apply/switch_call.h"
#include "broker/admin/apply/tenant_stage.h"
#include "broker/admin/queues/queue_removal.h"
#include "broker/admin/rules_write.h"
#include "broker/admin/services/user_calls.h"

namespace quorate::broker {
namespace {

bool is_owner_name(std::string_view name) {
    constexpr std::size_t kOwnerBytesMax = 128;
    return name.size() <= kOwnerBytesMax &&
           std::ranges::all_of(name, [](char each) { return each > ' ' && each <= '~'; });
}

class ApplyService final : public v1::Apply::Service {
  public:
    ApplyService(const AdminTarget& target, const Log& log) : target_(target), log_(log) {}

    grpc::Status ApplyBegin(grpc::ServerContext*, const v1::ApplyBeginRequest* request,
                            v1::ApplyReply* reply) override {
        v1::Stage& stage = *reply->mutable_stage();
        *stage.mutable_options() = *request;
        if (grpc::Status refused = check_options(stage); !refused.ok()) return refused;
        begin_stage(target_.definitions.records().staging->switched(), stage);
        StageBuilder builder(target_, *reply);
        for (const std::string& name : request->prunes()) {
            const std::optional<cluster::RecordKind> kind = kind_named(name);
            if (!kind)
                return {grpc::StatusCode::INVALID_ARGUMENT,
                        "expected tenant, queue, user, acl or connector in `prunes`"};
            builder.forget_removed(*kind);
        }
        return builder.send();
    }

    grpc::Status ApplyStage(grpc::ServerContext* context, const v1::ApplyStageRequest* request,
                            v1::ApplyReply* reply) override {
        if (grpc::Status refused = check_stage(request->stage()); !refused.ok()) return refused;
        *reply->mutable_stage() = request->stage();
        StageBuilder builder(target_, *reply);
        grpc::Status status = add_users(request->users(), builder, *reply);
        if (status.ok()) status = add_lists(request->lists(), builder, *reply);
        if (status.ok())
            status = stage_tenants(target_, *request, builder, *reply,
                                   [context] { return !context->IsCancelled(); });
        if (status.ok()) status = stage_queues(target_, *request, builder);
        // After the comparison, which another switch would have made wrong.
        if (status.ok() &&
            target_.definitions.records().staging->switched() != request->stage().base())
            status = stage_overtaken();
        return status.ok() ? builder.send() : status;
    }

    grpc::Status ApplySwitch(grpc::ServerContext* context, const v1::ApplySwitchRequest* request,
                             v1::ApplyReply* reply) override {
        const v1::ApplyBeginRequest& options = request->stage().options();
        AdminChange& audited = AdminCall::of(*context).change;
        if (grpc::Status refused = check_stage(request->stage()); !refused.ok()) return refused;
        const auto before = target_.definitions.users()->queues();
        grpc::Status switched =
            SwitchCall({target_, log_, *context}, *request, *reply).run(audited);
        if (!switched.ok() || options.dry_run()) return switched;
        using cluster::QueueRecord;
        std::vector<QueueRecord> pruned;
        target_.definitions.users()->queues()->all().changes_since(
            before->all(), [&pruned](const QueueRecord* was, const QueueRecord* is) {
                if (is == nullptr) pruned.push_back(*was);
            });
        return finish_queue_removal(target_, *context, pruned, request->delete_data());
    }

  private:
    [[nodiscard]] static grpc::Status check_options(const v1::Stage& stage) {
        if (is_owner_name(stage.options().owner())) return grpc::Status::OK;
        return {grpc::StatusCode::INVALID_ARGUMENT,
                "invalid owner: use at most 128 ASCII characters, without spaces"};
    }

    [[nodiscard]] grpc::Status check_stage(const v1::Stage& stage) const {
        if (stage.id() != 0) return check_options(stage);
        return {grpc::StatusCode::INVALID_ARGUMENT, "expected the `stage` of the last reply"};
    }

    [[nodiscard]] grpc::Status add_users(const v1::UserImportRequest& request,
                                         StageBuilder& builder, v1::ApplyReply& reply) const {
        v1::Stage& stage = *reply.mutable_stage();
        for (const auto& [name, revision] :
             IfRevisions(request.if_revisions().begin(), request.if_revisions().end()))
            builder.require(cluster::RecordKind::User, name, revision);
        if (request.lines().empty() && request.remove().empty()) return grpc::Status::OK;
        if (!target_.definitions.has_cluster_users())
            return {grpc::StatusCode::FAILED_PRECONDITION,
                    "cluster users are disabled on this node; see auth.cluster_users"};
        UserBatch batch{{}, request.file().substr(0, 512), true, stage.users_created(), true};
        grpc::Status valid = read_orders(request, batch);
        if (valid.ok()) valid = change_status(target_.definitions.change_users(batch));
        if (!valid.ok()) return valid;
        for (const std::string& line :
             opened_by_users(target_, *target_.definitions.users(), batch.orders))
            reply.add_opens(line);
        for (const UserOrder& order : batch.orders) {
            if (order.text && !order.before && !order.replaces_tombstone)
                stage.set_users_created(stage.users_created() + 1);
            builder.add({cluster::RecordKind::User, order.name, order.before.value_or(""),
                         order.text.value_or("")});
        }
        return grpc::Status::OK;
    }

    [[nodiscard]] grpc::Status add_lists(const v1::AclApplyRequest& request, StageBuilder& builder,
                                         v1::ApplyReply& reply) const {
        for (const auto& [name, revision] :
             IfRevisions(request.if_revisions().begin(), request.if_revisions().end()))
            builder.require(cluster::RecordKind::Rules, name, revision);
        if (request.put().empty() && request.remove().empty()) return grpc::Status::OK;
        cluster::MetaRules stored = target_.definitions.rules();
        RulesChanges changes;
        for (const std::string& name : request.remove()) {
            builder.add({cluster::RecordKind::Rules, name, stored[name], ""});
            changes[name] = "";
        }
        // In order, so that a repeated request makes the same part.
        for (const auto& [name, text] :
             cluster::MetaRules(request.put().begin(), request.put().end())) {
            const Result<CheckedRules> checked = target_.access.check_rules(name, text);
            if (!checked.ok()) return status_of(checked.error());
            if (checked->text.empty())
                return change_status("ACL", name, cluster::MetaCode::Invalid);
            builder.add({cluster::RecordKind::Rules, name, stored[name], checked->text, false,
                         named_tenants(*checked, v1::AclContext::default_instance())});
            if (checked->text != stored[name]) changes[name] = checked->text;
        }
        if (changes.empty()) return grpc::Status::OK;
        for (const std::string& line : target_.access.opened_by_lists(changes, false))
            reply.add_opens(line);
        return grpc::Status::OK;
    }

    const AdminTarget& target_;
    const Log log_;
};

}  // namespace

AdminService make_apply_service(const AdminTarget& target, const Log& log) {
    return make_admin_service<v1::Apply, ApplyService>(target, log);
}

}  // namespace quorate::broker
