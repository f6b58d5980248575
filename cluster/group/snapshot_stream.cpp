#include "cluster/group/snapshot_stream.h"

#include <algorithm>
#include <utility>

#include "proto/base/hash.h"

namespace quorate::cluster {
namespace {

constexpr uint32_t kEnd = UINT32_MAX;
constexpr std::size_t kHeadBytes = 8;
constexpr std::size_t kEndBytes = 12;
constexpr std::size_t kLargeRecordBytes = std::size_t{4} << 20U;

Error damaged() {
    return Error{ErrorCode::Corrupt, "the received snapshot is corrupt"};
}

}  // namespace

Status SnapshotReader::fill(std::size_t bytes) {
    // Not with each chunk: that would move the rest of a large record a thousand times.
    if (buffer_.size() - taken_ >= bytes) return {};
    buffer_.erase(0, std::exchange(taken_, 0));
    if (buffer_.capacity() > kLargeRecordBytes) buffer_.shrink_to_fit();
    while (buffer_.size() < bytes && !ended_) {
        const std::size_t begin = buffer_.size();
        RecordWriter writer(buffer_);
        if (cursor_->valid()) {
            if (on_large_ && cursor_->value().size() > kLargeRecordBytes)
                on_large_(cursor_->value().size());
            writer.u32(static_cast<uint32_t>(cursor_->key().size()));
            writer.u32(static_cast<uint32_t>(cursor_->value().size()));
            writer.raw(cursor_->key());
            writer.raw(cursor_->value());
            hash_ = hash64(std::string_view(buffer_).substr(begin), hash_);
            cursor_->next();
            continue;
        }
        if (Status status = cursor_->status(); !status) return status;
        ended_ = true;
        cursor_.reset();
        writer.u32(kEnd);
        writer.u64(hash_);
    }
    return {};
}

Result<SharedBytes> SnapshotReader::next(std::size_t bytes_max) {
    if (Status filled = fill(bytes_max); !filled) return filled.error();
    const std::string_view chunk = std::string_view(buffer_).substr(taken_, bytes_max);
    SharedBytes bytes(as_bytes(chunk));
    offset_ += chunk.size();
    taken_ += chunk.size();
    return bytes;
}

SnapshotWriter::SnapshotWriter(storage::StateStore& store, std::string prefix,
                               OnLargeRecord on_large)
    : store_(store), on_large_(std::move(on_large)) {
    batch_.set_prefix(prefix);
    batch_.remove_range({}, {});
}

Status SnapshotWriter::add(std::string_view bytes) {
    if (ended_) return damaged();
    buffer_ += bytes;
    std::string_view rest = buffer_;
    while (!ended_) {
        RecordReader reader(rest);
        const uint32_t key_size = reader.u32();
        if (reader.failed()) break;
        if (key_size == kEnd) {
            if (rest.size() < kEndBytes) break;
            if (reader.u64() != hash_ || !reader.finished()) return damaged();
            ended_ = true;
            rest = {};
            break;
        }
        const uint32_t value_size = reader.u32();
        if (key_size > kKeyBytesMax || value_size > kValueBytesMax) return damaged();
        const std::size_t size = kHeadBytes + key_size + value_size;
        if (on_large_ && size > kLargeRecordBytes) on_large_(size);
        if (rest.size() < size) break;
        batch_.put(rest.substr(kHeadBytes, key_size),
                   rest.substr(kHeadBytes + key_size, value_size));
        hash_ = hash64(rest.substr(0, size), hash_);
        rest.remove_prefix(size);
    }
    const std::size_t used = buffer_.size() - rest.size();
    buffer_.erase(0, used);
    if (used > kLargeRecordBytes) buffer_.shrink_to_fit();
    Status written = store_.write(batch_);
    batch_.clear();
    return written;
}

}  // namespace quorate::cluster
