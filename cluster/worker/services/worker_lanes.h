// One worker's lanes into all groups: numbers its commands and keeps them until they are answered.
//
// Thread: the worker's. Owner: WorkerServices. Errors: none. Spec.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "cluster/exchange/exchange.h"
#include "cluster/exchange/lane_client.h"
#include "cluster/worker/services/lane_pacer.h"
#include "proto/base/hash.h"

namespace quorate::cluster {

// Names the component of a worker that sent a command. It is the top byte of the command's token.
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
[[nodiscard]] constexpr LaneUser user_of(uint64_t token) {
    return static_cast<LaneUser>(token >> 56);
}
[[nodiscard]] constexpr uint64_t without_user(uint64_t token) {
    return token & ((uint64_t{1} << 56) - 1);
}
// Makes a token for a component of a shard's leader that numbers its own commands.
[[nodiscard]] constexpr uint64_t lane_token(LaneUser user, ShardId shard, uint32_t number) {
    return lane_token(user, (uint64_t{shard.value()} << 32) | number);
}

class WorkerLanes {
  public:
    // All arguments outlive this object. `incarnation` is read when a lane is first used. Without a
    // clock no group counts as stalled.
    WorkerLanes(Outbound& outbound, const Incarnation& incarnation, const Clock* clock = nullptr)
        : outbound_(outbound), incarnation_(incarnation), clock_(clock) {}

    // Passes a command for a publish lane through the LanePacer. `command.send` must call submit().
    void pace(LanePacer::Command command);
    [[nodiscard]] LanePacer::Backlog waiting(GroupId group) const {
        return pacer_.idle() ? LanePacer::Backlog() : pacer_.waiting(group);
    }
    [[nodiscard]] static uint64_t topic_key(std::string_view topic) { return hash64(topic); }
    [[nodiscard]] bool topic_waits(std::string_view topic) const {
        return !pacer_.idle() && pacer_.waits(topic_key(topic));
    }
    [[nodiscard]] std::vector<uint64_t> withdraw(ShardId owner) { return pacer_.withdraw(owner); }
    [[nodiscard]] bool broadcasts(ShardId owner) const {
        return pacer_.broadcasts(owner, outbound_.exchange().fan_out().command_bytes);
    }
    // Sends the paced commands that are due. Call it before the iteration's parcels are posted.
    void end_turn() {
        if (!pacer_.idle()) pacer_.advance(outbound_.exchange().fan_out().command_bytes, now());
    }

    // Numbers the command and sends it to the group's leader, wherever that is. The answer goes to
    // the LaneUser that the token names.
    void submit(GroupId group, LaneClass lane, uint64_t token, std::optional<SourceFence> fence,
                const CommandBody& body);
    // Returns whether a QoS 0 message may enter the group's publish lane, like Outbound::admit.
    // Nobody waits for such messages, so nothing else bounds how many are unanswered.
    [[nodiscard]] bool admit_unanswered(GroupId group, uint64_t bytes);
    // Returns the token of the command if this is its first answer, and otherwise nothing.
    [[nodiscard]] std::optional<uint64_t> on_answer(const GroupAnswer& routed);
    // Resends what is unanswered to the group's leader at `place`.
    void moved(GroupId group, Leaders::Place place);
    [[nodiscard]] LaneClient& lane(GroupId group, LaneClass lane_class);

  private:
    [[nodiscard]] LanePacer::Time now() const {
        return clock_ != nullptr ? clock_->now() : LanePacer::Time();
    }

    Outbound& outbound_;
    const Incarnation& incarnation_;
    const Clock* clock_;
    LanePacer pacer_;
    std::map<GroupId, std::array<std::unique_ptr<LaneClient>, 2>> lanes_;
};

}  // namespace quorate::cluster
