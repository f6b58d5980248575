// Seeded schedules of one shared group: its order while it spreads, and members with unequal
// rights.
#include <algorithm>

#include "proto/base/environment.h"
#include "tests/unit/catch.h"
#include "tests/unit/rules/spread_cluster.h"

namespace quorate::cluster::rules {
namespace {

struct RandomGroup : SpreadCluster {
    static constexpr uint64_t kPublishers = 6;

    RandomGroup(uint64_t seed, SharedStrategy strategy) : SpreadCluster({strategy}), random(seed) {}

    uint32_t below(uint32_t bound) { return static_cast<uint32_t>(random.below(bound)); }
    ShardId any_shard() { return ShardId(below(kShards)); }
    void add_member(bool durable, uint64_t denied = 0) {
        members.push_back(&join({.shard = any_shard(),
                                 .window = static_cast<uint16_t>(2 + below(12)),
                                 .pace = 3 + below(12),
                                 .durable = durable,
                                 .denied = denied}));
    }
    // For 100 ms, with a slow link or disk.
    void step(bool spreads, mqtt::QoS qos) {
        const std::array from{owner, home, any_shard()};
        const std::pair link(from[below(3)], below(2) == 0 ? home : any_shard());
        const ShardId slow = any_shard();
        hold(link.first, link.second);
        stall_disk(slow, true);
        for (uint32_t left = below(5); left > 0; --left) {
            const uint32_t count = 1 + below(4);
            sent.insert(
                sent.end(), count,
                {below(3) == 0 ? qos : mqtt::QoS::AtLeastOnce, false, {}, below(kPublishers)});
            publish(count, sent.back());
            if (left == 2) stall_disk(slow, false);
            if (left == 2 && std::exchange(spreads, false)) spread();
        }
        if (spreads) spread();
        stall_disk(slow, false);
        run(kStep);
        release(link.first, link.second);
        run(kStep);
    }

    Random random;
    std::vector<SpreadMember*> members;
    std::vector<SpreadMessage> sent{{}};  // by payload
};

Violation disorder_of(const RandomGroup& group) {
    std::map<std::pair<uint64_t, mqtt::QoS>, std::pair<const SpreadMember*, uint64_t>> last;
    for (const SpreadMember* member : group.members) {
        for (const std::string& payload : member->received) {
            const uint64_t number = std::stoul(payload);
            const SpreadMessage& sent = group.sent.at(number);
            const auto [by, before] =
                std::exchange(last[{sent.publisher, sent.qos}], {member, number});
            if (by != nullptr && by != member) return payload + " went to another member";
            if (before > number) return payload + " came after " + std::to_string(before);
        }
    }
    return "";
}

Violation ordered_group_spreads(uint64_t seed) {
    const bool alone = seed % 3 == 0;
    RandomGroup group(seed, alone ? SharedStrategy::RoundRobin : SharedStrategy::HashClientId);
    for (uint32_t left = alone ? 1 : 2 + group.below(5); left > 0; --left)
        group.add_member(group.below(3) != 0);
    for (int step = 0; step < 25; ++step)
        group.step(step == 5, mqtt::QoS::ExactlyOnce);
    const Violation lost = group.delivered();
    return lost.empty() ? disorder_of(group) : lost;
}

TEST_CASE("One member, or a hash, keeps the order while a group spreads", "[R-13][G15]") {
    const auto all_seeds = []() -> Violation {
        for (uint64_t seed = 1; seed <= 60; ++seed) {
            const Violation found = ordered_group_spreads(seed);
            if (!found.empty()) return "seed " + std::to_string(seed) + ": " + found;
        }
        return "";
    };
    schedule(all_seeds, {RuleMutant::HashSpreadsWithBacklog});
}

TEST_CASE("Behind its barrier, an ordered group needs its home no more", "[R-13][G15]") {
    SpreadCluster cluster;
    cluster.join({cluster.a});
    cluster.publish(25);
    cluster.spread();
    cluster.publish(5);
    CHECK(cluster.unanswered() == 5);
    CHECK(cluster.delivered().empty());
    cluster.hold(cluster.owner, cluster.home);
    cluster.publish(5);
    CHECK(cluster.delivered().empty());
}

TEST_CASE("A member that hangs delays publishers at a barrier for less than a second", "[R-13]") {
    SpreadCluster cluster;
    cluster.join({.shard = cluster.a, .pace = 0});
    cluster.publish(25);
    cluster.spread();
    cluster.publish(5);
    cluster.run(std::chrono::milliseconds(900));
    CHECK(cluster.unanswered() == 0);
    CHECK(cluster.queue(cluster.a).messages == 0);
}

TEST_CASE("A message reaches a member that may read it, or is counted once", "[R-13][G9]") {
    for (uint64_t seed = 1; seed <= 40; ++seed) {
        INFO("seed " << seed);
        RandomGroup group(seed, static_cast<SharedStrategy>(seed % 5));
        // The model's clean members would not recognize what a new leader repeats.
        const bool restarts = seed % 2 == 0;
        uint64_t denied_to_all = UINT64_MAX;
        for (uint32_t left = 1 + group.below(4); left > 0; --left) {
            group.add_member(restarts || group.below(2) == 0,
                             group.below(1U << RandomGroup::kPublishers));
            denied_to_all &= group.members.back()->denied;
        }
        for (int step = 0; step < 15; ++step) {
            group.step(step == 5 && seed % 3 != 0, mqtt::QoS::ExactlyOnce);
            if (restarts && step % 4 == 0 && group.unanswered() == 0)
                group.restart(group.any_shard());
        }
        group.run(std::chrono::seconds(15));
        std::vector<int> times(group.sent.size());
        for (const SpreadMember* member : group.members) {
            for (const std::string& payload : member->received)
                ++times.at(std::stoul(payload));
        }
        uint64_t unreadable = 0;
        for (std::size_t number = 1; number < times.size(); ++number) {
            const bool readable = (denied_to_all >> group.sent[number].publisher & 1U) == 0;
            REQUIRE(times[number] == (readable ? 1 : 0));
            unreadable += readable ? 0 : 1;
        }
        CHECK(group.dropped(DropReason::Denied) == unreadable);
    }
}

TEST_CASE("Denied messages obey the limit of a spread group's home", "[R-13][G11]") {
    SpreadCluster cluster({.messages_max = 50, .paces = true});
    cluster.join({.shard = cluster.a, .denied = 1});
    SpreadMember& reader = cluster.join({.shard = cluster.b, .pace = 0});
    cluster.spread();
    const auto flood = [&] { cluster.run(std::chrono::seconds(10), [&] { cluster.publish(4); }); };
    SECTION("publishers are refused while a reader is connected") {
        flood();
        CHECK(cluster.owed() < 200);
        reader.pace = UINT32_MAX;
        CHECK(cluster.delivered().empty());
    }
    SECTION("the oldest make room while it is away") {
        cluster.disconnect(reader);
        flood();
        cluster.run(std::chrono::seconds(1));
        CHECK(cluster.owed() == 800);
        CHECK(cluster.queue(cluster.home).messages + cluster.dropped(DropReason::QueueMessages) ==
              800);
    }
}

TEST_CASE("What only an absent member may read waits for it, and holds up nothing", "[G9]") {
    SpreadCluster cluster;
    const SpreadMember& present = cluster.join({.shard = cluster.a, .denied = 1});
    SpreadMember& absent = cluster.join({cluster.b});
    cluster.disconnect(absent);
    cluster.publish(600);
    cluster.run(std::chrono::seconds(5));
    cluster.restart(cluster.home);
    cluster.publish(3, {.publisher = 1});
    cluster.run(std::chrono::seconds(1));
    CHECK(present.received.size() == 3);
    SECTION("it returns") {
        cluster.connect(absent);
        CHECK(cluster.delivered().empty());
    }
    SECTION("its session ends") {
        cluster.end_session(absent);
        cluster.run(std::chrono::seconds(1));
        CHECK(cluster.dropped(DropReason::Denied) == 600);
    }
}

}  // namespace
}  // namespace quorate::cluster::rules
