// Many seeds of the whole cluster, one after the other, and what came of them.
//
// *Thread*: one; several campaigns are several processes. *Errors*: printed: see SeedRuns.
#pragma once

#include <cstdint>

#include "tests/sim/kernel/campaign.h"
#include "tests/sim/kernel/seed_runs.h"
#include "tests/sim/whole/simulation.h"

namespace quorate::sim::whole {

struct Campaign : CampaignOptions {
    uint32_t seconds = 30;      // of the first phase
    uint32_t mistake = 0;       // see Mistake
    bool backlog_only = false;  // leaves out the first of the two runs of a seed
};

using CampaignResult = SeedRunsResult<Counts>;

// Prints failures as they come. One seed in a hundred is run twice and must come to the same trace.
[[nodiscard]] CampaignResult run_campaign(const Campaign& campaign);
// Runs and prints figures and counters. The exit code of a program.
[[nodiscard]] int report_campaign(const Campaign& campaign);

}  // namespace quorate::sim::whole
