#include "broker/net/shortage_judge.h"

#include <chrono>
#include <functional>

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using namespace std::chrono_literals;

constexpr NodeSample::Time kJudgedEvery = 250ms;

NodeSample sample_with_waits(double rate, NodeSample::Time wait_per_run) {
    return {.passed = kJudgedEvery,
            .rate = rate,
            .busiest = 50ms,
            .waited = 2000 * wait_per_run,
            .runs = 2000,
            .syncing = 200ms,
            .syncs = 400};
}

struct JudgedNode {
    // `sample` is told whether the node lingers.
    void pass(NodeSample::Time time, const std::function<NodeSample(bool)>& sample) {
        for (const auto end = now + time; now < end; now += kJudgedEvery) {
            const Shortage before = shortage;
            shortage = judge.judge(now, sample(shortage != Shortage::None));
            switches += shortage != before ? 1 : 0;
            eager += shortage == Shortage::None ? kJudgedEvery : 0ms;
        }
    }
    Shortage after(NodeSample::Time time, const NodeSample& sample) {
        pass(time, [&sample](bool) { return sample; });
        return shortage;
    }

    ShortageJudge judge;
    Shortage shortage = Shortage::None;
    NodeSample::Time now{1h};
    NodeSample::Time eager{};
    int switches = 0;
};

TEST_CASE("a node with capacity to spare is short of nothing, whatever its rate") {
    JudgedNode node;
    CHECK(node.after(1min, sample_with_waits(100'000, 90us)) == Shortage::None);
    // These few runs have waited for long.
    CHECK(node.after(1min, {.passed = kJudgedEvery, .waited = 20ms, .runs = 4}) == Shortage::None);
    CHECK(node.after(kJudgedEvery, sample_with_waits(1000, 5ms)) == Shortage::None);
    CHECK(node.after(1min, sample_with_waits(1000, 20us)) == Shortage::None);
    CHECK(node.switches == 0);
}

TEST_CASE("each kind of shortage is found within two samples") {
    NodeSample thread = sample_with_waits(1000, 20us);
    thread.busiest = 200ms;
    NodeSample disk = sample_with_waits(1000, 20us);
    disk.syncs = 40;
    CHECK(JudgedNode().after(500ms, sample_with_waits(1000, 300us)) == Shortage::Processor);
    CHECK(JudgedNode().after(500ms, thread) == Shortage::Thread);
    CHECK(JudgedNode().after(500ms, disk) == Shortage::Disk);
}

TEST_CASE("a shortage ends soon after its load, but not while the node is still short") {
    JudgedNode node;
    // The rate shows only part of a load that has just begun.
    REQUIRE(node.after(1s, sample_with_waits(2000, 300us)) == Shortage::Processor);
    REQUIRE(node.after(5s, sample_with_waits(9000, 300us)) == Shortage::Processor);
    CHECK(node.after(1min, sample_with_waits(3000, 300us)) == Shortage::Processor);
    CHECK(node.after(1s, sample_with_waits(3000, 150us)) == Shortage::None);
}

TEST_CASE("a shortage that another process has caused ends although the load stays") {
    JudgedNode node;
    REQUIRE(node.after(1s, sample_with_waits(1500, 900us)) == Shortage::Processor);
    CHECK(node.after(7s, sample_with_waits(1500, 80us)) == Shortage::None);
    CHECK(node.switches == 2);
}

TEST_CASE("a load that only batches relieve does not make the switch oscillate") {
    JudgedNode node;
    const auto load = [](bool lingers) { return sample_with_waits(9000, lingers ? 30us : 400us); };
    node.pass(20min, load);
    CHECK(node.switches <= 17);
    node.switches = 0;
    node.eager = {};
    node.pass(1h, load);
    CHECK(node.switches <= 12);
    CHECK(node.eager <= 4s);
}

TEST_CASE("a rate that falls because of the batches does not make the switch oscillate") {
    for (const double rate : {6.0, 9000.0}) {
        JudgedNode node;
        NodeSample::Time lingered{};
        const auto load = [&](bool lingers) {
            lingered = lingers ? lingered + kJudgedEvery : 0ms;
            return sample_with_waits(lingered > 1s ? rate / 2 : rate, lingers ? 200us : 400us);
        };
        node.pass(10min, load);
        node.switches = 0;
        node.pass(10min, load);
        CHECK(node.switches <= (rate < NodeSample::kRateMin ? 0 : 10));
    }
}

TEST_CASE("a node without clients of its own ends a shortage a second after its work") {
    JudgedNode node;
    node.pass(1h, [](bool lingers) { return sample_with_waits(0, lingers ? 30us : 400us); });
    REQUIRE(node.after(1s, sample_with_waits(0, 400us)) == Shortage::Processor);
    CHECK(node.after(1s, {.passed = kJudgedEvery, .idle = true}) == Shortage::None);
}

}  // namespace
}  // namespace quorate::broker
