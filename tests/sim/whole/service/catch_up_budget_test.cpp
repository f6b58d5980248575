// Schedules in which a node falls behind under a budget. Node 0 has the smallest: 1,000 messages.
#include <array>
#include <functional>
#include <set>
#include <string>

#include "cluster/topics/destination.h"
#include "cluster/worker/flow/mutants.h"
#include "tests/sim/whole/clients/guest.h"
#include "tests/sim/whole/service/bystander.h"
#include "tests/unit/catch.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::whole::catch_up_budget_test {

using cluster::FlowMutant;

// Offline sessions, each with a topic of its name.
class Queues {
  public:
    explicit Queues(uint64_t seed)
        : nodes(plan_of(seed)), near_(nodes.leader(cluster::kMetaGroup) == 1 ? 1 : 2) {
        nodes.stage().budgets_enforced = true;
    }

    // The node of the clients, and the third one, which does not lead `meta`.
    [[nodiscard]] uint32_t near() const { return near_; }
    [[nodiscard]] uint32_t far() const { return 3 - near_; }

    // A new session in the `nth` shard that the node leads.
    [[nodiscard]] std::string open(uint32_t node, std::size_t nth = 0) {
        const std::set<GroupId> led = nodes.led_by(node);
        const GroupId shard = *std::next(led.begin(), static_cast<std::ptrdiff_t>(nth));
        std::string name;
        while (name.empty() ||
               cluster::group_of(shard_of(name, nodes.stage().plan.shards)) != shard)
            name = "reader" + std::to_string(++names_);
        visit(name, [&](Guest& reader) { reader.subscribe(name); });
        return name;
    }

    void fill(const std::string& name, uint32_t count) {
        visit("writer", [&](Guest& writer) {
            for (uint32_t i = 0; i < count; ++i)
                writer.publish(name, std::to_string(i), kLasting_s);
        });
    }

    // Empties the queue. Returns how many messages it had lost.
    uint64_t fetch(const std::string& name, uint32_t count) {
        uint64_t dropped = 0;
        visit(name, [&](Guest& reader) {
            REQUIRE(nodes.pass_until(
                [&] { return reader.heard().size() + reader.told_dropped() >= count; }));
            nodes.pass(kSecond_us / 5);
            dropped = reader.told_dropped();
        });
        return dropped;
    }

    Bystander nodes;

  private:
    static constexpr uint32_t kLasting_s = 3600;

    static Plan plan_of(uint64_t seed) {
        Plan plan = Bystander::plan_of(seed);
        plan.flow = true;
        return plan;
    }

    void visit(const std::string& name, const std::function<void(Guest&)>& act) {
        Guest guest(nodes.stage(), nodes.lines(), name);
        const auto idle = [&guest] { return guest.idle(); };
        guest.connect(near_, kLasting_s);
        act(guest);
        REQUIRE(nodes.pass_until(idle));
        guest.leave();
        REQUIRE(nodes.pass_until(idle));
    }

    const uint32_t near_;
    uint32_t names_ = 0;
};

// `play` answers whether all went well.
void check_schedule(const std::function<bool(uint64_t)>& play, FlowMutant mutant) {
    for (uint64_t seed = 1; seed <= test::rounds(4); ++seed) {
        INFO("seed " << seed);
        CHECK(play(seed));
    }
    if (!kWithMutants || mutant == FlowMutant::None) return;
    cluster::flow_mutant = mutant;
    CHECK_FALSE(play(1));
    cluster::flow_mutant = FlowMutant::None;
}

// Node 0 keeps 400 messages of one shard that the others have delivered.
void leave_old_state(Queues& queues) {
    const std::string name = queues.open(queues.far());
    queues.fill(name, 400);
    queues.nodes.pass(kSecond_us);
    queues.nodes.links().cut_both(0, queues.far());
    REQUIRE(queues.fetch(name, 400) == 0);
}

TEST_CASE("a replica that is cut off adds nothing to its node's budget", "[G17]") {
    check_schedule(
        [](uint64_t seed) {
            Queues queues(seed);
            const std::string bystander = queues.open(queues.near());
            leave_old_state(queues);
            queues.fill(bystander, 750);
            queues.nodes.pass(5 * kSecond_us);
            queues.nodes.links().heal();
            queues.nodes.pass(5 * kSecond_us);
            return queues.fetch(bystander, 750) == 0;
        },
        FlowMutant::StaleReplicaTrims);
}

TEST_CASE("a replica that is cut off does not lift the budget from the other shards", "[G17]") {
    check_schedule(
        [](uint64_t seed) {
            Queues queues(seed);
            const std::string large = queues.open(queues.near());
            const std::string small = queues.open(queues.near(), 1);
            leave_old_state(queues);
            queues.fill(small, 100);
            queues.fill(large, 950);  // within the budgets of the other nodes
            queues.nodes.pass(5 * kSecond_us);
            const uint64_t dropped = queues.fetch(large, 950);
            return dropped >= 50 && dropped <= 110 && queues.fetch(small, 100) == 0;
        },
        FlowMutant::None);
}

TEST_CASE("budgets hold although every commit takes seconds", "[G17]") {
    Queues queues(1);
    const std::string large = queues.open(queues.near());
    queues.fill(large, 990);
    for (const auto& site : queues.nodes.sites())
        site->disk().slow_down(kSecond_us);
    queues.fill(large, 60);
    queues.nodes.pass(20 * kSecond_us);
    CHECK(queues.fetch(large, 1050) >= 50);
}

TEST_CASE("a node that catches up drops nothing while queues stay within the budget", "[G17]") {
    for (uint64_t seed = 1; seed <= test::rounds(8); ++seed) {
        INFO("seed " << seed);
        Queues queues(seed);
        Bystander& nodes = queues.nodes;
        Random random = nodes.stage().random("absence");
        const std::string bystander = queues.open(0);
        const std::array readers{queues.open(0, 1), queues.open(1), queues.open(1, 1),
                                 queues.open(2), queues.open(2, 1)};
        queues.fill(bystander, 500);
        queues.fill(readers.back(), 400);
        nodes.pass(kSecond_us);
        const Micros absence = around(random, 6 * kSecond_us);
        if (seed % 4 == 0) nodes.site(0).crash(absence, random.chance(1, 2));
        if (seed % 4 == 1) nodes.stage().stand_still(0, nodes.stage().now() + absence);
        if (seed % 4 == 2) nodes.site(0).disk().slow_down(absence / 4);
        for (uint32_t other = 1; other <= 2 && seed % 4 == 3; ++other)
            nodes.links().cut_both(0, other);
        CHECK(queues.fetch(readers.back(), 400) == 0);
        for (const std::string& reader : readers) {
            queues.fill(reader, 400);
            if (reader != readers.back()) CHECK(queues.fetch(reader, 400) == 0);
        }
        nodes.links().heal();
        nodes.site(0).disk().slow_down(0);
        nodes.pass(15 * kSecond_us);
        CHECK(queues.fetch(readers.back(), 400) == 0);
        CHECK(queues.fetch(bystander, 500) == 0);
    }
}

}  // namespace quorate::sim::whole::catch_up_budget_test
