// For how long shards stand still when something happens, without the machine's share in it.
#include <set>
#include <string>
#include <vector>

#include "tests/sim/whole/clients/guest.h"
#include "tests/sim/whole/service/bystander.h"
#include "tests/unit/catch.h"
#include "tests/unit/rounds.h"

using namespace quorate;
using namespace quorate::sim;
using namespace quorate::sim::whole;
using cluster::kMetaGroup;
using cluster::kWildcardsGroup;

namespace {

constexpr Micros kHit_us = 3 * kSecond_us;
constexpr Micros kSpared_us = kSecond_us / 5;

// Served, as long as both last: `but` are the shards that may be hit.
void check_gaps(const Bystander& cluster, const std::set<GroupId>& but = {}) {
    CHECK(cluster.longest_gap() <= kHit_us);
    CHECK(cluster.longest_gap(but) <= kSpared_us);
}

bool all_led_by(const Bystander& cluster, uint32_t node) {
    return cluster.led_by(node).size() == cluster.shards().size();
}

std::vector<std::string> two_topics_of(GroupId shard, uint32_t shards) {
    std::vector<std::string> out;
    for (uint32_t i = 0; out.size() < 2; ++i) {
        const std::string topic = std::to_string(i);
        if (cluster::group_of(cluster::shard_of_topic(topic, {shards, 0})) == shard)
            out.push_back(topic);
    }
    return out;
}

}  // namespace

TEST_CASE("two nodes that do not reach each other leave what they lead to one that reaches both",
          "[R-10]") {
    for (uint64_t seed = 1; seed <= test::rounds(18); ++seed) {
        INFO("seed " << seed);
        Bystander cluster(seed);
        const auto one = static_cast<uint32_t>(seed % 3);
        const uint32_t other = (one + 1) % 3;
        const uint32_t between = (one + 2) % 3;
        REQUIRE(cluster.hand_to(kMetaGroup, one));
        REQUIRE(cluster.hand_to(kWildcardsGroup, seed % 2 == 0 ? one : other));
        cluster.pass(5 * kSecond_us);
        cluster.watch();
        const Micros cut_at = cluster.stage().now();
        const uint64_t how = seed / 2 % 4;
        if (how == 0) cluster.links().cut_both(one, other);
        if (how == 1) cluster.links().reset_both(one, other);
        if (how == 2) cluster.links().cut_publishes(one, other);
        if (how == 3) cluster.links().cut_publishes(other, one);
        // Clients of one reach the shards of the other no sooner than that.
        REQUIRE(cluster.pass_until([&] { return all_led_by(cluster, between); }));
        CHECK(cluster.stage().now() - cut_at <= kHit_us);
        cluster.pass(20 * kSecond_us);
        CHECK(all_led_by(cluster, between));
        CHECK(cluster.stage().counts[Count::Fenced] == 0);
        cluster.links().heal();
        REQUIRE(cluster.pass_until(
            [&] { return cluster.led_by(one).size() == 2 && cluster.led_by(other).size() == 2; }));
        CHECK(cluster.longest_gap() <= kSpared_us);
    }
}

TEST_CASE("leaders move away from a node whose pings or answers are lost, never to it", "[R-10]") {
    for (uint64_t seed = 1; seed <= test::rounds(12); ++seed) {
        INFO("seed " << seed);
        Bystander cluster(seed);
        const auto one = static_cast<uint32_t>(seed % 3);
        const bool notices = seed % 2 == 0;
        const std::set<GroupId> led = cluster.led_by(one);
        for (const uint32_t other : {(one + 1) % 3, (one + 2) % 3})
            cluster.links().lose_pongs(notices ? one : other, notices ? other : one);
        cluster.pass(29 * kSecond_us / 10);  // the streams end after 3 s
        CHECK(cluster.led_by(one) == (notices ? std::set<GroupId>() : led));
    }
}

TEST_CASE("when the leader of both tables dies, shards of other nodes go on", "[R-10]") {
    for (uint64_t seed = 1; seed <= test::rounds(40); ++seed) {
        INFO("seed " << seed);
        Bystander cluster(seed);
        const auto one = static_cast<uint32_t>(seed % 3);
        REQUIRE(cluster.hand_to(kMetaGroup, one));
        REQUIRE(cluster.hand_to(kWildcardsGroup, one));
        cluster.pass(5 * kSecond_us);
        const std::set<GroupId> hit = cluster.led_by(one);
        cluster.watch();
        cluster.site(one).crash(5 * kSecond_us, seed % 2 == 0);
        cluster.pass(15 * kSecond_us);
        check_gaps(cluster, hit);
    }
}

TEST_CASE("a node that comes back after its start was ended hears of it at once", "[R-0]") {
    for (uint64_t seed = 1; seed <= test::rounds(12); ++seed) {
        INFO("seed " << seed);
        Bystander cluster(seed);
        const auto one = static_cast<uint32_t>(seed % 3);
        const std::set<GroupId> hit = cluster.led_by(one);
        cluster.watch();
        if (seed % 2 == 0) {
            cluster.stage().stand_still(one, cluster.stage().now() + 12 * kSecond_us);
            cluster.pass(12 * kSecond_us);
        } else {
            cluster.links().cut_both(one, (one + 1) % 3);
            cluster.links().cut_both(one, (one + 2) % 3);
            cluster.pass(12 * kSecond_us);
            cluster.links().heal();
        }
        CHECK(cluster.stage().counts[Count::Fenced] == 0);
        cluster.pass(kSecond_us / 2);
        CHECK(cluster.stage().counts[Count::Fenced] == 1);
        cluster.pass(15 * kSecond_us);
        CHECK(cluster.stage().counts[Count::Fenced] == 1);
        CHECK(cluster.stage().counts[Count::Rejoined] == 1);
        CHECK(cluster.stage().counts[Count::Crashes] == 0);
        check_gaps(cluster, hit);
    }
}

TEST_CASE("a leader whose disk is slow hands over, and gets nothing back while it is", "[R-1]") {
    for (uint64_t seed = 1; seed <= test::rounds(12); ++seed) {
        INFO("seed " << seed);
        Bystander cluster(seed);
        const auto one = static_cast<uint32_t>(seed % 3);
        REQUIRE(cluster.hand_to(seed % 2 == 0 ? kMetaGroup : kWildcardsGroup, one));
        cluster.pass(5 * kSecond_us);
        const std::set<GroupId> hit = cluster.led_by(one);
        cluster.watch();
        cluster.slow_disk(one, 3 * kSecond_us);
        cluster.pass(15 * kSecond_us);
        cluster.slow_disk(one, 0);
        cluster.pass(5 * kSecond_us);
        check_gaps(cluster, hit);
        REQUIRE(cluster.pass_until([&] { return cluster.led_by(one).size() == 2; }));
    }
}

TEST_CASE("a node whose disk stalls for half a minute is not ended, and keeps its clients",
          "[R-10]") {
    for (uint64_t seed = 1; seed <= test::rounds(6); ++seed) {
        INFO("seed " << seed);
        Bystander cluster(seed);
        REQUIRE(cluster.hand_to(kMetaGroup, static_cast<uint32_t>(seed % 2)));
        Guest client(cluster.stage(), cluster.lines(), "client");
        client.connect(0, 0);
        client.subscribe("t");
        cluster.pass(5 * kSecond_us);
        REQUIRE(client.idle());
        cluster.slow_disk(0, 30 * kSecond_us);
        cluster.pass(29 * kSecond_us);
        cluster.slow_disk(0, 0);
        cluster.pass(5 * kSecond_us);
        CHECK(cluster.stage().counts[Count::Fenced] == 0);
        // Its subscription would have ended with its connection.
        client.publish("t", "m", 60);
        CHECK(cluster.pass_until([&] { return client.heard("m") != nullptr; }));
    }
}

TEST_CASE(
    "a publish for a memory session of a silent node waits 3 s at most, and holds up no other",
    "[R-1][R-2]") {
    for (uint64_t seed = 1; seed <= test::rounds(24); ++seed) {
        INFO("seed " << seed);
        Bystander cluster(seed);
        Stage& stage = cluster.stage();
        REQUIRE(cluster.hand_to(kMetaGroup, static_cast<uint32_t>(seed % 3)));
        const auto topics = two_topics_of(*cluster.led_by(1).begin(), stage.plan.shards);
        Guest reader(stage, cluster.lines(), "reader");
        Guest waiting(stage, cluster.lines(), "waiting");
        Guest spared(stage, cluster.lines(), "spared");
        reader.connect(0, 0);
        reader.subscribe(topics[0]);
        // On the one loop of their node, and so in one stream.
        waiting.connect(2, 0);
        spared.connect(2, 0);
        spared.subscribe(topics[1]);
        cluster.pass(5 * kSecond_us + seed * 17'000);
        const Micros hit_at = stage.now();
        if (seed % 2 == 0) {
            stage.stand_still(0, hit_at + 60 * kSecond_us);
        } else {
            cluster.links().cut_both(0, 1);
            cluster.links().cut_both(0, 2);
        }
        waiting.publish(topics[0], "m", 60);
        while (!waiting.idle()) {
            const Micros sent_at = stage.now();
            spared.publish(topics[1], "m", 60);
            REQUIRE(cluster.pass_until([&] { return spared.idle(); }));
            REQUIRE(stage.now() - sent_at <= kSpared_us);
            REQUIRE(stage.now() - hit_at <= kHit_us);
        }
        CHECK(waiting.granted() == 1);
        // G7: its sessions may go on elsewhere from now on.
        CHECK_FALSE(cluster.site(0).process()->leases_valid());
    }
}
