// Decides what the shard of a durable member reports to the home of a spread group about the
// member's room, which is the number of further messages that the member can take.
//
// A report for every acknowledgement would make the home see every message again, so it gets them
// only while it picks for the member. A part with a backlog takes all room at once. The home then
// gets half of what the member acknowledges, or its own messages would wait for ever.
//
// Pure. Thread: the shard's worker. Owner: the ShardRunner. Errors: none. Spec: R-13.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "cluster/mutants.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

class HomeReports {
  public:
    static constexpr uint64_t kIntervalMs = 250;
    static constexpr uint64_t kPickingForMs = 1'000;

    struct Sample {
        bool connected = false;
        uint64_t allowed = 0;       // see MemberRooms
        uint64_t acknowledged = 0;  // messages acknowledged on this connection
        bool urgent = false;        // the home may know nothing of the member
    };

    // Records the arrival of a message that the home has picked for the member.
    void picked(SessionId session, uint64_t now_ms) {
        Member& member = members_[session];
        member.earned -= std::min<uint64_t>(member.earned, 2);
        member.picking_until_ms = now_ms + kPickingForMs;
    }

    // Returns the room that the home gets while the part has a backlog. Returns nothing if no
    // report is due; take_withheld() then lists the member.
    [[nodiscard]] std::optional<uint32_t> report(SessionId session, const Sample& sample,
                                                 uint64_t now_ms) {
        Member& member = members_[session];
        const uint64_t before = std::exchange(member.acknowledged, sample.acknowledged);
        member.earned += sample.acknowledged - std::min(before, sample.acknowledged);
        member.earned = std::min(member.earned, std::max<uint64_t>(sample.allowed, 2));
        const bool changed = std::exchange(member.connected, sample.connected) != sample.connected;
        if (!changed && !sample.urgent && now_ms >= member.picking_until_ms &&
            now_ms < member.told_at_ms + kIntervalMs && !mutated(RuleMutant::RoomAlwaysReported)) {
            withheld_.insert(session);
            return std::nullopt;
        }
        withheld_.erase(session);
        member.told_at_ms = now_ms;
        return mutated(RuleMutant::HomeGetsNoRoom) ? 0 : static_cast<uint32_t>(member.earned / 2);
    }

    // Call it when the home was told less than the member's room. A backlog can end without any
    // pick, by expiry for example, so the report has to be repeated.
    void repeat(SessionId session) { withheld_.insert(session); }

    [[nodiscard]] bool waits() const { return !withheld_.empty(); }
    // Returns and forgets the members whose last change has not been reported to the home.
    [[nodiscard]] std::set<SessionId> take_withheld() { return std::exchange(withheld_, {}); }
    void forget(SessionId session) {
        members_.erase(session);
        withheld_.erase(session);
    }

  private:
    struct Member {
        bool connected = false;
        uint64_t acknowledged = 0;
        uint64_t earned = 0;  // the home's room, in halves of a message
        uint64_t told_at_ms = 0;
        uint64_t picking_until_ms = 0;
    };

    std::map<SessionId, Member> members_;
    std::set<SessionId> withheld_;
};

}  // namespace quorate::cluster
