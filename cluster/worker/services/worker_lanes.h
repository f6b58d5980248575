// One worker's lanes into all groups: numbers its commands and keeps them until they are answered.
//
// Thread: the worker's. Owner: WorkerServices. Errors: none. Spec.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "cluster/exchange/exchange.h"
#include "cluster/exchange/lane_client.h"

namespace quorate::cluster {

// Which part of a worker sent a command; in the top byte of its token.
enum class LaneUser : uint8_t {
    Owner = 0,
    Routes = 1,
    HandOver = 2,
    Group = 3,
    Unwatched = 4,
    Replay = 5,
    NodeRoutes = 6,
};

[[nodiscard]] constexpr uint64_t lane_token(LaneUser user, uint64_t rest) {
    return (static_cast<uint64_t>(user) << 56) | rest;
}
// For a part of the shard's leader, which numbers its own commands.
[[nodiscard]] constexpr uint64_t lane_token(LaneUser user, ShardId shard, uint32_t number) {
    return lane_token(user, (uint64_t{shard.value()} << 32) | number);
}

class WorkerLanes {
  public:
    // Both outlive it. `incarnation` is read when a lane is first used.
    WorkerLanes(Outbound& outbound, const Incarnation& incarnation)
        : outbound_(outbound), incarnation_(incarnation) {}

    // Numbers the command and sends it to the group, wherever it is. Answered by the user that the
    // token names.
    void submit(GroupId group, LaneClass lane, uint64_t token, std::optional<SourceFence> fence,
                const CommandBody& body);
    // Whether a QoS 0 message may go into the publish lane of a group, as Outbound::admit: nobody
    // waits for it, so nothing else bounds how much of that is unanswered.
    [[nodiscard]] bool admit_unanswered(GroupId group, uint64_t bytes);
    // The token of the command that this answers for the first time; otherwise nothing.
    [[nodiscard]] std::optional<uint64_t> on_answer(const GroupAnswer& routed);
    // Resends what is unanswered to the group's leader at `place`.
    void moved(GroupId group, Leaders::Place place);
    [[nodiscard]] LaneClient& lane(GroupId group, LaneClass lane_class);

  private:
    Outbound& outbound_;
    const Incarnation& incarnation_;
    std::map<GroupId, std::array<std::unique_ptr<LaneClient>, 2>> lanes_;
};

}  // namespace quorate::cluster
