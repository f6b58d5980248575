#include "storage/files/patient_reads.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>

namespace quorate::storage {
namespace {

// RocksDB hands an error on with its text, and with nothing else that tells a read from a write.
constexpr const char* kFailedRead = "cannot read a table";

// RocksDB announces a table on the thread that writes it, and ends it there after reading it back.
bool& flushes_table() {
    thread_local bool flushes = false;
    return flushes;
}

class FlushEvents final : public rocksdb::EventListener {
  public:
    void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& info) override {
        flushes_table() = info.reason == rocksdb::TableFileCreationReason::kFlush;
    }
    void OnTableFileCreated(const rocksdb::TableFileCreationInfo& /*info*/) override {
        flushes_table() = false;
    }
};

template <typename Read>
rocksdb::IOStatus read_patiently(PatientReads& reads, const Read& read) {
    for (uint32_t failures = 0;; ++failures) {
        rocksdb::IOStatus status = read();
        if (!status.IsIOError() || status.IsPathNotFound()) return status;
        if (!flushes_table() || !reads.pause({ErrorCode::Io, status.ToString()}, failures)) {
            const char* cause = status.getState();
            return rocksdb::IOStatus::IOError(kFailedRead, cause != nullptr ? cause : "");
        }
    }
}

class PatientTable final : public rocksdb::FSRandomAccessFileOwnerWrapper {
  public:
    PatientTable(std::unique_ptr<rocksdb::FSRandomAccessFile> file, PatientReads& reads)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), reads_(reads) {}

    rocksdb::IOStatus Read(uint64_t offset, std::size_t bytes, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* debug) const override {
        return read_patiently(
            reads_, [&] { return target()->Read(offset, bytes, options, result, scratch, debug); });
    }
    // Only a hint, but some versions of RocksDB take its failure for that of the read.
    rocksdb::IOStatus Prefetch(uint64_t offset, std::size_t bytes,
                               const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
        const rocksdb::IOStatus status = target()->Prefetch(offset, bytes, options, debug);
        return status.IsIOError() ? rocksdb::IOStatus::OK() : status;
    }

  private:
    PatientReads& reads_;
};

class PatientFiles final : public rocksdb::FileSystemWrapper {
  public:
    PatientFiles(const std::shared_ptr<rocksdb::FileSystem>& files, PatientReads& reads)
        : FileSystemWrapper(files), reads_(reads) {}

    [[nodiscard]] const char* Name() const override { return "PatientReads"; }
    rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                          const rocksdb::FileOptions& options,
                                          std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                          rocksdb::IODebugContext* debug) override {
        rocksdb::IOStatus opened = read_patiently(
            reads_, [&] { return target()->NewRandomAccessFile(path, options, file, debug); });
        if (opened.ok()) *file = std::make_unique<PatientTable>(std::move(*file), reads_);
        return opened;
    }

  private:
    PatientReads& reads_;
};

}  // namespace

bool is_failed_read(const Error& error) {
    return error.code == ErrorCode::Io && error.message.find(kFailedRead) != std::string::npos;
}

std::shared_ptr<rocksdb::FileSystem> PatientReads::file_system(
    const std::shared_ptr<rocksdb::FileSystem>& files) {
    return std::make_shared<PatientFiles>(files, *this);
}

std::shared_ptr<rocksdb::EventListener> PatientReads::make_listener() {
    return std::make_shared<FlushEvents>();
}

void PatientReads::set_patience(Patience patience) {
    const std::lock_guard lock(mutex_);
    patience_ = patience;
    changed_.notify_all();
}

PatientReads::Patience PatientReads::patience() const {
    const std::lock_guard lock(mutex_);
    return patience_;
}

bool PatientReads::pause(const Error& cause, uint32_t earlier_failures) {
    constexpr std::chrono::milliseconds kPauseMin{50};
    constexpr std::chrono::milliseconds kPauseMax{5'000};
    constexpr uint32_t kDoublings = 7;
    on_retry_(cause);
    std::unique_lock lock(mutex_);
    if (patience_ == Patience::Brief && earlier_failures >= kDoublings) return false;
    const std::chrono::milliseconds doubled =
        kPauseMin * (1U << std::min(earlier_failures, kDoublings));
    return !changed_.wait_for(lock, std::min(doubled, kPauseMax),
                              [this] { return patience_ == Patience::None; });
}

}  // namespace quorate::storage
