// What a bridge blames on a message, and what on the remote.
#include <algorithm>
#include <string>
#include <vector>

#include "broker/connector/bridge/core/mutants.h"
#include "tests/sim/bridge/world.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"

namespace quorate::sim::bridges {
namespace {

using Texts = std::vector<std::string>;
using Code = mqtt::ReasonCode;

// Switches a mutant on for its lifetime.
struct Mutation {
    explicit Mutation(connector::bridge::Mutant mutant) {
        connector::bridge::bridge_mutant = mutant;
    }
    ~Mutation() { connector::bridge::bridge_mutant = connector::bridge::Mutant::None; }
    Mutation(const Mutation&) = delete;
    Mutation& operator=(const Mutation&) = delete;
};

Texts texts_of(const std::vector<mqtt::Message>& messages, std::string_view prefix = "") {
    Texts out;
    for (const mqtt::Message& each : messages) {
        if (each.topic.starts_with(prefix)) out.push_back(each.payload);
    }
    return out;
}

// "0" to "COUNT - 1", to that many topics in turn.
Texts enqueue_numbers(World& w, int count, mqtt::QoS qos, int topics = 1) {
    Texts out;
    for (int n = 0; n < count; ++n)
        w.shard.enqueue("out/" + std::to_string(n % topics), out.emplace_back(std::to_string(n)),
                        qos);
    return out;
}

// Without the repeats.
Texts firsts_of(const Texts& all) {
    Texts out;
    for (const std::string& each : all) {
        if (std::ranges::count(out, each) == 0) out.push_back(each);
    }
    return out;
}

bool waits_for_a_correction(Code code, mqtt::QoS qos, int topics) {
    World w;
    w.options.strict_order = qos == mqtt::QoS::ExactlyOnce;
    w.remote.verdict = [&](const mqtt::Message&) { return code; };
    w.take_over();
    const Texts sent = enqueue_numbers(w, 30, qos, topics);
    w.run(7000);
    const bool waited = w.tally.retrying && w.shard.queued() == sent.size();
    w.remote.verdict = nullptr;
    return waited && w.settle() && !w.tally.retrying && w.shard.published.empty() &&
           std::ranges::is_permutation(firsts_of(texts_of(w.remote.delivered)), sent);
}

uint64_t timeouts_of_a_slow_remote(mqtt::QoS qos, bool in_batches) {
    World w;
    w.take_over();
    w.run(20);
    w.steps_per_packet = 100;
    w.answers_in_batches = in_batches;
    const Texts sent = enqueue_numbers(w, 40, qos);
    REQUIRE(w.run_until([&] { return w.shard.queued() == 0; }, 30'000));
    CHECK(firsts_of(texts_of(w.remote.delivered)) == sent);
    CHECK(w.shard.published.empty());
    return w.tally.of(connector::Counter::Retries);
}

}  // namespace

TEST_CASE("messages wait while the remote refuses everything", "[bridge]") {
    const Code code = GENERATE(Code::NotAuthorized, Code::TopicNameInvalid, Code::PacketTooLarge,
                               Code::RetainNotSupported, Code{0xFE});
    const auto qos = GENERATE(mqtt::QoS::AtLeastOnce, mqtt::QoS::ExactlyOnce);
    CHECK(waits_for_a_correction(code, qos, GENERATE(1, 5)));
}

MUTANT_CASE("a denial that is blamed at once is caught", "[bridge][mutants]") {
    const Mutation mutation(connector::bridge::Mutant::DenialBlamed);
    CHECK_FALSE(waits_for_a_correction(Code::NotAuthorized, mqtt::QoS::AtLeastOnce, 1));
}

TEST_CASE("a forbidden topic does not slow the others down", "[bridge]") {
    World w;
    const auto qos = GENERATE(mqtt::QoS::AtLeastOnce, mqtt::QoS::ExactlyOnce);
    w.options.strict_order = qos == mqtt::QoS::ExactlyOnce;
    w.options.retry = {connector::bridge::Time(10'000), connector::bridge::Time(10'000)};
    w.remote.verdict = [](const mqtt::Message& m) {
        return m.topic == "out/0" ? Code::NotAuthorized : Code::Success;
    };
    w.take_over();
    Texts denied;
    Texts allowed;
    for (const std::string& each : enqueue_numbers(w, 60, qos, 2))
        (denied.size() == allowed.size() ? denied : allowed).push_back(each);
    REQUIRE(w.run_until([&] { return w.shard.queued() == 0; }, 700));
    w.run();
    CHECK(texts_of(w.remote.delivered) == allowed);
    CHECK(std::ranges::is_permutation(texts_of(w.shard.published, "dead"), denied));
    CHECK_FALSE(w.tally.retrying);
}

TEST_CASE("a denied message waits until another one is accepted", "[bridge]") {
    World w;
    w.remote.verdict = [](const mqtt::Message& m) {
        return m.payload == "bad" ? Code::NotAuthorized : Code::Success;
    };
    w.take_over();
    w.shard.enqueue("out/a", "before", mqtt::QoS::AtLeastOnce);
    w.shard.enqueue("out/a", "bad", mqtt::QoS::AtLeastOnce);
    w.run(1000);
    CHECK(w.shard.published.empty());
    w.shard.enqueue(GENERATE("out/a", "out/b"), "after", mqtt::QoS::AtLeastOnce);
    REQUIRE(w.run_until([&] { return w.shard.queued() == 0; }, 200));
    CHECK(texts_of(w.shard.published, "dead") == Texts{"bad"});
    CHECK(firsts_of(texts_of(w.remote.delivered)) == Texts{"before", "after"});
}

TEST_CASE("a message that is too large costs no repeat and no pause", "[bridge]") {
    World w;
    const auto qos = GENERATE(mqtt::QoS::AtLeastOnce, mqtt::QoS::ExactlyOnce);
    w.options.strict_order = qos == mqtt::QoS::ExactlyOnce;
    w.remote.verdict = [](const mqtt::Message& m) {
        return m.payload.size() > 5 ? Code::PacketTooLarge : Code::Success;
    };
    w.take_over();
    w.shard.enqueue("out/0", "too large", qos);
    const Texts sent = enqueue_numbers(w, 20, qos);
    REQUIRE(w.run_until([&] { return w.shard.queued() == 0; }, 300));
    CHECK(texts_of(w.remote.delivered) == sent);
    CHECK(texts_of(w.shard.published, "dead") == Texts{"too large"});
}

TEST_CASE("no answer to one message blocks the rest for good", "[bridge]") {
    const Code verdict = GENERATE(Code{0xFE}, Code::MalformedPacket, RemoteBroker::kIgnore,
                                  RemoteBroker::kFreeze, RemoteBroker::kDisconnect);
    const auto qos = GENERATE(mqtt::QoS::AtLeastOnce, mqtt::QoS::ExactlyOnce);
    World w;
    w.options.strict_order = qos == mqtt::QoS::ExactlyOnce;
    w.remote.verdict = [&](const mqtt::Message& m) {
        return m.payload == "bad" ? verdict : Code::Success;
    };
    w.take_over();
    w.shard.enqueue("out/0", "bad", qos);
    const Texts sent = enqueue_numbers(w, 30, qos, GENERATE(1, 3));
    REQUIRE(w.run_until([&] { return w.shard.queued() == 0; }, 15'000));
    CHECK(std::ranges::is_permutation(firsts_of(texts_of(w.remote.delivered)), sent));
    CHECK(texts_of(w.shard.published, "dead") == Texts{"bad"});
}

TEST_CASE("a remote that closes after each refusal is judged like any other", "[bridge]") {
    const Code code = GENERATE(Code::NotAuthorized, Code::PacketTooLarge, Code::QuotaExceeded);
    const auto qos = GENERATE(mqtt::QoS::AtLeastOnce, mqtt::QoS::ExactlyOnce);
    World w;
    w.options.strict_order = qos == mqtt::QoS::ExactlyOnce;
    w.remote.closes_after_refusal = true;
    bool everything = true;
    w.remote.verdict = [&](const mqtt::Message& m) {
        return everything || m.payload.starts_with("bad") ? code : Code::Success;
    };
    w.take_over();
    w.shard.enqueue("out/0", "bad1", qos);
    w.shard.enqueue("out/0", "bad2", qos);
    const Texts sent = enqueue_numbers(w, 30, qos, GENERATE(1, 3));
    w.run(3000);
    CHECK(w.shard.published.empty());
    everything = false;
    REQUIRE(w.settle());
    CHECK(std::ranges::is_permutation(firsts_of(texts_of(w.remote.delivered)), sent));
    CHECK(std::ranges::is_permutation(texts_of(w.shard.published), Texts{"bad1", "bad2"}));
}

TEST_CASE("a remote that answers no message causes no dead letter", "[bridge]") {
    const Code verdict =
        GENERATE(RemoteBroker::kIgnore, RemoteBroker::kFreeze, RemoteBroker::kDisconnect);
    World w;
    w.remote.verdict = [&](const mqtt::Message&) { return verdict; };
    w.take_over();
    const Texts sent = enqueue_numbers(w, 30, mqtt::QoS::AtLeastOnce, 3);
    w.run(15'000);
    w.remote.verdict = nullptr;
    REQUIRE(w.settle());
    CHECK(w.shard.published.empty());
    CHECK(std::ranges::is_permutation(firsts_of(texts_of(w.remote.delivered)), sent));
}

TEST_CASE("a PUBREL that is never answered does not keep its message queued", "[bridge]") {
    World w;
    w.remote.ignored_pubrel = "0";
    w.take_over();
    for (int step = 0; step < 30; ++step) {
        w.shard.enqueue("out/a", std::to_string(step), mqtt::QoS::ExactlyOnce);
        w.run(100);
    }
    REQUIRE(w.settle());
    CHECK(w.remote.delivered.size() == 30);
    CHECK(w.tally.of(connector::Counter::Retries) == 2);
}

TEST_CASE("a slow remote that keeps answering is never late", "[bridge]") {
    const auto qos = GENERATE(mqtt::QoS::AtLeastOnce, mqtt::QoS::ExactlyOnce);
    CHECK(timeouts_of_a_slow_remote(qos, false) == 0);
}

TEST_CASE("a slow remote that answers in batches gets smaller ones", "[bridge]") {
    CHECK(timeouts_of_a_slow_remote(mqtt::QoS::AtLeastOnce, true) <= 4);
    if (!kWithMutants) return;
    const Mutation mutation(connector::bridge::Mutant::WindowKept);
    CHECK(timeouts_of_a_slow_remote(mqtt::QoS::AtLeastOnce, true) > 6);
}

TEST_CASE("a retained inbound message is blamed for a quota if another one is accepted",
          "[bridge]") {
    World w;
    const auto qos = GENERATE(mqtt::QoS::AtLeastOnce, mqtt::QoS::ExactlyOnce);
    bool full = true;
    w.shard.verdict = [&](const mqtt::Message& m) {
        return m.topic != "dead" && (full || m.payload == "bad") ? Code::QuotaExceeded
                                                                 : Code::Success;
    };
    w.take_over();
    w.run(20);
    w.remote.retain("in/a", "bad", qos);
    w.remote.offer(GENERATE("in/a", "in/b"), "1", qos);
    w.run(7000);
    CHECK(w.shard.published.empty());
    full = false;
    REQUIRE(w.settle());
    CHECK(texts_of(w.shard.published, "dead") == Texts{"bad"});
    CHECK(firsts_of(texts_of(w.shard.published, "in/")) == Texts{"1"});
}

TEST_CASE("an inbound message waits for a full queue, however long", "[bridge]") {
    World w;
    bool full = true;
    w.shard.verdict = [&](const mqtt::Message& m) {
        return full && m.topic == "in/full" ? Code::QuotaExceeded : Code::Success;
    };
    w.take_over();
    w.run(20);
    w.remote.offer("in/full", "1", mqtt::QoS::AtLeastOnce);
    w.remote.offer("in/free", "2", mqtt::QoS::AtLeastOnce);
    w.run(7000);
    CHECK(w.remote.owed() == 2);
    full = false;
    REQUIRE(w.settle());
    CHECK(texts_of(w.shard.published, "in/") == Texts{"2", "1"});
    CHECK(texts_of(w.shard.published, "dead").empty());
}

}  // namespace quorate::sim::bridges
