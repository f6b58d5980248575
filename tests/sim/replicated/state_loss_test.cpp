// The mutants of R11. The sound product meets the same faults in every campaign of S2.
#include <array>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "cluster/raft/mutants.h"
#include "tests/sim/replicated/simulation.h"
#include "tests/unit/mutant_case.h"

namespace quorate::sim::replicated::state_loss_test {

struct Case {
    raft::Mutant mutant;
    std::string_view violation;  // how it begins
    bool uneven_logs = false;
};

constexpr std::string_view kStuck = "R11: what was begun does not come to its end";
constexpr std::array<Case, 9> kCases = {{
    {raft::Mutant::StatelessAbstains, "R11: nobody leads"},
    {raft::Mutant::SnapshotDropsLaterEntries, "R6: entry"},
    {raft::Mutant::StatelessLeaderStays, kStuck},
    {raft::Mutant::StatelessLeaderKeepsShortLog, kStuck, true},
    {raft::Mutant::StatelessCuts, "R11: a stateless replica cuts its log"},
    {raft::Mutant::StatelessServes, "R11: a stateless replica serves"},
    {raft::Mutant::StatelessWitness, "R11: a stateless replica is a witness"},
    {raft::Mutant::LogReadErrorIsDamage, "R11: a replica with a sound log stops"},
    {raft::Mutant::StateReadErrorIsDamage, "R11: a replica gives up a sound state"},
}};

// Three replicas that cut their logs often while one of them is away.
void make_logs_uneven(Plan& plan) {
    plan.seconds = 20;
    plan.replicas = plan.nodes = 3;
    plan.core_only = false;
    plan.change_every_us = plan.crash_every_us = 0;
    plan.partition_every_us = 5 * kSecond_us;
    plan.state_loss_every_us = 4 * kSecond_us;
    plan.step_every_us = 100'000;
    plan.flush_every_us = 300'000;
    plan.log_bytes_max = 1'000;
}

bool noticed(const Case& each) {
    constexpr uint64_t kSeedsMax = 2'000;
    for (uint64_t seed = 1; seed <= kSeedsMax; ++seed) {
        Plan plan = draw_plan(seed, 60);
        if (plan.state_loss_every_us == 0) continue;
        if (each.uneven_logs) make_logs_uneven(plan);
        raft::active_mutant = each.mutant;
        const std::string violation = simulate(plan).violation;
        raft::active_mutant = raft::Mutant::None;
        if (!violation.starts_with(each.violation)) continue;
        fmt::print("{}: seed {}: {}\n", raft::kMutantNames[static_cast<std::size_t>(each.mutant)],
                   seed, violation);
        return simulate(plan).violation.empty();
    }
    return false;
}

MUTANT_CASE("each known mistake about damaged states and failed reads is noticed",
            "[R11][mutants]") {
    for (const Case& each : kCases) {
        INFO(raft::kMutantNames[static_cast<std::size_t>(each.mutant)]);
        CHECK(noticed(each));
    }
}

}  // namespace quorate::sim::replicated::state_loss_test
