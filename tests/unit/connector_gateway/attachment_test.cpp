#include "broker/connector/gateway/attachment.h"

#include "broker/connector/gateway/point_check.h"
#include "tests/unit/catch.h"
#include "tests/unit/connector_gateway/fake_broker.h"

namespace quorate::broker::connector::gateway {
namespace {

using namespace std::chrono_literals;
using Texts = std::vector<std::string>;

// The points a and b, each of its own device, with room for two unanswered publishes.
class TwoDevices final : public WriteTarget {
  public:
    [[nodiscard]] Status check(std::size_t /*point*/, const PointValue& value) const override {
        return check_number(value, true);
    }
    [[nodiscard]] bool answers(std::size_t /*device*/) const override { return true; }
    [[nodiscard]] bool down(std::size_t /*device*/) const override { return false; }
    [[nodiscard]] bool ready(std::size_t /*point*/) const override { return true; }
    [[nodiscard]] std::string name_of(std::size_t /*device*/) const override { return "device"; }

    void offer(std::size_t point, int64_t value, const std::string& uncertain = "") {
        attachment.readings().offer(point, {PointValue(value), now.wall, uncertain});
    }
    void answer(mqtt::ReasonCode reason = mqtt::ReasonCode::Success) {
        for (const uint64_t token : std::exchange(broker.unanswered, {}))
            attachment.on_event(now, Published{token, reason});
        (void)attachment.tick(now);
    }
    // Of each payload, the first value and the gap flag.
    Texts take(const std::string& topic) {
        Texts out;
        for (const std::string& text : broker.take(topic)) {
            std::string first = text.substr(0, text.find(',')).substr(text.find(':') + 1);
            std::erase(first, '"');
            out.push_back(first + (text.find("gap") == std::string::npos ? "" : " gap"));
        }
        return out;
    }

    FakeBroker broker;
    Now now{10s, 1000s};
    Attachment attachment{broker.parts(), {"d", {{"a", 0, 5s, 0}, {"b", 2, 5s, 1}}}, *this, 2};
};

TEST_CASE("while the broker is slow, the last value of each point waits, with the gap flag") {
    TwoDevices rig;
    for (int64_t value = 1; value <= 5; ++value)
        rig.offer(0, value);
    rig.offer(1, 7);
    CHECK(rig.take("d/a") == Texts{"1 gap", "2"});
    rig.answer();
    CHECK(rig.take("d/a") == Texts{"5 gap"});
    CHECK(rig.take("d/b") == Texts{"7 gap"});
    rig.offer(0, 6);
    rig.answer();
    CHECK(rig.take("d/a") == Texts{"6"});
}

TEST_CASE("a recovery is later than its bad reading, and keeps its source time apart") {
    TwoDevices rig;
    const auto sourced = [&rig](int64_t value, Milliseconds time) {
        rig.attachment.readings().offer(
            0, {.value = PointValue(value), .time = time, .received = 62s});
        rig.answer();
        return rig.broker.take("d/a").back();
    };
    rig.attachment.readings().offer(0, {Error{ErrorCode::Unavailable, "down"}, 60s});
    rig.answer();
    CHECK(rig.broker.points.bad == 1);
    CHECK(sourced(1, 1s) == R"({"value":1,"time":"1970-01-01T00:01:02.000Z","quality":"good",)"
                            R"("source_time":"1970-01-01T00:00:01.000Z","gap":true})");
    CHECK(sourced(2, 61s).starts_with(R"({"value":2,"time":"1970-01-01T00:01:02.001Z")"));
    CHECK(sourced(3, 63s) == R"({"value":3,"time":"1970-01-01T00:01:03.000Z","quality":"good"})");
    CHECK((rig.broker.points.good == 1 && rig.broker.points.bad == 0));
}

TEST_CASE("a bad reading from the future does not move the times of later ones") {
    TwoDevices rig;
    rig.attachment.readings().offer(
        0, {.value = Error{ErrorCode::Unavailable, "broken"}, .time = 9000h, .received = 60s});
    rig.attachment.readings().offer(
        0, {.value = PointValue(int64_t{1}), .time = 61s, .received = 62s});
    rig.answer();
    CHECK(rig.broker.take("d/a").back().starts_with(
        R"({"value":1,"time":"1970-01-01T00:01:01.000Z")"));
}

TEST_CASE("a late cycle counts once, and its changes follow a gap") {
    TwoDevices rig;
    const auto cycle = [&rig](Milliseconds at, int64_t value) {
        rig.attachment.readings().on_polled(at, 0);
        rig.attachment.readings().on_polled(at + 300ms, 1);
        rig.offer(0, value);
        rig.answer();
        return rig.broker.points.late;
    };
    CHECK(cycle(10s, 1) == 0);
    CHECK(cycle(14s, 2) == 2);
    CHECK(cycle(18s, 3) == 2);
    CHECK(cycle(19s, 4) == 0);
    CHECK(rig.broker.counts[Counter::LateCycles] == 2);
    CHECK(rig.take("d/a") == Texts{"1 gap", "2 gap", "3 gap", "4"});
}

TEST_CASE("after a refused reading, the point's last value is published again") {
    TwoDevices rig;
    rig.offer(0, 1);
    rig.offer(0, 2);
    rig.answer(mqtt::ReasonCode::QuotaExceeded);
    CHECK(rig.take("d/a").size() == 2);
    CHECK(rig.attachment.tick(rig.now) <= 1s);
    rig.now.steady += 1s;
    rig.answer();
    CHECK(rig.take("d/a") == Texts{"2 gap"});
    rig.answer(mqtt::ReasonCode::PacketTooLarge);
    rig.now.steady += 1s;
    rig.answer();
    CHECK(rig.take("d/a").empty());
}

TEST_CASE("the repeat of a refused reading leaves a restart to the next sample") {
    TwoDevices rig;
    rig.offer(0, 1);
    rig.answer(mqtt::ReasonCode::QuotaExceeded);
    rig.attachment.readings().restart(0);
    rig.now.steady += 1s;
    rig.answer();
    rig.offer(0, 1);
    CHECK(rig.take("d/a") == Texts{"1 gap", "1 gap", "1 gap"});
}

TEST_CASE("a dry run shortens a long value between two characters") {
    std::string text;
    for (int i = 0; i < 200; ++i)
        text += "ü";
    const auto found = describe_check({"d", {{"a"}}}, {{0, {PointValue(text), {}}}}, "");
    CHECK(found->ends_with("ü..."));
}

TEST_CASE("a change of quality and a restart pass the deadband") {
    TwoDevices rig;
    for (const char* uncertain : {"", "", "overridden", ""}) {
        rig.offer(1, 1, uncertain);
        rig.answer();
    }
    rig.offer(1, 2);
    rig.attachment.readings().restart(1);
    rig.offer(1, 2);
    CHECK(rig.take("d/b") == Texts{"1 gap", "1", "1", "2 gap"});
}

TEST_CASE("the status of each topic is published at a change, and again after a refusal") {
    TwoDevices rig;
    rig.attachment.set_status(rig.now, "d/x/status", "silent");
    rig.attachment.set_status(rig.now, "d/x/status", "still silent");
    rig.attachment.set_status(rig.now, "d/status", "");
    rig.answer(mqtt::ReasonCode::QuotaExceeded);
    rig.now.steady += 1s;
    rig.answer();
    CHECK(rig.take("d/x/status") == Texts{"offline", "offline"});
    CHECK(rig.take("d/status") == Texts{"online", "online"});
}

TEST_CASE("each write waits for its own fence and for the last write of its device") {
    TwoDevices rig;
    Writer& writer = rig.attachment.writer();
    rig.offer(0, 1);
    rig.offer(0, 2);
    REQUIRE_FALSE(rig.attachment.has_room());
    for (const char* topic : {"d/a/set", "d/a/set", "d/b/set"})
        rig.attachment.on_event(rig.now, rig.broker.command(rig.now, topic, "1"));
    while (writer.claim(rig.now, true)) {
    }
    CHECK(rig.broker.acknowledged == std::vector<uint16_t>{1, 3});
    CHECK_FALSE(writer.release(rig.now));
    rig.attachment.on_event(rig.now, Fenced{rig.broker.fences.at(0)});
    const Writer::Write first = writer.release(rig.now).value_or(Writer::Write{});
    CHECK(first.start_by == rig.now.steady + 5s);
    CHECK_FALSE(writer.release(rig.now));
    rig.attachment.on_event(rig.now, Fenced{rig.broker.fences.at(1)});
    const Writer::Write second = writer.release(rig.now).value_or(Writer::Write{});
    REQUIRE(second.point == 1);
    writer.on_written(rig.now, second.serial, second.value);
    CHECK(rig.take("d/b/result") == Texts{"written"});
    CHECK_FALSE(writer.claim(rig.now, true));
    writer.on_not_written(rig.now, first.serial, Outcome::Unknown, "no answer");
    CHECK(rig.take("d/a/result") == Texts{"unknown"});
    CHECK(rig.take("dead").empty());
    CHECK(writer.claim(rig.now, true));
}

}  // namespace
}  // namespace quorate::broker::connector::gateway
