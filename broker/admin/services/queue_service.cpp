#include "broker/admin/services/queue_service.h"

#include <quorate/v1/queues.grpc.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/queues/group_purge.h"
#include "broker/admin/queues/queue_removal.h"
#include "broker/admin/queues/queue_views.h"
#include "broker/admin/services/change_wait.h"
#include "broker/admin/services/shard_leaders.h"
#include "broker/admin/tenants/tenant_views.h"
#include "broker/inspect/requests.h"
#include "broker/tenants/tenant_table.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using cluster::QueueRecord;

constexpr auto kQueues = cluster::RecordKind::User;

grpc::Status queue_conflict(const std::string& text) {
    return {grpc::StatusCode::FAILED_PRECONDITION, text};
}

// The caller must not take it for a change that did not happen.
grpc::Status queue_pending(const QueueRecord& record) {
    return {
        grpc::StatusCode::DEADLINE_EXCEEDED,
        fmt::format("the change of queue {} is stored, but its shard has not finished it yet; see "
                    "`quoratectl queue declared`",
                    record.name)};
}

class QueueService final : public v1::Queues::Service {
  public:
    using Context = grpc::ServerContext;
    using Named = v1::DeclaredQueueRequest;
    using Put = v1::DeclaredQueuePutRequest;
    using Reply = v1::DeclaredQueueReply;

    explicit QueueService(const AdminTarget& target) : target_(target) {}

    grpc::Status DeclaredQueueList(Context*, const v1::DeclaredQueueListRequest* request,
                                   v1::DeclaredQueueListReply* reply) override {
        const cluster::BrokerRecords records = target_.definitions.records();
        const auto table = records.users->queues();
        const std::string& tenant = request->tenant();
        const uint32_t limit = request->limit();
        std::vector<QueueRecord> page;
        for (const QueueRecord& each : tenant.empty()
                                           ? table->all().from(request->after())
                                           : table->of_tenant(tenant, request->after())) {
            if (each.name == request->after()) continue;
            if (limit != 0 && page.size() == limit) {
                reply->set_next(page.back().name);
                break;
            }
            page.push_back(each);
        }
        if (page.empty()) return grpc::Status::OK;
        // Naming the queues to every shard pays only for a part of them.
        const bool whole = page.size() == table->all().size();
        const QueueSurvey survey(target_, std::span(page).first(whole ? 0 : page.size()),
                                 QueueSurvey::Shards::All);
        for (const QueueRecord& each : page)
            describe(survey, records, each, *reply->add_queues());
        *reply->mutable_missing() = survey.missing();
        return grpc::Status::OK;
    }
    grpc::Status DeclaredQueueShow(Context*, const Named* request, Reply* reply) override {
        return with_queue(target_.definitions.records(), *request, *reply,
                          [](const auto&, const auto&) { return grpc::Status::OK; });
    }
    grpc::Status DeclaredQueueCreate(Context* context, const Put* request, Reply* reply) override {
        return put(*context, *request, *reply, true);
    }
    grpc::Status DeclaredQueueUpdate(Context* context, const Put* request, Reply* reply) override {
        return put(*context, *request, *reply, false);
    }
    grpc::Status DeclaredQueueDelete(Context* context, const Named* request,
                                     Reply* reply) override {
        AdminChange& audited = AdminCall::of(*context).change;
        std::optional<QueueRecord> removed;
        const grpc::Status written =
            target_.definitions.write(request->dry_run(), [&](cluster::ChangeList& list) {
                reply->Clear();
                list.require(kQueues, key_of(*request), if_revision_of(*request));
                return remove(*request, list, *reply, audited, removed);
            });
        if (!written.ok() || request->dry_run()) return written;
        return finish_queue_removal(target_, *context, {&*removed, 1}, request->delete_data());
    }
    grpc::Status DeclaredQueueRedrive(Context* context, const Named* request,
                                      Reply* reply) override {
        return repair(*context, *request, *reply, QueueRepair::Redrive);
    }
    grpc::Status DeclaredQueuePurgeDead(Context* context, const Named* request,
                                        Reply* reply) override {
        return repair(*context, *request, *reply, QueueRepair::PurgeDead);
    }
    grpc::Status DeclaredQueuePurge(Context* context, const Named* request, Reply* reply) override {
        return repair(*context, *request, *reply, QueueRepair::PurgeJobs);
    }

    grpc::Status DelayedList(Context*, const v1::WaitingRequest* request,
                             v1::WaitingReply* reply) override {
        return walk_waiting(&v1::WaitingQuestion::mutable_delayed, *request, *reply);
    }
    grpc::Status CommandList(Context*, const v1::WaitingRequest* request,
                             v1::WaitingReply* reply) override {
        return walk_waiting(&v1::WaitingQuestion::mutable_commands, *request, *reply);
    }
    grpc::Status DelayedCancel(Context* context, const v1::WaitingRequest* request,
                               v1::WaitingReply* reply) override {
        AdminChange& audited = AdminCall::of(*context).change;
        const bool one = !request->id().empty();
        if (one == !request->topic().empty() || (one && !request->tenant().empty()))
            return {grpc::StatusCode::INVALID_ARGUMENT,
                    "expected either the ID of a delayed message, or a topic filter"};
        const grpc::Status status =
            walk_waiting(&v1::WaitingQuestion::mutable_cancel, *request, *reply);
        audited.after = fmt::format("{} cancelled", reply->cancelled());
        return status.ok() && one && reply->cancelled() == 0
                   ? not_found("delayed message", request->id())
                   : status;
    }
    grpc::Status CommandCancel(Context* context, const v1::WaitingRequest* request,
                               v1::WaitingReply* reply) override {
        const auto id = WaitingId::parse(request->id());
        if (!id || !request->topic().empty() || !request->tenant().empty())
            return {grpc::StatusCode::INVALID_ARGUMENT,
                    "expected only an ID from the first column of `quoratectl command list`"};
        if (id->shard.value() >= target_.layout.shards || id->key.due != ClusterTime())
            return not_found("command", request->id());
        if (!target_.membership.has(cluster::Feature::KeptMessages))
            return queue_conflict(
                "cancelling a command requires feature level 18; finish the upgrade first");
        v1::WaitingQuestion question;
        *question.mutable_cancel_command() = *request;
        const auto part = Leaders(target_).ask<requests::HandleWaiting>(id->shard, question,
                                                                        Repeat::OnlyIfNotDone);
        if (!part.ok()) return status_of(part.error());
        if (part->sent())
            return queue_conflict(fmt::format(
                "command {} cannot be cancelled, because its device may have it already",
                request->id()));
        *reply = part->page();
        AdminCall::of(*context).change.after = fmt::format("{} cancelled", reply->cancelled());
        return reply->cancelled() == 0 ? not_found("command", request->id()) : grpc::Status::OK;
    }

  private:
    static uint64_t backlog_of(const Reply& reply) {
        return reply.queue().queued() + reply.queue().retrying();
    }

    static std::string name_of(const auto& request) {
        return stored_queue_name(request.name(), request.tenant());
    }

    static std::string key_of(const auto& request) {
        return std::string(cluster::kQueueKeyPrefix) + name_of(request);
    }

    static void describe(const QueueSurvey& survey, const cluster::BrokerRecords& records,
                         const QueueRecord& record, v1::DeclaredQueue& out) {
        survey.describe(record, out);
        out.set_revision(records.revision_of(kQueues, record.key()));
    }

    template <typename Act>
    grpc::Status with_queue(const cluster::BrokerRecords& records, const Named& request,
                            Reply& reply, const Act& act) const {
        const auto record = stored_queue(*records.users, name_of(request));
        if (!record) return not_found("queue", request.name());
        const QueueSurvey survey(target_, {&*record, 1}, QueueSurvey::Shards::All);
        describe(survey, records, *record, *reply.mutable_queue());
        *reply.mutable_missing() = survey.missing();
        return act(*record, survey);
    }

    grpc::Status remove(const Named& request, cluster::ChangeList& list, Reply& reply,
                        AdminChange& audited, std::optional<QueueRecord>& removed) const {
        const auto undefine = [&](const QueueRecord& record, const QueueSurvey& survey) {
            audited = {fmt::format("{}; {} queued, {} dead", audited_queue(record),
                                   backlog_of(reply), reply.queue().dead_letters()),
                       "none"};
            list.put(kQueues, record.key(), "");
            removed = record;
            return request.delete_data() ? grpc::Status::OK : survey.check_empty(record);
        };
        if (list.read().users->contains(key_of(request)) || !request.delete_data())
            return with_queue(list.read(), request, reply, undefine);
        // A restore, or a deletion that was cut off, can leave messages without a definition.
        const QueueSurvey survey(target_, {}, QueueSurvey::Shards::All);
        removed = survey.undefined(name_of(request));
        if (!removed) return not_found("queue", request.name());
        survey.describe(*removed, *reply.mutable_queue());
        audited = {fmt::format("no definition; {} queued", backlog_of(reply)), "none"};
        return grpc::Status::OK;
    }

    // Until its shards obey `record`, which then fills `described`.
    grpc::Status await_shards(const Context& context, const QueueRecord& record,
                              v1::DeclaredQueue& described) const {
        for (ChangeWait wait(context);;) {
            QueueSurvey(target_, {&record, 1}, QueueSurvey::Shards::Homes)
                .describe(record, described);
            if (described.ready()) return grpc::Status::OK;
            if (!wait.pause()) return queue_pending(record);
        }
    }

    grpc::Status put(const Context& context, const Put& request, Reply& reply, bool creates) const {
        cluster::NewRevisions revisions;
        QueueRecord wanted;
        const auto plan = [&](cluster::ChangeList& list) {
            reply.Clear();
            list.require(kQueues, key_of(request), if_revision_of(request));
            grpc::Status valid =
                define(request, creates, list, reply, AdminCall::of(context).change);
            if (valid.ok())
                wanted = QueueRecord::parse(key_of(request), list.changes().back().text)
                             .value_or(wanted);
            return valid;
        };
        grpc::Status status = target_.definitions.write(request.dry_run(), plan, &revisions);
        if (!status.ok()) return status;
        reply.set_created(creates && !request.dry_run());
        if (!request.dry_run()) status = await_shards(context, wanted, *reply.mutable_queue());
        reply.mutable_queue()->set_revision(revisions[wanted.key()]);
        return status;
    }

    grpc::Status define(const Put& request, bool creates, cluster::ChangeList& list, Reply& reply,
                        AdminChange& audited) const {
        const auto& records = list.read().users;
        const auto stored = stored_queue(*records, name_of(request));
        if (!creates && !stored) return not_found("queue", request.name());
        if (creates && stored)
            return queue_conflict(fmt::format(
                "queue {} exists; `quoratectl queue set` changes its settings", request.name()));
        const auto tenant = stored_tenant(*records, request.tenant());
        const Result<QueueRecord> wanted =
            wanted_queue(target_, request, tenant ? &*tenant : nullptr, stored);
        if (!wanted.ok()) return status_of(wanted.error());
        if (!stored || stored->settings.cross_tenant != wanted->settings.cross_tenant) {
            const auto tenants = records->tenants();
            if (std::string text = reach_warning(*wanted, tenants.get()); !text.empty())
                reply.add_warnings(std::move(text));
        }
        const QueueSurvey survey(target_, {&*wanted, 1}, QueueSurvey::Shards::Homes);
        if (!stored || !stored->emqx) {
            if (grpc::Status taken = survey.check_aliases(*wanted); !taken.ok()) return taken;
        }
        if (const uint32_t lossy = survey.group(wanted->group()).qos0_members(); lossy > 0)
            reply.add_warnings(
                fmt::format("the group has {} members with QoS 0, which get no more messages "
                            "until they subscribe with QoS 1 or 2",
                            lossy));
        if (const uint32_t count = wanted->settings.limits.messages_max;
            stored && stored->settings.limits.messages_max != count &&
            !request.settings().has_max_messages())
            reply.add_warnings(fmt::format(
                "max_messages rises from its default to {}, so that max_bytes is the limit",
                count));
        survey.describe(*wanted, *reply.mutable_queue());
        audited = {audited_queue(stored), audited_queue(*wanted)};
        list.put(kQueues, wanted->key(), wanted->text());
        return grpc::Status::OK;
    }

    grpc::Status repair(const Context& context, const Named& request, Reply& reply,
                        QueueRepair how) const {
        const auto take = [&](const QueueRecord& record, const QueueSurvey& survey) {
            grpc::Status status =
                repair_queue(target_, context, how, record, survey, request, reply);
            AdminCall::of(context).change.after = fmt::format(
                "{} {}", reply.taken(), how == QueueRepair::PurgeJobs ? "jobs" : "dead letters");
            return status;
        };
        const grpc::Status held = target_.definitions.require(
            request.dry_run(), kQueues, key_of(request), if_revision_of(request));
        return held.ok() ? with_queue(target_.definitions.records(), request, reply, take) : held;
    }

    // Makes the filter one of stored topics, and says where the walk begins.
    grpc::Status prepare(v1::WaitingRequest& asked, ShardWalk& walk) const {
        const std::string place = asked.id().empty() ? asked.after() : asked.id();
        const std::optional<WaitingId> parsed =
            place.empty() ? WaitingId() : WaitingId::parse(place);
        if (!parsed ||
            !walk.resume({parsed->shard}, parsed->key == cluster::DelayedKey() ? "" : place))
            return {grpc::StatusCode::INVALID_ARGUMENT, "expected an ID or a cursor from the list"};

        if (!asked.topic().empty() && !mqtt::valid_topic_filter(asked.topic()))
            return {grpc::StatusCode::INVALID_ARGUMENT, "expected a topic filter"};
        const auto tenant = stored_tenant(*target_.definitions.users(), asked.tenant());
        if (!tenant && !asked.tenant().empty()) return not_found("tenant", asked.tenant());
        if (tenant && !asked.topic().empty())
            asked.set_topic(
                mqtt::Mount::of_tenant(tenant->name, tenant->prefix).topic(asked.topic()));
        return grpc::Status::OK;
    }

    grpc::Status walk_waiting(v1::WaitingRequest* (v1::WaitingQuestion::*about)(),
                              const v1::WaitingRequest& request, v1::WaitingReply& reply) const {
        constexpr uint32_t kListedMax = 500;
        constexpr std::size_t kReplyBytes = 1U << 20U;
        v1::WaitingQuestion waiting;
        v1::WaitingRequest& asked = *(waiting.*about)() = request;
        ShardWalk walk(target_.layout.shards,
                       request.limit() == 0 ? kListedMax : std::min(request.limit(), kListedMax));
        if (grpc::Status bad = prepare(asked, walk); !bad.ok()) return bad;
        const bool cancels = waiting.has_cancel();
        if (!cancels) asked.clear_id();

        const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(10);
        const auto listed = [](const v1::WaitingPart& part) { return part.page().messages_size(); };
        Leaders leaders(target_);
        while (walk.goes_on() && std::chrono::steady_clock::now() <= until &&
               reply.ByteSizeLong() <= kReplyBytes) {
            asked.set_after(walk.after());
            asked.set_limit(cancels ? UINT32_MAX : walk.room());
            auto part = cancels ? leaders.ask<requests::HandleWaiting>(walk.part().shard, waiting,
                                                                       Repeat::OnlyIfNotDone)
                                : leaders.page<requests::HandleWaiting>(walk, waiting, listed);
            if (!part.ok()) {
                if (cancels) return status_of(part.error());
                walk.part().name_missing(part.error().message, *reply.mutable_missing());
                part = v1::WaitingPart();
            }
            reply.mutable_messages()->MergeFrom(part->page().messages());
            reply.set_cancelled(reply.cancelled() + part->page().cancelled());
            if (!asked.id().empty()) return grpc::Status::OK;
            walk.advance(part->page().next(), listed(*part));
        }
        if (!walk.ended())
            reply.set_next(walk.after().empty() ? WaitingId{walk.part().shard}.text()
                                                : walk.after());
        return grpc::Status::OK;
    }

    const AdminTarget& target_;
};

}  // namespace

AdminService make_queue_service(const AdminTarget& target) {
    return make_admin_service<v1::Queues, QueueService>(target);
}

}  // namespace quorate::broker
