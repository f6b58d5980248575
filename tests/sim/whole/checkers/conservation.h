// What an idle cluster must hold: no more and no less than its clients know of (M11), and the same
// on each replica (R4).
//
// *Thread*: one. *Owner*: the simulation. *Errors*: the first difference, in words.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/whole/node/process.h"

namespace quorate::sim::whole {

// A client that is connected and has nothing under way.
struct KnownSession {
    std::string id;
    bool durable = false;
    uint32_t subscriptions = 0;
    uint16_t last_packet_id = 0;  // none above was in use
    bool member = false;          // of the shared group
};

// Empty when all is as it should be. Requires: every node runs.
[[nodiscard]] std::string difference(const std::vector<KnownSession>& known, const Plan& plan,
                                     const std::vector<Process*>& nodes);

}  // namespace quorate::sim::whole
