// limits.publish_rate and limits.publish_bytes for the publish API. A caller may open a connection
// per request and choose any client ID, so its buckets belong to its user, or to its address if it
// is anonymous, on all loops of the node.
//
// Thread: the loop's; the buckets are shared.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "broker/frontend/client_rates.h"
#include "broker/frontend/loop_context.h"

namespace quorate::broker::publish {

class CallerRate {
  public:
    CallerRate(ClientRates& buckets, const LoopContext& loop, const Client& client);

    // Charges a message. Otherwise nothing is charged, and the result names the limit.
    [[nodiscard]] std::optional<LimitLabel> take(std::size_t bytes);
    void give_back(std::size_t bytes);

  private:
    [[nodiscard]] ClientRates::Time message_cost() const;
    [[nodiscard]] ClientRates::Time bytes_cost(std::size_t bytes) const;

    ClientRates& buckets_;
    const LoopContext& loop_;
    uint64_t key_ = 0;  // of the bucket for messages; its complement is that for bytes
};

}  // namespace quorate::broker::publish
