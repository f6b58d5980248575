// Seeded damage to real files: a group is whole afterwards, or known to be lost.
#include "storage/damage/repair.h"

#include <filesystem>
#include <fstream>
#include <map>

#include <fmt/format.h>

#include "proto/base/environment.h"
#include "proto/base/mutants.h"
#include "proto/base/text_file.h"
#include "storage/damage/judge.h"
#include "storage/damage/readable_state.h"
#include "storage/damage/scrubber.h"
#include "storage/data_directory.h"
#include "storage/keys.h"
#include "storage/overlay_state.h"
#include "tests/unit/catch.h"
#include "tests/unit/rounds.h"
#include "tests/unit/storage/temp_dir.h"

namespace quorate::storage::repair_test {

using Records = std::map<std::string, std::string>;
constexpr uint64_t kEntries = 30;

Records records_of(const StateStore& state) {
    Records all;
    REQUIRE(state
                .scan({}, {},
                      [&all](std::string_view key, std::string_view value) {
                          return all.emplace(key, value).second;
                      })
                .ok());
    return all;
}

std::string bytes_of(const std::string& path) {
    return read_file_bytes(path, 1U << 24U).value();
}

void flip_bit(const std::string& path, uint64_t at, uint64_t bit = 0) {
    std::string bytes = bytes_of(path);
    bytes.at(at) = static_cast<char>(static_cast<unsigned char>(bytes.at(at)) ^ (1U << bit));
    std::ofstream(path, std::ios::binary | std::ios::in) << bytes;
}

// Six groups. A later table deletes and replaces keys of an earlier one, and half of each log is in
// the WAL.
struct Stores {
    Stores() {
        request.storage.data_dir = dir.path();
        request.replicated = true;
        for (uint32_t group = 16; group < 22; ++group)
            request.groups.emplace_back(group);
        for (uint64_t half = 0; half < 2; ++half) {
            const auto engine = open();
            for (const GroupId group : request.groups) {
                write_log(engine->log(), group, half);
                write_state(engine->state(), group, half);
            }
            REQUIRE((engine->state().flush().ok() && engine->log().write_durable_mark().ok()));
        }
    }

    [[nodiscard]] std::unique_ptr<RocksEngine> open() const {
        auto engine = RocksEngine::open(request.storage);
        INFO((engine ? "" : engine.error().message));
        REQUIRE(engine.ok());
        return std::move(*engine);
    }

    static void write_log(LogStore& log, GroupId group, uint64_t half) {
        REQUIRE(log.load(group).ok());
        for (uint64_t index = half * kEntries / 2 + 1; index <= (half + 1) * kEntries / 2;
             ++index) {
            LogBatch batch;
            if (index == 1) batch.meta(group, {Generation(1), ReplicaId(7), {}, 0, "c"});
            batch.hard_state(group, {Term(1), {}, {}});
            batch.append(
                group, {LogIndex(index), Term(1)}, 1,
                SharedBytes(as_bytes(fmt::format("entry {} {:<900}", group.value(), index))));
            REQUIRE(log.write({&batch, 1}, Durability::Synced).ok());
        }
    }

    void write_state(StateStore& state, GroupId group, uint64_t half) {
        StateBatch batch;
        batch.set_prefix(state_prefix(group, Generation(1)));
        batch.remove_range("k010", "k090");
        batch.remove("k005");
        for (uint64_t key = 100 * half; key < 100 * half + 150; ++key)
            batch.put(fmt::format("k{:03}", key),
                      fmt::format("value {} {} {:<80}", group.value(), key, half));
        REQUIRE(state.write(batch).ok());
        states[group] = records_of(StateView(state, std::string(batch.prefix())));
    }

    [[nodiscard]] std::string file(const char* store, const char* extension) const {
        return newest_file(dir.path() + store, extension);
    }

    RepairReport repair() {
        const Result<RepairReport> report = repair_stores(request);
        INFO((report ? "" : report.error().message));
        REQUIRE(report.ok());
        return *report;
    }

    // How many groups a start finds whole; -1: one has a part of its data and does not show it.
    [[nodiscard]] int whole_groups() const {
        const auto engine = open();
        int whole = 0;
        for (const auto& [group, expected] : states) {
            const Result<GroupLog> log = engine->log().load(group);
            if (!log || !log->amnesia.empty()) continue;
            const Records found =
                records_of(StateView(engine->state(), state_prefix(group, Generation(1))));
            if (log->last.index != LogIndex(kEntries) || (!found.empty() && found != expected))
                return -1;
            whole += found.empty() ? 0 : 1;
        }
        return whole;
    }

    quorate::test::TempDir dir;
    RepairRequest request;
    std::map<GroupId, Records> states;
};

TEST_CASE("a flipped bit anywhere leaves each group whole or known to be lost", "[R6]") {
    for (uint64_t seed = 1; seed <= quorate::test::rounds(60); ++seed) {
        Random random(seed);
        Stores stores;
        const std::array files{stores.file("/state", ".sst"), stores.file("/log", ".sst"),
                               stores.file("/log", ".log"), manifest_of(stores.dir.path() + "/log"),
                               manifest_of(stores.dir.path() + "/state")};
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
