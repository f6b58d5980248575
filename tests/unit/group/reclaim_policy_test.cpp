#include "cluster/group/reclaim_policy.h"

#include "tests/unit/catch.h"

namespace quorate::cluster::reclaim_test {
namespace {

constexpr uint64_t kMib = uint64_t{1} << 20U;

// Two groups on a volume of 1 GiB, read once a second.
struct Scene {
    const storage::DiskPlan plan = storage::plan_disk(1024 * kMib, 64 * kMib, 64 * kMib);
    ReclaimPolicy policy{plan, plan.flush_log_max};
    SpaceReading reading{.periodic = true,
                         .headroom = 500 * kMib,
                         .groups = {{GroupId(16), 0, 0}, {GroupId(17), 0, 0}}};

    ReclaimWork next() {
        reading.now += std::chrono::seconds(1);
        return policy.decide(reading);
    }
    ReclaimWork stores(uint64_t mebibytes) {
        reading.groups[0].stored_bytes = mebibytes * kMib;
        return next();
    }
};

}  // namespace

TEST_CASE("a queue that has stopped shrinking is compacted once, and then the log") {
    Scene scene;
    CHECK_FALSE(scene.stores(200).compact_state);
    CHECK_FALSE(scene.stores(195).compact_state);
    CHECK_FALSE(scene.stores(195).compact_state);  // not worth rewriting the rest
    CHECK_FALSE(scene.stores(100).compact_state);
    CHECK_FALSE(scene.stores(0).compact_state);
    const ReclaimWork work = scene.next();
    CHECK((work.flush && work.compact_state));
    CHECK(work.groups == std::vector{GroupId(16)});
    scene.reading.log_file_bytes = 40 * kMib;
    CHECK(scene.next().compact_log);
    scene.reading.log_file_bytes = 0;
    for (int second = 0; second < 10; ++second)
        CHECK_FALSE(scene.next().compact_state);
    CHECK_FALSE(scene.next().compact_log);
}

TEST_CASE("what a first pass leaves behind is reclaimed on an idle node, a few times") {
    Scene scene;
    CHECK_FALSE(scene.stores(200).compact_state);
    CHECK_FALSE(scene.next().compact_state);
    CHECK_FALSE(scene.stores(0).compact_state);
    REQUIRE(scene.next().compact_state);
    scene.policy.state_compacted(scene.reading.now, true);
    const auto count = [&scene](int seconds, bool ReclaimWork::*step) {
        int found = 0;
        for (int second = 0; second < seconds; ++second)
            found += scene.next().*step ? 1 : 0;
        return found;
    };
    SECTION("a follower holds the log back") {
        scene.reading.log_file_bytes = 40 * kMib;
        scene.reading.groups[0].log_bytes = 40 * kMib;
        CHECK(count(15, &ReclaimWork::compact_log) == 0);
        scene.reading.groups[0].log_bytes = 0;
        CHECK(count(10, &ReclaimWork::compact_log) > 0);
        count(30, &ReclaimWork::compact_log);
        CHECK(count(100, &ReclaimWork::flush) == 0);
    }
    SECTION("the state has not shrunk") {
        scene.reading.state_file_bytes = 40 * kMib;
        CHECK(count(200, &ReclaimWork::compact_state) == 4);
    }
}

TEST_CASE("a compaction waits while another queue grows fast, unless the space is needed") {
    Scene scene;
    const auto compacts_during_growth = [&scene](uint64_t purged_mebibytes) {
        CHECK_FALSE(scene.stores(purged_mebibytes).compact_state);
        bool compacts = false;
        for (int second = 0; second < 8; ++second) {
            scene.reading.groups[1].stored_bytes += 10 * kMib;
            compacts = scene.stores(0).compact_state || compacts;
        }
        return compacts;
    };
    SECTION("it follows the growth") {
        CHECK_FALSE(compacts_during_growth(50));
        CHECK_FALSE(scene.next().compact_state);
        CHECK_FALSE(scene.next().compact_state);
        CHECK(scene.next().compact_state);
    }
    SECTION("a purge does not wait") {
        scene.reading.groups[0].purged = 250;
        CHECK(compacts_during_growth(50));
        CHECK_FALSE(compacts_during_growth(50));
    }
    SECTION("a quarter of the volume") {
        CHECK(compacts_during_growth(256));
    }
    SECTION("little headroom") {
        scene.reading.headroom = 100 * kMib;
        CHECK(compacts_during_growth(50));
    }
}

TEST_CASE("what was purged before a restart is compacted once") {
    Scene scene;
    scene.reading.state_file_bytes = 300 * kMib;
    SECTION("live data is left alone") {
        CHECK_FALSE(scene.stores(250).compact_state);
    }
    SECTION("garbage is not") {
        CHECK(scene.stores(10).compact_state);
        scene.policy.state_compacted(scene.reading.now, true);
        CHECK_FALSE(scene.next().compact_state);
        scene.reading.state_churn_bytes += 250 * kMib;  // a lost replica's state is dropped
        CHECK(scene.next().compact_state);
    }
}

TEST_CASE("a full disk is compacted for garbage, but not again and again for live data") {
    Scene scene;
    scene.reading.headroom = 0;
    scene.reading.state_file_bytes = 700 * kMib;
    CHECK_FALSE(scene.stores(695).compact_state);
    scene.reading.state_file_bytes = 780 * kMib;
    const ReclaimWork work = scene.next();
    CHECK((work.compact_state && work.groups.empty()));
    scene.policy.state_compacted(scene.reading.now, true);
    CHECK_FALSE(scene.next().compact_state);
    scene.reading.state_churn_bytes += 30 * kMib;
    CHECK(scene.next().compact_state);
}

TEST_CASE("a compaction without room is repeated ever more rarely, and at once after a purge") {
    Scene scene;
    scene.reading.headroom = 0;
    CHECK_FALSE(scene.stores(400).compact_state);
    int attempts = 0;
    for (int second = 0; second < 100; ++second) {
        if (!scene.stores(200).compact_state) continue;
        ++attempts;
        scene.policy.state_compacted(scene.reading.now, false);
    }
    CHECK(attempts == 7);
    CHECK(scene.stores(0).compact_state);
}

TEST_CASE("earlier failures do not delay a compaction after a purge, or with more room") {
    Scene scene;
    scene.reading.headroom = 0;
    const auto fails = [&scene](uint64_t mebibytes) {
        if (!scene.stores(mebibytes).compact_state) return false;
        scene.policy.state_compacted(scene.reading.now, false);
        return true;
    };
    CHECK_FALSE(fails(400));
    for (int second = 0; second < 70; ++second)
        fails(200);
    SECTION("the first attempt after the purge fails too") {
        CHECK(fails(0));
        CHECK(fails(0));
        CHECK_FALSE(fails(0));
    }
    SECTION("the log has given space back") {
        scene.reading.headroom = 100 * kMib;
        CHECK(fails(200));
        CHECK(fails(200));
        CHECK_FALSE(fails(200));
    }
}

TEST_CASE("the logs that followers hold back share an eighth of the volume") {
    Scene scene;
    scene.reading.groups[0].log_bytes = 100 * kMib;
    scene.reading.groups[1].log_bytes = 8 * kMib;
    CHECK(scene.next().held_log_max == UINT64_MAX);
    scene.reading.groups[0].log_bytes = 200 * kMib;
    CHECK(scene.next().held_log_max == 120 * kMib);
    scene.reading.periodic = false;
    CHECK_FALSE(scene.next().flush);  // nothing was added since the last one
}

TEST_CASE("a full history is compacted each time it has deleted a quarter of the state") {
    Scene scene;
    scene.reading.state_file_bytes = 200 * kMib;
    for (int round = 0; round < 3; ++round) {
        for (int second = 0; second < 4; ++second) {
            scene.reading.groups[0].trimmed_bytes += 10 * kMib;
            CHECK_FALSE(scene.stores(160).compact_state);
        }
        scene.reading.groups[0].trimmed_bytes += 10 * kMib;
        const ReclaimWork work = scene.next();
        CHECK((work.flush && work.compact_state));
        CHECK(work.groups == std::vector{GroupId(16)});
    }
    scene.reading.groups[0].trimmed_bytes = 0;  // a snapshot was loaded
    CHECK_FALSE(scene.next().compact_state);
}

TEST_CASE("the log that a large state keeps causes no flush until it grows") {
    Scene scene;
    scene.reading.groups[0].log_bytes = 70 * kMib;
    CHECK(scene.stores(300).flush);
    CHECK_FALSE(scene.next().flush);
    scene.reading.groups[0].log_bytes += scene.plan.flush_log_max;
    CHECK(scene.next().flush);
}

}  // namespace quorate::cluster::reclaim_test
