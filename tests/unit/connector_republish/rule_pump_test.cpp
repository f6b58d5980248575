#include "broker/connector/republish/rule_pump.h"

#include <array>
#include <deque>
#include <utility>

#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

using namespace std::chrono_literals;
using Numbers = std::vector<uint64_t>;
using Answer = Forwarded::Outcome;

// A message's packet ID is its number, and its payload begins with its number of outputs.
struct RuleScene final : Session, Reporter {
    SessionInfo session_info;
    Numbers acknowledged;
    std::vector<Outgoing> letters;
    std::deque<std::vector<RuleInput>> forwards;
    std::array<uint64_t, kCounters> counts{};
    bool working = false;
    bool has_memory = true;
    RulePump::Time now{0};
    RulePump pump;

    explicit RuleScene(const BatchSettings& batch = {})
        : pump(
              {[this](Message& message) { return render(message); }, "dead", {100ms, 400ms}, batch},
              *this, *this) {}

    [[nodiscard]] Rendering render(const Message& message) const {
        if (!has_memory) return {Rendering::Kind::Retry, "no memory"};
        const std::size_t outputs = std::stoul(message.content.payload);
        if (outputs == 0) return {Rendering::Kind::Filtered};
        return {Rendering::Kind::Outputs, "", std::vector(outputs, message.content)};
    }
    const SessionInfo& info() const override { return session_info; }
    void acknowledge(uint16_t packet_id, Ack /*kind*/) override {
        acknowledged.push_back(packet_id);
    }
    void fence(uint64_t /*token*/) override {}
    void publish(Outgoing outgoing) override { letters.push_back(std::move(outgoing)); }
    void release(uint16_t /*packet_id*/) override {}
    std::size_t publish_backlog() const override { return 0; }
    void forward(std::vector<RuleInput>&& inputs) override {
        forwards.push_back(std::move(inputs));
    }
    void count(Counter counter, uint64_t amount) override {
        counts.at(static_cast<std::size_t>(counter)) += amount;
    }
    void connected() override { working = true; }
    void failed(std::string_view /*cause*/) override { working = false; }
    void warn(std::string_view /*cause*/) override {}

    [[nodiscard]] uint64_t counted(Counter counter) const {
        return counts.at(static_cast<std::size_t>(counter));
    }
    void deliver(const Numbers& numbers, const std::string& payload = "1") {
        for (const uint64_t number : numbers) {
            Message message;
            message.number = number;
            message.packet_id = static_cast<uint16_t>(number);
            message.content.payload = payload;
            message.content.message_expiry_s = 5;
            pump.on_event(now, Delivered{std::move(message)});
        }
    }
    // The inputs that it forwards after that time.
    Numbers after(RulePump::Time passed) {
        now += passed;
        const std::size_t before = forwards.size();
        while (pump.render_next(now)) {
        }
        (void)pump.send(now);
        Numbers numbers;
        for (std::size_t at = before; at < forwards.size(); ++at) {
            for (const RuleInput& input : forwards[at])
                numbers.push_back(input.message.number);
        }
        return numbers;
    }
    void answer(Answer outcome = Answer::Done, RulePump::Time hold = 0ms) {
        for (RuleInput& input : forwards.front())
            input.admitted = input.refusal.empty();
        pump.on_event(now, Forwarded{outcome, hold, std::move(forwards.front())});
        forwards.pop_front();
    }
};

TEST_CASE("one Forward is in flight, and a filtered input needs none", "[R-15]") {
    RuleScene scene;
    scene.deliver({1, 2}, "3");
    CHECK(scene.after(0ms) == Numbers{1, 2});
    scene.deliver({3}, "0");
    scene.deliver({4});
    CHECK(scene.after(0ms).empty());
    scene.answer();
    CHECK(scene.after(0ms) == Numbers{4});
    CHECK(scene.acknowledged == Numbers{3});
    CHECK(scene.counted(Counter::Sent) == 2);
    CHECK(scene.counted(Counter::Outputs) == 6);
    CHECK(scene.counted(Counter::Filtered) == 1);
}

TEST_CASE("a Forward ends before the input that would exceed its outputs or bytes") {
    RuleScene many;
    many.deliver({1, 2, 3}, "2000");
    CHECK(many.after(0ms) == Numbers{1, 2});
    RuleScene large({.bytes = 1024});
    large.deliver({1, 2}, "3" + std::string(1000, ' '));
    CHECK(large.after(0ms) == Numbers{1});
    CHECK(large.forwards.at(0).at(0).outputs.size() == 3);
}

TEST_CASE("a Forward waits for batch.delay unless it is full, and for the last one's hold") {
    RuleScene scene({.messages = 2, .delay = 50ms});
    scene.deliver({1});
    CHECK(scene.after(0ms).empty());
    CHECK(scene.after(50ms) == Numbers{1});
    scene.answer(Answer::Done, 20ms);
    scene.deliver({2, 3});
    CHECK(scene.after(19ms).empty());
    CHECK(scene.after(1ms) == Numbers{2, 3});
}

TEST_CASE("a refusal is retried in order with less, and is a failure once it lasts", "[R-15]") {
    RuleScene scene;
    scene.deliver({1, 2, 3, 4});
    CHECK(scene.after(0ms).size() == 4);
    scene.deliver({5});
    scene.answer(Answer::NoRoom);
    CHECK(scene.after(70ms).empty());
    CHECK(scene.working);
    CHECK(scene.after(2900ms) == Numbers{1, 2});
    CHECK(scene.forwards.at(0).at(0).outputs.at(0).message_expiry_s == 3U);
    scene.answer(Answer::NoRoom);
    CHECK_FALSE(scene.working);
    CHECK(scene.after(9s) == Numbers{1});
    CHECK(scene.forwards.at(0).at(0).outputs.at(0).message_expiry_s == 0U);
    scene.answer();
    CHECK(scene.working);
    CHECK(scene.after(0ms) == Numbers{2, 3});
}

TEST_CASE("a Forward without an answer is reported and never repeated by the pump", "[R-15]") {
    RuleScene scene;
    scene.deliver({1});
    CHECK(scene.after(0ms) == Numbers{1});
    CHECK(scene.after(10s).empty());
    CHECK_FALSE(scene.working);
    scene.answer(Answer::InputGone);
    CHECK(scene.pump.stopped());
    CHECK(scene.acknowledged.empty());
}

TEST_CASE("nothing passes an input with a refused output before its dead letter", "[R-15]") {
    RuleScene scene;
    scene.deliver({1, 2, 3});
    CHECK(scene.after(0ms).size() == 3);
    scene.forwards.at(0).at(1).refusal = "too large";
    scene.answer(Answer::Refused);
    CHECK(scene.after(0ms) == Numbers{1});
    scene.answer();
    for (int attempt = 0; attempt < 2; ++attempt) {
        CHECK(scene.working);
        scene.pump.on_event(scene.now,
                            Published{scene.letters.back().token, mqtt::ReasonCode::QuotaExceeded});
        CHECK(scene.after(1s).empty());
    }
    CHECK_FALSE(scene.working);
    CHECK(scene.letters.at(0).original.cause == "too large");
    CHECK(scene.acknowledged.empty());
    scene.pump.on_event(scene.now, Published{scene.letters.at(0).token});
    CHECK(scene.acknowledged == Numbers{2});
    CHECK(scene.working);
    CHECK(scene.after(0ms) == Numbers{3});
}

TEST_CASE("a message waits for memory, and is not blamed for it") {
    RuleScene scene;
    scene.has_memory = false;
    scene.deliver({1});
    CHECK(scene.after(0ms).empty());
    CHECK_FALSE(scene.working);
    CHECK(scene.pump.send(scene.now) <= 100ms);
    scene.has_memory = true;
    CHECK(scene.after(100ms) == Numbers{1});
    CHECK(scene.working);
    CHECK(scene.letters.empty());
}

TEST_CASE("live inputs pass a Forward in flight, and hold 8 MiB at most") {
    RuleScene scene;
    scene.deliver({1});
    CHECK(scene.after(0ms) == Numbers{1});
    const std::string large = "1" + std::string(1U << 20U, ' ');
    scene.deliver(Numbers(10, 0), large);
    CHECK(scene.counted(Counter::Dropped) == 2);
    CHECK(scene.after(0ms) == Numbers{0});
    std::swap(scene.forwards.at(0), scene.forwards.at(1));
    scene.answer();
    scene.deliver({0}, large);
    CHECK(scene.counted(Counter::Dropped) == 2);
}

}  // namespace
}  // namespace quorate::broker::connector
