#include "broker/connector/sink/sink_pump.h"

#include <algorithm>
#include <array>
#include <set>

#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

using Time = SinkPump::Time;
using Do = SinkPump::Step::Kind;
using Outcome = WriteResult::Kind;
using Numbers = std::vector<uint64_t>;

// A message's packet ID is its number.
struct PumpScene final : Session, Reporter {
    SessionInfo session_info{"c", "c-0-1", 1, 0};
    Numbers done;
    Numbers discarded;
    Numbers fences;
    std::vector<Outgoing> letters;
    std::array<uint64_t, kCounters> counts{};
    bool working = false;
    Time now{0};
    SinkPump pump;

    explicit PumpScene(const BatchSettings& batch = {}, Condition where = {},
                       Decode decode = Decode::None)
        : pump({std::move(where), "dead", {Time(100), Time(800)}, batch, 1, decode}, *this, *this) {
    }

    const SessionInfo& info() const override { return session_info; }
    void acknowledge(uint16_t packet_id, Ack kind) override {
        (kind == Ack::Done ? done : discarded).push_back(packet_id);
    }
    void fence(uint64_t token) override { fences.push_back(token); }
    void publish(Outgoing outgoing) override { letters.push_back(std::move(outgoing)); }
    void release(uint16_t /*packet_id*/) override {}
    std::size_t publish_backlog() const override { return 0; }
    void count(Counter counter, uint64_t amount) override {
        counts.at(static_cast<std::size_t>(counter)) += amount;
    }
    void connected() override { working = true; }
    void failed(std::string_view /*cause*/) override { working = false; }
    void warn(std::string_view /*cause*/) override {}

    [[nodiscard]] uint64_t counted(Counter counter) const {
        return counts.at(static_cast<std::size_t>(counter));
    }
    void deliver(uint64_t number, std::string payload = "m") {
        Message message;
        message.number = number;
        message.packet_id = static_cast<uint16_t>(number);
        message.content.topic = "t";
        message.content.payload = std::move(payload);
        pump.on_event(now, Delivered{std::move(message)});
    }
    void deliver_through(uint64_t last) {
        for (uint64_t number = 1; number <= last; ++number)
            deliver(number);
    }
    // Returns how long it had to wait.
    Time await_connect() {
        const SinkPump::Step step = pump.next(now);
        if (step.kind == Do::Connect) return Time(0);
        now += step.wait;
        REQUIRE(pump.next(now).kind == Do::Connect);
        return step.wait;
    }
    void connect(uint64_t stored = 0) {
        await_connect();
        pump.on_connected(now, stored);
        pump.on_event(now, Fenced{fences.back()});
    }
    // Empty: it does not write.
    Numbers next_batch() {
        Numbers numbers;
        for (const Message& message : pump.next(now).batch)
            numbers.push_back(message.number);
        return numbers;
    }
    Numbers write(const WriteResult& result = {}) {
        Numbers numbers = next_batch();
        if (!numbers.empty()) pump.on_written(now, result);
        return numbers;
    }
    void answer_letter(mqtt::ReasonCode reason = mqtt::ReasonCode::Success) {
        pump.on_event(now, Published{letters.back().token, reason});
    }
};

TEST_CASE("Messages are decoded only when their batch is written") {
    PumpScene scene({}, {}, Decode::SparkplugMetrics);
    scene.deliver(1, "\x18\x01");  // seq, and no metric
    scene.deliver(2, "\x12\x05\x0a\x01t\x58\x07");
    CHECK(scene.counted(Counter::Filtered) == 0);
    scene.connect();
    CHECK(scene.write() == Numbers{2});
    CHECK(scene.counted(Counter::Filtered) == 1);
    CHECK(scene.done == Numbers{1, 2});
}

TEST_CASE("nothing is written before the fence of the latest connection") {
    PumpScene scene;
    scene.deliver(1);
    scene.connect();
    scene.write({Outcome::Retry});
    scene.await_connect();
    scene.pump.on_connected(scene.now, uint64_t{0});
    scene.pump.on_event(scene.now, Fenced{scene.fences.front()});
    CHECK(scene.next_batch().empty());
    scene.pump.on_event(scene.now, Fenced{scene.fences.back()});
    CHECK(scene.next_batch() == Numbers{1});
    CHECK(scene.done.empty());
    scene.pump.on_written(scene.now, {});
    CHECK(scene.done == Numbers{1});
    CHECK(scene.counted(Counter::Sent) == 1);
}

TEST_CASE("a batch is limited by count and by bytes, and a larger message travels alone") {
    PumpScene scene({3, 100, Time(0)});
    scene.connect();
    scene.deliver_through(4);
    scene.deliver(5, std::string(60, 'x'));
    scene.deliver(6, std::string(60, 'x'));
    scene.deliver(7, std::string(500, 'x'));
    scene.deliver(8);
    for (const Numbers& expected : {Numbers{1, 2, 3}, {4, 5}, {6}, {7}, {8}, {}})
        CHECK(scene.write() == expected);
}

TEST_CASE("a batch waits for its delay unless it is full") {
    PumpScene scene({3, 1000, Time(50)});
    scene.connect();
    scene.deliver(1);
    scene.now += Time(20);
    scene.deliver(2);
    CHECK(scene.pump.next(scene.now).wait == Time(30));
    scene.now += Time(30);
    CHECK(scene.write() == Numbers{1, 2});
    for (const uint64_t number : {3U, 4U, 5U})
        scene.deliver(number);
    CHECK(scene.write() == Numbers{3, 4, 5});
}

TEST_CASE("splitting finds each rejected message in few writes and keeps the order") {
    const std::set<uint64_t> bad =
        GENERATE(std::set<uint64_t>{1}, std::set<uint64_t>{256}, std::set<uint64_t>{77, 78, 200});
    PumpScene scene({256, 1U << 20U, Time(0)});
    scene.connect();
    scene.deliver_through(256);
    std::size_t writes = 0;
    for (Numbers batch = scene.next_batch(); !batch.empty(); batch = scene.next_batch()) {
        const bool refused =
            std::ranges::any_of(batch, [&](uint64_t each) { return bad.contains(each); });
        scene.pump.on_written(scene.now, {refused ? Outcome::Rejected : Outcome::Confirmed, "no"});
        REQUIRE(++writes <= 32 * bad.size());
        if (scene.letters.size() == scene.discarded.size()) continue;
        CHECK(scene.next_batch().empty());
        scene.answer_letter();
    }
    CHECK(scene.discarded == Numbers(bad.begin(), bad.end()));
    CHECK(scene.done.size() == 256 - bad.size());
    CHECK(std::ranges::is_sorted(scene.done));
    CHECK(scene.counted(Counter::DeadLettered) == bad.size());
}

TEST_CASE("a named rejection needs no splitting") {
    const Outcome kind = GENERATE(Outcome::Rejected, Outcome::Confirmed);
    PumpScene scene;
    scene.connect();
    scene.deliver_through(3);
    scene.write({kind, "", {{1, "bad"}, {9, "out of range"}}});
    REQUIRE(scene.letters.size() == 1);
    CHECK(scene.letters[0].message.topic == "dead");
    scene.answer_letter();
    CHECK(scene.write() == (kind == Outcome::Rejected ? Numbers{1, 3} : Numbers{}));
    CHECK(scene.done == Numbers{1, 3});
    CHECK(scene.discarded == Numbers{2});
}

TEST_CASE("a refused dead letter is sent again, unless the refusal is permanent") {
    PumpScene scene;
    scene.connect();
    scene.deliver(1);
    scene.write({Outcome::Rejected, "bad"});
    scene.deliver(2);
    scene.answer_letter(mqtt::ReasonCode::QuotaExceeded);
    scene.now += scene.pump.next(scene.now).wait;
    CHECK(scene.letters.size() == 1);
    CHECK(scene.next_batch().empty());
    CHECK(scene.letters.size() == 2);
    CHECK(scene.discarded.empty());
    scene.answer_letter(mqtt::ReasonCode::PacketTooLarge);
    CHECK(scene.discarded == Numbers{1});
    CHECK(scene.counted(Counter::Dropped) == 1);
    CHECK(scene.write() == Numbers{2});
}

TEST_CASE("the back-off doubles up to its limit, and only a write resets it") {
    PumpScene scene;
    scene.deliver_through(1);
    scene.connect();
    for (const int delay : {100, 200, 400, 800, 800}) {
        scene.write({Outcome::Retry});
        const Time waited = scene.await_connect();
        CHECK(waited <= Time(delay));
        CHECK(waited >= Time(delay * 3 / 4));
        scene.connect();
        CHECK_FALSE(scene.working);
    }
    scene.write();
    CHECK(scene.working);
    scene.deliver(2);
    scene.write({Outcome::Retry});
    CHECK(scene.await_connect() <= Time(100));
}

TEST_CASE("the far side's own delay is obeyed up to ten minutes") {
    PumpScene scene;
    scene.deliver(1);
    scene.connect();
    scene.write({Outcome::Retry, "", {}, Time(5000)});
    CHECK(scene.await_connect() == Time(5000));
    scene.connect();
    scene.write({Outcome::Retry, "", {}, std::chrono::hours(24)});
    CHECK(scene.await_connect() == std::chrono::minutes(10));
}

TEST_CASE("a batch that the cursor shows as stored is acknowledged and ends the failure") {
    PumpScene scene;
    scene.connect();
    scene.deliver_through(2);
    scene.write({Outcome::Retry});
    scene.connect(2);
    CHECK(scene.next_batch().empty());
    CHECK(scene.done == Numbers{1, 2});
    CHECK(scene.working);
}

TEST_CASE("a later epoch at the far side stops the pump") {
    PumpScene scene;
    scene.deliver(1);
    SECTION("at the connect") {
        scene.await_connect();
        scene.pump.on_connected(scene.now, Error{ErrorCode::Stale, "later"});
    }
    SECTION("at a write") {
        scene.connect();
        scene.write({Outcome::Superseded});
    }
    CHECK(scene.pump.next(scene.now).kind == Do::Stop);
    CHECK(scene.done.empty());
}

TEST_CASE("QoS 0 is held up to 8 MiB, and its room returns") {
    const bool uncertain = GENERATE(false, true);
    const std::string payload(std::size_t{1} << 20U, 'x');
    PumpScene scene({100, std::size_t{64} << 20U, Time(0)});
    scene.connect();
    for (int i = 0; i < 20; ++i)
        scene.deliver(0, payload);
    scene.deliver(1, payload);
    CHECK(scene.counted(Counter::Dropped) == 12);
    WriteResult failure{Outcome::Retry};
    failure.drop_qos0 = uncertain;
    CHECK(scene.write(failure).size() == 9);
    scene.connect();
    CHECK(scene.write().size() == (uncertain ? 1U : 9U));
    CHECK(scene.counted(Counter::Dropped) == (uncertain ? 20U : 12U));
    CHECK(scene.done == Numbers{1});
    for (int i = 0; i < 8; ++i)
        scene.deliver(0, payload);
    CHECK(scene.write().size() == 8);
}

TEST_CASE("a message that fails the condition is acknowledged without a write") {
    PumpScene scene({}, Condition::parse("${json:/t} > 20").value());
    scene.deliver(1, R"({"t": 5})");
    scene.deliver(2, R"({"t": 25})");
    scene.deliver(0, R"({"t": 5})");
    scene.deliver(3, "no JSON");
    CHECK(scene.done == Numbers{1, 3});
    CHECK(scene.counted(Counter::Filtered) == 3);
    scene.connect();
    CHECK(scene.write() == Numbers{2});
}

}  // namespace
}  // namespace quorate::broker::connector
