// Compactions on a volume that is nearly full.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <future>
#include <memory>
#include <thread>

#include <sys/resource.h>

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>
#include <rocksdb/statistics.h>

#include "storage/files/allocating_files.h"
#include "storage/files/compaction_reserve.h"
#include "storage/manual_compaction.h"
#include "storage/rocks_engine.h"
#include "storage/rocks_open.h"
#include "tests/sim/faulty_file_system.h"
#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"
#include "tests/unit/storage/wait.h"

using namespace quorate;
using namespace quorate::storage;
using quorate::test::comes_true;

namespace {

// Says that little is free, and takes whatever is written.
struct SmallDisk final : rocksdb::FileSystemWrapper {
    SmallDisk() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
    [[nodiscard]] const char* Name() const override { return "SmallDisk"; }
    rocksdb::IOStatus GetFreeSpace(const std::string& /*path*/,
                                   const rocksdb::IOOptions& /*options*/, uint64_t* free,
                                   rocksdb::IODebugContext* /*debug*/) override {
        *free = left;
        return rocksdb::IOStatus::OK();
    }
    std::atomic<uint64_t> left{400'000};
};

// Holds back the state's table files until it is released, and counts those of the log.
struct SlowState final : rocksdb::FileSystemWrapper {
    SlowState() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
    [[nodiscard]] const char* Name() const override { return "SlowState"; }
    rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSWritableFile>* file,
                                      rocksdb::IODebugContext* debug) override {
        if (path.ends_with(".sst") && path.find("/state/") != std::string::npos) {
            holding = true;
            released.wait(false);
        } else if (path.ends_with(".sst")) {
            ++log_tables;
        }
        return target()->NewWritableFile(path, options, file, debug);
    }
    std::atomic<bool> holding{false};
    std::atomic<bool> released{false};
    std::atomic<int> log_tables{0};
};

}  // namespace

TEST_CASE("a compaction that finds no room is counted, and the state goes on") {
    const quorate::test::TempDir dir;
    const auto files = std::make_shared<quorate::sim::FaultyFileSystem>();
    std::atomic<int> failures = 0;
    StorageOptions options;
    options.data_dir = dir.path();
    SECTION("on the volume") {
        options.file_system = files;
    }
    SECTION("but what is kept for flushes") {
        options.file_system = std::make_shared<SmallDisk>();
    }
    options.on_background_error = [&](const Error&) { ++failures; };
    auto engine = RocksEngine::open(options);
    REQUIRE(engine.ok());
    StateStore& state = (*engine)->state();
    Random random(1);
    const auto write = [&] {
        StateBatch batch;
        for (int i = 1000; i < 1100; ++i) {
            std::string value(5000, '\0');
            for (char& each : value)
                each = static_cast<char>(random.next());
            batch.put(std::to_string(i), value);
        }
        REQUIRE(state.write(batch).ok());
        REQUIRE(state.flush().ok());
    };
    for (int i = 0; i < 3; ++i)
        write();
    files->set_space_left(700'000);  // for the fourth file, but not for what becomes of all four
    write();
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while ((*engine)->counts().errors(StorageOp::Compact) == 0 && failures == 0 &&
           std::chrono::steady_clock::now() < deadline) {
        std::this_thread::yield();
    }
    CHECK((*engine)->counts().errors(StorageOp::Compact) > 0);
    files->set_space_left(std::nullopt);
    write();
    CHECK(failures == 0);
}

TEST_CASE("reclaiming the head of a queue does not rewrite the rest") {
    constexpr uint64_t kMessageBytes = 50'000;
    const quorate::test::TempDir dir;
    rocksdb::Options options;
    options.create_if_missing = true;
    options.disable_auto_compactions = true;
    options.level_compaction_dynamic_level_bytes = true;
    options.compression = rocksdb::kNoCompression;
    options.target_file_size_base = 4 * kMessageBytes;
    options.max_bytes_for_level_base = GENERATE(10U, 40U) * kMessageBytes;  // 3 levels, or 2
    options.max_compaction_bytes = 20 * kMessageBytes;
    options.statistics = rocksdb::CreateDBStatistics();
    const auto db = open_rocks(options, dir.path()).value();
    const auto put = [&db](int number) {
        REQUIRE(db->Put({}, std::to_string(number), std::string(kMessageBytes, 'x')).ok());
    };
    for (int number = 1000; number < 1200; ++number)
        put(number);
    rocksdb::CompactRangeOptions into_files;
    into_files.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    for (int round = 0; round < 2; ++round)  // the first one only moves the file
        REQUIRE(db->CompactRange(into_files, nullptr, nullptr).ok());
    REQUIRE(db->Put({}, "0", "cursor").ok());
    REQUIRE(db->DeleteRange({}, db->DefaultColumnFamily(), "1000", "1050").ok());
    put(1200);
    REQUIRE(db->Flush({}).ok());
    REQUIRE(options.statistics->Reset().ok());
    std::atomic<bool> cancel = false;
    REQUIRE(compact_range(*db, "", "", cancel).ok());
    uint64_t bytes = 0;
    REQUIRE(db->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes));
    CHECK(bytes < 153 * kMessageBytes);
    CHECK(options.statistics->getTickerCount(rocksdb::COMPACT_WRITE_BYTES) < 20 * kMessageBytes);
}

TEST_CASE("write stalls stay off until level 0 has been compacted") {
    const quorate::test::TempDir dir;
    const std::atomic<uint64_t> kept = 0;
    CompactionReserve reserve(rocksdb::FileSystem::Default(), kept);
    rocksdb::Options options;
    options.create_if_missing = true;
    options.disable_auto_compactions = true;
    options.listeners.push_back(reserve.make_listener(options));
    const auto db = open_rocks(options, dir.path()).value();
    const auto stalls = [&] {
        return db->GetOptions().level0_stop_writes_trigger == options.level0_stop_writes_trigger;
    };
    for (int file = 0; file < 5; ++file) {
        REQUIRE(db->Put({}, "key", "value").ok());
        REQUIRE(db->Flush({}).ok());
    }
    rocksdb::CompactionJobInfo ended;
    for (const rocksdb::Status& status : {rocksdb::Status::NoSpace(), rocksdb::Status::OK()}) {
        ended.status = status;
        options.listeners.front()->OnCompactionCompleted(db.get(), ended);
    }
    reserve.start();
    CHECK(comes_true([&] { return !stalls(); }));
    CHECK(db->CompactRange({}, nullptr, nullptr).ok());
    CHECK(comes_true(stalls));
    reserve.stop();
}

TEST_CASE("RocksDB's info log survives a failed write") {
    const quorate::test::TempDir dir;
    const DiskPlan plan = plan_disk(0, 1U << 20U, 1U << 20U);
    ReserveFile reserve(dir.path(), plan);
    const std::atomic<bool> may_wait = false;
    const auto files = allocating_files(reserve, plan, may_wait);
    const std::string path = dir.path() + "/LOG";
    std::shared_ptr<rocksdb::Logger> logger;
    REQUIRE(files->NewLogger(path, {}, &logger, nullptr).ok());
    const auto log = [&logger] {
        rocksdb::Error(logger, "a line");
        logger->Flush();
    };
    rlimit before{};
    REQUIRE(::getrlimit(RLIMIT_FSIZE, &before) == 0);
    const rlimit nothing{0, before.rlim_max};
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    const int limited = ::setrlimit(RLIMIT_FSIZE, &nothing);
    log();
    log();
    REQUIRE(::setrlimit(RLIMIT_FSIZE, &before) == 0);
    (void)std::signal(SIGXFSZ, handler);
    CHECK(limited == 0);
    CHECK(std::filesystem::file_size(path) == 0);
    log();
    CHECK(std::filesystem::file_size(path) > 0);
}

TEST_CASE("no compaction is asked for that might fill the disk") {
    const quorate::test::TempDir dir;
    const auto files = std::make_shared<SmallDisk>();
    StorageOptions options;
    options.data_dir = dir.path();
    options.file_system = files;
    auto engine = RocksEngine::open(options);
    REQUIRE(engine.ok());
    StateBatch batch;
    for (int i = 1000; i < 1100; ++i)
        batch.put(std::to_string(i), std::string(5000, 'x'));
    REQUIRE((*engine)->state().write(batch).ok());
    REQUIRE((*engine)->state().flush().ok());
    CHECK((*engine)->compact_soon().error().code == ErrorCode::LimitExceeded);
    files->left = 1'000'000;
    CHECK((*engine)->compact_soon().ok());
}

TEST_CASE("compactions keep the reserve however many files wait, and writes go on") {
    const quorate::test::TempDir dir;
    const auto files = std::make_shared<SmallDisk>();
    std::atomic<int> refused = 0;
    StorageOptions options;
    options.data_dir = dir.path();
    options.file_system = files;
    options.on_compaction = [&](bool ok, std::chrono::nanoseconds) { refused += ok ? 0 : 1; };
    auto engine = RocksEngine::open(options);
    REQUIRE(engine.ok());
    StateStore& state = (*engine)->state();
    const auto tables = [&dir] {
        const std::filesystem::directory_iterator all(dir.path() + "/state");
        return std::count_if(begin(all), end(all),
                             [](const auto& file) { return file.path().extension() == ".sst"; });
    };
    // RocksDB delays writes at 20 files in level 0 and stops them at 36.
    auto written = std::async(std::launch::async, [&state] {
        for (int file = 0; file < 40; ++file) {
            StateBatch batch;
            batch.put("key", std::to_string(file));
            if (!state.write(batch).ok() || !state.flush().ok()) return false;
        }
        return true;
    });
    CHECK(written.wait_for(std::chrono::seconds(30)) == std::future_status::ready);
    const int before = refused;
    CHECK(comes_true([&] { return refused > before || tables() < 40; }));
    CHECK(tables() >= 40);
    files->left = uint64_t{1} << 30U;
    CHECK(written.get());
    CHECK(comes_true([&] { return tables() < 10; }));
}

TEST_CASE("the log is flushed while a flush of the state takes long") {
    const quorate::test::TempDir dir;
    const auto files = std::make_shared<SlowState>();
    StorageOptions options;
    options.data_dir = dir.path();
    options.file_system = files;
    options.log_memtable_bytes = std::size_t{1} << 20U;
    auto engine = RocksEngine::open(options);
    REQUIRE(engine.ok());
    StateBatch batch;
    batch.put("key", "value");
    REQUIRE((*engine)->state().write(batch).ok());
    auto flushed = std::async(std::launch::async, [&] { return (*engine)->state().flush(); });
    CHECK(comes_true([&] { return files->holding.load(); }));
    const SharedBytes data(as_bytes(std::string(100'000, 'x')));
    for (uint64_t index = 1; index <= 15; ++index) {
        LogBatch entries;
        if (index == 1) entries.meta(GroupId(1), {});
        entries.append(GroupId(1), {LogIndex(index), Term(1)}, 0, data);
        CHECK((*engine)->log().write({&entries, 1}, Durability::Synced).ok());
    }
    CHECK(comes_true([&] { return files->log_tables > 0; }));
    files->released = true;
    files->released.notify_all();
    CHECK(flushed.get().ok());
}
