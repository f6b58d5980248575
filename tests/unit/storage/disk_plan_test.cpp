// The division of a volume, the thresholds that follow from it, and the reserve.
#include "storage/disk_plan.h"

#include <filesystem>

#include "proto/base/environment.h"
#include "storage/disk_watch.h"
#include "storage/files/reserve_file.h"
#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"

using namespace quorate;
using namespace quorate::storage;

namespace {

constexpr uint64_t kOneMib = uint64_t{1} << 20U;
constexpr uint64_t kOneGib = uint64_t{1} << 30U;

DiskPlan default_plan(uint64_t volume) {
    return plan_disk(volume, 64 * kOneMib, 64 * kOneMib);
}

// With the whole reserve, and so much free beside it.
DiskUse with_free(const DiskPlan& plan, uint64_t free) {
    return {plan.volume, plan.volume - free, plan.reserve, 0};
}

DiskState state_for(const DiskPlan& plan, const DiskUse& use, DiskMarks marks = {}) {
    return judge_disk(use, 0, marks, plan, DiskState::Ample).state;
}

}  // namespace

TEST_CASE("on every volume the buffers fit into the reserve, and queues into half of it") {
    Random random(1);
    for (int round = 0; round < 10'000; ++round) {
        const uint64_t least = kVolumeBytesMin / 5 * 4;
        const uint64_t volume = least + random.below(least << random.below(18));
        const uint64_t buffer = kOneMib << random.below(13);
        const DiskPlan plan = plan_disk(volume, buffer, buffer);
        CAPTURE(volume, buffer);
        REQUIRE(plan.log_buffer <= buffer);
        REQUIRE(plan.reserve <= volume / 8);
        // Another program takes the last byte while all buffers are full.
        DiskUse taken = with_free(plan, 0);
        taken.bytes_unflushed = 3 * (plan.log_buffer + plan.state_buffer);
        REQUIRE(state_for(plan, taken) == DiskState::Full);
        REQUIRE(state_for(plan, taken, {100, 100, true, false}) == DiskState::Full);
        taken.bytes_reserved = taken.bytes_unflushed;
        REQUIRE(state_for(plan, taken) == DiskState::Stop);
        const uint64_t free = volume / 2 - plan.reserve - plan.held_log_max;
        REQUIRE(state_for(plan, with_free(plan, free)) == DiskState::Ample);
    }
}

TEST_CASE("100 GB free is not full, unless the user has set the threshold") {
    const DiskPlan plan = default_plan(4000 * kOneGib);
    const DiskUse use = with_free(plan, 100 * kOneGib);
    CHECK(state_for(plan, use) == DiskState::Ample);
    CHECK(state_for(plan, with_free(plan, 9 * kOneGib)) == DiskState::Full);
    CHECK(state_for(plan, use, {90, 97, true, false}) == DiskState::Full);
    CHECK(state_for(plan, use, {90, 97, false, true}) == DiskState::Stop);
    CHECK(state_for(plan, use, {90, 99, false, true}) == DiskState::Ample);
    CHECK(state_for(plan, with_free(plan, 45 * kOneGib), {90, 99, false, true}) == DiskState::Full);
}

TEST_CASE("entries that are not applied count before they are written, at once") {
    const DiskPlan plan = default_plan(256 * kOneMib);
    DiskWatch watch([&] { return with_free(plan, 100 * kOneMib); }, {}, plan);
    const std::chrono::seconds now(1);
    CHECK(watch.state(now) == DiskState::Ample);
    CHECK(watch.state(now, 32 * kOneMib) == DiskState::Full);
    CHECK(watch.state(now, 50 * kOneMib) == DiskState::Stop);
    {
        DiskClaim claim(&watch);
        claim.add(32 * kOneMib);
        CHECK(watch.state(now) == DiskState::Full);
    }
    CHECK(watch.check() == DiskState::Ample);
}

TEST_CASE("a start may use the last of the room") {
    const DiskPlan plan = default_plan(256 * kOneMib);
    DiskWatch watch(
        [&] {
            return DiskUse{plan.volume, plan.volume, plan.margin / 2, 0};
        },
        {}, plan);
    watch.set_starting(true);
    CHECK(watch.check() == DiskState::Full);
    watch.set_starting(false);
    CHECK(watch.check() == DiskState::Stop);
}

TEST_CASE("the reserve is made on request, shrinks in steps and outlives its process") {
    const quorate::test::TempDir dir;
    const DiskPlan plan = default_plan(256 * kOneMib);
    {
        ReserveFile reserve(dir.path(), plan);
        CHECK(std::filesystem::is_empty(dir.path()));
        reserve.refill();
        if (reserve.held() == 0) {
            WARN("this file system cannot preallocate");
            return;
        }
        CHECK(reserve.held() >= plan.reserve);
        CHECK(reserve.release(kOneMib));
    }
    ReserveFile reserve(dir.path(), plan);
    CHECK(reserve.held() < plan.reserve);
    CHECK(reserve.held() > plan.reserve - 2 * kOneMib);
    CHECK(reserve.release(plan.reserve));
    CHECK_FALSE(reserve.release(1));
}
