// Placement by zone and load: the planner against groups that reach each target sooner or later.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster/control/placement.h"
#include "cluster/control/planner.h"
#include "proto/base/environment.h"
#include "tests/unit/meta/meta_harness.h"
#include "tests/unit/rounds.h"

namespace quorate::cluster {
namespace {

using namespace std::chrono_literals;

// A layout has a letter for the zone of each node; '-' is a node without one.
class ZonedCluster {
  public:
    struct Shape {
        std::string layout;
        uint32_t factor = 3;
        uint32_t shards = 64;
        uint64_t seed = 1;
    };

    // No node has reported its zone yet.
    explicit ZonedCluster(const Shape& shape) : layout_(shape.layout), random_(shape.seed) {
        const auto count = static_cast<uint32_t>(layout_.size());
        std::vector<std::string> names;
        for (uint32_t node = 1; node <= count; ++node)
            names.push_back(std::to_string(node));
        FormCluster form = test::form_of(names, shape.factor, shape.shards);
        form.groups = founding_groups(count, shape.factor, shape.shards);
        REQUIRE(meta.code(form) == MetaCode::Applied);
        for (uint32_t node = 1; node <= count; ++node)
            meta.ask(StartNode{NodeId(node), "n"});
    }

    [[nodiscard]] char zone_of(NodeId node) const { return layout_[node.value() - 1]; }
    void report(NodeId node) {
        if (zone_of(node) == '-') return;
        REQUIRE(meta.code(SetZone{node, std::string(1, zone_of(node))}) == MetaCode::Applied);
    }
    void report_all() {
        for (uint32_t node = 1; node <= layout_.size(); ++node)
            report(NodeId(node));
    }
    // It plans before it hears the newcomer's zone.
    NodeId join(char zone) {
        layout_ += zone;
        const std::string name = std::to_string(layout_.size());
        const NodeId node = meta.ask(JoinNode{name, name}).node;
        start(node);
        run(3s);
        report(node);
        return node;
    }
    void start(NodeId node) { meta.ask(StartNode{node, "n"}); }
    void stop(NodeId node) { meta.ask(IncarnationDown{meta.state.node(node)->running}); }
    void change_leader() { planner_.begin(); }
    void wait(std::chrono::minutes time) { now_ += time; }

    void run(std::chrono::seconds time) {
        for (; time > 0s; --time)
            round();
    }
    void settle() {
        for (int i = 0; i < 5'000; ++i) {
            if (!round()) return;
        }
        FAIL("the moves do not end");
    }
    // Also with what waits for nodes that are down or have no zone.
    void settle_for_good() {
        settle();
        wait(11min);
        settle();
    }

    // By the true zones, whether reported or not.
    [[nodiscard]] std::size_t in_fullest_zone(const std::vector<ReplicaId>& voters) const {
        std::map<char, std::size_t> held;
        std::size_t most = 1;
        for (const ReplicaId voter : voters) {
            const char zone = zone_of(node_of(voter));
            if (zone != '-') most = std::max(most, ++held[zone]);
        }
        return most;
    }
    [[nodiscard]] bool safe(const std::vector<ReplicaId>& voters) const {
        return in_fullest_zone(voters) <= (voters.size() - 1) / 2;
    }
    [[nodiscard]] std::size_t unsafe_groups() const {
        return static_cast<std::size_t>(std::ranges::count_if(
            meta.state.groups(), [this](const auto& each) { return !safe(each.second.voters); }));
    }
    [[nodiscard]] std::size_t load(NodeId node) const {
        return static_cast<std::size_t>(
            std::ranges::count_if(meta.state.groups(), [node](const auto& each) {
                return shard_of_group(each.first) && each.second.target_on(node) != ReplicaId();
            }));
    }
    // Between the fullest and the emptiest of the active nodes in these zones.
    [[nodiscard]] std::size_t load_gap(std::string_view zones) const {
        std::set<std::size_t> loads;
        for (const auto& [id, node] : meta.state.nodes()) {
            if (node.state == NodeState::Active && zones.find(zone_of(id)) != std::string::npos)
                loads.insert(load(id));
        }
        return loads.empty() ? 0 : *loads.rbegin() - *loads.begin();
    }

    test::Meta meta;
    NodeId stalled;               // it runs, but no new replica on it catches up
    std::size_t copied = 0;       // replicas of shards that were made
    std::size_t safety_lost = 0;  // steps from a safe group to an unsafe one

  private:
    // False: there was nothing to do.
    bool round() {
        now_ += 1s;
        const auto commands = planner_.plan(meta.state, now_);
        for (const MetaCommandBody& command : commands)
            REQUIRE(meta.code(command) == MetaCode::Applied);
        bool busy = !commands.empty();
        for (const auto& [id, group] : meta.state.groups()) {
            if (group.settled() || !can_move(group)) continue;
            busy = true;
            if (random_.chance(1, 2)) arrive(id, group);
        }
        return busy;
    }
    [[nodiscard]] bool can_move(const MetaGroup& group) const {
        return std::ranges::all_of(group.voters, [&](ReplicaId voter) {
            const NodeId node = node_of(voter);
            return group.configured.votes(voter) ||
                   (meta.state.node(node)->up() && node != stalled);
        });
    }
    void arrive(GroupId id, const MetaGroup& group) {
        const std::vector<ReplicaId>& before = group.configured.voters;
        const auto kept = static_cast<std::size_t>(std::ranges::count_if(
            group.voters, [&](ReplicaId voter) { return group.configured.votes(voter); }));
        if (group.voters.size() > 1) REQUIRE(kept > before.size() / 2);
        if (shard_of_group(id)) copied += group.voters.size() - kept;
        if (safe(before) && !safe(group.voters)) ++safety_lost;
        meta.ask(Configured{id, group.configured_index.next(), group.target()});
    }

    std::string layout_;
    Random random_;
    Planner planner_;
    std::chrono::nanoseconds now_{};
};

struct SettledCluster : ZonedCluster {
    explicit SettledCluster(const Shape& shape) : ZonedCluster(shape) {
        report_all();
        settle_for_good();
        copied = safety_lost = 0;
    }
};

TEST_CASE("Six nodes in three zones survive any zone, with 32 replicas each", "[zones]") {
    ZonedCluster cluster({"aabbcc"});
    const std::size_t unsafe = cluster.unsafe_groups();
    REQUIRE(unsafe > 20);
    cluster.report_all();
    cluster.settle();
    CHECK(cluster.unsafe_groups() == 0);
    CHECK(cluster.safety_lost == 0);
    CHECK(cluster.load_gap("abc") == 0);
    CHECK(cluster.copied <= unsafe + 8);
}

TEST_CASE("Thirty nodes differ by one replica at most, with zones or without", "[zones]") {
    std::string zoned;
    for (int i = 0; i < 10; ++i)
        zoned += "abc";
    for (const std::string& layout : {zoned, std::string(30, '-'), std::string(30, 'a')}) {
        INFO(layout);
        CHECK(SettledCluster({layout}).load_gap("abc-") == 1);
    }
}

TEST_CASE("The uneven placement of a new cluster is evened out", "[zones]") {
    ZonedCluster cluster({std::string(9, '-')});
    REQUIRE(cluster.load_gap("-") > 1);
    cluster.settle();
    CHECK(cluster.load_gap("-") == 1);
}

TEST_CASE("A new node receives its share, and nothing else moves", "[zones]") {
    for (const std::string layout : {"aabbcc", "------", "aaaaaa"}) {
        INFO(layout);
        SettledCluster cluster({layout});
        const NodeId node = cluster.join(layout[0]);
        cluster.settle();
        CHECK(cluster.load(node) == (layout == "aabbcc" ? 21 : 27));
        CHECK(cluster.copied == cluster.load(node));
        CHECK(cluster.safety_lost == 0);
    }
}

TEST_CASE("Two zones hold two voters of a shard at most, with even load", "[zones]") {
    const SettledCluster cluster({"aaabbb"});
    for (const auto& [id, group] : cluster.meta.state.groups())
        CHECK(cluster.in_fullest_zone(group.voters) == (shard_of_group(id) ? 2 : 3));
    CHECK(cluster.load_gap("ab") == 0);
}

TEST_CASE("With uneven zones safety comes before load, and the tables have three voters",
          "[zones]") {
    const SettledCluster cluster({"aaaabc"});
    CHECK(cluster.unsafe_groups() == 0);
    CHECK(cluster.load(NodeId(1)) == 16);
    CHECK(cluster.load(NodeId(6)) == 64);
    CHECK(cluster.meta.state.group(kMetaGroup)->voters.size() == 3);
}

TEST_CASE("A lost zone is repaired in the others, and gets its replicas back", "[zones]") {
    SettledCluster cluster({"aabbcc"});
    cluster.stop(NodeId(5));
    cluster.stop(NodeId(6));
    cluster.run(60s);
    CHECK(cluster.copied == 0);
    cluster.settle_for_good();
    const std::size_t repaired = cluster.copied;
    CHECK((repaired >= 64 && repaired <= 68));
    for (uint32_t node = 1; node <= 4; ++node)
        CHECK(cluster.load(NodeId(node)) == 48);
    cluster.change_leader();
    cluster.settle();
    CHECK(cluster.copied == repaired);
    cluster.start(NodeId(5));
    cluster.start(NodeId(6));
    cluster.settle();
    CHECK(cluster.unsafe_groups() == 0);
    CHECK(cluster.load_gap("abc") == 0);
}

TEST_CASE("A dead node is replaced within its zone", "[zones]") {
    SettledCluster cluster({"aabbcc"});
    cluster.stop(NodeId(6));
    cluster.settle_for_good();
    CHECK(cluster.load(NodeId(5)) == 64);
    for (const auto& [id, group] : cluster.meta.state.groups())
        CHECK(cluster.safe(group.voters));
}

TEST_CASE("A repair goes to other zones when its own zone takes nothing", "[zones]") {
    SettledCluster cluster({"aabbcc"});
    cluster.stalled = NodeId(5);
    cluster.stop(NodeId(6));
    cluster.settle_for_good();
    CHECK(cluster.copied == 0);
    cluster.settle_for_good();
    CHECK(cluster.copied >= 32 - PlannerOptions().moves_per_node_max);
    cluster.stalled = {};
    cluster.settle();
    CHECK(cluster.unsafe_groups() == 0);
    CHECK(cluster.load(NodeId(5)) == 64);
}

TEST_CASE("A leaving node waits for the other node of its zone to return", "[zones]") {
    SettledCluster cluster({"aabbcc"});
    cluster.stop(NodeId(5));
    REQUIRE(cluster.meta.code(DecommissionNode{NodeId(6), ""}) == MetaCode::Applied);
    cluster.run(60s);
    CHECK(cluster.copied == 0);
    cluster.start(NodeId(5));
    cluster.settle();
    CHECK(cluster.meta.state.node(NodeId(6))->state == NodeState::Gone);
    CHECK(cluster.safety_lost == 0);
}

TEST_CASE("A drained node neither gives nor takes replicas for the sake of load", "[zones]") {
    SettledCluster cluster({"aabbcc"});
    cluster.meta.ask(DrainNode{NodeId(1), ""});
    cluster.join('a');
    cluster.settle();
    CHECK(cluster.load(NodeId(1)) == 32);
    CHECK(cluster.load(NodeId(7)) == 16);
}

std::string random_layout(Random& random, std::string_view zones) {
    std::string layout = "abc";
    for (uint64_t more = random.below(8); more > 0; --more)
        layout.insert(random.below(layout.size()), 1, zones[random.below(zones.size())]);
    return layout;
}

TEST_CASE("A rolling restart that sets the zones makes no safe group unsafe", "[zones]") {
    for (uint64_t seed = 1; seed <= quorate::test::rounds(100); ++seed) {
        Random random(seed);
        const std::string layout = random_layout(random, "abcd");
        INFO("seed " << seed << ": " << layout);
        ZonedCluster cluster({layout, 3, 16, seed});
        cluster.settle();
        cluster.safety_lost = 0;
        for (uint32_t node = 1; node <= layout.size(); ++node) {
            cluster.stop(NodeId(node));
            if (random.chance(1, 3)) cluster.change_leader();
            cluster.run(std::chrono::seconds(random.below(10)));
            cluster.start(NodeId(node));
            cluster.report(NodeId(node));
            cluster.run(std::chrono::seconds(random.below(20)));
        }
        cluster.settle();
        REQUIRE(cluster.unsafe_groups() == 0);
        REQUIRE(cluster.safety_lost == 0);
    }
}

// Something that an operator does, or a short outage. Each of the zones a to c keeps a node.
void disturb(ZonedCluster& cluster, Random& random) {
    const auto& nodes = cluster.meta.state.nodes();
    const NodeId node(static_cast<uint32_t>(1 + random.below(nodes.size())));
    const auto in_its_zone = std::ranges::count_if(nodes, [&](const auto& each) {
        return each.second.stays() && cluster.zone_of(each.first) == cluster.zone_of(node);
    });
    switch (random.below(5)) {
        case 0:
            cluster.join("abcd-"[random.below(5)]);
            break;
        case 1:
            if (in_its_zone > 1) cluster.meta.ask(DecommissionNode{node, "", true});
            break;
        case 2:
            if (!nodes.at(node).stays()) break;
            cluster.stop(node);
            cluster.run(std::chrono::seconds(random.below(20)));
            cluster.start(node);
            break;
        case 3:
            cluster.change_leader();
            break;
        default:
            cluster.run(std::chrono::seconds(random.below(20)));
    }
}

TEST_CASE("Joins, removals and restarts keep every group safe and end with even load", "[zones]") {
    for (uint64_t seed = 1; seed <= quorate::test::rounds(100); ++seed) {
        Random random(seed);
        const std::string layout = random_layout(random, "abcd-");
        INFO("seed " << seed << ": " << layout);
        SettledCluster cluster({layout, 3, 16, seed});
        REQUIRE(cluster.unsafe_groups() == 0);
        for (int i = 0; i < 12; ++i)
            disturb(cluster, random);
        cluster.settle_for_good();
        REQUIRE(cluster.safety_lost == 0);
        REQUIRE(cluster.unsafe_groups() == 0);
        for (const char* zone : {"a", "b", "c", "d", "-"})
            REQUIRE(cluster.load_gap(zone) <= 1);
        for (const auto& [id, node] : cluster.meta.state.nodes())
            REQUIRE(node.state != NodeState::Leaving);
    }
}

TEST_CASE("Five replicas take two places in each of three zones at most", "[zones]") {
    const SettledCluster cluster({"aaabbbccc", 5});
    CHECK(cluster.unsafe_groups() == 0);
    CHECK(cluster.load_gap("abc") <= 1);
    const SettledCluster five({"aabbccddee", 5});
    for (const auto& [id, group] : five.meta.state.groups())
        CHECK(five.in_fullest_zone(group.voters) == 1);
}

}  // namespace
}  // namespace quorate::cluster
