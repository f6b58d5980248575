// The crash schedules of a bridge, each with the mutant that it catches, and seeded runs.
// QUORATE_BRIDGE_SEEDS sets the number of those.
#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <string>

#include "broker/connector/bridge/core/mutants.h"
#include "tests/sim/bridge/world.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"

namespace quorate::sim::bridges {
namespace {

using connector::Counter;
using connector::bridge::Mutant;
using Payloads = std::vector<std::string>;
constexpr auto kOnce = mqtt::QoS::AtLeastOnce;
constexpr auto kTwice = mqtt::QoS::ExactlyOnce;
constexpr auto kAccept = mqtt::ReasonCode::Success;

Payloads payloads(const std::vector<mqtt::Message>& messages, std::string_view prefix = "") {
    Payloads out;
    for (const mqtt::Message& each : messages) {
        if (each.topic.starts_with(prefix)) out.push_back(each.payload);
    }
    return out;
}

void start(World& w) {
    w.take_over();
    w.run(20);
    REQUIRE(w.remote.subscribed());
}

bool remote_got(World& w, const Payloads& expected) {
    return w.settle() && payloads(w.remote.delivered) == expected;
}

bool we_got(World& w, const Payloads& expected) {
    return w.settle() && payloads(w.shard.published) == expected;
}

bool dies_before_its_ack(World& w) {
    start(w);
    w.holder().commits_acks = false;
    w.shard.enqueue("out/a", "1", kTwice);
    w.run();
    w.crash();
    return remote_got(w, {"1"});
}

bool dies_with_a_message_on_the_wire(World& w) {
    start(w);
    w.remote_reads = false;
    w.shard.enqueue("out/a", "1", kOnce);
    w.run();
    w.remote.hang_up();
    w.remote_reads = true;
    w.crash();
    return remote_got(w, {"1"});
}

bool paused_holder_wakes_and_connects(World& w) {
    Holder& old = w.take_over();
    old.dials = false;
    w.shard.enqueue("out/a", "1", kTwice);
    w.run();
    w.crash();
    w.settle();
    old.runs = old.dials = true;
    w.run();
    w.shard.enqueue("out/a", "2", kTwice);
    return remote_got(w, {"1", "2"});
}

bool remote_queues_during_a_fail_over(World& w) {
    start(w);
    w.remote.hang_up();
    w.remote.offer("in/a", "1", kOnce);
    w.crash();
    return we_got(w, {"1"});
}

bool remote_loses_the_session_before_pubrel(World& w) {
    w.remote.delivers_at_pubrel = true;
    start(w);
    w.shard.enqueue("out/a", "1", kTwice);
    REQUIRE(w.run_until([&] { return w.remote.held() == 1; }));
    w.remote_reads = false;
    w.run();
    w.remote.lose_session(true);
    w.remote_reads = true;
    w.crash();
    return remote_got(w, {}) && w.tally.of(Counter::SessionsLost) == 1;
}

// Leaves packet ID 1 with our session, while the remote starts over.
void lose_session_with_a_held_id(World& w) {
    start(w);
    w.remote_reads = false;
    w.remote.offer("in/a", "1", kTwice);
    w.run();
    w.remote.lose_session(true);
    w.remote_reads = true;
}

bool new_message_with_a_held_id_is_resent(World& w) {
    lose_session_with_a_held_id(w);
    REQUIRE(w.run_until([&] { return w.remote.subscribed(); }));
    w.remote.offer("in/a", "2", kTwice);
    w.holder().wire->to_bridge.clear();
    w.remote.hang_up();
    return we_got(w, {"1", "2"});
}

bool dies_after_the_connack_of_a_new_session(World& w) {
    lose_session_with_a_held_id(w);
    w.holder().commits_inputs = false;
    w.run();
    w.crash();
    w.run();
    w.remote.offer("in/a", "2", kTwice);
    return we_got(w, {"1", "2"});
}

bool new_queue_reuses_packet_ids(World& w) {
    start(w);
    w.holder().commits_acks = false;
    w.shard.enqueue("out/a", "1", kTwice);
    w.run();
    w.shard.remove_session();
    w.crash();
    w.shard.enqueue("out/a", "2", kTwice);
    return remote_got(w, {"1", "2"});
}

bool dies_before_an_inbound_commit(World& w) {
    start(w);
    w.holder().commits_inputs = false;
    w.remote.offer("in/a", "1", kOnce);
    w.run();
    w.crash();
    return we_got(w, {"1"});
}

bool remote_always_rejects_one(World& w) {
    w.remote.verdict = [](const mqtt::Message& m) {
        return m.payload == "bad" ? mqtt::ReasonCode::NotAuthorized : kAccept;
    };
    start(w);
    w.holder().commits_inputs = false;
    w.shard.enqueue("out/a", "bad", kOnce);
    w.shard.enqueue("out/b", "2", kOnce);
    w.run();
    w.crash();
    w.shard.enqueue("out/b", "3", kOnce);
    return remote_got(w, {"2", "3"}) && payloads(w.shard.published, "dead") == Payloads{"bad"};
}

bool remote_refuses_one_for_a_while(World& w) {
    int refusals = 3;
    w.remote.verdict = [&](const mqtt::Message& m) {
        return m.payload == "1" && refusals-- > 0 ? mqtt::ReasonCode::QuotaExceeded : kAccept;
    };
    start(w);
    w.shard.enqueue("out/a", "1", kOnce);
    w.shard.enqueue("out/a", "2", kOnce);
    return remote_got(w, {"2", "1", "2"});
}

struct Schedule {
    const char* name;
    bool (*holds)(World&);
    Mutant mutant;
};
#define BRIDGE_SCHEDULE(function, mutant)                 \
    Schedule {                                            \
        #function " / " #mutant, function, Mutant::mutant \
    }
constexpr std::array kSchedules{
    BRIDGE_SCHEDULE(dies_before_its_ack, OwnPacketIds),
    BRIDGE_SCHEDULE(dies_before_its_ack, EarlyPubrel),
    BRIDGE_SCHEDULE(dies_with_a_message_on_the_wire, AckOnWrite),
    BRIDGE_SCHEDULE(paused_holder_wakes_and_connects, NoFence),
    BRIDGE_SCHEDULE(remote_queues_during_a_fail_over, CleanStart),
    BRIDGE_SCHEDULE(remote_loses_the_session_before_pubrel, LossUncounted),
    BRIDGE_SCHEDULE(new_message_with_a_held_id_is_resent, IdsKept),
    BRIDGE_SCHEDULE(dies_after_the_connack_of_a_new_session, SubscribeOnce),
    BRIDGE_SCHEDULE(dies_after_the_connack_of_a_new_session, HeldIdIsRepeat),
    BRIDGE_SCHEDULE(new_queue_reuses_packet_ids, LeftoverIdKept),
    BRIDGE_SCHEDULE(dies_before_an_inbound_commit, AckBeforeTaken),
    BRIDGE_SCHEDULE(remote_always_rejects_one, RejectionRetried),
    BRIDGE_SCHEDULE(remote_always_rejects_one, LetterNotAwaited),
    BRIDGE_SCHEDULE(remote_refuses_one_for_a_while, NoGoBack),
};

bool holds_with(const Schedule& schedule, Mutant mutant) {
    connector::bridge::bridge_mutant = mutant;
    World world;
    const bool held = schedule.holds(world);
    connector::bridge::bridge_mutant = Mutant::None;
    return held;
}

// One run with random faults. Payloads are numbers that rise.
class SeededRun {
  public:
    explicit SeededRun(uint64_t seed)
        : random_(seed),
          w_(random_.chance(1, 2) ? mqtt::ProtocolVersion::V5 : mqtt::ProtocolVersion::V311),
          qos_(random_.chance(1, 2) ? kOnce : kTwice),
          loses_sessions_(random_.chance(1, 3)),
          refuses_(w_.options.version == mqtt::ProtocolVersion::V5 && random_.chance(1, 2)) {
        w_.options.seed = seed;
        w_.options.strict_order = refuses_ && (qos_ == kTwice || random_.chance(1, 2));
        w_.remote.delivers_at_pubrel = !loses_sessions_ && random_.chance(1, 2);
        if (!refuses_) return;
        w_.remote.verdict = w_.shard.verdict = [this](const mqtt::Message&) {
            return random_.chance(1, 15) ? mqtt::ReasonCode::QuotaExceeded : kAccept;
        };
    }

    void run() {
        start(w_);
        for (int step = 0; step < 600; ++step) {
            load(step);
            fault();
            w_.step(&random_);
        }
        w_.remote.verdict = w_.shard.verdict = nullptr;
        w_.holder().runs = true;
        REQUIRE(w_.settle());
        const bool once = qos_ == kTwice && !loses_sessions_;
        check(sent_out_, w_.remote.delivered, once, !refuses_ || w_.options.strict_order);
        check(sent_in_, w_.shard.published, once, !refuses_);
        if (!loses_sessions_) CHECK(w_.tally.of(Counter::SessionsLost) == 0);
        CHECK(w_.tally.of(Counter::DeadLettered) == 0);
    }

  private:
    void load(int step) {
        if (!random_.chance(1, 10)) return;
        const std::string level = std::to_string(random_.below(3));
        const std::string payload = std::to_string(step);
        w_.shard.enqueue("out/" + level, payload, qos_);
        sent_out_.insert(payload);
        if (w_.remote.offer("in/" + level, payload, qos_)) sent_in_.insert(payload);
    }

    void fault() {
        const uint64_t draw = random_.below(400);
        Holder& some = w_.holders()[random_.below(w_.holders().size())];
        if (draw < 2) {
            w_.crash();
        } else if (draw == 2) {
            w_.take_over();  // the earlier holder is cut off from the cluster only
        } else if (draw < 8) {
            some.runs = !some.runs;
        } else if (draw < 12) {
            if (some.wire != nullptr) some.wire->to_bridge.clear();
            if (some.wire != nullptr) some.wire->closed = true;
        } else if (draw == 12 && loses_sessions_) {
            for (const std::string& lost : w_.remote.lose_session(false))
                sent_in_.erase(lost);
        }
    }

    static void check(const std::set<std::string>& sent, const std::vector<mqtt::Message>& arrived,
                      bool once, bool ordered) {
        std::set<std::string> seen;
        std::map<std::string, int> newest;
        for (const mqtt::Message& each : arrived) {
            INFO(each.topic << " " << each.payload);
            const bool first = seen.insert(each.payload).second;
            if (once) REQUIRE(first);
            if (!first || !ordered) continue;
            REQUIRE(std::stoi(each.payload) >= newest[each.topic]);
            newest[each.topic] = std::stoi(each.payload);
        }
        REQUIRE(std::ranges::includes(seen, sent));
    }

    Random random_;
    World w_;
    const mqtt::QoS qos_;
    const bool loses_sessions_;
    const bool refuses_;
    std::set<std::string> sent_out_;
    std::set<std::string> sent_in_;
};

}  // namespace

TEST_CASE("the bridge survives each crash schedule", "[bridge]") {
    for (const Schedule& schedule : kSchedules) {
        INFO(schedule.name);
        CHECK(holds_with(schedule, Mutant::None));
    }
}

MUTANT_CASE("each crash schedule catches its mutant", "[bridge][mutants]") {
    for (const Schedule& schedule : kSchedules) {
        INFO(schedule.name);
        CHECK_FALSE(holds_with(schedule, schedule.mutant));
    }
}

TEST_CASE("seeded faults lose, repeat and reorder nothing beyond the guarantee", "[bridge]") {
    const char* const wanted = std::getenv("QUORATE_BRIDGE_SEEDS");
    const uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 200;
    for (uint64_t seed = 1; seed <= seeds; ++seed) {
        INFO("seed " << seed);
        SeededRun(seed).run();
    }
}

TEST_CASE("strict order holds across a refusal", "[bridge]") {
    World w;
    w.options.strict_order = true;
    (void)remote_refuses_one_for_a_while(w);
    CHECK(payloads(w.remote.delivered) == Payloads{"1", "2"});
}

TEST_CASE("only a message that alone makes the remote disconnect is rejected", "[bridge]") {
    World w(mqtt::ProtocolVersion::V311);
    bool over_quota = true;
    w.remote.verdict = [&](const mqtt::Message& m) {
        return over_quota || m.payload.starts_with("bad") ? RemoteBroker::kHangUp : kAccept;
    };
    start(w);
    const std::string last_topic = GENERATE("out/a", "out/b");
    for (const char* payload : {"1", "bad1", "bad2"})
        w.shard.enqueue("out/a", payload, kOnce);
    w.shard.enqueue(last_topic, "2", kOnce);
    w.run(1000);
    CHECK(w.tally.of(Counter::Retries) > 20);
    CHECK(w.shard.published.empty());
    over_quota = false;
    w.run(1000);
    w.shard.enqueue(last_topic, "3", kOnce);
    w.shard.enqueue("out/c", "4", kOnce);
    REQUIRE(w.settle());
    CHECK(payloads(w.shard.published, "dead") == Payloads{"bad1", "bad2"});
    const Payloads arrived = payloads(w.remote.delivered);
    CHECK(std::set(arrived.begin(), arrived.end()) == std::set<std::string>{"1", "2", "3", "4"});
}

TEST_CASE("a message that is always refused while others are accepted is rejected", "[bridge]") {
    World w;
    const auto qos = GENERATE(kOnce, kTwice);
    w.options.strict_order = qos == kTwice;
    w.remote.verdict = [](const mqtt::Message& m) {
        return m.payload == "bad" ? mqtt::ReasonCode::ImplementationSpecificError : kAccept;
    };
    start(w);
    w.shard.enqueue("out/a", "bad", qos);
    w.run();
    w.shard.enqueue("out/a", "1", qos);
    for (const char* payload : {"2", "3"})
        w.shard.enqueue(qos == kTwice ? "out/b" : "out/a", payload, qos);
    w.run(400);
    CHECK(w.shard.published.empty());
    w.run(250);
    CHECK(w.tally.of(Counter::DeadLettered) == 1);
    REQUIRE(w.settle());
    CHECK(payloads(w.shard.published, "dead") == Payloads{"bad"});
    const Payloads expected =
        qos == kTwice ? Payloads{"2", "3", "1"} : Payloads{"1", "1", "1", "2", "3"};
    CHECK(payloads(w.remote.delivered) == expected);
}

TEST_CASE("a remote that refuses everything, then one topic, causes no dead letter", "[bridge]") {
    World w;
    std::string refused = "out/";
    w.remote.verdict = [&](const mqtt::Message& m) {
        return m.topic.starts_with(refused) ? mqtt::ReasonCode::QuotaExceeded : kAccept;
    };
    start(w);
    for (const char* topic : {"out/a", "out/a", "out/b", "out/c", "out/d"})
        w.shard.enqueue(topic, topic, kOnce);
    w.run(9000);
    refused = "out/a";
    w.run(2500);
    CHECK(w.remote.delivered.size() == 1);
    refused = "none";
    REQUIRE(w.settle());
    CHECK(w.shard.published.empty());
    CHECK(payloads(w.remote.delivered, "out/a").size() == 2);
}

TEST_CASE("messages that are never accepted do not block their own topic", "[bridge]") {
    const auto verdict = GENERATE(mqtt::ReasonCode::UnspecifiedError,
                                  mqtt::ReasonCode::QuotaExceeded, RemoteBroker::kHangUp);
    const auto qos = GENERATE(kOnce, kTwice);
    World w;
    w.options.strict_order = true;
    w.remote.verdict = [&](const mqtt::Message& m) {
        return m.payload.starts_with("bad") ? verdict : kAccept;
    };
    start(w);
    for (const char* payload : {"bad1", "bad2", "1", "2", "3"})
        w.shard.enqueue("out/a", payload, qos);
    REQUIRE(w.run_until([&] { return w.shard.queued() == 0; }, 7000));
    REQUIRE(w.settle());
    CHECK(payloads(w.shard.published, "dead") == Payloads{"bad1", "bad2"});
    CHECK(payloads(w.remote.delivered) == Payloads{"1", "2", "3"});
}

TEST_CASE("a long refusal of everything loses nothing of a single topic", "[bridge]") {
    const int more_steps = GENERATE(range(0, 16));
    World w;
    w.options.strict_order = true;
    w.remote.verdict = [](const mqtt::Message&) { return mqtt::ReasonCode::UnspecifiedError; };
    start(w);
    for (const char* payload : {"1", "2", "3"})
        w.shard.enqueue("out/a", payload, kTwice);
    w.run(3500 + more_steps);
    w.remote.verdict = nullptr;
    REQUIRE(w.settle());
    CHECK(w.shard.published.empty());
    Payloads arrived = payloads(w.remote.delivered);
    REQUIRE(arrived.size() == 3);
    CHECK(std::is_sorted(arrived.begin() + 1, arrived.end()));  // only a probe can be early
    std::ranges::sort(arrived);
    CHECK(arrived == Payloads{"1", "2", "3"});
}

TEST_CASE("at QoS 2 another topic passes a suspect before its own does", "[bridge]") {
    World w(mqtt::ProtocolVersion::V311);
    w.remote.verdict = [](const mqtt::Message& m) {
        return m.payload == "bad" ? RemoteBroker::kHangUp : kAccept;
    };
    start(w);
    w.shard.enqueue("out/a", "bad", kTwice);
    w.shard.enqueue("out/a", "1", kTwice);
    REQUIRE(w.run_until([&] { return w.tally.of(Counter::Retries) >= 8; }));
    CHECK(w.remote.delivered.empty());
    w.shard.enqueue("out/b", "2", kTwice);
    CHECK(remote_got(w, {"2", "1"}));
    CHECK(payloads(w.shard.published, "dead") == Payloads{"bad"});
}

TEST_CASE("closes before CONNACK drop the bridge flag only if nothing can echo", "[bridge]") {
    World w(mqtt::ProtocolVersion::V311);
    const bool echoes = GENERATE(false, true);
    w.options.bridge_flag = true;
    if (echoes) w.options.in = w.options.out;
    w.remote_reads = false;
    const Holder& holder = w.take_over();
    for (int attempt = 0; attempt < 4; ++attempt) {
        REQUIRE(w.run_until([&] { return holder.wire != nullptr && !holder.wire->closed; }));
        const auto level = static_cast<uint8_t>(holder.wire->to_remote.at(8));
        CHECK(level == (echoes || attempt < 2 ? 0x84 : 4));
        holder.wire->closed = true;
    }
}

TEST_CASE("an invalid inbound message is acknowledged and dropped", "[bridge]") {
    World w;
    start(w);
    const auto qos = GENERATE(kOnce, kTwice);
    w.remote.offer("in/+", "invalid", qos);
    w.remote.offer("in/a", "1", qos);
    CHECK(we_got(w, {"1"}));
    CHECK(w.tally.of(Counter::Dropped) == 1);
    CHECK(w.tally.of(Counter::Retries) == 0);
}

TEST_CASE("an overdue acknowledgement ends the connection", "[bridge]") {
    World w;
    start(w);
    w.remote_reads = false;
    w.shard.enqueue("out/a", "1", kOnce);
    w.run(450);
    CHECK(w.tally.of(Counter::Retries) == 0);
    w.run(350);
    CHECK(w.tally.of(Counter::Retries) == 1);
}

TEST_CASE("the bytes in flight are limited, and a larger message goes alone", "[bridge]") {
    World w;
    w.options.limits.in_flight_size = 2500;
    start(w);
    w.holder().reads = false;
    for (const std::size_t size : {1000U, 1000U, 1000U, 5000U})
        w.shard.enqueue("out/a", std::string(size, 'x'), kOnce);
    w.run();
    CHECK(w.remote.delivered.size() == 2);
    w.holder().reads = true;
    REQUIRE(w.settle());
    CHECK(w.remote.delivered.size() == 4);
}

TEST_CASE("an unanswered PINGREQ ends the connection", "[bridge]") {
    World w;
    w.options.keep_alive_s = 1;
    start(w);
    w.run(1000);
    CHECK(w.tally.of(Counter::Retries) == 0);
    w.remote_reads = false;
    w.run(800);
    CHECK(w.tally.of(Counter::Retries) == 1);
}

TEST_CASE("an inbound message is retried or becomes a dead letter", "[bridge]") {
    World w;
    int refusals = 2;
    w.shard.verdict = [&](const mqtt::Message& m) {
        if (m.topic == "in/bad") return mqtt::ReasonCode::PayloadFormatInvalid;
        return m.payload == "1" && refusals-- > 0 ? mqtt::ReasonCode::QuotaExceeded : kAccept;
    };
    start(w);
    w.remote.offer("in/a", "1", kOnce);
    w.remote.offer("in/a", "2", kOnce);
    w.remote.offer("in/bad", "bad", kTwice);
    w.remote.offer("other", "unasked", kOnce);
    w.remote.offer("in/large", std::string(100'000, 'x'), kOnce);
    REQUIRE(w.settle());
    CHECK(payloads(w.shard.published, "in/") == Payloads{"2", "1", "2"});
    CHECK(payloads(w.shard.published, "dead") == Payloads{std::string(1024, 'x'), "bad"});
    CHECK(w.tally.of(Counter::Filtered) == 1);
    CHECK(w.tally.of(Counter::Dropped) == 0);
}

TEST_CASE("out drains although refused inbound messages fill the connection", "[bridge]") {
    World w(GENERATE(mqtt::ProtocolVersion::V5, mqtt::ProtocolVersion::V311));
    const auto qos = GENERATE(kOnce, kTwice);
    w.options.timeout = connector::bridge::Time(60'000);
    start(w);
    // As if a rule led from `in` to the bridge's own full queue.
    w.shard.verdict = [&](const mqtt::Message&) {
        return w.remote.delivered.size() < 40 ? mqtt::ReasonCode::QuotaExceeded : kAccept;
    };
    Payloads sent;
    for (int n = 0; n < 300; ++n) {
        sent.push_back(std::to_string(n) + std::string(60'000, ' '));
        w.remote.offer("in/a", sent.back(), qos);
    }
    w.run(20);
    w.remote.offer("in/a", sent.emplace_back("last"), qos);
    for (int n = 0; n < 40; ++n)
        w.shard.enqueue("out/a", "x", kOnce);
    REQUIRE(w.run_until([&] { return w.shard.queued() == 0 && w.remote.owed() == 0; }, 5000));
    Payloads got = payloads(w.shard.published, "in/");
    std::ranges::sort(sent);
    std::ranges::sort(got);
    if (qos == kOnce) got.erase(std::ranges::unique(got).begin(), got.end());
    CHECK((got == sent));
    CHECK(w.tally.of(Counter::DeadLettered) == 0);
}

}  // namespace quorate::sim::bridges
