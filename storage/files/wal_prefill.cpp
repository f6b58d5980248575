#include "storage/files/wal_prefill.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <mutex>
#include <string>
#include <utility>

#include <rocksdb/file_system.h>

namespace quorate::storage {
namespace {

class PrefilledWal final : public rocksdb::FSWritableFileOwnerWrapper {
  public:
    // Two handles of one empty file. `file` appends at a position of its own, whatever the size.
    PrefilledWal(std::unique_ptr<rocksdb::FSWritableFile> file,
                 std::unique_ptr<rocksdb::FSRandomRWFile> ahead)
        : FSWritableFileOwnerWrapper(std::move(file)), ahead_(std::move(ahead)) {}

    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
        const std::lock_guard lock(mutex_);
        // Also if it fails: a part may have been written.
        end_ += data.size();
        return target()->Append(data, options, debug);
    }
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             const rocksdb::DataVerificationInfo& /*checksum*/,
                             rocksdb::IODebugContext* debug) override {
        return Append(data, options, debug);
    }
    rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
        prefill(options, debug);
        return target()->Sync(options, debug);
    }

  private:
    static constexpr uint64_t kPageBytes = 4096;
    static constexpr uint64_t kAheadBytes = uint64_t{128} << 10;
    static constexpr uint64_t kAveragedSyncs = 8;

    void prefill(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) {
        static constexpr std::array<char, kPageBytes> kZeros{};
        const std::lock_guard lock(mutex_);
        const uint64_t bytes = end_ - std::exchange(synced_, end_);
        if (bytes == 0) return;
        average_ = (average_ * (kAveragedSyncs - 1) + bytes) / kAveragedSyncs;
        if (std::max(average_, bytes) > kPageBytes || filled_ >= end_ + kPageBytes) return;
        uint64_t at = std::max(filled_, end_);
        // Also if it fails, so that a full disk is not asked again with each sync.
        filled_ = end_ / kPageBytes * kPageBytes + kAheadBytes;
        // Page by page: a larger write makes a large folio, which each sync then handles whole.
        while (at < filled_) {
            const rocksdb::Slice zeros(kZeros.data(), kPageBytes - at % kPageBytes);
            if (!ahead_->Write(at, zeros, options, debug).ok()) return;
            at += zeros.size();
        }
    }

    const std::unique_ptr<rocksdb::FSRandomRWFile> ahead_;
    std::mutex mutex_;  // RocksDB may sync on one thread while another appends
    uint64_t end_ = 0;
    uint64_t synced_ = 0;   // end_ at the last sync
    uint64_t filled_ = 0;   // end of the zeros
    uint64_t average_ = 0;  // bytes of a sync
};

class PrefillingFiles final : public rocksdb::FileSystemWrapper {
  public:
    using FileSystemWrapper::FileSystemWrapper;

    [[nodiscard]] const char* Name() const override { return "WalPrefill"; }
    rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSWritableFile>* file,
                                      rocksdb::IODebugContext* debug) override {
        rocksdb::IOStatus made = target()->NewWritableFile(path, options, file, debug);
        if (!made.ok() || !path.ends_with(".log")) return made;
        std::unique_ptr<rocksdb::FSRandomRWFile> ahead;
        if (target()->NewRandomRWFile(path, options, &ahead, debug).ok())
            *file = std::make_unique<PrefilledWal>(std::move(*file), std::move(ahead));
        return made;
    }
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_wal_prefill(
    const std::shared_ptr<rocksdb::FileSystem>& files) {
    return std::make_shared<PrefillingFiles>(files);
}

}  // namespace quorate::storage
