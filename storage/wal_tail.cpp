#include "storage/wal_tail.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include <rocksdb/file_system.h>

#include "proto/base/bytes.h"
#include "proto/base/hash.h"
#include "storage/rocks_state.h"

namespace quorate::storage {
namespace {

constexpr std::size_t kBlockBytes = 32768;
constexpr std::size_t kHeaderBytes = 7;
constexpr uint8_t kFull = 1;
constexpr uint8_t kFirst = 2;
constexpr uint8_t kMiddle = 3;
constexpr uint8_t kLast = 4;

struct Record {
    uint32_t crc = 0;  // masked, of what follows it
    uint8_t type = 0;
    std::size_t bytes = 0;  // with its header
};

uint32_t masked(uint32_t crc) {
    return ((crc >> 15) | (crc << 17)) + 0xA282EAD8U;
}

// What the header at `at` says, if there is one; its checksum is not looked at.
std::optional<Record> header_at(std::string_view bytes, std::size_t at) {
    const std::size_t block_left = kBlockBytes - at % kBlockBytes;
    if (block_left < kHeaderBytes || at + kHeaderBytes > bytes.size()) return std::nullopt;
    RecordReader reader(bytes.substr(at));
    const uint32_t crc = reader.u32();
    const std::size_t size = reader.u16();
    const auto type = static_cast<uint8_t>(bytes[at + 6]);
    if (type < kFull || type > kLast || kHeaderBytes + size > block_left ||
        at + kHeaderBytes + size > bytes.size()) {
        return std::nullopt;
    }
    return Record{crc, type, kHeaderBytes + size};
}

// The record at `at`, if there is a sound one.
std::optional<Record> record_at(std::string_view bytes, std::size_t at) {
    const std::optional<Record> record = header_at(bytes, at);
    if (!record || masked(crc32c(bytes.substr(at + 6, record->bytes - 6))) != record->crc) {
        return std::nullopt;
    }
    return record;
}

// CRC-32C of any part of a block, in the same short time for each: a block may hold a client's
// bytes, made so that every one of them seems to head a record as long as the block.
class BlockChecksums {
  public:
    BlockChecksums() : to_(kBlockBytes + 1), shifts_(shifts()) {}
    void set_block(std::string_view block) {
        for (std::size_t i = 0; i < block.size(); ++i)
            to_[i + 1] = crc32c(block.substr(i, 1), to_[i]);
    }
    [[nodiscard]] uint32_t of(std::size_t begin, std::size_t end) const {
        // What stood before `begin` counts in the sum up to `end` as it did up to `begin`, times
        // x^8 for each byte since.
        return to_[end] ^ product(to_[begin], shifts_[end - begin]);
    }

  private:
    static constexpr uint32_t kPolynomial = 0x82F63B78U;
    static constexpr uint32_t kOneByte = 1U << (31 - 8);  // x^8

    using Shifts = std::array<uint32_t, kBlockBytes + 1>;

    // Made once: it takes longer than to judge a short log.
    static const Shifts& shifts() {
        static const Shifts kShifts = [] {
            Shifts out;
            out[0] = 1U << 31;  // the polynomial 1: bits stand in reverse
            for (std::size_t n = 1; n < out.size(); ++n)
                out[n] = product(out[n - 1], kOneByte);
            return out;
        }();
        return kShifts;
    }
    static uint32_t product(uint32_t a, uint32_t b) {
        uint32_t sum = 0;
        for (uint32_t bit = 1U << 31; bit != 0; bit >>= 1) {
            if ((a & bit) != 0) sum ^= b;
            b = (b & 1U) != 0 ? (b >> 1) ^ kPolynomial : b >> 1;
        }
        return sum;
    }

    std::vector<uint32_t> to_;  // of the block's first so many bytes
    const Shifts& shifts_;      // x^(8n)
};

// Whether the write that would begin with this record has the secret behind its sequence number and
// count. Its first part may end before that: then it fills its block, and the next one goes on.
bool has_secret(std::string_view bytes, std::size_t at, const Record& record,
                std::string_view secret) {
    constexpr std::size_t kBatchHeadBytes = 12;
    constexpr char kLogData = 3;
    const std::string marked =
        std::string{kLogData, static_cast<char>(secret.size())}.append(secret);
    const std::size_t wanted = kBatchHeadBytes + marked.size();
    std::string_view part = bytes.substr(at + kHeaderBytes, record.bytes - kHeaderBytes);
    if (part.size() >= wanted) return part.substr(kBatchHeadBytes).starts_with(marked);
    const std::size_t next = at + record.bytes;
    if (record.type != kFirst || next % kBlockBytes != 0) return false;
    const std::optional<Record> more = record_at(bytes, next);
    if (!more || (more->type != kMiddle && more->type != kLast)) return false;
    std::string begin(part);
    begin += bytes.substr(next + kHeaderBytes, more->bytes - kHeaderBytes).substr(0, wanted);
    return begin.size() >= wanted && begin.compare(kBatchHeadBytes, marked.size(), marked) == 0;
}

// Where the next write begins behind `at`, which is unknown once a header is damaged.
std::optional<std::size_t> later_write(std::string_view bytes, std::size_t at,
                                       std::string_view secret) {
    BlockChecksums checksums;
    for (std::size_t block = at - at % kBlockBytes; block < bytes.size(); block += kBlockBytes) {
        checksums.set_block(bytes.substr(block, kBlockBytes));
        const std::size_t end = std::min(block + kBlockBytes, bytes.size());
        for (std::size_t i = std::max(at + 1, block); i + kHeaderBytes <= end; ++i) {
            const auto type = static_cast<uint8_t>(bytes[i + 6]);
            if (type != kFull && type != kFirst) continue;
            const std::optional<Record> record = header_at(bytes, i);
            if (!record) continue;
            const std::size_t begin = i - block;
            if (masked(checksums.of(begin + 6, begin + record->bytes)) != record->crc) continue;
            if (secret.empty() || has_secret(bytes, i, *record, secret)) return i;
        }
    }
    return std::nullopt;
}

Error io_error(const std::string& path, const rocksdb::IOStatus& status) {
    return rocks_error(path.c_str(), status);
}

Result<std::string> read_file(rocksdb::FileSystem& files, const std::string& path) {
    std::unique_ptr<rocksdb::FSSequentialFile> file;
    rocksdb::IOStatus status =
        files.NewSequentialFile(path, rocksdb::FileOptions(), &file, nullptr);
    if (!status.ok()) return io_error(path, status);
    std::string content;
    std::vector<char> buffer(std::size_t{1} << 20);
    for (;;) {
        rocksdb::Slice part;
        status = file->Read(buffer.size(), rocksdb::IOOptions(), &part, buffer.data(), nullptr);
        if (!status.ok()) return io_error(path, status);
        if (part.empty()) return content;
        content.append(part.data(), part.size());
    }
}

// "000012.log" of the highest number; empty when there is none.
std::string newest_log(const std::vector<std::string>& names) {
    constexpr std::string_view kSuffix = ".log";
    std::string newest;
    for (const std::string& name : names) {
        const bool numbered = name.size() > kSuffix.size() && name.ends_with(kSuffix) &&
                              std::all_of(name.begin(), name.end() - kSuffix.size(),
                                          [](char c) { return c >= '0' && c <= '9'; });
        if (!numbered) continue;
        if (name.size() > newest.size() || (name.size() == newest.size() && name > newest)) {
            newest = name;
        }
    }
    return newest;
}

struct WalRun {
    std::size_t whole = 0;  // the end of its last complete write
    std::size_t stop = 0;   // of its last sound record
};

// Follows the records from `at` while they are sound. `writes` may be null.
WalRun read_run(std::string_view bytes, std::size_t at, std::vector<std::string>* writes) {
    std::size_t write_begin = 0;
    bool inside = false;
    std::string write;
    while (at < bytes.size()) {
        const std::size_t block_left = kBlockBytes - at % kBlockBytes;
        if (block_left < kHeaderBytes) {
            at = std::min(at + block_left, bytes.size());
            continue;
        }
        const std::optional<Record> record = record_at(bytes, at);
        if (!record || inside != (record->type == kMiddle || record->type == kLast)) break;
        if (!inside) write_begin = at;
        inside = record->type == kFirst || record->type == kMiddle;
        if (writes != nullptr) {
            write += bytes.substr(at + kHeaderBytes, record->bytes - kHeaderBytes);
            if (!inside) writes->push_back(std::exchange(write, {}));
        }
        at += record->bytes;
    }
    return {inside ? write_begin : at, at};
}

}  // namespace

WalTail inspect_wal(std::string_view bytes, std::string_view secret) {
    const WalRun run = read_run(bytes, 0, nullptr);
    if (run.whole == bytes.size()) return WalTail{WalEnd::Whole, run.whole};
    return WalTail{later_write(bytes, run.stop, secret) ? WalEnd::Damaged : WalEnd::Torn,
                   run.whole};
}

uint64_t sound_bytes(std::string_view bytes) {
    return read_run(bytes, 0, nullptr).stop;
}

WalWrites readable_writes(std::string_view bytes, std::string_view secret) {
    WalWrites found;
    for (std::optional<std::size_t> at = 0; at;) {
        found.before_damage = found.writes.size();
        at = later_write(bytes, read_run(bytes, *at, &found.writes).stop, secret);
    }
    return found;
}

// Within a block, CRC-32C tells each single bit from every other one, and from every pair.
bool correct_flipped_bit(std::string& bytes) {
    const std::size_t at = read_run(bytes, 0, nullptr).stop;
    if (at + kHeaderBytes > bytes.size()) return false;
    const std::size_t size = header_at(bytes, at).value_or(Record{0, 0, kHeaderBytes}).bytes;
    for (std::size_t bit = 0; bit < 8 * size; ++bit) {
        char& byte = bytes[at + bit / 8];
        const char found = std::exchange(byte, static_cast<char>(byte ^ (1 << (bit % 8))));
        if (record_at(bytes, at)) return true;
        byte = found;
    }
    return false;
}

void append_write(std::string& file, std::string_view write) {
    for (bool first = true; first || !write.empty(); first = false) {
        if (const std::size_t left = kBlockBytes - file.size() % kBlockBytes; left < kHeaderBytes)
            file.append(left, '\0');
        const std::string_view part =
            write.substr(0, kBlockBytes - file.size() % kBlockBytes - kHeaderBytes);
        write.remove_prefix(part.size());
        const uint8_t ending = first ? kFull : kLast;
        const uint8_t going_on = first ? kFirst : kMiddle;
        const std::string type(1, static_cast<char>(write.empty() ? ending : going_on));
        RecordWriter out(file);
        out.u32(masked(crc32c(part, crc32c(type))));
        out.u16(static_cast<uint16_t>(part.size()));
        file.append(type).append(part);
    }
}

Result<bool> repair_wal_tail(rocksdb::FileSystem& files, const std::string& directory,
                             std::string_view secret, bool forgive_damage) {
    const rocksdb::IOOptions options;
    std::vector<std::string> names;
    if (files.FileExists(directory, options, nullptr).IsNotFound()) return false;
    rocksdb::IOStatus status = files.GetChildren(directory, options, &names, nullptr);
    if (!status.ok()) return io_error(directory, status);
    const std::string name = newest_log(names);
    if (name.empty()) return false;
    const std::string path = directory + "/" + name;
    const Result<std::string> content = read_file(files, path);
    if (!content) return content.error();
    const WalTail tail = inspect_wal(*content, secret);
    if (tail.end == WalEnd::Whole) return false;
    if (tail.end == WalEnd::Damaged && !forgive_damage) {
        return Error{
            ErrorCode::Corrupt,
            path + " is damaged at byte " + std::to_string(tail.whole_bytes) +
                ", and acknowledged writes follow the damage. Restore this data directory from a "
                "backup, or empty it so that the node is rebuilt from the other replicas."};
    }
    std::unique_ptr<rocksdb::FSWritableFile> file;
    status = files.ReopenWritableFile(path, rocksdb::FileOptions(), &file, nullptr);
    if (status.ok()) status = file->Truncate(tail.whole_bytes, options, nullptr);
    if (status.ok()) status = file->Sync(options, nullptr);
    if (status.ok()) status = file->Close(options, nullptr);
    if (!status.ok()) return io_error(path, status);
    return content->find_first_not_of('\0', tail.whole_bytes) != std::string::npos;
}

}  // namespace quorate::storage
