#include "storage/rocks_state.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/experimental.h>
#include <rocksdb/file_system.h>

#include "storage/keys.h"
#include "storage/records.h"
#include "storage/rocks_engine.h"

namespace quorate::storage {
namespace {

std::string_view view(const rocksdb::Slice& bytes) {
    return {bytes.data(), bytes.size()};
}

class RocksCursor final : public StateCursor {
  public:
    // `so_far`: an error ends it before it begins.
    RocksCursor(rocksdb::DB& db, StorageCounts& counts, std::string_view from, std::string_view to,
                Status so_far, rocksdb::ReadOptions options)
        : counts_(counts), from_(from), to_(to), to_slice_(to_), status_(std::move(so_far)) {
        if (!to_.empty()) options.iterate_upper_bound = &to_slice_;
        iterator_.reset(db.NewIterator(options));
        seek(from_);
    }

    [[nodiscard]] bool valid() const override { return status_.ok() && iterator_->Valid(); }
    [[nodiscard]] std::string_view key() const override { return view(iterator_->key()); }
    [[nodiscard]] std::string_view value() const override { return value_; }
    void next() override {
        iterator_->Next();
        open();
    }
    void seek(std::string_view key) override {
        iterator_->Seek(std::max<std::string_view>(key, from_));
        open();
    }
    [[nodiscard]] Status status() const override { return status_; }

  private:
    void open() {
        if (!iterator_->Valid()) {
            const rocksdb::Status ended = iterator_->status();
            if (!ended.ok()) fail(rocks_error("reading state", ended));
            return;
        }
        const Result<std::string_view> body =
            open_frame(view(iterator_->key()), view(iterator_->value()));
        if (body) {
            value_ = *body;
        } else {
            fail(body.error());
        }
    }
    void fail(Error error) {
        status_ = std::move(error);
        counts_.count(StorageOp::Read, status_);
    }

    StorageCounts& counts_;
    const std::string from_;
    const std::string to_;
    const rocksdb::Slice to_slice_;
    std::unique_ptr<rocksdb::Iterator> iterator_;
    std::string_view value_;
    Status status_;
};

void put_framed(rocksdb::WriteBatch& out, const StateChange& change) {
    std::string frame;
    append_frame(frame, change.key, change.value);
    const rocksdb::Slice key = change.key;
    const std::array<rocksdb::Slice, 2> value = {rocksdb::Slice(frame), change.value};
    out.Put(rocksdb::SliceParts(&key, 1),
            rocksdb::SliceParts(value.data(), static_cast<int>(value.size())))
        .PermitUncheckedError();
}

}  // namespace

Error rocks_error(const char* what, const rocksdb::Status& status) {
    Error error{status.IsCorruption() ? ErrorCode::Corrupt : ErrorCode::Io,
                std::string(what) + ": " + status.ToString()};
    error.code = is_damage(error) ? ErrorCode::Corrupt : ErrorCode::Io;
    return error;
}

RocksStateStore::RocksStateStore(std::unique_ptr<rocksdb::DB> db, StorageCounts& counts,
                                 std::size_t buffer_bytes_max)
    : db_(std::move(db)),
      counts_(counts),
      buffer_(buffer_bytes_max, [this](auto changes) { return write_through(changes); }) {}

// RocksDB flushes when it is closed. What cannot be written is replayed at the next start.
RocksStateStore::~RocksStateStore() {
    (void)buffer_.write_back_all();
}

Status RocksStateStore::write(const StateBatch& batch) {
    return buffer_.add(batch);
}

Status RocksStateStore::write_through(std::span<const StateChange> changes) {
    std::size_t bytes = 0;
    for (const StateChange& change : changes)
        bytes += change.key.size() + change.value.size() + kFrameBytes + 16;
    churn_.fetch_add(bytes, std::memory_order_relaxed);
    rocksdb::WriteBatch out(bytes);
    uint64_t ranges = 0;
    for (const StateChange& change : changes) {
        switch (change.op) {
            case StateOp::Put:
                put_framed(out, change);
                break;
            case StateOp::Remove:
                out.Delete(change.key).PermitUncheckedError();
                break;
            case StateOp::RemoveRange:
                out.DeleteRange(change.key, change.value).PermitUncheckedError();
                // RocksDB 7.8 begins a file only at a key. Without one the range would join a file
                // far before it, whose compaction then rewrites all that lies between.
                if (change.key < change.value) out.Delete(change.key).PermitUncheckedError();
                ++ranges;
                break;
        }
    }
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    // No insert hint per batch: with two workers writing at once RocksDB 7.8 inserts out of order
    // and fails its own assertions (a crash test of the whole broker found it).
    const rocksdb::Status status = db_->Write(options, &out);
    if (!status.ok()) return counted(StorageOp::Write, rocks_error("writing state", status));
    return limit_range_deletions(ranges);
}

// RocksDB has an option for this from version 8.5 on.
Status RocksStateStore::limit_range_deletions(uint64_t added) {
    if (range_deletions_.fetch_add(added) + added < kRangeDeletionsMax) return {};
    // With all memtables waiting for their flush, writes would stop. A later write tries again.
    uint64_t waiting = 0;
    db_->GetIntProperty(rocksdb::DB::Properties::kNumImmutableMemTable, &waiting);
    if (waiting > 0 || range_deletions_.exchange(0) < kRangeDeletionsMax) return {};
    rocksdb::FlushOptions options;
    options.wait = false;
    options.allow_write_stall = true;
    const rocksdb::Status status = db_->Flush(options);
    if (!status.ok()) return rocks_error("flushing state", status);
    return {};
}

Result<bool> RocksStateStore::get(std::string_view key, std::string& value) const {
    if (const Lookup buffered = buffer_.find(key, value); buffered != Lookup::Unknown)
        return buffered == Lookup::Found;
    rocksdb::PinnableSlice stored;
    const rocksdb::Status status =
        db_->Get(rocksdb::ReadOptions(), db_->DefaultColumnFamily(), key, &stored);
    if (status.IsNotFound()) return false;
    if (!status.ok()) return counted(StorageOp::Read, rocks_error("reading state", status));
    const Result<std::string_view> body = open_frame(key, view(stored));
    if (!body) return counted(StorageOp::Read, body.error());
    value.assign(*body);
    return true;
}

Error RocksStateStore::counted(StorageOp op, Error error) const {
    counts_.count(op, error);
    return error;
}

std::unique_ptr<StateCursor> RocksStateStore::cursor(std::string_view from,
                                                     std::string_view to) const {
    return std::make_unique<RocksCursor>(*db_, counts_, from, to, buffer_.write_back(from, to),
                                         rocksdb::ReadOptions());
}

std::unique_ptr<StateCursor> RocksStateStore::bulk_cursor(std::string_view from,
                                                          std::string_view to) const {
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    return std::make_unique<RocksCursor>(*db_, counts_, from, to, buffer_.write_back(from, to),
                                         std::move(options));
}

void RocksStateStore::scan_unverified(std::string_view from, std::string_view to,
                                      const ScanCallback& callback) const {
    rocksdb::ReadOptions options;
    options.verify_checksums = false;
    // No upper bound: a damaged key may lie beyond it.
    const std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator(options));
    for (at->Seek(from); at->Valid(); at->Next()) {
        const std::string_view key = view(at->key());
        const Result<std::string_view> body = open_frame(key, view(at->value()));
        if (body && (key >= to || !callback(key, *body))) return;
    }
}

// RocksDB blocks writers when all three memtables are full, and delays them from a number of files
// in level 0. That number changes while compactions lack room.
bool RocksStateStore::congested() const {
    uint64_t waiting = 0;
    db_->GetIntProperty(rocksdb::DB::Properties::kNumImmutableMemTable, &waiting);
    if (waiting >= 2) return true;
    std::string text;
    db_->GetProperty(rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &text);
    int files = 0;
    std::from_chars(text.data(), text.data() + text.size(), files);
    constexpr int kFewFiles = 4;  // a compaction begins with so many
    return files > kFewFiles && files > db_->GetOptions().level0_slowdown_writes_trigger / 3 * 2;
}

Status RocksStateStore::drop(const std::string& prefix) {
    if (Status removed = StateStore::drop(prefix); !removed) return removed;
    const std::string end = prefix_end(prefix);
    const rocksdb::Range range(prefix, end);
    uint64_t bytes = 0;
    if (prefix < end) db_->GetApproximateSizes(&range, 1, &bytes).PermitUncheckedError();
    churn_.fetch_add(bytes, std::memory_order_relaxed);
    const std::lock_guard lock(dropped_mutex_);
    dropped_.push_back(prefix);
    return {};
}

// Whole files go at once; what lies in a file with others' keys goes when that is compacted.
Status RocksStateStore::reclaim() {
    const std::lock_guard one(reclaim_mutex_);
    std::vector<std::string> dropped;
    {
        const std::lock_guard lock(dropped_mutex_);
        dropped.swap(dropped_);
    }
    for (const std::string& prefix : dropped) {
        const std::string end = prefix_end(prefix);
        const rocksdb::Slice from(prefix);
        const rocksdb::Slice to(end);
        const rocksdb::Status deleted = rocksdb::DeleteFilesInRange(
            db_.get(), db_->DefaultColumnFamily(), &from, &to, /*include_end=*/false);
        if (!deleted.ok()) return rocks_error("deleting state", deleted);
        // The files may have held the removal itself, which hid older keys in the others.
        if (Status again = StateStore::drop(prefix); !again) return again;
    }
    return {};
}

Status RocksStateStore::flush() {
    if (Status reclaimed = reclaim(); !reclaimed) return reclaimed;
    if (Status passed = buffer_.write_back_all(); !passed) return passed;
    range_deletions_ = 0;
    rocksdb::FlushOptions options;
    options.allow_write_stall = true;
    const rocksdb::Status status = db_->Flush(options);
    if (!status.ok()) return rocks_error("flushing state", status);
    return {};
}

// A step writes a file anew with those that lie under it in the next level, which is ten times as
// large, before it removes any of them.
Status RocksStateStore::compact_soon() {
    constexpr uint64_t kFilesOfStep = 12;
    uint64_t step = 0;
    db_->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &step);
    step = std::min(step, kFilesOfStep * db_->GetOptions().target_file_size_base);
    uint64_t free = 0;
    const bool told =
        db_->GetFileSystem()
            ->GetFreeSpace(db_->GetName(), rocksdb::IOOptions(), &free, /*dbg=*/nullptr)
            .ok();
    if (told && free < step) {
        return Error{ErrorCode::LimitExceeded, "not enough disk space to compact the state"};
    }
    const rocksdb::Status marked =
        rocksdb::experimental::SuggestCompactRange(db_.get(), nullptr, nullptr);
    if (!marked.ok()) return rocks_error("compacting state", marked);
    return {};
}

uint64_t RocksStateStore::approximate_bytes() const {
    uint64_t tables = 0;
    uint64_t memory = 0;
    db_->GetIntProperty(rocksdb::DB::Properties::kEstimateLiveDataSize, &tables);
    db_->GetIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &memory);
    return tables + memory + buffer_.bytes();
}

}  // namespace quorate::storage
