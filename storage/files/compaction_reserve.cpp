#include "storage/files/compaction_reserve.h"

#include <atomic>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>

#include "proto/base/periodic_thread.h"

namespace quorate::storage {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

class CompactionOutput final : public rocksdb::FSWritableFileOwnerWrapper {
  public:
    CompactionOutput(std::unique_ptr<rocksdb::FSWritableFile> file, rocksdb::FileSystem& files,
                     std::string path, const std::atomic<uint64_t>& reserve_bytes)
        : FSWritableFileOwnerWrapper(std::move(file)),
          files_(files),
          path_(std::move(path)),
          reserve_bytes_(reserve_bytes) {}

    IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                    IODebugContext* debug) override {
        uint64_t free = 0;
        if (files_.GetFreeSpace(path_, options, &free, debug).ok() &&
            free < reserve_bytes_ + data.size()) {
            return IOStatus::NoSpace(
                "the remaining disk space is reserved for flushes and the Raft log");
        }
        return target()->Append(data, options, debug);
    }
    IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                    const rocksdb::DataVerificationInfo& /*checksum*/,
                    IODebugContext* debug) override {
        return Append(data, options, debug);
    }
    // Room that is taken in advance would pass by the question.
    void SetPreallocationBlockSize(std::size_t /*bytes*/) override {}

  private:
    rocksdb::FileSystem& files_;
    const std::string path_;
    const std::atomic<uint64_t>& reserve_bytes_;
};

using OptionValues = std::unordered_map<std::string, std::string>;

OptionValues stall_options(int slowdown_files, int stop_files, uint64_t soft_bytes,
                           uint64_t hard_bytes) {
    return {{"level0_slowdown_writes_trigger", std::to_string(slowdown_files)},
            {"level0_stop_writes_trigger", std::to_string(stop_files)},
            {"soft_pending_compaction_bytes_limit", std::to_string(soft_bytes)},
            {"hard_pending_compaction_bytes_limit", std::to_string(hard_bytes)}};
}

OptionValues no_write_stalls() {
    constexpr int kNeverFiles = 1 << 30;
    return stall_options(kNeverFiles, kNeverFiles, 0, 0);
}

}  // namespace

class CompactionReserve::Files final : public rocksdb::FileSystemWrapper {
  public:
    Files(const std::shared_ptr<rocksdb::FileSystem>& files,
          const std::atomic<uint64_t>& reserve_bytes)
        : FileSystemWrapper(files), reserve_bytes_(reserve_bytes) {}

    void expect_compaction_output(const std::string& path) {
        const std::lock_guard lock(mutex_);
        expected_.insert(path);
    }

    [[nodiscard]] const char* Name() const override { return "CompactionReserve"; }
    IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                             std::unique_ptr<rocksdb::FSWritableFile>* file,
                             IODebugContext* debug) override {
        const bool of_compaction = take_expected(path);
        IOStatus made = target()->NewWritableFile(path, options, file, debug);
        if (made.ok() && of_compaction) {
            *file = std::make_unique<CompactionOutput>(std::move(*file), *target(), path,
                                                       reserve_bytes_);
        }
        return made;
    }

  private:
    bool take_expected(const std::string& path) {
        const std::lock_guard lock(mutex_);
        return expected_.erase(path) > 0;
    }

    const std::atomic<uint64_t>& reserve_bytes_;
    std::mutex mutex_;
    std::set<std::string> expected_;  // announced and not yet opened; guarded by mutex_
};

// SetOptions queues behind a stalled writer, which waits for the next compaction to end: on the
// compaction's own thread that would be a deadlock.
class CompactionReserve::StallSwitch {
  public:
    void set(rocksdb::DB* db, OptionValues values) {
        const std::lock_guard lock(mutex_);
        wanted_[db] = std::move(values);
        thread_.wake();
    }
    void start() {
        thread_.start(PeriodicThread::kUntilWoken, [this] { return switch_all(); });
    }
    void stop() { thread_.stop(); }

  private:
    PeriodicThread::Pause switch_all() {
        std::unique_lock lock(mutex_);
        const std::map<rocksdb::DB*, OptionValues> changes = std::exchange(wanted_, {});
        lock.unlock();
        // It fails only to write the OPTIONS file, which nobody reads; the values hold.
        for (const auto& [db, values] : changes)
            db->SetOptions(values).PermitUncheckedError();
        return PeriodicThread::kUntilWoken;
    }

    std::mutex mutex_;
    std::map<rocksdb::DB*, OptionValues> wanted_;  // guarded by mutex_
    PeriodicThread thread_{"reserve"};
};

class CompactionReserve::Events final : public rocksdb::EventListener {
  public:
    Events(std::shared_ptr<Files> files, std::shared_ptr<StallSwitch> stalls,
           const rocksdb::Options& options)
        : files_(std::move(files)),
          switch_(std::move(stalls)),
          few_files_(options.level0_file_num_compaction_trigger),
          write_stalls_(stall_options(options.level0_slowdown_writes_trigger,
                                      options.level0_stop_writes_trigger,
                                      options.soft_pending_compaction_bytes_limit,
                                      options.hard_pending_compaction_bytes_limit)) {}

    void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& info) override {
        if (info.reason == rocksdb::TableFileCreationReason::kCompaction)
            files_->expect_compaction_output(info.file_path);
    }
    void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& info) override {
        if (info.status.IsNoSpace() && !stalls_off_.exchange(true)) {
            switch_->set(db, no_write_stalls());
        } else if (info.status.ok() && stalls_off_ && has_few_files(*db) &&
                   stalls_off_.exchange(false)) {
            switch_->set(db, write_stalls_);
        }
    }

  private:
    // Otherwise a writer would stall at once, and the switch would wait behind it. If level 0 then
    // finds no room, nobody could end the stall.
    [[nodiscard]] bool has_few_files(rocksdb::DB& db) const {
        rocksdb::ColumnFamilyMetaData files;
        db.GetColumnFamilyMetaData(&files);
        return std::cmp_less(files.levels.front().files.size(), few_files_);
    }

    const std::shared_ptr<Files> files_;
    const std::shared_ptr<StallSwitch> switch_;
    const int few_files_;
    const OptionValues write_stalls_;
    std::atomic<bool> stalls_off_{false};
};

CompactionReserve::CompactionReserve(const std::shared_ptr<rocksdb::FileSystem>& files,
                                     const std::atomic<uint64_t>& reserve_bytes)
    : files_(std::make_shared<Files>(files, reserve_bytes)),
      switch_(std::make_shared<StallSwitch>()) {}

void CompactionReserve::start() {
    switch_->start();
}

void CompactionReserve::stop() {
    switch_->stop();
}

std::shared_ptr<rocksdb::FileSystem> CompactionReserve::file_system() const {
    return files_;
}

std::shared_ptr<rocksdb::EventListener> CompactionReserve::make_listener(
    const rocksdb::Options& options) const {
    return std::make_shared<Events>(files_, switch_, options);
}

}  // namespace quorate::storage
