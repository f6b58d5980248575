// Seeded damage to real files: a group is whole afterwards, or known to be lost.
#include "storage/damage/repair.h"

#include <filesystem>

#include "proto/base/environment.h"
#include "proto/base/mutants.h"
#include "storage/damage/readable_state.h"
#include "storage/damage/scrubber.h"
#include "storage/overlay_state.h"
#include "tests/unit/rounds.h"
#include "tests/unit/storage/repair_stores.h"

namespace quorate::storage::repair_test {

TEST_CASE("a flipped bit anywhere leaves each group whole or known to be lost", "[R6]") {
    for (uint64_t seed = 1; seed <= quorate::test::rounds(60); ++seed) {
        Random random(seed);
        Stores stores;
        const std::array files{stores.file("/state", ".sst"), stores.file("/log", ".sst"),
                               stores.file("/log", ".log"), stores.manifest("/log"),
                               stores.manifest("/state")};
        const std::string& path = files.at(seed % files.size());
        const uint64_t size = bytes_of(path).find_last_not_of('\0') + 1;
        // The index, the properties and the footer are at the end.
        const uint64_t back =
            random.below(std::min(size, std::array<uint64_t, 3>{size, 3000, 53}.at(seed % 3)));
        INFO("seed " << seed << ": " << path << ", " << back << " bytes before its end");
        flip_bit(path, size - 1 - back, random.below(8));
        const std::string damaged = bytes_of(path);
        const RepairReport report = stores.repair();
        CHECK(stores.whole_groups() >= (path.find("MANIFEST") == std::string::npos ? 0 : 6));
        if (!report.damage.empty())
            CHECK(bytes_of(report.kept_in + path.substr(stores.dir.path().size())) == damaged);
        CHECK(stores.repair().damage.empty());
    }
}

TEST_CASE("damage to one group's data in a table or in the WAL costs only that group", "[R6]") {
    const auto whole_after = [](const char* store, const char* extension, const char* text) {
        Stores stores;
        const std::string path = stores.file(store, extension);
        flip_bit(path, bytes_of(path).find(text));
        stores.repair();
        return stores.whole_groups();
    };
    CHECK(whole_after("/state", ".sst", "value 18 175") == 5);
    CHECK(whole_after("/log", ".sst", "entry 18 8") == 5);
    CHECK(whole_after("/log", ".log", "entry 18 20") == 5);
    CHECK(whole_after("/log", ".log", "entry 18 30") == 5);
    if (!kWithMutants) return;
    repair_keeps_partial_groups = true;
    CHECK(whole_after("/state", ".sst", "value 18 175") == -1);
    repair_keeps_partial_groups = false;
}

TEST_CASE("a repair writes no more than the damaged table held, however wide its range is") {
    Stores stores;
    {
        const auto engine = stores.open();
        StateBatch batch;
        for (const uint32_t group : {16U, 21U}) {
            batch.set_prefix(state_prefix(GroupId(group), Generation(1)));
            for (const char* key : {"a", "b", "c"})
                batch.put(key, stores.states[GroupId(group)][key] = std::string(5000, 'x'));
        }
        REQUIRE((engine->state().write(batch).ok() && engine->state().flush().ok()));
    }
    const std::string path = stores.file("/state", ".sst");
    const uint64_t size = std::filesystem::file_size(path);
    flip_bit(path, 100);
    stores.repair();
    CHECK(std::filesystem::file_size(stores.file("/state", ".sst")) < size);
    CHECK(stores.whole_groups() == 5);
}

TEST_CASE("an unreadable write may have held a vote, and without later marks anything", "[R6]") {
    Stores stores;
    const std::string wal = stores.file("/log", ".log");
    flip_bit(wal, bytes_of(wal).find("entry 18 30"));
    if (GENERATE(false, true)) {
        std::filesystem::remove(stores.dir.path() + "/DURABLE");
        stores.repair();
        CHECK(stores.whole_groups() == 0);
    } else {
        stores.repair();
        CHECK(stores.open()->log().load(GroupId(16))->hard_state.voted_for == ReplicaId(7));
    }
}

TEST_CASE("a scan finds a damaged table, and the only copy of it is never changed") {
    Stores stores;
    const std::string path = stores.file("/state", ".sst");
    {
        const auto engine = stores.open();
        Scrubber scrubber(*engine, {stores.dir.path(), 0, [](const Error&) {}});
        for (const std::set<std::string>& expected : {std::set<std::string>(), std::set{path}}) {
            scrubber.request();
            scrubber.wait();
            CHECK(scrubber.state().damaged == expected);
            flip_bit(path, 1000 + expected.size());
        }
    }
    stores.request.replicated = false;
    CHECK_FALSE(repair_stores(stores.request).ok());
    CHECK(stores.file("/state", ".sst") == path);
    CHECK(damaged_copies(stores.dir.path()).empty());
}

TEST_CASE("a repair that was interrupted while it replaced a store is completed") {
    const Stores stores;
    const std::string& root = stores.dir.path();
    std::filesystem::rename(root + "/state", root + "/state.repaired");
    std::filesystem::create_directory(root + "/state");
    std::filesystem::create_directories(root + "/repair/log");
    REQUIRE(finish_repair(root).ok());
    CHECK(stores.whole_groups() == 6);
    CHECK_FALSE(std::filesystem::exists(root + "/repair"));
}

TEST_CASE("a salvage loses the damaged record, or at most the rest of its block") {
    const Stores stores;
    const std::string path = stores.file("/state", ".sst");
    const Records& expected = stores.states.at(GroupId(18));
    const uint64_t value = bytes_of(path).find("value 18 200");
    // From the value back through its frame, key and sizes.
    for (uint64_t back = 0; back < 20; ++back) {
        INFO(back);
        flip_bit(path, value - back, back % 8);
        const auto engine = ReadOnlyEngine::open(stores.request.storage, OnDamage::Skip);
        ReadableState readable(**engine, state_prefix(GroupId(18), Generation(1)));
        StateBatch recovered;
        OverlayState state(&readable);
        REQUIRE((readable.find_holes(recovered).ok() && state.write(recovered).ok()));
        const Records found = records_of(state);
        CHECK(readable.holes().size() == 1);
        CHECK(std::ranges::includes(expected, found));
        CHECK(expected.size() - found.size() <= (back < 5 ? 1U : 40U));
        flip_bit(path, value - back, back % 8);
    }
}

}  // namespace quorate::storage::repair_test
