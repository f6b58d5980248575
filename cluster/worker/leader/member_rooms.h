// Decides how many messages of shared groups each durable member of a shard may hold: its *room*.
//
// What a durable member holds stays with it when it disconnects, so it has to earn its room. It
// starts with SharedPresence::kFirstRoom and gains one for each acknowledgement. A member that
// holds all of that and stays silent may be collecting a batch, so its base room then doubles.
//
// Pure. Thread: the shard's worker. Owner: the ShardRunner. Errors: none. Spec: G11.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "cluster/exchange/traffic.h"
#include "cluster/shard/shard_state.h"

namespace quorate::cluster {

class MemberRooms {
  public:
    static constexpr uint64_t kPatienceMs = 5'000;

    // Returns the member's room, or 0 if it is offline. For `window`, see Want::window.
    [[nodiscard]] uint64_t allowed(const QueueStatus& queue, uint16_t window, ClusterTime now) {
        if (!queue.connection) {
            forget(queue.session);
            return 0;
        }
        Member& member = members_[queue.session];
        if (member.epoch != queue.epoch) member = {queue.epoch};
        // The window may next grow to its full size, which is reported as 0. The room then
        // continues from `base`, so that is kept at twice the window or more.
        if (window != 0) member.base = std::max<uint64_t>(member.base, uint64_t{window} * 2);
        const uint64_t room = std::min<uint64_t>(
            queue.receive_maximum, window != 0 ? window : member.base + queue.acknowledged);
        if (window == 0 && room < queue.receive_maximum && queue.shared >= room) {
            full_since_.try_emplace(queue.session, now);
        } else {
            full_since_.erase(queue.session);
        }
        return room;
    }

    // Doubles the base room of the members that have been full for kPatienceMs, and returns them.
    [[nodiscard]] std::vector<SessionId> stalled(ClusterTime now) {
        std::vector<SessionId> grown;
        for (const auto& [session, since] : full_since_) {
            if (now.value() >= since.value() + kPatienceMs) grown.push_back(session);
        }
        for (const SessionId session : grown) {
            members_.at(session).base *= 2;
            full_since_.erase(session);
        }
        return grown;
    }

    [[nodiscard]] bool waits() const { return !full_since_.empty(); }
    void forget(SessionId session) {
        members_.erase(session);
        full_since_.erase(session);
    }

  private:
    struct Member {
        Epoch epoch;
        uint64_t base = SharedPresence::kFirstRoom;
    };

    std::map<SessionId, Member> members_;
    std::map<SessionId, ClusterTime> full_since_;
};

}  // namespace quorate::cluster
