// What the leader of a shard does for the service Histories: purges, and the steps of a replay.
//
// Thread: the inspector's; it waits for the worker. Errors: as ShardLook. Bounded: by a page.

#include "broker/admin/histories/recorded_message.h"
#include "broker/inspect/inspected.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using RequeueRoom = cluster::ShardState::RequeueRoom;

// As for a session, a replay leaves half of the queue to live messages.
RequeueRoom room_for_replayed_jobs(const cluster::ShardState::GroupQueue& queue) {
    const auto left = [](uint64_t most, uint64_t used) {
        const uint64_t half = (most + 1) / 2;
        return half - std::min(half, used);
    };
    uint64_t messages = left(queue.limits.messages_max, queue.messages);
    if (queue.cap != 0) messages = std::min(messages, left(queue.cap, queue.messages + queue.held));
    RequeueRoom room;
    room.messages = static_cast<uint32_t>(messages);
    room.bytes = left(queue.limits.bytes_max, queue.bytes);
    if (queue.messages == 0 && messages > 0) room.single_bytes = queue.limits.bytes_max;
    return room;
}

// `takes` says whether the target takes a message of that topic and tenant.
void plan_entries(const cluster::ShardRunner& shard, const v1::RequeuePlanQuestion& question,
                  RequeueRoom room, const auto& takes, v1::RequeuePlan& out) {
    out.set_durable(true);
    if (room.single_bytes != 0) out.set_bytes_max(room.single_bytes);
    bool fits = true;
    for (const v1::RequeuePlanQuestion::Entry& message : question.messages()) {
        const bool matches = takes(
            message.topic(), shard.services().tenant_of(message.topic(), message.original_topic()));
        out.add_matches(matches);
        if (matches && room.messages > 0 && message.bytes() <= room.bytes) {
            room = {room.messages - 1, room.bytes - message.bytes(), 0};
        } else if (matches) {
            fits = fits && message.bytes() <= room.single_bytes;
            room = {};
        }
        if (fits) out.set_fitting(out.fitting() + 1);
    }
}

void fill_plan(const cluster::ShardRunner& shard, const v1::RequeuePlanQuestion& question,
               v1::RequeuePlan& out) {
    const cluster::ShardState& state = shard.state();
    if (const std::string& group = question.group(); !group.empty()) {
        const cluster::ShardState::GroupQueue queue = state.group_queue(group);
        if (queue.declared == nullptr) return;
        const mqtt::TenantGrant grant = state.group_grant(group);
        const auto takes = [&](std::string_view topic, mqtt::TenantKey tenant) {
            return mqtt::filter_matches(cluster::filter_of_group(group), topic) &&
                   grant.covers(tenant);
        };
        out.set_bytes_max(queue.limits.bytes_max);
        return plan_entries(shard, question, room_for_replayed_jobs(queue), takes, out);
    }
    const auto session = state.session(question.client_id());
    if (!session || !session->durable) return;
    const auto takes = [&](std::string_view topic, mqtt::TenantKey tenant) {
        return state.requeues(session->id, topic, tenant);
    };
    out.set_session(session->id.value());
    out.set_bytes_max(session->queue_limits.bytes_max);
    plan_entries(shard, question, state.requeue_room(session->id), takes, out);
}

// Requires: the messages are valid. LimitExceeded: nothing was queued, for lack of room.
Status queue_replayed_jobs(const cluster::ShardLook& look, const std::string& group,
                           std::span<const std::string_view> messages) {
    uint64_t bytes = 0;
    for (const std::string_view flat : messages)
        bytes += mqtt::counted_size(flat);
    const Status read = look.read([&](const cluster::ShardRunner& shard) -> Status {
        const cluster::ShardState::GroupQueue queue = shard.state().group_queue(group);
        if (queue.declared == nullptr)
            return Error{ErrorCode::NotFound, "the queue has just been deleted"};
        const RequeueRoom room = room_for_replayed_jobs(queue);
        const bool alone = messages.size() == 1 && bytes <= room.single_bytes;
        if (messages.size() <= room.messages && (bytes <= room.bytes || alone)) return {};
        return Error{ErrorCode::LimitExceeded, "the queue has no room"};
    });
    return read.ok() ? look.add_jobs(group, messages) : read;
}

Result<std::string> fetch_recorded(const cluster::NodeLook& node,
                                   const v1::RequeueQuestion::Recorded& recorded) {
    constexpr std::chrono::seconds kFetchWithin{3};
    cluster::HistoryQuery query{recorded.client_id(), SessionId(recorded.session())};
    query.after = recorded.number() - 1;
    query.through = recorded.number();
    const cluster::HistoryPage page = node.read_history(query, kFetchWithin);
    const auto message =
        page.messages.empty() ? std::nullopt : mqtt::decode_message(page.messages.front().flat);
    auto flat = message ? replayed_message(*message, recorded.dead_letter()) : std::nullopt;
    if (flat) return std::move(*flat);
    return Error{ErrorCode::Unavailable, "the target's leader could not read a large message"};
}

}  // namespace

Result<v1::RemoveReply> requests::PurgeRecorded::answer(const InspectedShard& shard,
                                                        const Question& question) {
    const auto done = shard.look.purge_history(
        question.client_id(), SessionId(question.session()), question.before(),
        question.dry_run() ? cluster::Effect::DryRun : cluster::Effect::Real);
    if (!done.ok()) return done.error();
    v1::RemoveReply reply;
    reply.set_removed(done->removed);
    reply.set_kept(done->kept);
    return reply;
}

Result<v1::RemoveReply> requests::CountHistoryExcess::answer(const InspectedShard& shard,
                                                             const Question& question) {
    cluster::QueueLimits limits;
    limits.history_age_s = question.age_seconds();
    limits.bytes_max = question.bytes_max();
    return shard.read<Reply>([&](const cluster::ShardRunner& runner, Reply& out) {
        out.set_removed(runner.state().history_excess(question.client_id(), limits, runner.time()));
        return Status();
    });
}

Result<v1::RequeuePlan> requests::PlanRequeue::answer(const InspectedShard& shard,
                                                      const Question& question) {
    return shard.read<Reply>([&](const cluster::ShardRunner& runner, Reply& out) {
        fill_plan(runner, question, out);
        return Status();
    });
}

Result<v1::RequeuePart> requests::RequeueRecorded::answer(const InspectedShard& shard,
                                                          const Question& question) {
    const cluster::NodeLook& node = shard.cluster.look();
    const Result<std::string> large =
        question.has_recorded() ? fetch_recorded(node, question.recorded()) : std::string();
    if (!large.ok()) return large.error();
    cluster::Requeue command{SessionId(question.session()), {}};
    command.messages.assign(question.messages().begin(), question.messages().end());
    if (question.has_recorded()) command.messages.emplace_back(*large);
    // Once it is in the log, no replica could go past a command that it cannot read.
    const auto is_valid = [](std::string_view flat) {
        return mqtt::decode_message(flat).has_value();
    };
    if (command.messages.empty() || command.messages.size() > cluster::HistoryQuery::kMessagesMax ||
        !std::ranges::all_of(command.messages, is_valid))
        return cluster::malformed_request();
    // A new look, since the fetch may have used up the time of the first.
    const cluster::ShardLook look = node.shard(shard.id);
    const Status queued = question.group().empty()
                              ? look.requeue(command)
                              : queue_replayed_jobs(look, question.group(), command.messages);
    if (queued.ok()) return Reply();
    if (queued.error().code != ErrorCode::LimitExceeded) return queued.error();
    v1::RequeuePart part;
    part.set_refused(queued.error().message);
    return part;
}

}  // namespace quorate::broker
