#include "cluster/worker/services/lane_pacer.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

using Tokens = std::vector<uint64_t>;

struct PacedLanes {
    static constexpr uint64_t kBudget = 600;  // a third of it for large fan-outs

    void submit(uint32_t group, uint64_t token, uint64_t total, std::vector<uint64_t> keys) {
        pacer.submit({GroupId(group), token, total == 0 ? 1U : std::min<uint64_t>(total, 100),
                      total, std::move(keys), [this, token] { sent.push_back(token); }, owner},
                     kBudget, now);
    }
    // 100 bytes for each of the groups 1 to 4, with their numbers as tokens and the key 7.
    void broadcast() {
        for (uint32_t group = 1; group <= 4; ++group)
            submit(group, group, 400, {7});
    }
    void answer(uint32_t group, uint64_t token) { pacer.answered(GroupId(group), token, now); }
    Tokens turn() {
        pacer.advance(kBudget, now);
        return std::exchange(sent, {});
    }

    LanePacer pacer;
    LanePacer::Time now{0};
    ShardId owner{1};
    Tokens sent;
};

TEST_CASE("The commands of a large fan-out leave as earlier ones are answered", "[R-9]") {
    PacedLanes lanes;
    lanes.broadcast();
    CHECK(lanes.turn() == Tokens{1, 2});
    CHECK(lanes.turn().empty());
    CHECK(lanes.pacer.waiting(GroupId(4)).bytes == 100);
    lanes.answer(2, 2);
    CHECK(lanes.turn() == Tokens{3});
    CHECK(lanes.pacer.waits(7));
    lanes.answer(1, 1);
    CHECK(lanes.turn() == Tokens{4});
    CHECK_FALSE(lanes.pacer.waits(7));
    lanes.answer(3, 3);
    lanes.answer(4, 4);
    CHECK(lanes.pacer.idle());
}

TEST_CASE("A deposed owner's waiting commands are withdrawn, and those of others go on", "[R-1]") {
    PacedLanes lanes;
    lanes.broadcast();
    CHECK(lanes.turn() == Tokens{1, 2});
    lanes.owner = ShardId(2);
    lanes.submit(4, 10, 0, {7});
    CHECK(lanes.pacer.withdraw(ShardId(1)) == Tokens{3, 4});
    CHECK(lanes.pacer.waiting(GroupId(4)).bytes == 1);
    lanes.answer(1, 1);
    CHECK(lanes.turn() == Tokens{10});
    lanes.answer(2, 2);
    CHECK(lanes.pacer.idle());
}

TEST_CASE("A modest fan-out passes a command that is larger than the whole budget", "[G10]") {
    PacedLanes lanes;
    for (uint32_t group = 1; group <= 2; ++group) {
        lanes.pacer.submit({GroupId(group), group, 5'000, 10'000, {7}, [] {}, lanes.owner},
                           PacedLanes::kBudget, lanes.now);
    }
    REQUIRE(lanes.pacer.waiting(GroupId(2)).commands == 1);
    lanes.submit(2, 10, 40, {8});
    CHECK(lanes.turn() == Tokens{10});
}

TEST_CASE("An owner broadcasts until the last command of a large fan-out is answered") {
    PacedLanes lanes;
    const auto broadcasts = [&lanes](uint32_t shard) {
        return lanes.pacer.broadcasts(ShardId(shard), PacedLanes::kBudget);
    };
    lanes.submit(5, 5, 40, {9});
    CHECK_FALSE(broadcasts(1));
    lanes.broadcast();
    CHECK_FALSE(broadcasts(2));
    for (uint32_t group = 1; group <= 4; ++group) {
        (void)lanes.turn();
        CHECK(broadcasts(1));
        lanes.answer(group, group);
    }
    CHECK_FALSE(broadcasts(1));
}

TEST_CASE("Only messages of the same publisher or topic wait behind a fan-out", "[G4][G5]") {
    PacedLanes lanes;
    lanes.broadcast();
    (void)lanes.turn();
    lanes.submit(4, 10, 0, {7, 8});
    lanes.submit(4, 11, 0, {8, 9});  // behind the one before
    lanes.submit(4, 12, 0, {5, 6});
    lanes.submit(4, 13, 40, {5, 6});  // a modest fan-out of its own
    lanes.submit(1, 14, 0, {7});      // nothing waits for that group
    CHECK(lanes.turn() == Tokens{12, 13, 14});
    lanes.answer(4, 13);
    lanes.answer(1, 1);
    lanes.answer(2, 2);
    CHECK(lanes.turn() == Tokens{3, 4, 10, 11});
}

TEST_CASE("Groups that answer nothing do not hold up the others, and get no more", "[R-9]") {
    PacedLanes lanes;
    lanes.broadcast();
    lanes.submit(1, 10, 400, {7});
    (void)lanes.turn();
    lanes.now += LanePacer::kStalledAfter;
    // They may only be slow, so the broadcast waits for longer than a modest fan-out.
    lanes.submit(5, 11, 40, {8});
    CHECK(lanes.turn() == Tokens{11});
    lanes.answer(5, 11);
    lanes.now += 4 * LanePacer::kStalledAfter;
    CHECK(lanes.turn() == Tokens{3, 4});
    lanes.answer(3, 3);
    lanes.answer(4, 4);
    CHECK(lanes.turn().empty());
    lanes.answer(1, 1);
    CHECK(lanes.turn() == Tokens{10});
}

}  // namespace
}  // namespace quorate::cluster
