#include "storage/files/wal_prefill.h"

#include <filesystem>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include <rocksdb/file_system.h>

#include "storage/rocks_engine.h"
#include "tests/sim/faulty_file_system.h"
#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"

using namespace quorate;
using namespace quorate::storage;

namespace {

// One file behind the wrapper, and what was appended to it.
class PrefilledFile {
  public:
    explicit PrefilledFile(const std::shared_ptr<rocksdb::FileSystem>& files,
                           const std::string& name = "000004.log")
        : files_(with_wal_prefill(files)), path_(dir_.path() + "/" + name) {
        REQUIRE(files_->NewWritableFile(path_, {}, &file_, nullptr).ok());
    }
    void write(std::size_t bytes) {
        const std::string data(bytes, static_cast<char>('a' + written_.size() % 26));
        REQUIRE(file_->Append(data, {}, nullptr).ok());
        REQUIRE(file_->Sync({}, nullptr).ok());
        written_ += data;
    }
    [[nodiscard]] std::size_t size() const { return read().size(); }
    // Behind what was written, which has to be intact.
    [[nodiscard]] std::size_t zeros() const {
        const std::string found = read();
        REQUIRE(found.starts_with(written_));
        REQUIRE(found.find_first_not_of('\0', written_.size()) == std::string::npos);
        return found.size() - written_.size();
    }

  private:
    [[nodiscard]] std::string read() const {
        std::string found;
        REQUIRE(rocksdb::ReadFileToString(files_.get(), path_, &found).ok());
        return found;
    }

    const quorate::test::TempDir dir_;
    const std::shared_ptr<rocksdb::FileSystem> files_;
    const std::string path_;
    std::unique_ptr<rocksdb::FSWritableFile> file_;
    std::string written_;
};

}  // namespace

TEST_CASE("small syncs seldom change the size of a log file, and large ones get no zeros") {
    PrefilledFile file(rocksdb::FileSystem::Default());
    std::set<std::size_t> sizes;
    for (int i = 0; i < 100; ++i) {
        file.write(3'000);
        sizes.insert(file.size());
    }
    CHECK(sizes.size() == 3);
    CHECK(file.zeros() > 0);
    for (int i = 0; i < 10; ++i)
        file.write(50'000);
    CHECK(file.zeros() == 0);
    file.write(100);  // one small sync among large ones
    CHECK(file.zeros() == 0);
    for (int i = 0; i < 30; ++i)
        file.write(100);
    CHECK(file.zeros() > 0);
}

TEST_CASE("only log files get zeros") {
    PrefilledFile file(rocksdb::FileSystem::Default(), "MANIFEST-000005");
    file.write(100);
    CHECK(file.zeros() == 0);
}

TEST_CASE("a disk without room for zeros still takes the log") {
    const auto files = std::make_shared<sim::FaultyFileSystem>();
    PrefilledFile file(files);
    files->set_space_left(6'000);
    for (int i = 0; i < 10; ++i)
        file.write(100);
    CHECK(file.zeros() < 6'000);
    files->set_space_left(std::nullopt);
    for (int i = 0; i < 50; ++i)
        file.write(3'000);
    CHECK(file.zeros() > 6'000);
}

TEST_CASE("a log file that ends with zeros is recovered, also when it is not the newest") {
    constexpr GroupId kLogged{16};
    const quorate::test::TempDir dir;
    const quorate::test::TempDir killed;
    StorageOptions options;
    options.data_dir = dir.path();
    const auto engine = RocksEngine::open(options).value();
    REQUIRE(engine->log().load(kLogged).ok());
    LogBatch batch;
    batch.meta(kLogged, GroupMeta{Generation(1), ReplicaId(1), {}, 0, ""});
    batch.hard_state(kLogged, HardState{Term(1), ReplicaId(1), LogIndex(0)});
    for (uint64_t index = 1; index <= 20; ++index) {
        batch.append(kLogged, EntryId{LogIndex(index), Term(1)}, 1,
                     SharedBytes(as_bytes(std::string(2'000, 'x'))));
        REQUIRE(engine->log().write({&batch, 1}, Durability::Synced).ok());
        batch.clear();
    }
    std::filesystem::copy(dir.path(), killed.path(), std::filesystem::copy_options::recursive);
    SECTION("it is the newest") {}
    SECTION("the next one was begun") {
        REQUIRE(rocksdb::WriteStringToFile(rocksdb::Env::Default(), "",
                                           killed.path() + "/log/000099.log")
                    .ok());
    }
    options.data_dir = killed.path();
    const auto recovered = RocksEngine::open(options).value();
    CHECK(recovered->log().load(kLogged).value().last.index == LogIndex(20));
}
