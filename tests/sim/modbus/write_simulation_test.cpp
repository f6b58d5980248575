#include "tests/sim/modbus/write_simulation.h"

#include <algorithm>
#include <vector>

#include "broker/connector/gateway/mutants.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"

namespace quorate::sim {
namespace {

using broker::connector::gateway::write_mutant;
using broker::connector::gateway::WriteMutant;

constexpr uint64_t kSeeds = 200;

bool caught(WriteMutant mutant, WriteViolation violation) {
    write_mutant = mutant;
    bool found = false;
    for (uint64_t seed = 1; seed <= kSeeds && !found; ++seed)
        found = simulate_writes(seed, true).violations.contains(violation);
    write_mutant = WriteMutant::None;
    return found;
}

TEST_CASE("without faults every valid Modbus command is written and answered") {
    for (uint64_t seed = 1; seed <= 10; ++seed) {
        CAPTURE(seed);
        const WriteRun run = simulate_writes(seed, false);
        REQUIRE(run.violations.empty());
        CHECK(run.written == run.valid);
        CHECK(run.written_without_result + run.lost + run.unknown == 0);
    }
}

TEST_CASE("under faults no Modbus command is written twice, and every result is true") {
    std::vector<WriteRun> runs;
    for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
        runs.push_back(simulate_writes(seed, true));
        CAPTURE(seed, runs.back().violations);
        REQUIRE(runs.back().violations.empty());
    }
    const auto seen = [&runs](uint64_t WriteRun::*counter) {
        return std::ranges::any_of(runs, [counter](const auto& run) { return run.*counter > 0; });
    };
    CHECK(seen(&WriteRun::written_after_redelivery));
    CHECK(seen(&WriteRun::written_by_old_holder));
    CHECK(seen(&WriteRun::written_without_result));
    CHECK(seen(&WriteRun::lost));
    CHECK(seen(&WriteRun::expired));
    CHECK(seen(&WriteRun::unknown));
    CHECK(seen(&WriteRun::passed));
    CHECK(simulate_writes(1, true) == runs.front());
}

MUTANT_CASE("the simulation catches each bug in the Modbus write protocol", "[mutants]") {
    CHECK(caught(WriteMutant::WriteBeforeCommit, WriteViolation::WrittenTwice));
    CHECK(caught(WriteMutant::NoFence, WriteViolation::WrittenTwice));
    CHECK(caught(WriteMutant::AgeCheckedOnce, WriteViolation::WrittenTooOld));
    CHECK(caught(WriteMutant::RetryUnanswered, WriteViolation::WrittenTwice));
}

}  // namespace
}  // namespace quorate::sim
