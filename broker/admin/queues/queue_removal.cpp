#include "broker/admin/queues/queue_removal.h"

#include <chrono>
#include <vector>

#include <grpcpp/support/status.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/services/change_wait.h"
#include "broker/admin/services/shard_leaders.h"
#include "broker/inspect/requests.h"

namespace quorate::broker {
namespace {

// Connected workers get this long to finish what has arrived since the queue was found empty.
constexpr std::chrono::seconds kQueueDrainsWithin{2};

// A failure shows in the next survey, which leads to another try.
void ask_to_take(const AdminTarget& target, ShardId shard, const std::string& group, bool ends) {
    v1::WaitingQuestion question;
    v1::WaitingQuestion::Take& take = *question.mutable_take();
    take.set_group(group);
    take.set_before(ends ? 0 : UINT64_MAX);
    take.set_ends(ends);
    (void)Leaders(target).ask<requests::HandleWaiting>(shard, question);
}

// Parts come first: once the home has ended the queue, they keep what they have for its members.
void discard_queue(const AdminTarget& target, const QueueSurvey& survey,
                   const cluster::QueueRecord& queue) {
    const std::vector<ShardId> parts = survey.parts_with_messages(queue.group());
    for (const ShardId part : parts)
        ask_to_take(target, part, queue.group(), false);
    if (survey.group(queue.group()).queued() > cluster::TakeFromGroup::kStep && !parts.empty())
        return ask_to_take(target, cluster::shard_of_group(queue.group(), target.layout),
                           queue.group(), false);
    for (const std::string& group : {queue.group(), cluster::dead_letter_group(queue.group())})
        ask_to_take(target, cluster::shard_of_group(group, target.layout), group, true);
}

grpc::Status define_again(const AdminTarget& target, std::span<const cluster::QueueRecord> queues) {
    grpc::Status written = target.definitions.write(false, [queues](cluster::ChangeList& list) {
        for (const cluster::QueueRecord& each : queues) {
            if (!list.read().users->contains(each.key()))
                list.put(cluster::RecordKind::User, each.key(), each.text());
        }
        return grpc::Status::OK;
    });
    if (!written.ok()) return written;
    return {grpc::StatusCode::FAILED_PRECONDITION,
            fmt::format("queue {} got messages while it was being deleted, so it stays; deleting "
                        "them needs --delete-data",
                        queues.front().name)};
}

}  // namespace

grpc::Status finish_queue_removal(const AdminTarget& target, const grpc::ServerContext& context,
                                  std::span<const cluster::QueueRecord> queues, bool delete_data) {
    const auto drained_by = std::chrono::steady_clock::now() + kQueueDrainsWithin;
    std::vector<cluster::QueueRecord> left(queues.begin(), queues.end());
    for (ChangeWait wait(context); !left.empty();) {
        const QueueSurvey survey(target, left, QueueSurvey::Shards::All);
        std::erase_if(left, [&survey](const cluster::QueueRecord& each) {
            return survey.missing().empty() && survey.group(each.group()).settings().empty() &&
                   survey.group(cluster::dead_letter_group(each.group())).settings().empty();
        });
        if (left.empty()) break;
        if (delete_data) {
            for (const cluster::QueueRecord& each : left)
                discard_queue(target, survey, each);
        } else if (std::chrono::steady_clock::now() >= drained_by && survey.missing().empty() &&
                   !survey.check_empty(left.front()).ok()) {
            return define_again(target, left);
        }
        if (wait.pause()) continue;
        return {grpc::StatusCode::DEADLINE_EXCEEDED,
                fmt::format("the definition of queue {} is deleted, but its shard has not finished "
                            "yet; see `quoratectl queue list --shared`",
                            left.front().name)};
    }
    return grpc::Status::OK;
}

}  // namespace quorate::broker
