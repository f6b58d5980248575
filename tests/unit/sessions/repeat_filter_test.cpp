#include "cluster/sessions/repeat_filter.h"

#include <set>

#include "cluster/sessions/outbox.h"
#include "proto/base/environment.h"
#include "storage/memory_stores.h"
#include "tests/unit/catch.h"
#include "tests/unit/rounds.h"

namespace quorate::cluster {
namespace {

const OutboxTarget kTarget{OutboxTargetKind::Topic, ShardId(2), {}};

// A driver with a window over a link that delays, repeats and reorders; drivers change and begin
// again at the first unfinished entry. Every entry must be taken once.
void run(uint64_t seed) {
    INFO("seed " << seed);
    Random random(seed);
    storage::StateBatch batch;
    MessageStore bodies(0);
    Outbox outbox(ShardId(1), {1000, 1U << 20U, 4});
    RepeatFilters filter;
    std::vector<OutboxSource> link;
    std::set<uint64_t> taken;
    std::set<uint64_t> answered;
    uint64_t put = 0;
    const uint64_t total = 200;
    for (int step = 0; step < 20'000 && (put < total || outbox.size() > 0); ++step) {
        switch (random.below(4)) {
            case 0:
                if (put == total) break;
                outbox.put(kTarget, {bodies.add("m", batch), 1, {}, 2, "", {}}, batch);
                ++put;
                break;
            case 1:  // (re)send what is in the window
                outbox.window(kTarget, OutboxNumber(), 4, [&](const auto& source, const auto&) {
                    if (random.chance(1, 2)) link.push_back(source);
                    return true;
                });
                break;
            case 2: {  // something arrives, perhaps to come again
                if (link.empty()) break;
                const std::size_t at = random.below(link.size());
                const OutboxSource source = link[at];
                if (random.chance(2, 3)) {
                    link.erase(link.begin() + static_cast<std::ptrdiff_t>(at));
                }
                const auto verdict = filter.take(source);
                REQUIRE(verdict != RepeatVerdict::Refused);
                if (verdict == RepeatVerdict::First) {
                    CHECK(taken.insert(source.number.value()).second);
                }
                answered.insert(source.number.value());
                break;
            }
            default: {  // an answer reaches the driver
                if (answered.empty()) break;
                const uint64_t number = *std::next(
                    answered.begin(), static_cast<std::ptrdiff_t>(random.below(answered.size())));
                answered.erase(number);
                const auto entry = outbox.done(kTarget, OutboxNumber(number), batch);
                if (entry) CHECK(taken.contains(number));
                break;
            }
        }
        CHECK(filter.seen({ShardId(1), Generation(1), kTarget}) <= 8);
    }
    CHECK(taken.size() == total);
}

TEST_CASE("Each hand-over is taken once, whatever the link does, and the seen set stays small",
          "[R-5]") {
    for (uint64_t seed = 1; seed <= test::rounds(50); ++seed)
        run(seed);
}

TEST_CASE("A filter is the same after a restart") {
    RepeatFilters filter;
    OutboxSource source;
    source.stream = {ShardId(1), Generation(1), kTarget};
    source.number = OutboxNumber(5);
    source.high = OutboxNumber(4);
    source.unfinished = {OutboxNumber(2)};
    CHECK(filter.take(source) == RepeatVerdict::First);
    CHECK(filter.taken(source));
    storage::MemoryStateStore store;
    storage::StateBatch batch;
    filter.end_entry(batch);
    REQUIRE(store.write(batch).ok());
    RepeatFilters again;
    REQUIRE(again.load(store).ok());
    CHECK(again.digest() == filter.digest());
    CHECK(again.take(source) == RepeatVerdict::Repeat);
    source.number = OutboxNumber(2);
    source.high = OutboxNumber(0);
    source.unfinished.clear();
    CHECK(again.take(source) == RepeatVerdict::First);
    CHECK(again.load_record("x", "y").error().code == ErrorCode::Corrupt);
}

TEST_CASE("Sessions and groups of one shard take the same hand-over, each once", "[R-5]") {
    RepeatFilters filter;
    OutboxSource source;
    source.stream = {ShardId(1), Generation(1), kTarget};
    source.number = OutboxNumber(5);
    const auto g = RepeatFilters::place_of("g/t");
    const auto h = RepeatFilters::place_of("h/t");
    for (const auto place : {RepeatFilters::kSessions, g, h}) {
        CHECK_FALSE(filter.taken(source, place));
        CHECK(filter.take(source, place) == RepeatVerdict::First);
    }
    storage::MemoryStateStore store;
    storage::StateBatch batch;
    filter.end_entry(batch);
    REQUIRE(store.write(batch).ok());
    RepeatFilters again;
    REQUIRE(again.load(store).ok());
    CHECK(again.digest() == filter.digest());
    for (const auto place : {RepeatFilters::kSessions, g, h})
        CHECK(again.take(source, place) == RepeatVerdict::Repeat);
    source.number = OutboxNumber(6);
    source.high = OutboxNumber(5);
    CHECK(again.take(source, g) == RepeatVerdict::First);
    CHECK(again.seen(source.stream) == 1);
}

OutboxSource of_loop(uint64_t number, uint64_t high = 0) {
    const OutboxTarget loop{OutboxTargetKind::Publisher, ShardId(2), Incarnation(9), LoopId(1)};
    return {{ShardId(2), {}, loop}, OutboxNumber(number), OutboxNumber(high), {}};
}

RepeatFilters reloaded(RepeatFilters& filter) {
    storage::MemoryStateStore store;
    storage::StateBatch batch;
    filter.end_entry(batch);
    REQUIRE(store.write(batch).ok());
    RepeatFilters again;
    REQUIRE(again.load(store).ok());
    CHECK(again.digest() == filter.digest());
    return again;
}

TEST_CASE("A refused publish stays refused, and so does a check of a missed one", "[R-2]") {
    RepeatFilters filter;
    CHECK(filter.take(of_loop(1)) == RepeatVerdict::First);
    CHECK(filter.take(of_loop(2)) == RepeatVerdict::First);
    filter.refuse(of_loop(2));
    for (const uint64_t number : {1U, 2U, 3U}) {
        OutboxSource check = of_loop(number);
        make_check(check);
        CHECK(filter.refuses(check) == (number != 1));
        CHECK(filter.take(check) == RepeatVerdict::Repeat);
    }
    RepeatFilters again = reloaded(filter);
    for (const uint64_t number : {1U, 2U, 3U}) {
        CHECK(again.take(of_loop(number)) == RepeatVerdict::Repeat);
        CHECK(again.refuses(of_loop(number)) == (number != 1));
    }
    CHECK(again.take(of_loop(4, 3)) == RepeatVerdict::First);
    CHECK(again.seen(of_loop(4).stream) == 1);
}

TEST_CASE("The audience of a retained write is stored until its number is settled", "[R-2]") {
    constexpr uint64_t kTopic = 77;
    RepeatFilters filter;
    CHECK(filter.take(of_loop(2), RepeatFilters::kRetained) == RepeatVerdict::First);
    filter.keep_audience(of_loop(2), kTopic, "who");
    RepeatFilters again = reloaded(filter);
    REQUIRE(again.audience_of(of_loop(2)) != nullptr);
    CHECK(*again.audience_of(of_loop(2)) == "who");
    CHECK(again.audience_of(of_loop(1)) == nullptr);
    CHECK(again.audience_after(of_loop(1), kTopic) == again.audience_of(of_loop(2)));
    CHECK(again.audience_after(of_loop(1), kTopic + 1) == nullptr);
    CHECK(again.audience_after(of_loop(2), kTopic) == nullptr);
    CHECK(again.take(of_loop(3, 2)) == RepeatVerdict::First);
    CHECK(reloaded(again).audience_of(of_loop(2)) == nullptr);
}

TEST_CASE("A stream that claims too many open numbers is refused") {
    RepeatFilters filter;
    OutboxSource source;
    source.number = OutboxNumber(1);
    source.unfinished.resize(RepeatFilters::kSeenMax + 1);
    CHECK(filter.take(source) == RepeatVerdict::Refused);
    source.unfinished.clear();
    source.number = OutboxNumber();
    CHECK(filter.take(source) == RepeatVerdict::Refused);
}

}  // namespace
}  // namespace quorate::cluster
