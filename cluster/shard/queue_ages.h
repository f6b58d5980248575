// How many of the queued messages of a shard came in each second, so that the age of the oldest is
// known without a look at every session. Never more entries than messages, and one.
//
// Thread: the shard's worker. Owner: ShardState.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "proto/base/assert.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

class QueueAges {
  public:
    [[nodiscard]] static uint32_t second_of(ClusterTime time) {
        return static_cast<uint32_t>(time.value() / 1000);
    }

    void add(uint32_t second) {
        if (second > newest_) {
            if (in_newest_ != 0) earlier_.emplace_hint(earlier_.end(), newest_, in_newest_);
            newest_ = second;
            in_newest_ = 0;
        }
        ++(second == newest_ ? in_newest_ : earlier_[second]);
    }

    // Requires: it was added.
    void remove(uint32_t second) {
        if (second == newest_) {
            --in_newest_;
            return;
        }
        const auto found = earlier_.find(second);
        ASSERT(found != earlier_.end(), "what leaves a queue has entered it");
        if (--found->second == 0) earlier_.erase(found);
    }

    // In whole seconds; 0 without a message.
    [[nodiscard]] uint32_t oldest(ClusterTime now) const {
        if (earlier_.empty() && in_newest_ == 0) return 0;
        const uint32_t first = earlier_.empty() ? newest_ : earlier_.begin()->first;
        return std::max(second_of(now), first) - first;
    }

  private:
    friend class ShardInvariants;
    // Apart, since most messages leave in the second in which they came.
    uint32_t newest_ = 0;
    uint64_t in_newest_ = 0;
    std::map<uint32_t, uint64_t> earlier_;
};

}  // namespace quorate::cluster
