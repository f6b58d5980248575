#include "broker/admin/queues/group_purge.h"

#include <set>

#include <grpcpp/support/status.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/queues/message_selection.h"
#include "broker/admin/services/change_wait.h"
#include "broker/admin/services/shard_leaders.h"
#include "broker/inspect/requests.h"
#include "cluster/sessions/job.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

class BacklogTaker {
  public:
    using Take = v1::WaitingQuestion::Take;

    BacklogTaker(const AdminTarget& target, const grpc::ServerContext& context)
        : target_(target), wait_(context) {}

    [[nodiscard]] uint64_t taken() const { return taken_; }

    [[nodiscard]] grpc::Status take(const QueueSurvey& survey, Take step) {
        for (const auto& [shard, next] : survey.backlog_ends(step.group())) {
            // Retries come first, because one that falls due gets a number beyond `next`.
            if (step.has_only()) {
                step.set_from(cluster::kFirstRetry.value());
                step.set_before(UINT64_MAX);
                if (grpc::Status failed = take_in(shard, step); !failed.ok()) return failed;
            }
            step.clear_from();
            step.set_before(next);
            if (grpc::Status failed = take_in(shard, step); !failed.ok()) return failed;
        }
        return grpc::Status::OK;
    }

    [[nodiscard]] grpc::Status take_in(ShardId shard, const Take& first) {
        v1::WaitingQuestion question;
        Take& step = *question.mutable_take() = first;
        for (;;) {
            const auto part = Leaders(target_).ask<requests::HandleWaiting>(shard, question);
            if (!part.ok()) return status_of(part.error());
            taken_ += part->taken();
            if (!part->more()) return grpc::Status::OK;
            // A redrive waits for room in the outbox.
            const bool moved = part->taken() > 0 || part->next() != step.from();
            step.set_from(part->next());
            if (moved ? !wait_.over() : wait_.pause()) continue;
            return {grpc::StatusCode::DEADLINE_EXCEEDED,
                    step.dry_run() ? "the count timed out; raise --timeout"
                                   : "only some messages were taken; repeat the command"};
        }
    }

  private:
    const AdminTarget& target_;
    ChangeWait wait_;
    uint64_t taken_ = 0;
};

// It takes all of them or none, so that a mistyped ID is noticed.
grpc::Status take_named_letters(BacklogTaker& taker, ShardId home, BacklogTaker::Take step,
                                const v1::DeclaredQueueRequest& request) {
    const auto named = static_cast<uint64_t>(step.numbers_size());
    step.set_dry_run(true);
    if (grpc::Status failed = taker.take_in(home, step); !failed.ok()) return failed;
    if (taker.taken() < named)
        return {grpc::StatusCode::NOT_FOUND,
                fmt::format("nothing was changed: {} of the IDs name no dead letter of queue {}",
                            named - taker.taken(), request.name())};
    step.set_dry_run(false);
    return request.dry_run() ? grpc::Status::OK : taker.take_in(home, step);
}

}  // namespace

grpc::Status purge_group(const AdminTarget& target, const grpc::ServerContext& context,
                         const v1::RemoveRequest& request, v1::RemoveReply& reply) {
    const auto parsed = mqtt::parse_filter(request.name());
    if (!parsed || !parsed->shared())
        return {grpc::StatusCode::INVALID_ARGUMENT, "expected a filter such as $share/NAME/FILTER"};
    const cluster::QueueRecord named{std::string(parsed->share_name), std::string(parsed->filter)};
    const QueueSurvey survey(target, {&named, 1}, QueueSurvey::Shards::All);
    if (grpc::Status complete = survey.check_complete(); !complete.ok()) return complete;
    const v1::WaitingPart::Group& found = survey.group(named.group());
    if (found.group().empty()) return not_found("shared group", request.name());
    if (found.settings().empty() && !target.membership.has(cluster::Feature::ClosedRights))
        return {grpc::StatusCode::FAILED_PRECONDITION,
                "only a declared queue can be purged until every node has been upgraded"};
    reply.set_removed(found.queued());
    reply.set_kept(found.held());
    reply.set_dry_run(request.dry_run());
    if (request.dry_run()) return grpc::Status::OK;
    BacklogTaker::Take step;
    step.set_group(named.group());
    return BacklogTaker(target, context).take(survey, step);
}

grpc::Status repair_queue(const AdminTarget& target, const grpc::ServerContext& context,
                          QueueRepair repair, const cluster::QueueRecord& record,
                          const QueueSurvey& survey, const v1::DeclaredQueueRequest& request,
                          v1::DeclaredQueueReply& reply) {
    using enum grpc::StatusCode;
    const bool jobs = repair == QueueRepair::PurgeJobs;
    BacklogTaker::Take step;
    step.set_group(jobs ? record.group() : cluster::dead_letter_group(record.group()));
    if (repair == QueueRepair::Redrive) step.set_to(record.group());
    v1::PinnedSelection only;
    if (grpc::Status bad = pin_selection(target, request.only(), request.ids_size(), only);
        !bad.ok())
        return bad;
    if (jobs && !survey.missing().empty()) return survey.check_complete();
    if (survey.group(step.group()).settings().empty())
        return {UNAVAILABLE, "the shard of the queue is not ready; try again"};
    BacklogTaker taker(target, context);
    if (!request.ids().empty()) {
        if (jobs) return {INVALID_ARGUMENT, "ids: only dead letters can be named"};
        if (!target.membership.has(cluster::Feature::KeptMessages))
            return {FAILED_PRECONDITION,
                    "naming dead letters requires feature level 18; finish the upgrade first"};
        const std::set<uint64_t> named(request.ids().begin(), request.ids().end());
        step.mutable_numbers()->Add(named.begin(), named.end());
        grpc::Status status = take_named_letters(
            taker, cluster::shard_of_group(step.group(), target.layout), step, request);
        if (status.ok()) reply.set_taken(named.size());
        return status;
    }
    if (selects_all(request.only())) {
        reply.set_taken(survey.group(step.group()).queued());
        return request.dry_run() ? grpc::Status::OK : taker.take(survey, step);
    }
    if (!only.topic().empty())
        only.set_topic(mount_of_queue(*target.definitions.users(), record).topic(only.topic()));
    *step.mutable_only() = only;
    step.set_dry_run(request.dry_run());
    grpc::Status status = taker.take(survey, step);
    reply.set_taken(taker.taken());
    return status;
}

}  // namespace quorate::broker
