// Planner, reconcilers and keepers together: from one node to five and back, under faults.
#include "tests/unit/control/control_model.h"

#include <algorithm>
#include <cstdlib>

#include "cluster/control/mutants.h"
#include "cluster/control/placement.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"
#include "tests/unit/rounds.h"

namespace quorate::cluster {
namespace {

using test::ControlModel;

constexpr uint64_t kSeeds = 300;

TEST_CASE("A cluster grows from one node to three and five, and shrinks to three") {
    ControlModel model(1, 3, 64, 1);
    REQUIRE(model.settle(50));
    for (const int nodes : {3, 5}) {
        while (model.serving().size() < static_cast<std::size_t>(nodes))
            model.bring_up(model.join());
        const bool settled = model.settle(2'000);
        INFO(model.describe());
        REQUIRE(model.violation() == "");
        REQUIRE(settled);
    }
    const uint64_t moves = model.moves;
    model.decommission(NodeId(2));
    model.decommission(NodeId(4));
    REQUIRE(model.settle(2'000));
    CHECK(model.violation() == "");
    CHECK(model.state().node(NodeId(4))->state == NodeState::Gone);
    CHECK(model.moves > moves);
}

TEST_CASE("A node more moves about its share of the copies and no other") {
    ControlModel model(5, 3, 64, 1);
    REQUIRE(model.settle(200));
    const uint64_t before = model.moves;
    model.bring_up(model.join());
    REQUIRE(model.settle(2'000));
    // Of 192 copies on six nodes: 32 each.
    CHECK(model.moves - before >= 20);
    CHECK(model.moves - before <= 44);
}

TEST_CASE("A dead node keeps its copies for a while, then others take them; nothing gets smaller") {
    ControlModel model(4, 3, 16, 1);
    REQUIRE(model.settle(200));
    Planner planner;
    auto holds_on_4 = [](const MetaState& state) { return state.holds(NodeId(4)); };
    REQUIRE(holds_on_4(model.state()));
    model.take_down(NodeId(4));
    CHECK(planner.plan(model.state(), std::chrono::seconds(0)).empty());
    CHECK(planner.plan(model.state(), std::chrono::minutes(9)).empty());
    const auto commands = planner.plan(model.state(), std::chrono::minutes(10));
    CHECK_FALSE(commands.empty());
    uint32_t moved = 0;
    for (const auto& command : commands) {
        const auto& place = std::get<PlaceGroup>(command);
        if (!shard_of_group(place.group)) continue;
        CHECK(place.voters.size() == 3);
        const bool there = std::ranges::find(place.voters, NodeId(4)) != place.voters.end();
        if (!there && model.state().group(place.group)->target_on(NodeId(4)).value() != 0) ++moved;
    }
    CHECK(moved > 0);
    CHECK(moved <= PlannerOptions{}.moves_max);
    // With three nodes there is nobody else: the copies stay where they are.
    ControlModel three(3, 3, 16, 1);
    REQUIRE(three.settle(200));
    three.take_down(NodeId(3));
    Planner other;
    (void)other.plan(three.state(), std::chrono::seconds(0));
    for (const auto& command : other.plan(three.state(), std::chrono::hours(1)))
        CHECK(std::get<PlaceGroup>(command).voters.size() == 3);
}

struct Seen {
    uint64_t moves = 0;
    uint64_t undone = 0;
    uint64_t replaced = 0;
    uint64_t deleted = 0;
    uint64_t set_back = 0;
};

std::string run(uint64_t seed, Seen& seen) {
    Random random(seed);
    ControlModel model(static_cast<uint32_t>(3 + random.below(3)), random.chance(1, 3) ? 5 : 3, 4,
                       random.next());
    for (int i = 0; i < 3'000 && model.violation().empty(); ++i)
        model.act();
    const bool settled = model.violation().empty() && model.settle(1'500);
    seen.moves += model.moves;
    seen.undone += model.undone;
    seen.replaced += model.replaced;
    seen.deleted += model.deleted;
    seen.set_back += model.set_back;
    if (!model.violation().empty()) return model.violation() + "\n" + model.describe();
    return settled ? "" : "never settles: " + model.describe();
}

// A failure is repeated with QUORATE_CONTROL_SEED=<seed> rules_test "<name>".
TEST_CASE("No order of moves, faults and operators loses a majority, and all of them settle",
          "[R-8]") {
    const char* chosen = std::getenv("QUORATE_CONTROL_SEED");
    const uint64_t first = chosen != nullptr ? std::strtoull(chosen, nullptr, 10) : 1;
    const uint64_t last = chosen != nullptr ? first : quorate::test::rounds(kSeeds);
    Seen seen;
    for (uint64_t seed = first; seed <= last; ++seed) {
        INFO("seed " << seed);
        REQUIRE(run(seed, seen) == "");
    }
    if (chosen != nullptr || !quorate::test::kWhole) return;
    CHECK(seen.moves > 5'000);
    CHECK(seen.undone > 200);
    CHECK(seen.replaced > 200);
    CHECK(seen.deleted > 2'000);
    CHECK(seen.set_back > 100);
}

TEST_CASE("Zones that change amid moves and faults lose no majority, and the moves end",
          "[R-8][zones]") {
    for (uint64_t seed = 1; seed <= quorate::test::rounds(kSeeds / 3); ++seed) {
        Random random(seed);
        ControlModel model(6, random.chance(1, 3) ? 5 : 3, 4, random.next());
        for (int i = 0; i < 3'000 && model.violation().empty(); ++i) {
            model.act();
            if (!random.chance(1, 50)) continue;
            const auto node = static_cast<uint32_t>(1 + random.below(model.state().nodes().size()));
            model.set_zone(NodeId(node), std::string_view("abc").substr(random.below(3), 1));
        }
        const bool settled = model.violation().empty() && model.settle(1'500);
        INFO("seed " << seed << "\n" << model.describe());
        REQUIRE(model.violation() == "");
        REQUIRE(settled);
    }
}

MUTANT_CASE("The checker of majorities catches each mistake of reconciler and keeper",
            "[mutants][R-8]") {
    for (const ControlMutant mutant :
         {ControlMutant::ChangeUnreported, ControlMutant::PromoteLaggard,
          ControlMutant::LeaseIgnored, ControlMutant::DeleteConfigured,
          ControlMutant::RejoinUsedId}) {
        INFO("mutant " << static_cast<int>(mutant));
        control_mutant = mutant;
        Seen seen;
        uint64_t caught_by = 0;
        for (uint64_t seed = 1; seed <= kSeeds && caught_by == 0; ++seed) {
            const std::string violation = run(seed, seen);
            if (!violation.empty() && violation.find("never settles") != 0) caught_by = seed;
        }
        control_mutant = ControlMutant::None;
        CHECK(caught_by != 0);
    }
}

}  // namespace
}  // namespace quorate::cluster
