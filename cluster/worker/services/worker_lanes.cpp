#include "cluster/worker/services/worker_lanes.h"

#include <utility>

#include "proto/base/assert.h"

namespace quorate::cluster {
namespace {

// What a worker has unanswered in a lane is bounded by what loops and outboxes may have unanswered
// at the worker, so the lane itself never refuses.
constexpr LaneWindow kWorkerLane{UINT32_MAX, UINT64_MAX};

}  // namespace

LaneClient& WorkerLanes::lane(GroupId group, LaneClass lane_class) {
    ASSERT(lane_class != LaneClass::Leader, "a leader's own commands are not numbered");
    auto& client = lanes_[group][static_cast<std::size_t>(lane_class)];
    if (client == nullptr) {
        const Lane lane{incarnation_, outbound_.self().value(), lane_class};
        client = std::make_unique<LaneClient>(group, lane, kWorkerLane);
    }
    return *client;
}

void WorkerLanes::submit(GroupId group, LaneClass lane_class, uint64_t token,
                         std::optional<SourceFence> fence, const CommandBody& body) {
    CommandParcel& out = outbound_.leader(group).commands;
    const bool sent = lane(group, lane_class).submit(token, fence, body, out);
    ASSERT(sent, "a worker's lane has no bound of its own");
}

void WorkerLanes::pace(LanePacer::Command command) {
    pacer_.submit(std::move(command), outbound_.exchange().fan_out().command_bytes, now());
}

bool WorkerLanes::admit_unanswered(GroupId group, uint64_t bytes) {
    const uint64_t waits = lane(group, LaneClass::Publish).bytes();
    if (waits == 0 || waits + bytes <= outbound_.exchange().unread_bytes_max()) return true;
    outbound_.exchange().count_drop();
    return false;
}

std::optional<uint64_t> WorkerLanes::on_answer(const GroupAnswer& routed) {
    const Answer& answer = routed.answer;
    const auto lanes = lanes_.find(routed.group);
    const bool ours = answer.lane.lane_class != LaneClass::Leader && lanes != lanes_.end();
    if (!ours) return std::nullopt;
    const auto& known = lanes->second[static_cast<std::size_t>(answer.lane.lane_class)];
    if (known == nullptr || known->lane() != answer.lane) return std::nullopt;
    LaneClient& client = *known;
    if (answer.code == AnswerCode::Gap) {
        // A group that expects a number which it had answered has lost committed entries.
        if (client.forgotten(answer.number, answer.expected))
            outbound_.exchange().note_rollback(routed.group);
        client.gap(answer.number, outbound_.commands(routed.group));
        return std::nullopt;
    }
    // This incarnation is down and has to end. None of its commands will be applied any more.
    if (answer.code == AnswerCode::Fenced) return std::nullopt;
    auto token = client.answered(answer.number);
    if (token && !pacer_.idle()) pacer_.answered(routed.group, *token, now());
    if (client.behind()) client.go_on(outbound_.commands(routed.group));
    return token;
}

void WorkerLanes::moved(GroupId group, Leaders::Place place) {
    const auto found = lanes_.find(group);
    if (found == lanes_.end()) return;
    for (auto& client : found->second) {
        if (client != nullptr && client->moved(place)) client->resend(outbound_.commands(group));
    }
}

}  // namespace quorate::cluster
