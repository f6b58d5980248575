// Whom a publish of WorkerParcel::live is for, and which owner of its topic has sent it: a deposed
// one's comes late, and would follow what a later one has sent.
//
// Values. Thread: any. Terms are compared by their lower half: a group has no 4 billion elections.
#pragma once

#include <cstdint>

#include "cluster/exchange/traffic.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

struct LiveTicket {
    ShardId to;
    Term owner;  // 0: of a single node
};

[[nodiscard]] constexpr Ticket live_ticket(const LiveTicket& live) {
    return live.owner.value() << 32U | live.to.value();
}

[[nodiscard]] constexpr LiveTicket read_live_ticket(Ticket ticket) {
    return {ShardId(static_cast<uint32_t>(ticket)), Term(ticket >> 32U)};
}

}  // namespace quorate::cluster
