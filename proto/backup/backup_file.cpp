#include "proto/backup/backup_file.h"

#include <algorithm>

#include "proto/base/bytes.h"
#include "proto/base/hash.h"

namespace quorate {
namespace {

constexpr std::string_view kName = "quorate backup 1\n";
constexpr std::size_t kSizeBytes = 4;
constexpr std::size_t kHashBytes = 8;
constexpr std::size_t kRecordBytesMax = BackupWriter::kPartBytesMax + 64;

enum class Kind : uint8_t { Head = 1, Part = 2, End = 3 };

// The size is filled in by close().
RecordWriter open(std::string& out, Kind kind) {
    RecordWriter record(out);
    record.u32(0);
    record.u8(static_cast<uint8_t>(kind));
    return record;
}

}  // namespace

void BackupWriter::close(std::string& record, std::size_t first) {
    const std::size_t body = first + kSizeBytes;
    std::string size;
    RecordWriter(size).u32(static_cast<uint32_t>(record.size() - body));
    record.replace(first, kSizeBytes, size);
    hash_ = hash64(std::string_view(record).substr(body), hash_);
    RecordWriter(record).u64(hash_);
}

std::string BackupWriter::begin(const BackupHead& head) {
    std::string out(kName);
    RecordWriter record = open(out, Kind::Head);
    record.u64(head.cluster_id);
    record.u32(head.shards);
    record.u32(head.topic_hash_levels);
    record.u64(head.made_s);
    record.text(head.version);
    close(out, kName.size());
    return out;
}

std::string BackupWriter::part(const BackupPart& part) {
    ASSERT(part.bytes.size() <= kPartBytesMax, "a part of a backup is too long");
    std::string out;
    RecordWriter record = open(out, Kind::Part);
    record.id(part.group);
    record.u8(part.last ? 1 : 0);
    record.raw(part.bytes);
    close(out, 0);
    if (part.last) ++groups_;
    bytes_ += part.bytes.size();
    return out;
}

std::string BackupWriter::end() {
    std::string out;
    RecordWriter record = open(out, Kind::End);
    record.u32(groups_);
    record.u64(bytes_);
    close(out, 0);
    return out;
}

Error BackupReader::damaged(const char* what) const {
    return {ErrorCode::Corrupt,
            "the backup is damaged: " + std::string(what) + ", at byte " + std::to_string(offset_)};
}

Status BackupReader::add(std::string_view bytes, const Visit& visit) {
    buffer_ += bytes;
    std::string_view rest = buffer_;
    if (!named_) {
        const std::size_t known = std::min(rest.size(), kName.size());
        if (rest.substr(0, known) != kName.substr(0, known)) {
            return Error{ErrorCode::Corrupt,
                         "the file is not a backup, or this version cannot read its format"};
        }
        if (known < kName.size()) return {};
        named_ = true;
        offset_ = known;
        rest.remove_prefix(known);
    }
    while (!rest.empty()) {
        if (ended_) return damaged("data follows the end record");
        RecordReader reader(rest);
        const std::size_t size = reader.u32();
        if (reader.failed()) break;
        if (size == 0 || size > kRecordBytesMax) return damaged("invalid record length");
        if (reader.rest().size() < size + kHashBytes) break;
        const std::string_view record = reader.raw(size);
        hash_ = hash64(record, hash_);
        if (reader.u64() != hash_) return damaged("checksum mismatch");
        if (Status taken = take(record, visit); !taken.ok()) return taken;
        offset_ += kSizeBytes + size + kHashBytes;
        rest = reader.rest();
    }
    buffer_.erase(0, buffer_.size() - rest.size());
    return {};
}

Status BackupReader::take(std::string_view record, const Visit& visit) {
    RecordReader in(record);
    const auto kind = static_cast<Kind>(in.u8());
    if ((kind == Kind::Head) == begun_) return damaged("records are out of order");
    if (kind == Kind::Head) {
        head_.cluster_id = in.u64();
        head_.shards = in.u32();
        head_.topic_hash_levels = in.u32();
        head_.made_s = in.u64();
        head_.version = in.text();
        begun_ = true;
        return in.finished() ? Status() : damaged("invalid header record");
    }
    if (kind == Kind::End) {
        const bool whole = in.u32() == groups_ && in.u64() == bytes_ && in.finished();
        if (!whole || group_open_) return damaged("records are missing");
        ended_ = true;
        return {};
    }
    BackupPart part;
    part.group = in.id<GroupId>();
    part.last = in.u8() == 1;
    part.bytes = in.rest();
    const bool follows = group_open_ ? part.group == group_ : part.group > group_;
    if (kind != Kind::Part || in.failed() || !follows)
        return damaged("snapshot parts are out of order");
    group_ = part.group;
    group_open_ = !part.last;
    if (part.last) ++groups_;
    bytes_ += part.bytes.size();
    return visit(head_, part);
}

Status BackupReader::finish() const {
    if (ended_ && buffer_.empty()) return {};
    return damaged("the file is truncated");
}

}  // namespace quorate
