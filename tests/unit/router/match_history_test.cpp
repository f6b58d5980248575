#include "cluster/worker/publish/match_history.h"

#include <utility>
#include <vector>

#include "cluster/sessions/repeat_filter.h"
#include "proto/base/environment.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

using Tombstones = std::vector<Tombstone>;

constexpr mqtt::QoS kTwice = mqtt::QoS::ExactlyOnce;
constexpr uint64_t kAmple = uint64_t{1} << 20U;

OutboxSource entry(uint64_t number, uint64_t high = 0, uint32_t topic_shard = 0) {
    OutboxSource source;
    source.stream.target.shard = ShardId(topic_shard);
    source.number = OutboxNumber(number);
    source.high = OutboxNumber(high);
    return source;
}

Destinations routed_to(const std::vector<uint32_t>& shards) {
    Destinations out;
    for (const uint32_t shard : shards)
        out.shards.push_back({ShardId(shard), mqtt::QoS::ExactlyOnce});
    return out;
}

Tombstone tombstone(uint64_t number, uint32_t shard) {
    return {OutboxNumber(number), {.loops = false, .shards = {ShardId(shard)}, .nodes = {}}};
}

TEST_CASE("A new receiver gets one tombstone for each unsettled message of the topic", "[R-5]") {
    MatchHistory history(kAmple);
    CHECK(history.add(entry(1), 7, kTwice, routed_to({3, 1})).empty());
    CHECK(history.add(entry(2), 8, kTwice, routed_to({1})).empty());
    CHECK(history.add(entry(3), 7, kTwice, routed_to({1, 3})).empty());
    CHECK(history.add(entry(4), 7, kTwice, routed_to({2, 1})) ==
          Tombstones{tombstone(3, 2), tombstone(1, 2)});
    CHECK(history.add(entry(5), 7, kTwice, routed_to({2, 1})).empty());
    CHECK(history.add(entry(6), 7, kTwice, routed_to({3})) ==
          Tombstones{tombstone(5, 3), tombstone(4, 3)});
}

TEST_CASE("A message that its source has settled needs no tombstone", "[R-5]") {
    MatchHistory history(kAmple);
    for (uint64_t number = 1; number <= 4; ++number)
        CHECK(history.add(entry(number), 7, kTwice, {}).empty());
    OutboxSource next = entry(5, 3);
    next.unfinished = {OutboxNumber(2)};
    CHECK(history.add(next, 7, kTwice, routed_to({1})) ==
          Tombstones{tombstone(4, 1), tombstone(2, 1)});
}

TEST_CASE("A shard that got QoS 1 only for subscribers of QoS 0 has not seen its number", "[R-5]") {
    MatchHistory history(kAmple);
    const mqtt::QoS qos = GENERATE(mqtt::QoS::AtLeastOnce, mqtt::QoS::ExactlyOnce);
    Destinations live;
    live.shards = {{ShardId(1), mqtt::QoS::AtMostOnce}};
    CHECK(history.add(entry(1), 7, qos, live).empty());
    CHECK(history.add(entry(2), 7, qos, routed_to({1})) ==
          (qos == kTwice ? Tombstones{} : Tombstones{tombstone(1, 1)}));
}

TEST_CASE("A resend that reaches the new receiver in order needs no tombstone", "[R-5]") {
    MatchHistory history(kAmple);
    for (const Destinations& matched : {Destinations(), routed_to({1})}) {
        CHECK(history.add(entry(1), 7, kTwice, matched).empty());
        CHECK(history.add(entry(2), 7, kTwice, matched).empty());
    }
}

TEST_CASE("The history holds one window, forgets idle streams first, and ends empty", "[R-9]") {
    constexpr uint64_t kBytesMax = 10'000;
    MatchHistory history(kBytesMax);
    CHECK(history.add(entry(1), 7, kTwice, {}).empty());
    for (uint32_t idle = 1; idle <= 1000; ++idle) {
        CHECK(history.add(entry(1, 0, idle), 7, kTwice, {}).empty());
        CHECK(history.add(entry(idle + 1, idle - 1), 7, kTwice, {}).empty());
        REQUIRE(history.bytes() <= kBytesMax);
    }
    CHECK(history.add(entry(2, 0, 1), 7, kTwice, routed_to({1})).empty());
    CHECK(history.add(entry(1002, 1000), 7, kTwice, routed_to({1})) ==
          Tombstones{tombstone(1001, 1)});
    for (uint32_t shard = 0; shard <= 1000; ++shard)
        history.forget(ShardId(shard));
    CHECK(history.bytes() == 0);
}

TEST_CASE("No receiver takes an older message after a newer one, whatever is resent", "[G5]") {
    constexpr uint32_t kShards = 3;
    constexpr uint64_t kTopics = 2;
    Random random(GENERATE(range(uint64_t{1}, uint64_t{50})));
    MatchHistory history(kAmple);
    std::vector<RepeatFilters> filters(kShards);
    std::vector<uint64_t> newest(kShards * kTopics);
    std::vector<uint32_t> routes;
    uint64_t settled = 0;
    uint64_t number = 0;
    for (int step = 0; step < 500; ++step) {
        if (random.below(4) == 0) {
            const auto shard = static_cast<uint32_t>(random.below(kShards));
            if (std::erase(routes, shard) == 0) routes.push_back(shard);
        }
        if (random.below(8) == 0) settled += random.below(number - settled + 1);
        if (random.below(8) == 0) number = settled;
        const uint64_t topic = ++number % kTopics;
        const OutboxSource source = entry(number, settled);
        for (const Tombstone& each : history.add(source, topic, kTwice, routed_to(routes))) {
            for (const ShardId shard : each.to.shards)
                (void)filters[shard.value()].take(entry(each.number.value()));
        }
        for (const uint32_t shard : routes) {
            if (filters[shard].take(source) != RepeatVerdict::First) continue;
            REQUIRE(std::exchange(newest[shard * kTopics + topic], number) < number);
        }
    }
}

}  // namespace
}  // namespace quorate::cluster
