// How much the shards of one worker may still read from queues and put on its way in this turn.
//
// Each connection grants room for its own output. This bounds the sum: by the turn, which others
// wait for, and by what the receiving loop or link has not taken yet.
//
// Thread: the worker's. Owner: WorkerServices. Errors: none. Spec: R-9.
#pragma once

#include <cstdint>
#include <utility>

#include "cluster/exchange/exchange.h"

namespace quorate::cluster {

class FeedBudget {
  public:
    explicit FeedBudget(Outbound& outbound) : outbound_(outbound) {}

    // After false the caller tries again in a later turn.
    [[nodiscard]] bool admit(const ConnectionRef& connection) {
        const bool open =
            spent_ < outbound_.exchange().fan_out().turn_bytes && !outbound_.congested(connection);
        refused_ = refused_ || !open;
        return open;
    }
    void spend(uint64_t bytes) { spent_ += bytes; }
    // True when somebody was refused: another shard should be the first in the next turn.
    [[nodiscard]] bool end_turn() {
        spent_ = 0;
        return std::exchange(refused_, false);
    }

  private:
    Outbound& outbound_;
    uint64_t spent_ = 0;
    bool refused_ = false;
};

}  // namespace quorate::cluster
