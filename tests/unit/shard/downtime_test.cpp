// How much time a new leader adds to the clock of its shard's messages.
#include <vector>

#include "cluster/worker/leader/downtime_meter.h"
#include "tests/unit/catch.h"

namespace quorate::cluster::downtime_test {
namespace {

constexpr uint64_t kHour_ms = 3'600'000;
constexpr uint64_t kTrueWall_ms = 100 * kHour_ms + 14'000;  // 12 s are missing in cluster time

// The leader of term 5, after that of term 4 has set the clock.
struct Election {
    MessageClock stored{Term(4), ClusterTime(1'000), 100 * kHour_ms, 7};
    DowntimeMeter::Voters voters;
    DowntimeMeter meter;

    DowntimeMeter::Update update(uint64_t wall_ms, uint64_t first_term = 5) {
        return meter
            .update(stored, {Term(5), ClusterTime(3'000), wall_ms}, Term(first_term),
                    [this] { return voters; })
            .value_or(DowntimeMeter::Update{});
    }
    uint64_t downtime(uint64_t wall_ms) { return update(wall_ms).clock.downtime_ms; }
};

raft::VoterClock restarted(uint64_t wall_ms) {
    return {Term(), Term(4), 3'007, wall_ms};
}

TEST_CASE("Only a plausible gap across a stop of the whole shard is downtime", "[G8]") {
    Election election;
    SECTION("a stop, then a step of the clock") {
        CHECK(election.downtime(kTrueWall_ms) == 12'007);
        CHECK(election.update(kTrueWall_ms + 500).clock.term == Term());
        CHECK(election.downtime(kTrueWall_ms + kHour_ms) == 12'007);
    }
    SECTION("a failover to a node with another time") {
        CHECK(election.update(kTrueWall_ms, 4).clock.downtime_ms == 7);
    }
    SECTION("backwards, or more than 30 days") {
        const auto ignored = election.update(GENERATE(99ULL, 100ULL + 31 * 24) * kHour_ms);
        CHECK(ignored.clock.downtime_ms == 7);
        CHECK(ignored.ignored_gap.has_value());
    }
}

TEST_CASE("A voter that kept running measures the gap, whatever any wall clock shows", "[G8]") {
    const auto wall = [](uint64_t hours) { return kTrueWall_ms - kHour_ms + hours * kHour_ms; };
    Election election;
    election.stored.wall_ms += GENERATE(0ULL, 1ULL, 2ULL) * kHour_ms - kHour_ms;
    const uint64_t voter_wall_ms = wall(GENERATE(0ULL, 1ULL, 2ULL));
    election.voters = {3, {restarted(wall(2)), {Term(2), Term(4), 15'007, voter_wall_ms}}};
    CHECK(election.downtime(wall(GENERATE(0ULL, 1ULL, 2ULL))) == 12'007);
}

TEST_CASE("A voter that has missed the last leader's clock only bounds the gap", "[G8]") {
    Election election;
    SECTION("the last leader's wall clock was behind") {
        election.stored.wall_ms -= kHour_ms;
        election.voters = {3, {{Term(2), Term(3), 15'007, kTrueWall_ms}}};
        CHECK(election.downtime(kTrueWall_ms) == 7);
    }
    SECTION("the last leader had lost time") {
        election.voters = {3, {{Term(2), Term(3), 15'007 + kHour_ms, kTrueWall_ms}}};
        CHECK(election.downtime(kTrueWall_ms) == 12'007);
    }
    SECTION("it has no state yet") {
        election.voters = {3, {{Term(4), Term(), 500, kTrueWall_ms}}};
        const auto update = election.update(kTrueWall_ms + kHour_ms);
        CHECK(update.clock.downtime_ms == 7);
        CHECK_FALSE(update.ignored_gap.has_value());
    }
}

TEST_CASE("After a stop of all replicas, a majority of the wall clocks decides", "[G8]") {
    constexpr uint64_t kAhead_ms = kTrueWall_ms + kHour_ms;
    Election election;
    SECTION("one of three is wrong") {
        const uint64_t wrong_ms = GENERATE(kTrueWall_ms + kHour_ms, kTrueWall_ms - kHour_ms);
        const bool own = GENERATE(false, true);
        election.voters = {3, {restarted(kTrueWall_ms), restarted(own ? kTrueWall_ms : wrong_ms)}};
        CHECK(election.downtime(own ? wrong_ms : kTrueWall_ms) == 12'007);
    }
    SECTION("only a majority is back") {
        election.voters = {5, {restarted(kAhead_ms), restarted(kTrueWall_ms)}};
        CHECK(election.downtime(kAhead_ms) == 12'007);
    }
}

}  // namespace
}  // namespace quorate::cluster::downtime_test
