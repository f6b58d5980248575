#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/overview/history_ring.h"
#include "broker/admin/overview/merged_history.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace history_test {

using namespace std::chrono_literals;
using std::chrono::milliseconds;
using Seconds = std::vector<int64_t>;

constexpr milliseconds kStart = 1000h;

// A node that receives 10 messages a second and looks at its clocks once a second.
struct Sampler {
    explicit Sampler(milliseconds history = 1h, milliseconds started = kStart)
        : ring(history), wall(started) {
        ring.start(wall, now);
        totals.members = {1, 2};
    }

    void run(std::chrono::seconds time) {
        for (; time > 0s; time -= 1s) {
            wall += 1s;
            now += 1s;
            totals.received += 10;
            if (ring.due(wall)) ring.record(wall, now, totals);
        }
    }
    [[nodiscard]] v1::HistoryPart part(milliseconds after = 0ms) const {
        v1::HistoryPart out;
        ring.read(static_cast<uint64_t>(after.count()), out);
        return out;
    }

    HistoryRing ring;
    milliseconds wall;
    std::chrono::nanoseconds now{0};
    TrafficReading totals;
};

int64_t offset_of(const v1::HistorySample& sample) {
    return (static_cast<int64_t>(sample.at_ms()) - kStart.count()) / 1000;
}

Seconds times_of(const v1::HistoryPart& part) {
    Seconds out;
    for (const auto& each : part.samples())
        out.push_back(offset_of(each.sums()));
    return out;
}

Seconds times_of(const v1::HistoryReply& reply) {
    Seconds out;
    for (const auto& each : reply.samples())
        out.push_back(offset_of(each));
    return out;
}

v1::HistoryReply read_at(MergedHistory& merged, milliseconds offset, uint64_t after_ms = 0) {
    merged.advance(kStart + offset);
    v1::HistoryReply out;
    merged.read(after_ms, {NodeId(1), NodeId(2)}, out);
    return out;
}

void fetch(MergedHistory& merged, uint32_t node, const Sampler& from) {
    merged.advance(from.wall);
    merged.add(NodeId(node), from.part(merged.fetched_until(NodeId(node))));
}

TEST_CASE("a long history has a coarser interval and stays bounded", "[history]") {
    CHECK(HistoryScale(1h).interval == 5s);
    CHECK(HistoryScale(24h).interval == 60s);
    CHECK(HistoryScale(100'000h).window == 1h * HistoryScale::kSamplesMax);
    Sampler node(1min);
    node.run(10min);
    CHECK(node.part().samples_size() == 12);
    Sampler off(0ms);
    off.run(1min);
    CHECK(off.part().samples_size() == 0);
}

TEST_CASE("samples are aligned, and the first covers only the time since the start", "[history]") {
    Sampler node(1h, kStart + 3s);
    node.run(12s);
    const v1::HistoryPart part = node.part();
    REQUIRE(times_of(part) == Seconds{5, 10, 15});
    CHECK(part.samples(0).sums().received() == 4);
    CHECK(part.samples(1).sums().received() == 10);
    CHECK(times_of(node.part(kStart + 10s)) == Seconds{15});

    node.ring.start(node.wall, node.now);
    node.totals.received = 0;
    node.run(5s);
    REQUIRE(times_of(node.part()) == Seconds{5, 10, 15, 20});
    CHECK(node.part().samples(3).sums().received() == 10);
}

TEST_CASE("steps of the wall clock keep the samples ordered and the rates true", "[history]") {
    Sampler node;
    node.run(20s);
    SECTION("ahead") {
        node.wall += 100s;
        node.run(5s);
        CHECK(times_of(node.part()) == Seconds{5, 10, 15, 20, 120, 125});
    }
    SECTION("a little back") {
        node.wall -= 3s;
        node.run(8s);
        CHECK(times_of(node.part()) == Seconds{5, 10, 15, 20, 25});
    }
    SECTION("far back") {
        node.wall -= 10s;
        node.run(5s);
        CHECK(times_of(node.part()) == Seconds{5, 10, 15});
    }
    const v1::HistoryPart part = node.part();
    for (const auto& each : part.samples())
        CHECK(each.sums().received() == 10);
}

TEST_CASE("percentiles come from the summed buckets", "[history]") {
    Sampler fast;
    Sampler slow;
    fast.totals.acks[8] = 98;  // 0.5 to 1 ms
    slow.totals.acks[14] = 2;  // 50 to 100 ms
    fast.run(5s);
    slow.run(5s);
    MergedHistory merged(1h);
    fetch(merged, 1, fast);
    fetch(merged, 2, slow);
    const v1::HistoryReply reply = read_at(merged, 5s);
    REQUIRE(reply.samples_size() == 1);
    CHECK(reply.samples(0).received() == 20);
    CHECK(reply.samples(0).acks() == 100);
    CHECK_THAT(reply.samples(0).ack_p50_ms(), Catch::Matchers::WithinRel(0.755, 0.001));
    CHECK_THAT(reply.samples(0).ack_p99_ms(), Catch::Matchers::WithinRel(75.0, 1e-5));

    AckBuckets buckets{};
    CHECK(ack_percentile_ms(buckets, 0.5) == 0);
    buckets.back() = 1;
    CHECK(ack_percentile_ms(buckets, 0.5) == 10'000);
}

TEST_CASE("a node is missing after it has died, but not before it has joined", "[history]") {
    Sampler first;
    first.totals.members = {1};
    first.run(5s);
    first.totals.members = {1, 2};
    first.run(10s);
    Sampler second(1h, kStart + 5s);
    second.run(5s);
    MergedHistory merged(1h);
    fetch(merged, 2, second);
    fetch(merged, 1, first);

    CHECK(times_of(read_at(merged, 18s)) == Seconds{5, 10});
    CHECK(merged.lacks_newest(NodeId(2)));
    CHECK_FALSE(merged.lacks_newest(NodeId(1)));
    const v1::HistoryReply reply = read_at(merged, 19s);
    REQUIRE(times_of(reply) == Seconds{5, 10, 15});
    CHECK(reply.samples(0).missing().empty());
    CHECK(reply.samples(1).missing().empty());
    CHECK(reply.samples(1).received() == 20);
    REQUIRE(reply.samples(2).missing_size() == 1);
    CHECK(reply.samples(2).missing(0) == 2);

    CHECK(times_of(read_at(merged, 19s, reply.samples(1).at_ms())) == Seconds{15});
    CHECK(read_at(merged, 19s, UINT64_MAX).samples().empty());
    CHECK(times_of(read_at(merged, 1h + 10s)) == Seconds{15});
}

TEST_CASE("repeated, finer and future samples are each counted once", "[history]") {
    Sampler node;
    node.run(30s);
    MergedHistory merged(3h);
    merged.advance(kStart + 20s);
    merged.add(NodeId(1), node.part());
    CHECK(merged.fetched_until(NodeId(1)) == kStart + 20s);
    merged.advance(kStart + 30s);
    merged.add(NodeId(1), node.part());
    const v1::HistoryReply reply = read_at(merged, 35s);
    CHECK(reply.interval_ms() == 10'000);
    REQUIRE(times_of(reply) == Seconds{10, 20, 30});
    for (const v1::HistorySample& sample : reply.samples())
        CHECK(sample.received() == 10);

    CHECK(times_of(read_at(merged, 15s)) == Seconds{10});
    CHECK(merged.fetched_until(NodeId(1)) == kStart + 10s);
}

}  // namespace history_test
}  // namespace quorate::broker
