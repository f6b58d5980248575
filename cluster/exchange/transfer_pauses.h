// The shards to which one thread sends no messages because their leadership is being transferred.
//
// A pause ends when a later leader is known, when the leader gives the transfer up, or after kMax.
//
// Thread, Owner: a loop's port or a worker's LiveRelay. Errors: none. Bounded: one entry per shard.
#pragma once

#include <chrono>
#include <map>

#include "cluster/exchange/leaders.h"
#include "cluster/exchange/traffic.h"
#include "cluster/group/group_ids.h"

namespace quorate::cluster {

class TransferPauses {
  public:
    // This is longer than a drain in which every step times out, plus the transfer itself.
    static constexpr std::chrono::seconds kMax{5};

    explicit TransferPauses(const Leaders& leaders) : leaders_(leaders) {}

    // `place` is where the caller currently sends. A notice from an earlier leader is ignored.
    void pause(const TransferNotice& notice, Leaders::Place place, std::chrono::nanoseconds now) {
        if (notice.term < leaders_.term(group_of(notice.shard))) return;
        pauses_[notice.shard] = {notice.term, place, now + kMax};
    }
    // Ends the pause that the notice's term began. Returns true if there was one.
    bool resume(const TransferNotice& notice) {
        const auto found = pauses_.find(notice.shard);
        if (found == pauses_.end() || found->second.term != notice.term) return false;
        pauses_.erase(found);
        return true;
    }
    // Ends the pauses that have timed out or whose shard has a new leader. Returns true if any has
    // ended. `place_of(ShardId)` returns where the caller currently sends.
    template <typename PlaceOf>
    bool expire(std::chrono::nanoseconds now, const PlaceOf& place_of) {
        const auto over = [&](const auto& entry) {
            const Leaders::Place place = place_of(entry.first);
            const bool moved = place.node != NodeId() && place != entry.second.place &&
                               leaders_.term(group_of(entry.first)) > entry.second.term;
            return moved || now >= entry.second.until;
        };
        return std::erase_if(pauses_, over) > 0;
    }

    [[nodiscard]] bool empty() const { return pauses_.empty(); }
    [[nodiscard]] bool contains(ShardId shard) const { return pauses_.contains(shard); }

  private:
    struct Pause {
        Term term;
        Leaders::Place place;
        std::chrono::nanoseconds until{0};
    };

    const Leaders& leaders_;
    std::map<ShardId, Pause> pauses_;
};

}  // namespace quorate::cluster
