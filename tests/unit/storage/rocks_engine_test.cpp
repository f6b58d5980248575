#include "storage/rocks_engine.h"

#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <thread>

#include <sys/stat.h>

#include <rocksdb/db.h>
#include <rocksdb/listener.h>

#include "storage/keys.h"
#include "storage/rocks_open.h"
#include "storage/rocks_state.h"
#include "tests/sim/faulty_file_system.h"
#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"
#include "tests/unit/storage/wait.h"

using namespace quorate;
using namespace quorate::storage;
using quorate::test::comes_true;

namespace {

StorageOptions in(const std::string& dir) {
    StorageOptions options;
    options.data_dir = dir;
    return options;
}

void overwrite(const std::string& path, const std::string& text) {
    std::ofstream(path, std::ios::binary) << text;
}

}  // namespace

TEST_CASE("a data directory is made for its owner alone, with missing parents") {
    const quorate::test::TempDir dir;
    const std::string path = dir.path() + "/a/b/data";
    REQUIRE(RocksEngine::open(in(path)).ok());
    struct stat info {};
    REQUIRE(::stat(path.c_str(), &info) == 0);
    CHECK((info.st_mode & 0777U) == 0700U);
}

TEST_CASE("a bulk read leaves the block cache as it was") {
    const quorate::test::TempDir dir;
    const auto engine = RocksEngine::open(in(dir.path()));
    REQUIRE(engine.ok());
    StateView state((*engine)->state(), state_prefix(GroupId(16), Generation(1)));
    StateBatch batch;
    batch.set_prefix(state.prefix());
    for (int key = 0; key < 1000; ++key)
        batch.put(std::to_string(key), std::string(1000, 'x'));
    REQUIRE((state.write(batch).ok() && state.flush().ok()));
    const auto cached_after = [&engine](std::unique_ptr<StateCursor> at) {
        int keys = 0;
        for (; at->valid(); at->next())
            ++keys;
        CHECK(keys == 1000);
        return (*engine)->usage().cache_bytes;
    };
    CHECK(cached_after(state.bulk_cursor({}, {})) < 200'000);
    CHECK(cached_after(state.cursor({}, {})) > 1'000'000);
}

TEST_CASE("a data directory serves one process at a time") {
    const quorate::test::TempDir dir;
    const auto first = RocksEngine::open(in(dir.path()));
    REQUIRE(first.ok());
    const auto second = RocksEngine::open(in(dir.path()));
    REQUIRE_FALSE(second.ok());
    CHECK(second.error().code == ErrorCode::Locked);
    CHECK(second.error().message.find("another process") != std::string::npos);
}

TEST_CASE("a format that is newer, damaged or missing is refused") {
    const quorate::test::TempDir dir;
    REQUIRE(RocksEngine::open(in(dir.path())).ok());
    const std::string format = dir.path() + "/FORMAT";
    overwrite(format, "quorate data directory\nformat 99\ncluster -\ncheck 00000000\n");
    const auto newer = RocksEngine::open(in(dir.path()));
    CHECK(newer.error().message.find("newer version") != std::string::npos);
    overwrite(format, "quorate data directory\nformat 1\ncluster -\ncheck 00000000\n");
    const auto older = RocksEngine::open(in(dir.path()));
    CHECK(older.error().message.find("earlier version") != std::string::npos);
    overwrite(format, "quorate data directory\nformat 3\ncluster other\ncheck 00000000\n");
    CHECK(RocksEngine::open(in(dir.path())).error().code == ErrorCode::Corrupt);
    overwrite(format, "");
    CHECK(RocksEngine::open(in(dir.path())).error().code == ErrorCode::Corrupt);
    std::filesystem::remove(format);
    CHECK(RocksEngine::open(in(dir.path())).error().message.find("missing") != std::string::npos);
}

TEST_CASE("a cluster id is set once and kept") {
    const quorate::test::TempDir dir;
    {
        auto engine = RocksEngine::open(in(dir.path()));
        REQUIRE(engine.ok());
        CHECK((*engine)->cluster_id().empty());
        CHECK_FALSE((*engine)->set_cluster_id("two\nlines").ok());
        REQUIRE((*engine)->set_cluster_id("c-1").ok());
        CHECK((*engine)->set_cluster_id("c-1").ok());
        CHECK_FALSE((*engine)->set_cluster_id("c-2").ok());
    }
    CHECK((*RocksEngine::open(in(dir.path())).value()).cluster_id() == "c-1");
}

TEST_CASE("a path that is no directory is an error with its name") {
    const quorate::test::TempDir dir;
    overwrite(dir.path() + "/file", "x");
    const auto engine = RocksEngine::open(in(dir.path() + "/file"));
    REQUIRE_FALSE(engine.ok());
    CHECK(engine.error().code == ErrorCode::Io);
    CHECK(engine.error().message.find("/file") != std::string::npos);
}

TEST_CASE("state of generations that the log does not name is removed at the start") {
    const quorate::test::TempDir dir;
    auto engine = RocksEngine::open(in(dir.path()));
    REQUIRE(engine.ok());
    LogBatch batch;
    REQUIRE((*engine)->log().load(GroupId(16)).ok());
    batch.meta(GroupId(16), GroupMeta{Generation(2), ReplicaId(1), {}, 0, ""});
    REQUIRE((*engine)->log().write({&batch, 1}, Durability::Synced).ok());
    StateBatch state;
    for (const auto& prefix :
         {state_prefix(GroupId(15), Generation(1)), state_prefix(GroupId(16), Generation(1)),
          state_prefix(GroupId(16), Generation(2)), state_prefix(GroupId(17), Generation(1)),
          state_prefix(GroupId(UINT32_MAX), Generation(1))}) {
        state.set_prefix(prefix);
        state.put("a", "1");
        state.put("b", "2");
    }
    REQUIRE((*engine)->state().write(state).ok());
    REQUIRE((*engine)->remove_unnamed_generations().ok());
    std::vector<std::string> kept;
    REQUIRE((*engine)
                ->state()
                .scan("", "",
                      [&](std::string_view key, std::string_view) {
                          kept.emplace_back(key);
                          return true;
                      })
                .ok());
    REQUIRE(kept.size() == 2);
    CHECK(kept[0] == state_prefix(GroupId(16), Generation(2)) + "a");
}

TEST_CASE(
    "what an interrupted restore has left is opened by another one alone, until it is whole") {
    const quorate::test::TempDir dir;
    StorageOptions restoring = in(dir.path());
    restoring.restoring = true;
    REQUIRE((*RocksEngine::open(restoring))->begin_restore().ok());
    const auto plain = RocksEngine::open(in(dir.path()));
    REQUIRE_FALSE(plain.ok());
    CHECK(plain.error().code == ErrorCode::Corrupt);
    CHECK(plain.error().message.find("quorate --restore") != std::string::npos);
    {
        auto again = RocksEngine::open(restoring);
        REQUIRE(again.ok());
        REQUIRE((*again)->begin_restore().ok());
        LogBatch last;
        last.meta(GroupId(16), GroupMeta{Generation(1), ReplicaId(1), {}, 0, ""});
        REQUIRE((*again)->log().load(GroupId(16)).ok());
        REQUIRE((*again)->log().write({&last, 1}, Durability::Synced).ok());
        // Interrupted once more, when nothing was missing.
    }
    CHECK(RocksEngine::open(in(dir.path())).ok());
    CHECK_FALSE(std::filesystem::exists(dir.path() + "/RESTORING"));
}

TEST_CASE("a damaged durable mark stops the start") {
    const quorate::test::TempDir dir;
    {
        auto engine = RocksEngine::open(in(dir.path()));
        REQUIRE(engine.ok());
        REQUIRE((*engine)->log().write_durable_mark().ok());
    }
    overwrite(dir.path() + "/DURABLE", "nonsense");
    const auto engine = RocksEngine::open(in(dir.path()));
    REQUIRE_FALSE(engine.ok());
    CHECK(engine.error().code == ErrorCode::Corrupt);
}

TEST_CASE("damage that a compaction meets is counted, and the state goes on") {
    const quorate::test::TempDir dir;
    std::atomic<int> failed = 0;
    StorageOptions options = in(dir.path());
    options.on_compaction = [&](bool ok, auto) { failed += ok ? 0 : 1; };
    auto engine = RocksEngine::open(options);
    REQUIRE(engine.ok());
    for (int flush = 0; flush < 4; ++flush) {
        StateBatch batch;
        for (const uint32_t group : {16U, 19U}) {
            batch.set_prefix(state_prefix(GroupId(group), Generation(1)));
            batch.put("key", std::string(3000, 'x'));
        }
        REQUIRE((*engine)->state().write(batch).ok());
        REQUIRE((*engine)->state().flush().ok());
        if (flush > 0) continue;
        for (const auto& file : std::filesystem::directory_iterator(dir.path() + "/state")) {
            if (file.path().extension() != ".sst") continue;
            std::fstream table(file.path(), std::ios::in | std::ios::out | std::ios::binary);
            table.seekp(100);
            table.put('y');
        }
    }
    REQUIRE(comes_true([&] { return (*engine)->counts().blocked_compactions() > 0; }));
    CHECK(failed > 0);
    StateBatch later;
    later.set_prefix(state_prefix(GroupId(20), Generation(1)));
    later.put("key", "value");
    CHECK((*engine)->state().write(later).ok());
    CHECK((*engine)->state().flush().ok());
}

TEST_CASE("the space of what is dropped comes back with the next flush, and nothing else goes") {
    const quorate::test::TempDir dir;
    rocksdb::Options options;
    options.create_if_missing = true;
    options.compression = rocksdb::kNoCompression;
    options.target_file_size_base = 64U << 10U;
    rocksdb::DB* db = open_rocks(options, dir.path())->release();
    StorageCounts counts;
    RocksStateStore store(std::unique_ptr<rocksdb::DB>(db), counts, 1U << 20U);
    const std::string dropped = state_prefix(GroupId(16), Generation(1));
    const std::string kept = state_prefix(GroupId(16), Generation(2));
    StateBatch batch;
    for (const std::string& prefix : {dropped, kept}) {
        batch.set_prefix(prefix);
        for (int i = 1000; i < 1200; ++i)
            batch.put(std::to_string(i), std::string(5000, 'x'));
    }
    REQUIRE(store.write(batch).ok());
    REQUIRE(store.flush().ok());
    rocksdb::CompactRangeOptions split;  // RocksDB 9 would only move the one file down
    split.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    REQUIRE(db->CompactRange(split, nullptr, nullptr).ok());
    const auto bytes = [db] {
        uint64_t size = 0;
        REQUIRE(db->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &size));
        return size;
    };
    const uint64_t before = bytes();
    REQUIRE(before > 2'000'000);
    REQUIRE(store.drop(dropped).ok());
    REQUIRE(store.flush().ok());
    CHECK(bytes() < before * 6 / 10);
    std::size_t count = 0;
    REQUIRE(store
                .scan("", "",
                      [&](std::string_view key, std::string_view) {
                          ++count;
                          return key.starts_with(kept);
                      })
                .ok());
    CHECK(count == 200);
}

TEST_CASE("the space of consumed records comes back when compaction is asked for") {
    struct Compactions final : rocksdb::EventListener {
        void OnCompactionCompleted(rocksdb::DB* /*db*/,
                                   const rocksdb::CompactionJobInfo& info) override {
            if (info.compaction_reason == rocksdb::CompactionReason::kFilesMarkedForCompaction) {
                done.set_value();
            }
        }
        std::promise<void> done;
    };
    const quorate::test::TempDir dir;
    const auto compactions = std::make_shared<Compactions>();
    rocksdb::Options options;
    options.create_if_missing = true;
    options.compression = rocksdb::kNoCompression;
    options.listeners.push_back(compactions);
    rocksdb::DB* db = open_rocks(options, dir.path())->release();
    StorageCounts counts;
    RocksStateStore store(std::unique_ptr<rocksdb::DB>(db), counts, 1U << 20U);
    const auto bytes = [db] {
        uint64_t size = 0;
        REQUIRE(db->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &size));
        return size;
    };
    StateBatch batch;
    for (int i = 1000; i < 1200; ++i)
        batch.put(std::to_string(i), std::string(5000, 'x'));
    REQUIRE(store.write(batch).ok());
    REQUIRE(store.flush().ok());
    REQUIRE(db->CompactRange(rocksdb::CompactRangeOptions(), nullptr, nullptr).ok());
    batch.clear();
    batch.remove_range("1000", "1190");
    REQUIRE(store.write(batch).ok());
    REQUIRE(store.flush().ok());
    CHECK(bytes() > 1'000'000);
    REQUIRE(store.compact_soon().ok());
    REQUIRE(compactions->done.get_future().wait_for(std::chrono::seconds(60)) ==
            std::future_status::ready);
    CHECK(bytes() < 100'000);
}

TEST_CASE("a stored record that fails its checksum is not handed out, and counted") {
    const quorate::test::TempDir dir;
    rocksdb::Options options;
    options.create_if_missing = true;
    rocksdb::DB* db = open_rocks(options, dir.path())->release();
    REQUIRE(db->Put(rocksdb::WriteOptions(), "a", "no frame").ok());
    StorageCounts counts;
    const RocksStateStore store(std::unique_ptr<rocksdb::DB>(db), counts, 1U << 20U);
    std::string value;
    CHECK(store.get("a", value).error().code == ErrorCode::Corrupt);
    CHECK(counts.corrupt_records() == 1);
    CHECK_FALSE(store.cursor("", "")->status().ok());
    CHECK(counts.corrupt_records() == 2);
    CHECK(counts.errors(StorageOp::Read) == 0);
}

TEST_CASE("without room for a new durable mark the old one stays, and a later one counts [R6]") {
    const quorate::test::TempDir dir;
    const auto files = std::make_shared<quorate::sim::FaultyFileSystem>();
    StorageOptions options = in(dir.path());
    options.file_system = files;
    auto engine = RocksEngine::open(options);
    REQUIRE(engine.ok());
    LogStore& log = (*engine)->log();
    const auto write = [&log](uint64_t index) {
        LogBatch batch;
        GroupMeta meta;
        meta.generation = Generation(1);
        meta.replica = ReplicaId(1);
        if (index == 1) batch.meta(GroupId(16), meta);
        batch.append(GroupId(16), EntryId{LogIndex(index), Term(1)}, 1, SharedBytes());
        REQUIRE(log.write({&batch, 1}, Durability::Synced).ok());
    };
    write(1);
    REQUIRE(log.write_durable_mark().ok());
    write(2);
    files->set_space_left(0);
    CHECK(log.write_durable_mark().error().code == ErrorCode::LimitExceeded);
    files->set_space_left(std::nullopt);
    CHECK(log.write_durable_mark().ok());
    write(3);
    files->fail_sync_in(1);
    CHECK(log.write_durable_mark().error().code == ErrorCode::Io);
}
