// A data directory on real files, for the tests that damage it.
#pragma once

#include <array>
#include <fstream>
#include <map>
#include <string>

#include <fmt/format.h>

#include "proto/base/text_file.h"
#include "storage/damage/manifest.h"
#include "storage/damage/repair.h"
#include "storage/data_directory.h"
#include "storage/keys.h"
#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"

namespace quorate::storage::repair_test {

using Records = std::map<std::string, std::string>;
inline constexpr uint64_t kEntries = 30;

inline Records records_of(const StateStore& state) {
    Records all;
    REQUIRE(state
                .scan({}, {},
                      [&all](std::string_view key, std::string_view value) {
                          return all.emplace(key, value).second;
                      })
                .ok());
    return all;
}

inline std::string bytes_of(const std::string& path) {
    return read_file_bytes(path, 1U << 24U).value();
}

inline void flip_bit(const std::string& path, uint64_t at, uint64_t bit = 0) {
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
            REQUIRE(engine->set_cluster_id("test").ok());
            for (const GroupId group : request.groups) {
                write_log(engine->log(), group, half);
                write_state(engine->state(), group, half);
            }
            write_removed_log(engine->log());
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

    // So that the log's tables have a range deletion.
    static void write_removed_log(LogStore& log) {
        const GroupId group(15);
        REQUIRE(log.load(group).ok());
        std::array<LogBatch, 2> batches;
        batches[0].meta(group, {Generation(1), ReplicaId(7), {}, 0, "c"});
        batches[1].remove(group);
        REQUIRE(log.write(batches, Durability::Synced).ok());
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

    [[nodiscard]] std::string manifest(const char* store) const {
        return dir.path() + store + "/" + find_manifest(dir.path() + store)->name;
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

}  // namespace quorate::storage::repair_test
