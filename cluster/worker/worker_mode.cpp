#include "cluster/worker/worker_mode.h"

#include <bit>

#include "cluster/group/follower_space.h"
#include "cluster/worker/leader/user_tally.h"
#include "proto/mqtt/origin.h"

namespace quorate::cluster {
namespace {

bool lacks_space(const ShardRunner& runner) {
    return runner.disk_full() ||
           (runner.replica() != nullptr && majority_lacks_space(*runner.replica()));
}

// At QoS 0 the publisher cannot be told of a refusal. So even on a full disk it may replace a
// retained value with one of about the same size, or a smaller one.
bool replaces_in_place(const ShardRunner& runner, const mqtt::MessageView& message) {
    constexpr std::size_t kSlotBytes = 64;
    if (message.qos != mqtt::QoS::AtMostOnce || runner.disk_stopped()) return false;
    const auto [topic, bytes] = runner.state().retained_from(message.topic, runner.time());
    const std::size_t size = mqtt::encoded_message_size(message) - mqtt::uncounted_size(message);
    return topic == message.topic && size / kSlotBytes <= bytes / kSlotBytes;
}

bool within_quota(UsageTracker& tenants, const ShardRunner& runner,
                  const mqtt::MessageView& message) {
    const auto [topic, bytes] = runner.state().retained_from(message.topic, runner.time());
    const std::size_t size = mqtt::encoded_message_size(message) - mqtt::uncounted_size(message);
    return tenants.may_retain(message.topic, size,
                              topic == message.topic ? std::optional(bytes) : std::nullopt);
}

}  // namespace

WorkerMode::WorkerMode(WorkerServices& services, const RunnerTable& runners, Policy given)
    : LeaderMode(given),
      services_(services),
      runners_(runners),
      outbound_(services.outbound()),
      owner_(*this, services.layout(),
             {.unanswered_bytes_max = services.exchange().unread_bytes_max(),
              .backlog_bytes_max = kWaitingBytesMax,
              .history_bytes_max = services.exchange().unread_bytes_max() / 2}),
      replayer_(*this, services, runners, owner_) {}

void WorkerMode::report_copy(const mqtt::MessageView& message, uint64_t loops) {
    report({.mark = mqtt::trace_mark(message),
            .reached = 1,
            .destinations = static_cast<uint32_t>(std::popcount(loops))});
}

void WorkerMode::follow(GroupId group) {
    if (const auto shard = shard_of_group(group); shard && histories_) histories_->follow(*shard);
}

void WorkerMode::give(const Unconfirmed& what) {
    if (const auto* done = std::get_if<HandOverDone>(&what)) return answer(*done);
    const auto& [asker, taken] = std::get<0>(what);
    answer(asker, taken);
}

bool WorkerMode::may_retain(const mqtt::MessageView& message, bool accepted) {
    const WorkerServices::Context& context = services_.context();
    if (context.retained == nullptr || message.exempt) return true;
    const ShardRunner* runner =
        runners_.leading_shard(shard_of_topic(message.topic, context.layout));
    if (runner == nullptr) return false;  // another node mapped the topic to another shard
    if (!accepted && lacks_space(*runner) && !replaces_in_place(*runner, message)) {
        services_.note_disk_refusal();
        return false;
    }
    const int64_t now = context.retained->load(std::memory_order_relaxed);
    const bool full = now >= 0 && static_cast<uint64_t>(now) >= context.retained_max;
    const uint32_t user = mqtt::charged_user(message);
    const bool user_full = context.users != nullptr && user != 0 &&
                           context.users->retained(user) >= context.retained_user_max;
    // At a limit, a value may only replace an existing one.
    if ((full || user_full) && !runner->has_retained(message.topic)) return false;
    return context.tenants == nullptr || !context.tenants->has_tenants() ||
           within_quota(*context.tenants, *runner, message);
}

bool WorkerMode::disk_full(ShardId shard) {
    const ShardRunner* runner = runners_.leading_shard(shard);
    return runner != nullptr && lacks_space(*runner);
}

// Parcels within a node are never lost or resent, so its own loops need no source to drop repeats.
void WorkerMode::to_loop(LoopId loop, Ticket ticket, const mqtt::MessageView& message,
                         const OutboxSource* source) {
    if (ticket == 0 && !outbound_.admit(loop, message.payload.size())) return;
    const bool owed =
        source != nullptr && source->stream.target.kind != OutboxTargetKind::Publisher;
    outbound_.loop(loop).publishes.add(ticket, owed ? PublishBatch::kOwed : 0, message);
}

void WorkerMode::enqueue(ShardId shard, uint64_t token, const Enqueue& body, ShardId of) {
    const GroupId group = group_of(shard);
    // While paced commands wait, this one goes through the pacer too, which keeps their order.
    // A tombstone may overtake them, since it only has to arrive before what follows it.
    if (services_.lanes().waiting(group).commands > 0 && !body.only) [[unlikely]]
        return enqueue_paced(shard, token, body, of, {SharedBytes(as_bytes(body.message)), 0});
    CommandParcel& out = outbound_.leader(group).commands;
    // This bypasses WorkerLanes::submit, because making a CommandBody would copy the Enqueue.
    LaneClient& lane = services_.lanes().lane(group, LaneClass::Publish);
    const bool sent = lane.submit(lane_token(LaneUser::Owner, token), owner_fence(of), body, out);
    ASSERT(sent, "a worker's lane has no bound of its own");
    sent_to_leader(shard);
}

void WorkerMode::enqueue_paced(ShardId shard, uint64_t token, const Enqueue& body, ShardId of,
                               const FanOut& fan_out) {
    const auto message = mqtt::decode_message(fan_out.flat.text());
    ASSERT(message.has_value(), "a message of this process is well formed");
    const GroupId group = group_of(shard);
    const uint64_t named = lane_token(LaneUser::Owner, token);
    WorkerLanes& lanes = services_.lanes();
    // The fence is taken here and not when the command leaves, so that a message which was matched
    // in this term is not sent under a later one.
    auto send = [&lanes, group, named, fence = owner_fence(of), flat = fan_out.flat,
                 source = body.source, tenant = body.tenant] {
        lanes.submit(
            group, LaneClass::Publish, named, fence,
            Enqueue{.message = flat.text(), .source = source, .only = {}, .tenant = tenant});
    };
    const std::size_t waited = lanes.waiting(group).commands;
    lanes.pace({group,
                named,
                fan_out.flat.size(),
                fan_out.total_bytes,
                {message->publisher, WorkerLanes::topic_key(message->topic)},
                std::move(send),
                of});
    if (lanes.waiting(group).commands == waited) sent_to_leader(shard);
}

void WorkerMode::retain(ShardId shard, uint64_t token, const Retain& body) {
    services_.lanes().submit(group_of(shard), LaneClass::Publish,
                             lane_token(LaneUser::Owner, token), owner_fence(shard), body);
}

}  // namespace quorate::cluster
