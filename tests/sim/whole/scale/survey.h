// The link traffic of a simulated cluster: idle, and for each operation of a few fixed loads.
//
// *Thread*: one. *Errors*: `failure` names the first step that did not complete.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/whole/scale/fleet.h"

namespace quorate::sim::whole {

struct SurveySize {
    uint32_t nodes = 3;
    uint32_t shards = 64;
    uint32_t clients = 500;  // each of them acts twice a second
};

struct Survey {
    struct Load {
        std::string name;
        LinkRates each;  // per operation, without the idle traffic
    };
    LinkRates idle;  // per second
    std::vector<Load> loads;
    Micros start_us = 0;     // until the new cluster serves
    Micros failover_us = 0;  // until it serves again after the leader of `meta` was killed
    std::string failure;
};

// As docs/sizing.md advises.
[[nodiscard]] uint32_t shards_for(uint32_t nodes);
// `progress` is called after the idle traffic and after each load.
using SurveyProgress = std::function<void(const Survey& so_far)>;
[[nodiscard]] Survey survey(const SurveySize& size, const SurveyProgress& progress = {});

}  // namespace quorate::sim::whole
