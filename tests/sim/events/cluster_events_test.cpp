// Schedules of client events on whole clusters. The monitor checks M16 throughout.
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "cluster/mutants.h"
#include "proto/base/hash.h"
#include "tests/sim/whole/checkers/presence.h"
#include "tests/sim/whole/service/bystander.h"
#include "tests/sim/whole/simulation.h"
#include "tests/unit/catch.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::whole {
namespace {

using Story = std::vector<std::string>;

// It only connects, and does so again at the next node when its connection ends.
class Visitor final : public Endpoint {
  public:
    using Endpoint::Endpoint;

  private:
    void on_connected() override {}
    void on_disconnected(bool /*closed_by_server*/) override {}
    void on_packet(const mqtt::Frame& /*frame*/) override { protocol_error("a packet"); }
};

class EventScene {
  public:
    static constexpr uint32_t kMonitorNode = 2;

    explicit EventScene(const Plan& plan) : cluster(plan) {
        monitor.keep_options({true, true});
        settle();
    }
    explicit EventScene(uint64_t seed) : EventScene(Bystander::plan_of(seed)) {}

    Visitor& visit(const std::string& id, uint32_t node) {
        Visitor& visitor =
            visitors_.emplace_back(cluster.stage(), cluster.lines(), EndpointOptions{id, node});
        visitor.connect();
        return visitor;
    }
    void admit(const Visitor& visitor) {
        REQUIRE(cluster.pass_until([&visitor] { return visitor.connected(); }));
    }
    void settle() {
        cluster.pass(kSecond_us);
        (void)cluster.pass_until([this] { return monitor.unsettled().empty(); });
        const std::string unsettled = monitor.unsettled();
        INFO(unsettled);
        REQUIRE(unsettled.empty());
    }
    [[nodiscard]] GroupId group_of_key(const std::string& key) {
        return cluster::group_of(shard_of(key, cluster.stage().plan.shards));
    }
    [[nodiscard]] Story story(const std::string& id) const { return monitor.seen().story(id); }

    Bystander cluster;
    EventMonitor monitor{cluster.stage(), cluster.lines(), cluster.sites(), kMonitorNode};

  private:
    std::deque<Visitor> visitors_;
};

TEST_CASE("two clients take one ID from each other while leaders are killed", "[M16]") {
    EventScene scene(1);
    const Visitor& one = scene.visit("pump", 0);
    Visitor& other = scene.visit("pump", 1);
    const auto admitted = [&] { return one.connections() + other.connections(); };
    for (uint32_t round = 1; round <= 10; ++round) {
        REQUIRE(scene.cluster.pass_until([&] { return admitted() >= 100 * round; }));
        const GroupId group = scene.group_of_key(round % 2 == 0 ? "pump" : "$events/client/pump");
        REQUIRE(scene.cluster.pass_until(
            [&] { return scene.cluster.leader(group) != Bystander::kNobody; }));
        scene.cluster.site(scene.cluster.leader(group)).crash(kSecond_us, round % 3 == 0);
    }
    other.disconnect(true);
    scene.cluster.pass(15 * kSecond_us);
    scene.settle();
    // A connection that was taken over before its CONNACK arrived has events too.
    CHECK(scene.monitor.seen().count("connected") >= admitted());
    CHECK(scene.monitor.seen().count("taken_over") > 900);
}

TEST_CASE("a client whose node is killed, stopped or cut off ends with node_down", "[M16]") {
    for (uint64_t seed = 1; seed <= test::rounds(3); ++seed) {
        INFO("seed " << seed);
        EventScene scene(seed);
        Visitor& first = scene.visit("pump", 0);
        scene.admit(first);
        Stage& stage = scene.cluster.stage();
        if (seed % 3 == 0) scene.cluster.site(0).crash(3600 * kSecond_us, false);
        if (seed % 3 == 1) stage.stand_still(0, stage.now() + 3600 * kSecond_us);
        if (seed % 3 == 2) {
            scene.cluster.links().cut_both(0, 1);
            scene.cluster.links().cut_both(0, 2);
        }
        first.disconnect(false);  // which its node cannot tell anybody
        scene.admit(scene.visit("pump", 1));
        scene.settle();
        CHECK(scene.story("pump") == Story{"connected", "node_down", "connected"});
    }
}

TEST_CASE("an event comes once whenever the leader of its client's shard dies", "[M16][R-5]") {
    EventScene scene(1);
    // From before the Attach is committed until after OutboxDone, which may wait for 100 ms.
    for (const Micros delay_ms : {1U, 3U, 5U, 7U, 9U, 12U, 16U, 25U, 60U, 150U}) {
        INFO("after " << delay_ms << " ms");
        const std::string id = fmt::format("pump-{}", delay_ms);
        REQUIRE(scene.cluster.hand_to(scene.group_of_key(id), 1));
        const Visitor& visitor = scene.visit(id, 0);
        scene.cluster.stage().after(delay_ms * 1000,
                                    [&scene] { scene.cluster.site(1).crash(kSecond_us, true); });
        scene.cluster.pass(8 * kSecond_us);
        scene.admit(visitor);
        scene.settle();
        CHECK(scene.story(id) == Story{"connected"});
    }
}

TEST_CASE("after a power loss of all nodes every announced connection ends", "[M16]") {
    for (uint64_t seed = 1; seed <= test::rounds(2); ++seed) {
        INFO("seed " << seed);
        EventScene scene(seed);
        std::vector<Visitor*> visitors;
        visitors.reserve(9);
        for (uint32_t i = 0; i < 9; ++i)
            visitors.push_back(&scene.visit(fmt::format("pump-{}", i), i % 3));
        for (const Visitor* visitor : visitors)
            scene.admit(*visitor);
        for (uint32_t node = 0; node < 3; ++node)
            scene.cluster.site(node).crash(kSecond_us, true);
        for (Visitor* visitor : visitors)
            visitor->disconnect(false);
        scene.cluster.pass(15 * kSecond_us);
        scene.settle();
        for (const Visitor* visitor : visitors)
            CHECK(scene.story(visitor->options().id) == Story{"connected", "node_down"});
    }
}

TEST_CASE("options that change or differ between nodes leave no connection open", "[M16]") {
    EventScene scene(1);
    Visitor& announced = scene.visit("announced", 0);
    scene.settle();
    scene.monitor.keep_options({false, false});
    scene.cluster.pass(2 * kSecond_us);
    announced.disconnect(true);
    Visitor& unseen = scene.visit("unseen", 0);
    scene.admit(unseen);
    unseen.disconnect(true);
    scene.admit(scene.visit("stays", 0));
    scene.cluster.pass(2 * kSecond_us);
    CHECK(scene.story("announced") == Story{"connected", "disconnect"});
    CHECK(scene.story("stays").empty());

    scene.monitor.set_options(1, {true, false});
    REQUIRE(scene.cluster.hand_to(scene.group_of_key("stays"), 1));
    scene.cluster.pass(2 * kSecond_us);
    CHECK(scene.story("stays") == Story{"late"});
    scene.monitor.keep_options({true, true});
    scene.settle();
    CHECK(scene.story("stays") == Story{"late"});
    CHECK(scene.story("unseen").empty());
}

TEST_CASE("random faults keep M16, and its checker notices each mutant", "[M16]") {
    const auto outcome_of = [](uint64_t seed) {
        Plan plan;
        plan.seed = seed;
        plan.seconds = 8;
        plan.events = true;
        plan.takeovers = plan.leaves = 3;
        plan.crash_every_us = 3 * kSecond_us;
        plan.break_every_us = kSecond_us;
        return simulate(plan);
    };
    // A run whose crashes hit the monitor sees few events, so only the mean has a floor. That
    // mean needs all of the runs under a sanitizer too.
    constexpr uint64_t kRuns = 4;
    uint64_t events = 0;
    for (uint64_t seed = 1; seed <= kRuns; ++seed) {
        INFO("seed " << seed);
        const Outcome outcome = outcome_of(seed);
        INFO(outcome.violation);
        CHECK(outcome.violation.empty());
        events += outcome.counts[Count::ClientEvents];
    }
    CHECK(events > 10 * kRuns);
    if (!kWithMutants) return;
    using enum cluster::RuleMutant;
    for (const auto& [mutant, expected] : {std::pair{NoEventAtNodeDown, "M16:"},
                                           {NewcomerAnnouncedFirst, "M16:"},
                                           {EventsByOwnClock, ""},
                                           {NoEndWhenEventsOff, "M16:"}}) {
        INFO("mutant " << static_cast<int>(mutant));
        cluster::rule_mutant = mutant;
        bool noticed = false;
        for (uint64_t seed = 1; seed <= 10 && !noticed; ++seed) {
            const std::string violation = outcome_of(seed).violation;
            noticed = !violation.empty() && violation.find(expected) != std::string::npos;
        }
        cluster::rule_mutant = None;
        CHECK(noticed);
    }
}

}  // namespace
}  // namespace quorate::sim::whole
