#include "broker/frontend/traffic_sampler.h"

#include <algorithm>
#include <cmath>
#include <string>

#include <quorate/v1/inspect.pb.h>

#include "broker/inspect/top_reader.h"
#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

// Drives a sampler as a loop and its channels do.
struct SampledLoop {
    // `topic_of` gives the publisher of each message, whose number is also its topic.
    template <typename TopicOf>
    void run(int seconds, uint32_t per_second, TopicOf topic_of) {
        for (int second = 0; second < seconds; ++second) {
            for (uint32_t at = 0; at < per_second; ++at, ++sent) {
                if (--countdown != 0) continue;
                const auto who = static_cast<uint32_t>(topic_of(sent));
                countdown = sampler.take(now + LoopTime(uint64_t{at} * 1000 / per_second), {who, 1},
                                         std::to_string(who), 100);
                ++samples;
            }
            now += LoopTime(1000);
            sampler.adapt(now);
            countdown = sampler.gap();
        }
    }

    TrafficSampler sampler{7};
    LoopTime now{0};
    uint32_t countdown = 1;
    uint64_t sent = 0;
    uint64_t samples = 0;
};

}  // namespace

TEST_CASE("At a low rate every message is counted") {
    SampledLoop loop;
    loop.run(19, 100, [](uint64_t n) { return n % 4 == 0; });
    auto topics = loop.sampler.topics(loop.now);
    std::ranges::sort(topics, {}, &TrafficSampler::TopicRate::topic);
    REQUIRE(topics.size() == 2);
    CHECK(std::lround(topics[0].messages) == 75);
    CHECK(std::lround(topics[1].payload_bytes) == 2500);
    CHECK(topics[0].variance == 0);
    CHECK(loop.sampler.topics(loop.now + LoopTime(10'000)).empty());
    CHECK(loop.sampler.publishers(loop.now + LoopTime(10'000)).empty());
}

TEST_CASE("Publishers that take turns get equal shares, whatever the mean gap") {
    for (const uint32_t publishers : {2U, 3U, 8U, 10U, 16U}) {
        for (const uint32_t gap : {publishers, 2 * publishers, 127U, 128U}) {
            const uint32_t rate = gap * TrafficSampler::kSamplesPerSecond;
            SampledLoop loop;
            loop.run(19, rate, [publishers](uint64_t n) { return n % publishers; });
            const auto topics = loop.sampler.topics(loop.now);
            REQUIRE(topics.size() == publishers);
            CHECK(loop.sampler.publishers(loop.now).size() == publishers);
            for (const TrafficSampler::TopicRate& each : topics) {
                const double error = std::sqrt(each.variance);
                CHECK(std::abs(each.messages - double(rate) / publishers) < 5 * error);
                CHECK(error < each.messages / 8);
            }
        }
    }
}

TEST_CASE("A sudden flood costs few samples, and a trickle after it is counted in full") {
    SampledLoop loop;
    loop.run(1, 2'000'000, [](uint64_t) { return 1; });
    CHECK(loop.samples < 600);
    loop.run(8, 2'000'000, [](uint64_t) { return 1; });
    CHECK(loop.samples < 2600);
    CHECK(std::abs(loop.sampler.topics(loop.now).at(0).messages - 2e6) < 2e5);
    loop.run(15, 3, [](uint64_t) { return 2; });
    const auto topics = loop.sampler.topics(loop.now);
    REQUIRE(topics.size() == 1);
    CHECK(std::lround(topics[0].messages * 100) == 300);
}

TEST_CASE("Long topics are cut, and a full ring shortens the time that rates cover") {
    TrafficSampler sampler(1);
    const std::string topic(60'000, 'x');
    for (int at = 1; at <= 9000; ++at) {
        (void)sampler.take(LoopTime(at), {}, topic, 0);
        if (at % 10 == 0) sampler.adapt(LoopTime(at * 1000));  // as if it were quiet
    }
    const auto topics = sampler.topics(LoopTime(9000));
    REQUIRE(topics.size() == 1);
    CHECK(topics[0].topic == topic.substr(0, TrafficSampler::kTopicBytesMax) + "...");
    CHECK(std::lround(topics[0].messages) == 1000);
}

TEST_CASE("A loop that stands still is left out of the top lists") {
    FrontEndRig rig;
    TopReader reader({&rig.front_end});
    CHECK_FALSE(reader.read().complete());
    rig.turn();
}

}  // namespace quorate::broker::test
