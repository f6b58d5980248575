// Retained messages on both sides of a bridge after outages, fail-overs and lost data.
#include <algorithm>
#include <array>
#include <cstdlib>
#include <map>
#include <string>

#include "broker/connector/bridge/core/mutants.h"
#include "tests/sim/bridge/world.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"

namespace quorate::sim::bridges {
namespace {

using State = std::map<std::string, std::string>;
using Flaw = connector::bridge::Mutant;
constexpr auto kLive = mqtt::QoS::AtMostOnce;
constexpr auto kQueued = mqtt::QoS::AtLeastOnce;

State state_of(const std::map<std::string, mqtt::Message>& retained) {
    State out;
    for (const auto& [topic, message] : retained)
        out[topic] = message.payload;
    return out;
}

void link(World& w, bool two_way) {
    if (two_way) w.options.in = w.options.out;
    w.take_over();
    w.run(20);
}

void cut(World& w) {
    w.reachable = false;
    w.remote.hang_up();
    w.run(30);
}

bool both_have(World& w, const State& expected) {
    w.reachable = true;
    w.run(600);
    return w.settle() && state_of(w.shard.retained) == expected &&
           state_of(w.remote.retained) == expected;
}

bool qos0_changes_in_an_outage(World& w) {
    link(w, false);
    w.shard.retain("out/door", "closed", kLive);
    w.run();
    cut(w);
    w.shard.retain("out/door", "open", kLive);
    return both_have(w, {{"out/door", "open"}});
}

bool qos0_deletes_in_an_outage(World& w) {
    link(w, false);
    w.shard.retain("out/door", "closed", kQueued);
    w.run();
    cut(w);
    w.shard.retain("out/door", "", kLive);
    w.run(10);
    return both_have(w, {});
}

bool qos0_changes_during_a_fail_over(World& w) {
    link(w, false);
    w.shard.retain("out/door", "closed", kLive);
    w.run();
    w.shard.retain("out/door", "open", kLive);
    w.crash();
    return both_have(w, {{"out/door", "open"}});
}

bool qos0_is_written_into_a_dead_link(World& w) {
    link(w, true);
    w.shard.retain("out/door", "closed", kQueued);
    w.run();
    w.remote_reads = false;
    w.shard.retain("out/door", "open", kLive);
    w.run();
    w.remote.hang_up();
    w.remote_reads = true;
    return both_have(w, {{"out/door", "open"}});
}

bool remote_loses_its_data(World& w) {
    link(w, true);
    w.shard.retain("out/ours", "1", kQueued);
    w.remote.retain("out/theirs", "2", kQueued);
    w.run();
    cut(w);
    w.remote.lose_data();
    return both_have(w, {{"out/ours", "1"}, {"out/theirs", "2"}});
}

bool we_change_behind_a_backlog(World& w) {
    link(w, true);
    w.remote.retain("out/door", "closed", kQueued);
    w.run();
    cut(w);
    for (int n = 0; n < 40; ++n)
        w.shard.enqueue("out/other", "x", kQueued);
    w.shard.retain("out/door", "open", kQueued);
    w.shard.published.clear();
    return both_have(w, {{"out/door", "open"}}) &&
           std::ranges::count(w.shard.published, "closed", &mqtt::Message::payload) == 0;
}

bool they_change_behind_a_backlog(World& w) {
    w.remote.window = 4;
    link(w, true);
    w.shard.retain("out/door", "closed", kQueued);
    w.run();
    cut(w);
    for (int n = 0; n < 100; ++n)
        w.remote.offer("out/other", "x", kQueued);
    w.remote.retain("out/door", "open", kQueued);
    return both_have(w, {{"out/door", "open"}});
}

bool both_change(World& w, int ours_behind, int theirs_behind) {
    w.remote.window = 4;
    link(w, true);
    cut(w);
    for (int n = 0; n < ours_behind; ++n)
        w.shard.enqueue("out/other", "x", kQueued);
    for (int n = 0; n < theirs_behind; ++n)
        w.remote.offer("out/other", "x", kQueued);
    w.shard.retain("out/door", "ours", kQueued);
    w.remote.retain("out/door", "theirs", kQueued);
    w.reachable = true;
    w.run(1000);
    return both_have(w, state_of(w.remote.retained));
}

// MQTT 3.1.1 is no help here, because the bridge does not subscribe again.
bool both_change_while_connected(World& w) {
    link(w, true);
    w.run();
    w.shard.retain("out/door", "ours", kQueued);
    w.remote.retain("out/door", "theirs", kQueued);
    w.run(600);
    return both_have(w, state_of(w.remote.retained));
}

struct Story {
    const char* name;
    bool (*ends_well)(World&);
    Flaw flaw;
};
#define BRIDGE_STORY(function, flaw)                \
    Story {                                         \
        #function " / " #flaw, function, Flaw::flaw \
    }
constexpr std::array kStories{
    BRIDGE_STORY(qos0_changes_in_an_outage, NoReplay),
    BRIDGE_STORY(qos0_deletes_in_an_outage, LiveValueForgotten),
    BRIDGE_STORY(qos0_changes_during_a_fail_over, NoMark),
    BRIDGE_STORY(qos0_is_written_into_a_dead_link, LiveValueForgotten),
    BRIDGE_STORY(remote_loses_its_data, NoReplay),
    BRIDGE_STORY(we_change_behind_a_backlog, SubscribeBeforeBacklog),
    BRIDGE_STORY(they_change_behind_a_backlog, ReplayBeforeImport),
    BRIDGE_STORY(both_change_while_connected, CrossingKept),
};

bool ends_well(const Story& story, mqtt::ProtocolVersion version, Flaw flaw) {
    connector::bridge::bridge_mutant = flaw;
    World world(version);
    const bool well = story.ends_well(world);
    connector::bridge::bridge_mutant = Flaw::None;
    return well;
}

// One outage with random changes, in which each topic has one writer.
void change_in_an_outage(World& w, Random& random, bool two_way, State& expected) {
    cut(w);
    const bool crashes = random.chance(1, 3);
    const bool loses = random.chance(1, 3);
    for (uint64_t left = random.below(30); left > 0; --left) {
        const bool ours = !two_way || loses || random.chance(1, 2);
        const std::string topic = (ours ? "out/h" : "out/t") + std::to_string(random.below(4));
        const bool deletes = ours && random.chance(1, 4);
        const std::string payload = deletes ? "" : std::to_string(random.below(1'000'000));
        // Only the memory of the holder has these.
        const bool volatile_value = crashes && ours && (two_way || deletes);
        const bool live = !volatile_value && (topic.back() & 1) != 0;
        if (ours) w.shard.retain(topic, payload, live ? kLive : kQueued);
        if (!ours) w.remote.retain(topic, payload, live ? kLive : kQueued);
        expected[topic] = payload;
        if (deletes) expected.erase(topic);
        w.step();
    }
    if (loses) w.remote.lose_data();
    if (crashes) w.crash();
    w.reachable = true;
    for (int step = 0; step < 1500; ++step)
        w.step(&random);
}

}  // namespace

TEST_CASE("retained messages end up the same on both sides", "[bridge]") {
    const auto version = GENERATE(mqtt::ProtocolVersion::V5, mqtt::ProtocolVersion::V311);
    for (const Story& story : kStories) {
        INFO(story.name);
        CHECK(ends_well(story, version, Flaw::None));
    }
}

MUTANT_CASE("each story of retained messages catches its mutant", "[bridge][mutants]") {
    for (const Story& story : kStories) {
        INFO(story.name);
        CHECK_FALSE(ends_well(story, mqtt::ProtocolVersion::V311, story.flaw));
    }
}

TEST_CASE("seeded outages leave the last retained values on both sides", "[bridge]") {
    const char* const wanted = std::getenv("QUORATE_BRIDGE_SEEDS");
    const uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 60;
    for (uint64_t seed = 1; seed <= seeds; ++seed) {
        INFO("seed " << seed);
        Random random(seed);
        World w(random.chance(1, 2) ? mqtt::ProtocolVersion::V5 : mqtt::ProtocolVersion::V311);
        const bool two_way = random.chance(1, 2);
        w.remote.window = 1 + random.below(20);
        link(w, two_way);
        State expected;
        for (int outage = 0; outage < 4; ++outage) {
            change_in_an_outage(w, random, two_way, expected);
            REQUIRE(state_of(w.shard.retained) == expected);
            REQUIRE(state_of(w.remote.retained) == expected);
        }
    }
}

TEST_CASE("values that cross in an outage end as one", "[bridge]") {
    World w(GENERATE(mqtt::ProtocolVersion::V5, mqtt::ProtocolVersion::V311));
    const int ours_behind = GENERATE(0, 100);
    const int theirs_behind = GENERATE(0, 100);
    CHECK(both_change(w, ours_behind, theirs_behind));
}

TEST_CASE("seeded changes of the same topics on both sides end as one, and then rest", "[bridge]") {
    for (uint64_t seed = 1; seed <= 60; ++seed) {
        INFO("seed " << seed);
        Random random(seed);
        World w(random.chance(1, 2) ? mqtt::ProtocolVersion::V5 : mqtt::ProtocolVersion::V311);
        w.remote.window = 1 + random.below(20);
        link(w, true);
        for (int change = 0; change < 40; ++change) {
            const std::string topic = "out/" + std::to_string(random.below(3));
            const std::string payload = random.chance(1, 6) ? "" : std::to_string(random.below(4));
            if (random.chance(1, 2)) {
                w.shard.retain(topic, payload, kQueued);
            } else {
                w.remote.retain(topic, payload, kQueued);
            }
            if (random.chance(1, 20)) w.remote.hang_up();
            for (uint64_t steps = random.below(random.chance(1, 4) ? 150 : 4); steps > 0; --steps)
                w.step(&random);
        }
        for (int step = 0; step < 1500; ++step)
            w.step(&random);
        REQUIRE(state_of(w.shard.retained) == state_of(w.remote.retained));
        const std::size_t writes = w.shard.published.size() + w.remote.delivered.size();
        w.run(1000);
        REQUIRE(w.shard.published.size() + w.remote.delivered.size() == writes);
    }
}

TEST_CASE("a value that follows the other side's after a calm moment is sent once", "[bridge]") {
    World w;
    link(w, true);
    w.shard.retain("out/door", "open", kQueued);
    w.run();
    w.remote.retain("out/door", "closed", kQueued);
    CHECK(both_have(w, {{"out/door", "closed"}}));
    CHECK(w.remote.delivered.size() == 1);
}

TEST_CASE("a fail-over or a reconnect alone repeats no retained message of QoS 2", "[bridge]") {
    World w;
    link(w, true);
    w.shard.retain("out/door", "open", mqtt::QoS::ExactlyOnce);
    w.run();
    w.remote.hang_up();
    w.run();
    w.crash();
    CHECK(both_have(w, {{"out/door", "open"}}));
    CHECK(w.remote.delivered.size() == 1);
}

TEST_CASE("a queue that may have been full is followed by the retained messages", "[bridge]") {
    World w;
    w.options.queue_messages = 20;
    link(w, false);
    w.holder().runs = false;
    for (int n = 0; n < 20; ++n)
        w.shard.enqueue("out/other", "x", kQueued);
    w.shard.retain("out/door", "open", kLive);  // no holder sees it
    w.take_over();
    CHECK(both_have(w, {{"out/door", "open"}}));
}

TEST_CASE("what the remote sends while its messages are restored does not return", "[bridge]") {
    World w;
    REQUIRE(remote_loses_its_data(w));
    REQUIRE_FALSE(w.shard.no_local);
    w.remote.delivered.clear();
    w.remote.retain("out/theirs", "3", kQueued);
    w.remote.offer("out/event", "4", kQueued);
    CHECK(both_have(w, {{"out/ours", "1"}, {"out/theirs", "3"}}));
    CHECK(w.remote.delivered.empty());
    w.run(6000);
    CHECK(w.shard.no_local);
    CHECK_FALSE(w.shard.marked);
}

TEST_CASE("a retained message that makes the remote disconnect is repeated ever more seldom",
          "[bridge]") {
    World w(mqtt::ProtocolVersion::V311);
    int attempts = 0;
    w.remote.verdict = [&attempts](const mqtt::Message& m) {
        if (m.payload != "bad") return mqtt::ReasonCode::Success;
        ++attempts;
        return RemoteBroker::kHangUp;
    };
    link(w, GENERATE(false, true));
    w.shard.retain("out/door", "bad", kLive);
    w.run(6000);
    const int at_first = attempts;
    w.run(12'000);
    attempts = 0;
    const uint64_t before = w.tally.of(connector::Counter::Retries);
    w.run(6000);
    CHECK(w.tally.of(connector::Counter::Retries) <= before + 4);
    CHECK(attempts < at_first);
    attempts = 0;
    CHECK(w.run_until([&] { return attempts > 0; }, 48'000));
}

TEST_CASE("the state topic is forwarded by a rule that matches it", "[bridge]") {
    World w;
    w.options.local_state_topic = w.options.remote_state_topic = "out/link";
    w.options.out[0].add_prefix = "site/";
    link(w, false);
    w.run();
    CHECK(state_of(w.remote.retained) == State{{"out/link", "1"}, {"site/out/link", "1"}});
}

}  // namespace quorate::sim::bridges
