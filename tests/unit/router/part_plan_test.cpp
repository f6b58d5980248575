// Which parts of a spread group get the messages of many topics (R-13).
#include "cluster/worker/publish/part_plan.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "cluster/worker/leader/part_monitor.h"
#include "cluster/worker/publish/part_chooser.h"
#include "proto/base/hash.h"
#include "tests/unit/catch.h"

namespace quorate::cluster::part_plan_tests {
namespace {

using namespace std::chrono_literals;

// Shards that take turns among the nodes, and two members a node in random shards.
struct Layout {
    Layout(uint32_t node_count, uint64_t seed) : nodes(node_count) {
        Random random(seed);
        for (uint32_t shard = 0; shard < 10 * nodes; ++shard) {
            places.leaders.emplace_back(1 + shard % nodes);
            std::vector<NodeId>& replicas = places.replicas.emplace_back(1, places.leaders.back());
            while (replicas.size() < 3) {
                const NodeId node(1 + static_cast<uint32_t>(random.below(nodes)));
                if (!std::ranges::contains(replicas, node)) replicas.push_back(node);
            }
        }
        std::map<ShardId, uint32_t> members;
        for (uint32_t member = 0; member < 2 * nodes; ++member)
            ++members[ShardId(static_cast<uint32_t>(random.below(places.leaders.size())))];
        parts = GroupParts(members);
    }

    // Adds up the plans of all nodes.
    void plan(EvenLoad even) {
        totals.assign(parts.size(), 0);
        local = 0;
        for (uint32_t node = 1; node <= nodes; ++node) {
            places.self = NodeId(node);
            const std::vector<double> shares = plan_parts(parts, places, even);
            for (std::size_t at = 0; at < parts.size(); ++at) {
                totals[at] += shares[at] / nodes;
                if (leader(at) == places.self) local += shares[at] / nodes;
            }
        }
    }
    [[nodiscard]] NodeId leader(std::size_t at) const {
        return places.leaders[parts.at(at).shard.value()];
    }
    [[nodiscard]] double of_fair_share(std::size_t at) const {
        return totals[at] * 2 * nodes / parts.at(at).members;
    }
    // The most work that parts bring one node, over the mean.
    [[nodiscard]] double busiest() const {
        std::vector<double> work(nodes + 1);
        for (std::size_t at = 0; at < parts.size(); ++at) {
            work[leader(at).value()] += totals[at];
            for (const NodeId node : places.replicas[parts.at(at).shard.value()])
                work[node.value()] += totals[at];
        }
        return std::ranges::max(work) * nodes / 4;
    }

    uint32_t nodes;
    ShardPlaces places;
    GroupParts parts;
    std::vector<double> totals;
    double local = 0;
};

TEST_CASE("The plans of all nodes give members equal shares, and keep most messages local",
          "[R-13]") {
    constexpr uint64_t kSeeds = 40;
    const uint32_t nodes = GENERATE(3U, 7U);
    double local = 0;
    for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
        Layout layout(nodes, seed);
        layout.plan(EvenLoad::Members);
        for (std::size_t at = 0; at < layout.parts.size(); ++at)
            REQUIRE(std::abs(layout.of_fair_share(at) - 1) < 1e-9);
        local += layout.local / kSeeds;
    }
    CHECK(local > 0.7);
}

TEST_CASE("The plans of a saturated group even out the nodes, within bounds for members",
          "[R-13]") {
    double before = 0;
    double after = 0;
    for (uint64_t seed = 1; seed <= 40; ++seed) {
        Layout layout(7, seed);
        layout.plan(EvenLoad::Members);
        before += layout.busiest() - 1;
        layout.plan(EvenLoad::Nodes);
        after += layout.busiest() - 1;
        for (std::size_t at = 0; at < layout.parts.size(); ++at)
            REQUIRE((layout.of_fair_share(at) > 0.45 && layout.of_fair_share(at) < 2.2));
    }
    CHECK(after < before / 2);
}

TEST_CASE("A node that leads nothing, or knows no leader, plans equal shares", "[R-13]") {
    const GroupParts parts({{ShardId(0), 1}, {ShardId(9), 3}});
    ShardPlaces places{NodeId(1), {}, {}};
    if (GENERATE(false, true)) places.leaders = {NodeId(2), NodeId()};
    CHECK(plan_parts(parts, places, EvenLoad::Members) == std::vector{0.25, 0.75});
}

// An owner on node 1, which leads the first of two parts.
struct LocalOwner {
    LocalOwner() { chooser.set_places({NodeId(1), {NodeId(1), NodeId(2)}, {}}); }

    // Returns how many of 1,000 further messages stay on the node.
    uint32_t send(uint32_t topics) {
        uint32_t local = 0;
        for (uint32_t i = 0; i < 2'000; ++i) {
            const uint64_t topic = hash64(std::to_string(i % topics));
            const ShardId part = chooser.choose(route, hash, 1s, topic).value().shard;
            chooser.sent(route.group, part, 1s);
            chooser.answered(route.group, part, part == ShardId(0) ? own : PartLoad::Ready, 1s);
            if (i >= 1'000 && part == ShardId(0)) ++local;
        }
        return local;
    }

    GroupRoute route{ShardId(0), "g/#", GroupParts({{ShardId(0), 1}, {ShardId(1), 1}})};
    PartChooser chooser{1};
    std::optional<uint64_t> hash;
    PartLoad own = PartLoad::Ready;
};

TEST_CASE("Only the messages of many topics stay on their owner's node", "[R-13]") {
    CHECK(LocalOwner().send(1) == 500);
    CHECK(LocalOwner().send(10) == 500);
    CHECK(LocalOwner().send(1'000) > 920);
}

TEST_CASE("A message leaves its owner's node if the part there lags, or its hash says so",
          "[R-13][G15]") {
    LocalOwner owner;
    SECTION("lagging") {
        owner.own = PartLoad::Lagging;
    }
    SECTION("hash") {
        owner.hash = 1;
    }
    CHECK(owner.send(1'000) == 0);
}

TEST_CASE("Members get about equal shares also if some node does not do as the plan expects",
          "[R-13]") {
    enum class Third : uint8_t { FollowsPlan, TakesTurns, HasNoTopics };
    const Third third = GENERATE(Third::FollowsPlan, Third::TakesTurns, Third::HasNoTopics);
    const GroupRoute route{ShardId(0), "g/#",
                           GroupParts({{ShardId(0), 1}, {ShardId(1), 1}, {ShardId(2), 1}})};
    std::vector<PartChooser> owners;
    for (uint32_t node = 1; node <= 3; ++node) {
        owners.emplace_back(node);
        if (node < 3 || third != Third::TakesTurns)
            owners.back().set_places({NodeId(node), {NodeId(1), NodeId(2), NodeId(3)}, {}});
    }
    // Each part is to get 1,000 messages a second. The first five seconds do not count.
    constexpr uint32_t kSettled = 15'000;
    constexpr uint32_t kCounted = 60'000;
    std::vector<PartRate> rates(3);
    std::vector<uint32_t> shares(3);
    uint32_t local = 0;
    for (uint32_t i = 0; i < kSettled + kCounted; ++i) {
        const uint32_t node = i % (third == Third::HasNoTopics ? 2 : 3);
        const std::chrono::milliseconds now(1'000 + i / 3);
        const uint64_t topic = hash64(std::to_string(i));
        const ShardId part = owners[node].choose(route, {}, now, topic).value().shard;
        PartRate& rate = rates[part.value()];
        rate.count(static_cast<uint64_t>(now.count()));
        owners[node].sent(route.group, part, now);
        owners[node].answered(route.group, part, PartLoad::Ready, now, rate.per_second());
        if (i < kSettled) continue;
        ++shares[part.value()];
        if (part.value() == node) ++local;
    }
    CHECK(std::ranges::min(shares) > kCounted / 3 * 8 / 10);
    if (third == Third::FollowsPlan) CHECK(local > kCounted * 9 / 10);
}

TEST_CASE("A slow part on the owner's node gets fewer messages, until it is prompt again",
          "[R-13]") {
    LocalOwner owner;
    std::deque<PartChooser::Time> due;  // the answers of the local part
    PartChooser::Time now = 1s;
    const auto local_share = [&](PartChooser::Time delay) {
        uint32_t local = 0;
        for (uint32_t i = 0; i < 4'000; ++i, now += 1ms) {
            for (; !due.empty() && due.front() <= now; due.pop_front())
                owner.chooser.answered(owner.route.group, ShardId(0), PartLoad::Ready, now);
            const uint64_t topic = hash64(std::to_string(i));
            const ShardId part = owner.chooser.choose(owner.route, {}, now, topic).value().shard;
            owner.chooser.sent(owner.route.group, part, now);
            if (part == ShardId(0)) {
                due.push_back(now + delay);
            } else {
                owner.chooser.answered(owner.route.group, part, PartLoad::Ready, now);
            }
            if (i >= 3'000 && part == ShardId(0)) ++local;
        }
        return local;
    };
    CHECK(local_share(500ms) < 600);
    CHECK(local_share(2ms) > 920);
}

}  // namespace
}  // namespace quorate::cluster::part_plan_tests
