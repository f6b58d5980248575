// What the pure classes need of the network. The simulation stands in for it.
//
// Thread: the connector's. Times are steady.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/connector/bacnet/invoke_ids.h"

namespace quorate::broker::connector::bacnet {

struct Datagram {
    Endpoint from;
    uint32_t socket = 0;  // see Transaction
    std::string bytes;
};

class Link {
  public:
    virtual ~Link() = default;

    // None: its name is being resolved.
    [[nodiscard]] virtual std::optional<Result<Endpoint>> address_of(std::size_t device) = 0;
    // See InvokeIds.
    [[nodiscard]] virtual bool take_id(Milliseconds now, Milliseconds timeout,
                                       Transaction& transaction) = 0;
    virtual void settle_id(Milliseconds now, const Transaction& transaction, bool read) = 0;
    // After an error nothing has left. Stale: `send_by` has passed.
    [[nodiscard]] virtual Status send(const Transaction& transaction, std::string_view datagram,
                                      Milliseconds send_by) = 0;
};

}  // namespace quorate::broker::connector::bacnet
