#include "broker/admin/queues/group_purge.h"

#include <grpcpp/support/status.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/services/change_wait.h"
#include "broker/admin/services/shard_leaders.h"
#include "broker/inspect/requests.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {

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
    const ChangeWait wait(context);
    for (const auto& [shard, next] : survey.backlog_ends(named.group())) {
        v1::WaitingQuestion question;
        v1::WaitingQuestion::Take& step = *question.mutable_take();
        step.set_group(named.group());
        step.set_before(next);
        for (;;) {
            const auto part = Leaders(target).ask<requests::HandleWaiting>(shard, question);
            if (!part.ok()) return status_of(part.error());
            if (!part->more()) break;
            if (wait.over())
                return {grpc::StatusCode::DEADLINE_EXCEEDED,
                        "only some messages were purged; repeat the command"};
        }
    }
    return grpc::Status::OK;
}

}  // namespace quorate::broker
