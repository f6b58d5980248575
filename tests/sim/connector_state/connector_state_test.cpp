#include <map>

#include "cluster/mutants.h"
#include "tests/sim/connector_state/partition_world.h"
#include "tests/sim/connector_state/record_world.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"

namespace quorate::sim {
namespace {

using cluster::RuleMutant;

constexpr uint64_t kSeeds = 20;
constexpr uint64_t kMutantSeeds = 8;

template <typename World>
DiskSimulationResult simulate_worlds(uint64_t seed, std::map<GroupId, World>& worlds) {
    DiskSimulationOptions options;
    options.seed = seed;
    options.subject = [&worlds](GroupId group) { return worlds[group].make_subject(); };
    return simulate_disk(options);
}

template <typename World>
uint64_t seeds_that_notice(RuleMutant mutant) {
    cluster::rule_mutant = mutant;
    uint64_t noticed = 0;
    for (uint64_t seed = 1; seed <= kMutantSeeds; ++seed) {
        std::map<GroupId, World> worlds;
        if (!simulate_worlds(seed, worlds).violation.empty()) ++noticed;
    }
    cluster::rule_mutant = RuleMutant::None;
    return noticed;
}

TEST_CASE("no race or crash loses a change of a connector") {
    uint64_t applied = 0;
    uint64_t stale = 0;
    uint64_t crashes = 0;
    for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
        std::map<GroupId, RecordWorld> worlds;
        const DiskSimulationResult result = simulate_worlds(seed, worlds);
        INFO("seed " << seed << ", step " << result.step);
        INFO(result.violation);
        REQUIRE(result.violation.empty());
        crashes += result.crashes;
        for (const auto& [group, world] : worlds) {
            applied += world.applied.size();
            stale += world.stale;
        }
    }
    CHECK(applied > 100);
    CHECK(stale > 100);
    CHECK(crashes > 100);
}

TEST_CASE("no crash breaks a promise of a shard to the partitions of a connector") {
    PartitionWorld::Counts all;
    uint64_t crashes = 0;
    for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
        std::map<GroupId, PartitionWorld> worlds;
        const DiskSimulationResult result = simulate_worlds(seed, worlds);
        INFO("seed " << seed << ", step " << result.step);
        INFO(result.violation);
        REQUIRE(result.violation.empty());
        crashes += result.crashes;
        for (const auto& [group, world] : worlds) {
            all.promoted += world.counts().promoted;
            all.promoted_offline += world.counts().promoted_offline;
            all.ids_freed += world.counts().ids_freed;
            all.stale_fences += world.counts().stale_fences;
        }
    }
    CHECK(all.promoted > 100);
    CHECK(all.promoted_offline > 100);
    CHECK(all.ids_freed > 100);
    CHECK(all.stale_fences > 100);
    CHECK(crashes > 100);
}

MUTANT_CASE("administrators and partitions notice what breaks their promises", "[mutants]") {
    CHECK(seeds_that_notice<RecordWorld>(RuleMutant::ConnectorOverwritten) > 2);
    for (const RuleMutant mutant : {RuleMutant::PartitionIgnored, RuleMutant::PromotedForAll,
                                    RuleMutant::PromotedOnlyAttached, RuleMutant::ReleaseAllIgnored,
                                    RuleMutant::StaleAckApplied}) {
        INFO("mutant " << static_cast<int>(mutant));
        CHECK(seeds_that_notice<PartitionWorld>(mutant) > 2);
    }
}

}  // namespace
}  // namespace quorate::sim
