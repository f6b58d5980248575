// Each kind of file and block, damaged in each way: what finds it, and what it costs.
#include <condition_variable>
#include <filesystem>
#include <mutex>

#include <rocksdb/db.h>
#include <rocksdb/sst_file_reader.h>

#include "storage/damage/judge.h"
#include "storage/damage/readable_state.h"
#include "storage/damage/scrubber.h"
#include "storage/files/durable_file.h"
#include "tests/unit/storage/repair_stores.h"
#include "tests/unit/storage/wait.h"

namespace quorate::storage::repair_test {

namespace fs = std::filesystem;
using Groups = std::set<GroupId>;

enum class Harm : uint8_t { Flip, Zero, Cut, Delete };

void harm(const std::string& path, Harm how, uint64_t at) {
    std::string bytes = bytes_of(path);
    switch (how) {
        case Harm::Flip:
            return flip_bit(path, at);
        case Harm::Zero:
            std::fill_n(&bytes.at(at), std::min<uint64_t>(16, bytes.size() - at), '\0');
            std::ofstream(path, std::ios::binary | std::ios::in) << bytes;
            return;
        case Harm::Cut:
            return fs::resize_file(path, at);
        case Harm::Delete:
            fs::remove(path);
    }
}

// An offset in each kind of block.
std::map<std::string, uint64_t> blocks_of(const std::string& path) {
    rocksdb::SstFileReader reader{rocksdb::Options()};
    REQUIRE(reader.Open(path).ok());
    const rocksdb::TableProperties table = *reader.GetTableProperties();
    REQUIRE(table.num_range_deletions > 0);
    const std::string bytes = bytes_of(path);
    const uint64_t properties = bytes.find("rocksdb.block.based.table.index.type");
    return {{"data", table.data_size / 2},
            {"filter", table.data_size + 10},
            {"index", table.data_size + table.filter_size + table.index_size / 2},
            {"range deletions", properties - 30},
            {"properties", properties + 20},
            {"list of blocks", bytes.rfind("rocksdb.properties")},
            {"footer", bytes.size() - 52}};
}

std::string oldest_table(const Stores& stores, const char* store) {
    std::set<std::string> tables;
    for (const auto& file : fs::directory_iterator(stores.dir.path() + store)) {
        if (file.path().extension() == ".sst") tables.insert(file.path());
    }
    return *tables.begin();
}

void stop_in_order(const Stores& stores) {
    StorageOptions options = stores.request.storage;
    options.flush_log_at_close = true;
    REQUIRE(RocksEngine::open(options).ok());
}

Status survey(const Stores& stores) {
    const auto engine = ReadOnlyEngine::open(stores.request.storage, OnDamage::Refuse);
    return engine ? Status() : engine.error();
}

bool start_asks_for_repair(const Stores& stores) {
    const Status opened = survey(stores);
    return !opened && needs_repair(stores.dir.path(), opened.error());
}

// A running engine with its scrubber.
struct Watched {
    explicit Watched(const Stores& stores, std::chrono::milliseconds lasting = kLastingReadError)
        : engine(stores.open()),
          scrubber(*engine, {stores.dir.path(), 0, [](const Error&) {},
                             [this](const Error&) {
                                 const std::lock_guard lock(mutex);
                                 ++rewritten;
                                 changed.notify_all();
                             },
                             stores.request.groups, lasting}) {}

    ScrubState scan() {
        scrubber.request();
        scrubber.wait();
        return scrubber.state();
    }

    std::mutex mutex;
    std::condition_variable changed;
    std::atomic<int> rewritten{0};
    std::unique_ptr<RocksEngine> engine;
    Scrubber scrubber;
};

// Each group has all of its state, or the salvage knows that it has not.
void check_salvage(const Stores& stores) {
    const auto engine = ReadOnlyEngine::open(stores.request.storage, OnDamage::Skip);
    REQUIRE(engine.ok());
    for (const auto& [group, expected] : stores.states) {
        const std::string prefix = state_prefix(group, Generation(1));
        ReadableState state(**engine, prefix);
        StateBatch recovered;
        REQUIRE(state.find_holes(recovered).ok());
        CHECK(((*engine)->state_lacks_table(prefix) || !state.holes().empty() ||
               records_of(state) == expected));
        (void)(*engine)->log().load(group);
    }
}

TEST_CASE("damage to any block of a table is found, and costs no group but those foreseen",
          "[R6]") {
    const char* store = GENERATE("/state", "/log");
    const std::string block = GENERATE("data", "filter", "index", "range deletions", "properties",
                                       "list of blocks", "footer");
    const Harm how = GENERATE(Harm::Flip, Harm::Zero, Harm::Cut);
    INFO(store << ", " << block << ", harm " << static_cast<int>(how));
    Stores stores;
    // RocksDB 7.8 crashed on it if a newer table of level 0 had range deletions.
    const std::string path = oldest_table(stores, store);
    ScrubState found;
    {
        Watched watched(stores);
        harm(path, how, blocks_of(path).at(block));
        found = watched.scan();
    }
    CHECK((found.damaged == std::set{path} && found.wrong_bytes));
    const bool starts = survey(stores).ok();
    CHECK(starts != start_asks_for_repair(stores));
    check_salvage(stores);
    const RepairReport report = stores.repair();
    CHECK(std::ranges::includes(found.damaged_groups, report.lost));
    CHECK(stores.whole_groups() == static_cast<int>(6 - report.lost.size()));
    if (how != Harm::Cut && block == "filter") CHECK(found.damaged_groups.empty());
    if (how != Harm::Cut && block == "data") CHECK(found.damaged_groups.size() <= 2);
    CHECK(stores.repair().damage.empty());
}

TEST_CASE("a table that does not open costs the groups in its range, and no others", "[R6]") {
    Stores stores;
    {
        const auto engine = stores.open();
        stores.write_state(engine->state(), GroupId(17), 2);
        REQUIRE(engine->state().flush().ok());
    }
    std::vector<TableFile> tables = stores.open()->tables();
    std::erase_if(tables, is_of_log);
    const auto only_17 = [](const TableFile& table) {
        return may_hold(table, group_prefix(GroupId(17))) &&
               !may_hold(table, group_prefix(GroupId(18)));
    };
    REQUIRE(std::ranges::count_if(tables, only_17) == 1);
    const TableFile table = *std::ranges::find_if(tables, only_17);
    harm(table.path, GENERATE(Harm::Zero, Harm::Delete), table.bytes - 16);
    CHECK(start_asks_for_repair(stores));
    check_salvage(stores);
    CHECK(stores.repair().lost == Groups{GroupId(17)});
    CHECK(stores.whole_groups() == 5);
}

TEST_CASE("no flipped bit in a footer ends the process or goes unnoticed where it matters") {
    const Stores stores;
    const std::string path = oldest_table(stores, "/state");
    const uint64_t size = fs::file_size(path);
    for (const uint64_t back : {53U, 52U, 51U, 50U, 49U, 48U, 47U, 46U, 45U, 44U, 12U}) {
        for (const uint64_t bit : {0U, 2U, 7U}) {
            INFO(back << " bytes before the end, bit " << bit);
            flip_bit(path, size - back, bit);
            check_salvage(stores);
            flip_bit(path, size - back, bit);
        }
    }
    std::string bytes = bytes_of(path);
    bytes.replace(size - 52, 9, "\x01\xff\xff\xff\xff\xff\xff\xff\x01");  // a block of 512 TiB
    std::ofstream(path, std::ios::binary) << bytes;
    CHECK(start_asks_for_repair(stores));
}

TEST_CASE("a start opens every table of level 0, so that no later read meets one that fails") {
    const Stores stores;
    const std::string path = oldest_table(stores, "/state");
    {
        rocksdb::Options options;
        options.disable_auto_compactions = true;
        const auto db = open_rocks(options, stores.dir.path() + "/state");
        REQUIRE(db.ok());
        for (int table = 0; table < 20; ++table) {
            REQUIRE((*db)->DeleteRange({}, (*db)->DefaultColumnFamily(), "a", "b").ok());
            REQUIRE((*db)->Flush({}).ok());
        }
    }
    harm(path, Harm::Zero, fs::file_size(path) - 16);
    CHECK(start_asks_for_repair(stores));
    CHECK_FALSE(RocksEngine::open(stores.request.storage).ok());
}

TEST_CASE("the judge reads the device, although the page cache has the table") {
    const auto from_device = [] {
        const std::string counts = bytes_of("/proc/thread-self/io");
        return std::stoull(counts.substr(counts.find("read_bytes:") + 11));
    };
    if (!fs::exists("/proc/thread-self/io")) return;
    const Stores stores;
    TableFile table = stores.open()->tables().front();
    const std::string bytes = bytes_of(table.path);
    const std::string name = fmt::format("quorate-test-{}.sst", ::getpid());
    table.path = fs::temp_directory_path() / name;
    REQUIRE(replace_file(fs::temp_directory_path(), name, bytes).ok());
    const uint64_t at_first = from_device();
    drop_cached_pages(table.path);
    CHECK(bytes_of(table.path) == bytes);
    const uint64_t cached = from_device();
    CHECK(verify_table(table).ok());
    if (cached > at_first) CHECK(from_device() >= cached + table.bytes);  // else it is in memory
    fs::remove(table.path);
}

TEST_CASE("RocksDB is believed about a table in which the judge finds nothing") {
    Stores stores;
    const std::string path = oldest_table(stores, "/state");
    {
        Watched watched(stores);
        const uint64_t at = bytes_of(path).find("value 18 95");
        flip_bit(path, at);
        CHECK_FALSE(watched.engine->state().scan({}, {}, [](auto, auto) { return true; }).ok());
        flip_bit(path, at);
        stores.request.suspects = watched.scan().damaged;
        CHECK(watched.scan().damaged_groups.empty());
    }
    CHECK(stores.request.suspects == std::set{path});
    CHECK(stores.repair().lost.empty());
    CHECK_FALSE(fs::exists(path));
    CHECK(stores.whole_groups() == 6);
}

TEST_CASE("damage in a generation that a group has left behind costs nothing") {
    Stores stores;
    const std::string path = stores.file("/state", ".sst");
    {
        Watched watched(stores);
        flip_bit(path, bytes_of(path).find("value 18 175"));
        CHECK(watched.scan().damaged_groups == Groups{GroupId(18)});
        REQUIRE(watched.engine->log().load(GroupId(18)).ok());
        LogBatch batch;
        batch.meta(GroupId(18), {Generation(2), ReplicaId(7), {}, 0, "c"});
        REQUIRE(watched.engine->log().write({&batch, 1}, Durability::Synced).ok());
        CHECK(watched.scan().damaged_groups.empty());
    }
    CHECK(stores.repair().lost.empty());
}

TEST_CASE("a caller can refuse a repair when it knows the cost, and nothing is changed") {
    Stores stores;
    const std::string path = stores.file("/log", ".sst");
    flip_bit(path, bytes_of(path).find("entry 18 8"));
    stores.request.may_install = [](const RepairReport& report) {
        CHECK(report.lost_logs == Groups{GroupId(18)});
        return Error{ErrorCode::Locked, "not now"};
    };
    CHECK(repair_stores(stores.request).error().message == "not now");
    CHECK((fs::exists(path) && damaged_copies(stores.dir.path()).empty()));
}

// Reading the start of a process's memory fails with EIO.
class Unreadable {
  public:
    explicit Unreadable(std::string path) : path_(std::move(path)), away_(path_ + ".away") {
        fs::rename(path_, away_);
        fs::create_symlink("/proc/self/mem", path_);
    }
    ~Unreadable() { (void)std::rename(away_.c_str(), path_.c_str()); }
    Unreadable(const Unreadable&) = delete;
    Unreadable& operator=(const Unreadable&) = delete;

  private:
    const std::string path_;
    const std::string away_;
};

TEST_CASE("a read error asks for no repair, and a repair that meets one changes nothing") {
    Stores stores;
    const std::string& root = stores.dir.path();
    for (const std::string& path :
         {stores.file("/log", ".log"), stores.manifest("/log"), stores.manifest("/state"),
          root + "/state/CURRENT", root + "/DURABLE"}) {
        INFO(path);
        const Unreadable unreadable(path);
        const Status opened = survey(stores);
        REQUIRE_FALSE(opened.ok());
        CHECK((opened.error().code == ErrorCode::Io && is_read_error(opened.error())));
        CHECK_FALSE(needs_repair(root, opened.error()));
        const Result<RepairReport> report = repair_stores(stores.request);
        CHECK((!report && is_read_error(report.error()) && damaged_copies(root).empty()));
    }
    CHECK(stores.whole_groups() == 6);
    const Unreadable lasting(stores.manifest("/state"));
    stores.request.read_errors_are_damage = true;
    const RepairReport report = stores.repair();
    CHECK((report.lost.size() == 6 && report.lost_logs.empty()));
}

TEST_CASE("a file that fails to read is left alone until the error has lasted") {
    const Stores stores;
    const bool lasted = GENERATE(false, true);
    Watched watched(stores, std::chrono::hours(lasted ? 0 : 1));
    const Unreadable unreadable(stores.dir.path() + "/FORMAT");
    const ScrubState found = watched.scan();
    CHECK((found.damaged.empty() && !found.complete));
    CHECK(watched.rewritten == (lasted ? 1 : 0));
}

TEST_CASE("a live file is written again from memory, so that a crash loses nothing", "[R6]") {
    Stores stores;
    const std::string& root = stores.dir.path();
    const Harm how = GENERATE(Harm::Flip, Harm::Cut, Harm::Delete);
    const GroupId late(22);
    {
        Watched watched(stores);
        LogStore& log = watched.engine->log();
        Stores::write_log(log, late, 0);
        REQUIRE(log.write_durable_mark().ok());
        std::vector paths{stores.file("/log", ".log"),
                          stores.manifest("/log"),
                          stores.manifest("/state"),
                          root + "/log/CURRENT",
                          root + "/state/CURRENT",
                          root + "/FORMAT",
                          root + "/SECRET",
                          root + "/DURABLE"};
        if (how == Harm::Delete) paths.push_back(oldest_table(stores, "/state"));
        for (const std::string& path : paths)
            harm(path, how, bytes_of(path).find_last_not_of('\0') - 3);
        CHECK(quorate::test::comes_true([&] {
            return watched.scan().damaged.empty() && watched.rewritten == std::ssize(paths);
        }));
        Stores::write_log(log, late, 1);
        stores.write_state(watched.engine->state(), late, 0);
        REQUIRE(watched.engine->state().flush().ok());
        CHECK((watched.scan().damaged.empty() && watched.rewritten == std::ssize(paths)));
    }
    CHECK(survey(stores).ok());
    CHECK(stores.whole_groups() == 7);
}

TEST_CASE("a deleted WAL is noticed without a scan, also when nothing was written to it") {
    const Stores stores;
    Watched watched(stores);
    fs::remove(stores.file("/log", ".log"));
    std::unique_lock lock(watched.mutex);
    CHECK(watched.changed.wait_for(lock, std::chrono::seconds(30),
                                   [&watched] { return watched.rewritten == 1; }));
    CHECK_FALSE(stores.file("/log", ".log").empty());
}

TEST_CASE("the WAL is not needed after an orderly stop, but it is after the next start", "[R6]") {
    Stores stores;
    stop_in_order(stores);
    const std::string wal = stores.file("/log", ".log");
    std::ofstream(wal) << "garbage";
    CHECK(survey(stores).ok());
    fs::remove(wal);
    CHECK(survey(stores).ok());
    CHECK(stores.repair().damage.empty());
    CHECK(stores.whole_groups() == 6);

    fs::remove(stores.file("/log", ".log"));
    CHECK(start_asks_for_repair(stores));
    CHECK(stores.repair().lost_logs.size() == 6);
    CHECK(stores.whole_groups() == 0);
}

TEST_CASE("an orderly stop writes again what was deleted just before it") {
    Stores stores;
    stores.request.storage.flush_log_at_close = true;
    {
        const auto engine = stores.open();
        Stores::write_log(engine->log(), GroupId(22), 0);
        for (const std::string& path :
             {stores.file("/log", ".log"), stores.manifest("/log"), oldest_table(stores, "/log")})
            fs::remove(path);
    }
    CHECK(survey(stores).ok());
    CHECK(stores.whole_groups() == 6);
    CHECK(stores.open()->log().load(GroupId(22))->last.index == LogIndex(kEntries / 2));
}

TEST_CASE("a manifest that loses the flush of an orderly stop is not taken for whole", "[R6]") {
    Stores stores;
    stores.request.storage.flush_log_at_close = true;
    uint64_t before = 0;
    {
        const auto engine = stores.open();
        REQUIRE(engine->log().load(GroupId(16)).ok());
        LogBatch vote;
        vote.hard_state(GroupId(16), {Term(1), ReplicaId(9), {}});
        REQUIRE(engine->log().write({&vote, 1}, Durability::Synced).ok());
        before = fs::file_size(stores.manifest("/log"));
    }
    fs::resize_file(stores.manifest("/log"), before);
    CHECK(start_asks_for_repair(stores));
    stores.repair();
    CHECK(stores.open()->log().load(GroupId(16))->hard_state.voted_for != ReplicaId());
}

TEST_CASE("CURRENT is written again if only one manifest can be meant") {
    Stores stores;
    const std::string store = stores.dir.path() + GENERATE("/log", "/state");
    harm(store + "/CURRENT", GENERATE(Harm::Flip, Harm::Cut, Harm::Delete), 0);
    CHECK(start_asks_for_repair(stores));
    check_salvage(stores);
    stores.request.replicated = false;
    std::ofstream(store + "/MANIFEST-000999") << "another";
    CHECK(repair_stores(stores.request).error().message.find("any of 2 manifests") !=
          std::string::npos);
    fs::remove(store + "/MANIFEST-000999");
    CHECK(stores.repair().lost.empty());
    CHECK(stores.whole_groups() == 6);
}

TEST_CASE("a salvage reads the tables of a store without its manifest, and doubts every group") {
    Stores stores;
    {
        // Tables in several levels, whose sequence numbers overlap.
        const auto db = open_rocks({}, stores.dir.path() + "/state");
        REQUIRE((db.ok() && (*db)->CompactRange({}, nullptr, nullptr).ok()));
    }
    {
        const auto engine = stores.open();
        stores.write_state(engine->state(), GroupId(17), 2);
        REQUIRE(engine->state().flush().ok());
    }
    const Harm how = GENERATE(Harm::Zero, Harm::Cut, Harm::Delete);
    for (const char* store : {"/log", "/state"})
        harm(stores.manifest(store), how, 10);
    const auto engine = ReadOnlyEngine::open(stores.request.storage, OnDamage::Skip);
    REQUIRE(engine.ok());
    for (const auto& [group, expected] : stores.states) {
        const std::string prefix = state_prefix(group, Generation(1));
        CHECK(((*engine)->state_lacks_table(prefix) && (*engine)->log_lacks_table(prefix)));
        CHECK(records_of(StateView((*engine)->state(), prefix)) == expected);
        CHECK((*engine)->log().load(group)->last.index == LogIndex(kEntries));
    }
}

TEST_CASE("a directory without its log or its FORMAT is left to a person") {
    const Stores stores;
    fs::remove_all(stores.dir.path() + GENERATE("/log", "/FORMAT"));
    CHECK_FALSE(survey(stores).ok());
    CHECK_FALSE(start_asks_for_repair(stores));
}

}  // namespace quorate::storage::repair_test
