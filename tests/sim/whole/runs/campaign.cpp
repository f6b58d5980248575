#include "tests/sim/whole/runs/campaign.h"

#include <array>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

namespace quorate::sim::whole {
namespace {

// Of the everyday work, once is too little to show that the cluster served.
constexpr std::array<std::pair<Count, uint64_t>, 4> kMoreThan = {{
    {Count::Delivered, 1'000},
    {Count::SessionsResumed, 20},
    {Count::FromOtherNode, 1'000},
    {Count::Crashes, 2},
}};

struct Layer {
    using Plan = whole::Plan;
    using Outcome = whole::Outcome;
    using Counts = whole::Counts;

    std::string_view name = "s3";
    const Campaign& campaign;

    [[nodiscard]] Plan draw(uint64_t seed, uint32_t seconds) const {
        if (campaign.backlog_only) return draw_backlog_plan(seed);
        return draw_plan(seed, seconds, static_cast<Mistake>(campaign.mistake));
    }
    [[nodiscard]] Outcome simulate(const Plan& plan, const Trace& trace) const {
        Outcome first = whole::simulate(plan, trace);
        if (plan.backlog || plan.mistake != Mistake::None || !first.violation.empty()) return first;
        const Plan backlog = draw_backlog_plan(plan.seed);
        if (trace) trace(describe(backlog));
        Outcome both = whole::simulate(backlog, trace);
        both.counts.add(first.counts);
        if (!both.violation.empty()) {
            both.violation += " (--backlog repeats this run alone)";
            return both;
        }
        both.time += first.time;
        both.steps += first.steps;
        both.trace_hash ^= first.trace_hash;
        return both;
    }
    [[nodiscard]] std::string describe(const Plan& plan) const { return whole::describe(plan); }
    [[nodiscard]] std::string least(const Plan& /*plan*/) const { return {}; }
};

}  // namespace

CampaignResult run_campaign(const Campaign& campaign) {
    return SeedRuns<Layer>({"s3", campaign}, campaign, campaign.seconds).run();
}

int report_campaign(const Campaign& campaign) {
    CampaignResult result = run_campaign(campaign);
    for (const auto& [count, floor] : kMoreThan) {
        if (campaign.count_at_least == 0 || result.counts[count] > floor) continue;
        ++result.failed;
        fmt::print("layer s3: {}: too seldom to have proved anything\n", to_string(count));
    }
    return report_runs<Count>(campaign, "s3", result, kCounts);
}

}  // namespace quorate::sim::whole
