#include "storage/wal_tail.h"

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "proto/base/bytes.h"
#include "proto/base/hash.h"
#include "storage/rocks_engine.h"
#include "tests/unit/catch.h"
#include "tests/unit/rounds.h"
#include "tests/unit/storage/temp_dir.h"

using namespace quorate;
using namespace quorate::storage;

namespace {

struct Written {
    std::string bytes;
    std::string secret;
    std::vector<std::size_t> ends;  // of each write
};

std::string newest_log(const std::string& dir) {
    std::string newest;
    for (const auto& file : std::filesystem::directory_iterator(dir)) {
        if (file.path().extension() == ".log" && file.path().string() > newest) {
            newest = file.path().string();
        }
    }
    return newest;
}

std::string content(const std::string& path) {
    std::ifstream in(path, std::ios::binary);
    return {std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
}

// One group's log, entry by entry, each a write of its own.
class Writer {
  public:
    // `ends` are sizes of the file, so they are right only without zeros ahead.
    explicit Writer(const std::string& dir, bool zeros_ahead = false) : dir_(dir) {
        StorageOptions options;
        options.log_sync_interval = !zeros_ahead;
        options.data_dir = dir;
        engine_ = RocksEngine::open(options).value();
        REQUIRE(engine_->log().load(GroupId(16)).ok());
    }
    void write(std::string_view data) {
        LogBatch batch;
        if (written_.ends.empty()) {
            batch.meta(GroupId(16), GroupMeta{Generation(1), ReplicaId(1), {}, 0, ""});
            batch.hard_state(GroupId(16), HardState{Term(1), ReplicaId(1), LogIndex(0)});
        }
        batch.append(GroupId(16), EntryId{LogIndex(written_.ends.size() + 1), Term(1)}, 1,
                     SharedBytes(as_bytes(data)));
        REQUIRE(engine_->log().write({&batch, 1}, Durability::Synced).ok());
        written_.ends.push_back(std::filesystem::file_size(newest_log(dir_ + "/log")));
    }
    [[nodiscard]] std::size_t end() const { return written_.ends.back(); }
    Written end_log() {
        written_.bytes = content(newest_log(dir_ + "/log"));
        written_.secret = content(dir_ + "/SECRET");
        return written_;
    }

  private:
    const std::string dir_;
    std::unique_ptr<RocksEngine> engine_;
    Written written_;
};

// What RocksDB wrote for some batches of very different sizes.
Written write_some(const std::string& dir) {
    Writer log(dir);
    char next = 'a';
    for (const std::size_t size : std::vector<std::size_t>{10, 40'000, 300, 32'700, 5, 100'000, 1})
        log.write(std::string(size, next++));
    return log.end_log();
}

// A whole record as RocksDB would write it, for a client to publish.
std::string forged_write() {
    std::string record("\x01 sequence and count, and whatever follows them");
    const uint32_t crc = crc32c(record);
    std::string out;
    RecordWriter head(out);
    head.u32(((crc >> 15) | (crc << 17)) + 0xA282EAD8U);
    head.u16(static_cast<uint16_t>(record.size() - 1));
    return out + record;
}

}  // namespace

TEST_CASE("a whole log is whole, and one that was cut anywhere ends with its last whole write") {
    const quorate::test::TempDir dir;
    const Written written = write_some(dir.path());
    REQUIRE(written.secret.size() == kWalSecretBytes);
    CHECK(inspect_wal(written.bytes, written.secret).end == WalEnd::Whole);
    CHECK(inspect_wal("", written.secret).end == WalEnd::Whole);
    for (std::size_t size = 0; size < written.bytes.size(); size += 97) {
        const WalTail tail =
            inspect_wal(std::string_view(written.bytes).substr(0, size), written.secret);
        std::size_t expected = 0;
        for (const std::size_t end : written.ends) {
            if (end <= size) expected = end;
        }
        INFO("size " << size);
        CHECK(tail.end != WalEnd::Damaged);
        // Up to six bytes at the end of a block belong to nobody.
        CHECK(tail.whole_bytes >= expected);
        CHECK(tail.whole_bytes < expected + 7);
    }
}

TEST_CASE("a bit that fell over is damage when a later write is readable, else a torn end") {
    const quorate::test::TempDir dir;
    const Written written = write_some(dir.path());
    const std::size_t last_begin = written.ends[written.ends.size() - 2];
    for (std::size_t at = 0; at < written.bytes.size(); at += 61) {
        std::string damaged = written.bytes;
        damaged[at] = static_cast<char>(damaged[at] ^ 0x40);
        // Also in a directory of before there were secrets.
        const WalTail tail = inspect_wal(damaged, at % 2 == 0 ? written.secret : std::string());
        INFO("byte " << at);
        if (at >= last_begin) {
            CHECK(tail.end == WalEnd::Torn);
            CHECK(tail.whole_bytes == last_begin);
        } else {
            CHECK(tail.end != WalEnd::Whole);
            if (at + 7 < last_begin) CHECK(tail.end == WalEnd::Damaged);
        }
    }
}

TEST_CASE("zeros behind the log are a torn end") {
    const quorate::test::TempDir dir;
    const Written written = write_some(dir.path());
    const WalTail tail = inspect_wal(written.bytes + std::string(5000, '\0'), written.secret);
    CHECK(tail.end == WalEnd::Torn);
    CHECK(tail.whole_bytes == written.bytes.size());
}

TEST_CASE("a write over zeros is torn whichever of its sectors are missing, and damaged later") {
    constexpr std::size_t kSector = 512;
    constexpr std::size_t kSectors = 5;
    const quorate::test::TempDir dir;
    Writer log(dir.path(), true);
    const auto logged = [&log](const std::string& data) {
        log.write(data);
        return log.end_log().bytes;
    };
    // The write under test crosses the end of the first block.
    logged("first");
    const std::string before = logged(std::string(31'500, 'x'));
    const std::string after = logged(std::string(1'800, 'y'));
    const std::string later = logged("later");
    const std::string secret = log.end_log().secret;
    REQUIRE(later.size() == before.size());
    const std::size_t begin = inspect_wal(before, secret).whole_bytes;
    const std::size_t end = inspect_wal(after, secret).whole_bytes;
    REQUIRE((begin < 32'768 && end > 32'768));
    for (unsigned lost = 1; lost < 1U << kSectors; ++lost) {
        std::string torn = after;
        for (std::size_t i = 0; i < kSectors; ++i) {
            const std::size_t at = (begin / kSector + i) * kSector;
            if ((lost >> i & 1U) != 0) torn.replace(at, kSector, before, at, kSector);
        }
        if (torn == after) continue;
        INFO("sectors " << lost);
        const WalTail tail = inspect_wal(torn, secret);
        CHECK(tail.end == WalEnd::Torn);
        CHECK(tail.whole_bytes == begin);
        CHECK(inspect_wal(torn.substr(0, end) + later.substr(end), secret).end == WalEnd::Damaged);
    }
}

TEST_CASE("a torn end of bytes that all seem to head long records is judged in linear time") {
    // Every third byte heads a record of 16,129 bytes: summed one by one, 90 GB.
    std::string bytes;
    while (bytes.size() < quorate::test::rounds(32U << 20))
        bytes += "\x01\x01\x3F";
    const std::clock_t started = std::clock();
    const WalTail tail = inspect_wal(bytes, "");
    CHECK(tail.end == WalEnd::Torn);
    CHECK(tail.whole_bytes == 0);
    CHECK((std::clock() - started) / CLOCKS_PER_SEC < 5);
}

TEST_CASE("a torn end that holds a client's message is torn, whatever that message looks like") {
    const quorate::test::TempDir dir;
    std::string message;
    while (message.size() < 100'000)
        message += forged_write();
    Writer log(dir.path());
    log.write("first");
    log.write(message);
    const Written written = log.end_log();
    const std::string torn = written.bytes.substr(0, written.bytes.size() - 1'000);
    CHECK(inspect_wal(torn, "").end == WalEnd::Damaged);
    const WalTail tail = inspect_wal(torn, written.secret);
    CHECK(tail.end == WalEnd::Torn);
    CHECK(tail.whole_bytes == written.ends[0]);
}

TEST_CASE("a later write is one wherever its first part ends") {
    constexpr std::size_t kBlock = 32'768;
    const quorate::test::TempDir dir;
    Writer log(dir.path());
    log.write("first");
    const std::size_t before = log.end();
    log.write(std::string(16'500, 'x'));
    const std::size_t around = log.end() - before - 16'500;  // what is written besides the data
    log.write(std::string(20'000, 'x'));
    // So many bytes are left of the block for the write that follows: its header takes 7, sequence
    // and count 12, the secret 18.
    const std::vector<std::size_t> left = {7, 8, 18, 19, 20, 26, 27, 36, 37, 38};
    std::vector<std::size_t> fillers;
    for (const std::size_t bytes : left) {
        fillers.push_back(log.end());
        log.write(std::string(kBlock - bytes - log.end() % kBlock - around, 'x'));
        REQUIRE(log.end() % kBlock == kBlock - bytes);
        log.write("later");
    }
    const Written written = log.end_log();
    for (std::size_t i = 0; i < left.size(); ++i) {
        INFO(left[i] << " bytes left");
        const auto later = std::ranges::upper_bound(written.ends, fillers[i]) + 1;
        std::string damaged = written.bytes.substr(0, *later);
        damaged[fillers[i] + 1'000] = 'y';
        CHECK(inspect_wal(damaged, written.secret).end == WalEnd::Damaged);
        CHECK(inspect_wal(damaged.substr(0, *(later - 1)), written.secret).end == WalEnd::Torn);
    }
}

TEST_CASE("a data directory without a sound secret gets one, and is judged as it was") {
    const quorate::test::TempDir dir;
    const Written written = write_some(dir.path());
    std::string damaged = written.secret;
    damaged[3] ^= 1;
    SECTION("it has none") {
        std::filesystem::remove(dir.path() + "/SECRET");
    }
    SECTION("a bit is flipped") {
        std::ofstream(dir.path() + "/SECRET", std::ios::binary) << damaged;
    }
    StorageOptions options;
    options.data_dir = dir.path();
    REQUIRE(RocksEngine::open(options).ok());
    const std::string secret = content(dir.path() + "/SECRET");
    CHECK(secret.size() == kWalSecretBytes);
    CHECK(secret != written.secret);
    CHECK(secret != damaged);
    REQUIRE(RocksEngine::open(options).ok());
    CHECK(content(dir.path() + "/SECRET") == secret);
}

TEST_CASE("a node starts over a torn end and refuses a damaged log") {
    const quorate::test::TempDir dir;
    const Written written = write_some(dir.path());
    const std::string path = newest_log(dir.path() + "/log");
    StorageOptions options;
    options.data_dir = dir.path();

    std::string torn = written.bytes;
    torn[written.ends[5] - 50'000] = 'X';  // the last but one, with the last one lost
    std::ofstream(path, std::ios::binary) << torn.substr(0, written.ends[5]);
    {
        auto engine = RocksEngine::open(options);
        INFO((engine.ok() ? "" : engine.error().message));
        REQUIRE(engine.ok());
        CHECK((*engine)->log().load(GroupId(16)).value().last.index == LogIndex(5));
        CHECK((*engine)->log_torn());
    }
    // Zeros that were written ahead are no part of a write.
    std::ofstream(newest_log(dir.path() + "/log"), std::ios::binary | std::ios::app)
        << std::string(1'000, '\0');
    CHECK_FALSE(RocksEngine::open(options).value()->log_torn());
}

TEST_CASE("damage below what was synced later stops the start with a clear text") {
    const quorate::test::TempDir dir;
    const Written written = write_some(dir.path());
    const std::string path = newest_log(dir.path() + "/log");
    std::string damaged = written.bytes;
    damaged[written.ends[1] + 100] = 'X';
    std::ofstream(path, std::ios::binary) << damaged;
    StorageOptions options;
    options.data_dir = dir.path();
    const auto engine = RocksEngine::open(options);
    REQUIRE_FALSE(engine.ok());
    CHECK(engine.error().code == ErrorCode::Corrupt);
    CHECK(engine.error().message.find("damaged at byte") != std::string::npos);
    // The weaker mode starts with what is left; the durable mark then says whether that is enough.
    options.log_sync_interval = true;
    CHECK(RocksEngine::open(options).ok());
}
