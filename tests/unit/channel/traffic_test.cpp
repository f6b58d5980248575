#include <cmath>
#include <string>

#include "broker/mqtt/traffic_meter.h"
#include "tests/unit/catch.h"
#include "tests/unit/channel/recorder.h"

namespace quorate::broker::test {
namespace {

void count_at(TrafficMeter& meter, LoopTime now, uint64_t messages, uint64_t bytes) {
    meter.add(TrafficMeter::period_of(now), messages, bytes);
}

bool within_a_percent(double value, double expected) {
    return std::abs(value - expected) <= expected / 100;
}

}  // namespace

TEST_CASE("The traffic of a connection takes at most 64 bytes") {
    CHECK(2 * sizeof(TrafficMeter) <= 64);
}

TEST_CASE("A steady rate is shown at every moment, and totals are exact") {
    for (const uint64_t each : {uint64_t{1}, uint64_t{777}, uint64_t{100'000}}) {
        TrafficMeter meter;
        const LoopTime opened(1'234'567);
        for (int step = 1; step <= 3000; ++step) {
            const LoopTime now = opened + LoopTime(10 * step);
            count_at(meter, now, each, each * 333);
            if (step < 100) continue;
            REQUIRE(within_a_percent(meter.rate(now, opened).messages, 100.0 * double(each)));
            REQUIRE(within_a_percent(meter.rate(now, opened).bytes, 33'300.0 * double(each)));
        }
        CHECK(meter.messages() == each * 3000);
        CHECK(meter.bytes() == each * 3000 * 333);
    }
}

TEST_CASE("A rate is 0 ten seconds after the last message, and an old burst does not return") {
    TrafficMeter meter;
    const LoopTime opened(0);
    count_at(meter, LoopTime(50'000), 900, 9000);
    CHECK(within_a_percent(meter.rate(LoopTime(59'000), opened).messages, 100));
    CHECK(meter.rate(LoopTime(60'000), opened).messages == 0);
    CHECK(meter.rate(LoopTime(60'000), opened).bytes == 0);
    count_at(meter, LoopTime(60'000), 5, 50);
    CHECK(meter.rate(LoopTime(60'000), opened).messages == 1);
    CHECK(meter.messages() == 905);
}

TEST_CASE("Totals go far beyond 32 bits") {
    TrafficMeter meter;
    for (uint32_t period = 1; period <= 10'000; ++period)
        meter.add(period, 60'000'000, 250'000'000'000);
    CHECK(meter.messages() == 600'000'000'000);
    CHECK(meter.bytes() == 2'500'000'000'000'000);
}

TEST_CASE("The first message of a connection is not a high rate") {
    TrafficMeter meter;
    count_at(meter, LoopTime(7'001), 1, 20);
    CHECK(meter.rate(LoopTime(7'002), LoopTime(7'000)).messages == 1);
}

TEST_CASE("A channel counts PUBLISH packets, and the bytes of all packets") {
    Bench bench;
    bench.connect("CONNECT v311 id=c clean ka=60");
    const TrafficMeter& in = bench.channel->traffic_in();
    const TrafficMeter& out = bench.channel->traffic_out();
    CHECK(in.bytes() == 15);
    CHECK(out.bytes() == 4);
    bench.send("PINGREQ\nPUBLISH t xyz qos=1 id=1");
    CHECK(bench.offer("t", mqtt::QoS::AtMostOnce, "xy") == OfferResult::Sent);
    CHECK(in.messages() == 1);
    CHECK(in.bytes() == 15 + 2 + 10);
    CHECK(out.messages() == 1);
    CHECK(out.bytes() == 4 + 2 + 4 + 7);
}

TEST_CASE("A PUBLISH that has to wait is counted once") {
    Bench bench;
    bench.connect("CONNECT v311 id=c clean ka=60");
    bench.recorder.verdict.kind = PublishVerdict::Kind::Busy;
    bench.send("PUBLISH t xyz qos=0");
    bench.command("resume");
    CHECK(bench.channel->traffic_in().messages() == 0);
    bench.recorder.verdict.kind = PublishVerdict::Kind::Done;
    bench.command("resume");
    CHECK(bench.channel->traffic_in().messages() == 1);
    CHECK(bench.channel->traffic_in().bytes() == 15 + 8);
}

}  // namespace quorate::broker::test
