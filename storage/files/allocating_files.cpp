#include "storage/files/allocating_files.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <string>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <rocksdb/file_system.h>

namespace quorate::storage {
namespace {

constexpr uint64_t kAllocationMin = 4096;
constexpr uint64_t kReleaseMin = uint64_t{64} << 10U;
constexpr std::chrono::milliseconds kSpacePoll{50};

struct SpaceSource {
    ReserveFile& reserve;
    const std::atomic<bool>& may_wait;
    uint64_t margin = 0;
};

// The callers that write other files cope with a failure.
bool is_essential(const std::string& path) {
    return path.ends_with(".log") || path.ends_with(".sst") || path.ends_with(".dbtmp") ||
           path.find("/MANIFEST-", path.rfind('/')) != std::string::npos;
}

// After the file system had no space. False: another attempt is pointless.
bool find_space(const SpaceSource& source, const std::string& path, uint64_t bytes) {
    if (source.reserve.release(std::max(bytes, kReleaseMin))) return true;
    if (!source.may_wait.load() || !is_essential(path)) return false;
    source.reserve.count_starved(1);
    std::this_thread::sleep_for(kSpacePoll);
    source.reserve.count_starved(-1);
    return true;
}

class AllocatedFile final : public rocksdb::FSWritableFileOwnerWrapper {
  public:
    // Requires: the file is empty.
    AllocatedFile(std::unique_ptr<rocksdb::FSWritableFile> file, std::string path,
                  const SpaceSource& source)
        : FSWritableFileOwnerWrapper(std::move(file)),
          path_(std::move(path)),
          source_(source),
          handle_(::open(path_.c_str(), O_WRONLY | O_CLOEXEC)) {}

    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
        if (!allocate(end_ + data.size()))
            return rocksdb::IOStatus::NoSpace("the disk is full and its reserve is used up", path_);
        end_ += data.size();
        return target()->Append(data, options, debug);
    }
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             const rocksdb::DataVerificationInfo& /*checksum*/,
                             rocksdb::IODebugContext* debug) override {
        return Append(data, options, debug);
    }
    rocksdb::IOStatus Close(const rocksdb::IOOptions& options,
                            rocksdb::IODebugContext* debug) override {
        // Gives back what was allocated ahead; if it fails, that goes with the file.
        if (handle_ && std::exchange(allocated_, 0) > end_ + kAllocationMin)
            target()->Truncate(end_, options, debug).PermitUncheckedError();
        return target()->Close(options, debug);
    }
    // RocksDB's own preallocation takes a whole write buffer, and ignores a failure.
    void SetPreallocationBlockSize(std::size_t /*bytes*/) override {}

  private:
    bool allocate(uint64_t end) {
        if (end <= allocated_ || !handle_) return true;
        const uint64_t needed = end - allocated_;
        uint64_t bytes = std::max(
            needed, std::clamp(end_, kAllocationMin, std::max(source_.margin / 8, kAllocationMin)));
        source_.reserve.make_room(bytes);
        while (::fallocate(handle_.get(), FALLOC_FL_KEEP_SIZE, static_cast<off_t>(allocated_),
                           static_cast<off_t>(bytes)) != 0) {
            if (errno == EINTR) continue;
            if (errno != ENOSPC && errno != EDQUOT) break;  // the write itself will tell
            bytes = needed;
            if (!find_space(source_, path_, bytes)) return false;
        }
        allocated_ += bytes;
        return true;
    }

    const std::string path_;
    const SpaceSource source_;
    const UniqueFd handle_;
    uint64_t end_ = 0;
    uint64_t allocated_ = 0;
};

// RocksDB 7.8 aborts at the next line after a write of its info log has failed.
class LossyFile final : public rocksdb::FSWritableFileOwnerWrapper {
  public:
    using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;

    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
        target()->Append(data, options, debug).PermitUncheckedError();
        return rocksdb::IOStatus::OK();
    }
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             const rocksdb::DataVerificationInfo& /*checksum*/,
                             rocksdb::IODebugContext* debug) override {
        return Append(data, options, debug);
    }
};

class AllocatingFiles final : public rocksdb::FileSystemWrapper {
  public:
    explicit AllocatingFiles(const SpaceSource& source)
        : FileSystemWrapper(rocksdb::FileSystem::Default()), source_(source) {}

    [[nodiscard]] const char* Name() const override { return "AllocatingFiles"; }
    rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSWritableFile>* file,
                                      rocksdb::IODebugContext* debug) override {
        rocksdb::IOStatus made = target()->NewWritableFile(path, options, file, debug);
        while (made.IsNoSpace() && find_space(source_, path, 0))
            made = target()->NewWritableFile(path, options, file, debug);
        if (!made.ok()) return made;
        if (path.ends_with("/LOG")) {
            *file = std::make_unique<LossyFile>(std::move(*file));
        } else {
            *file = std::make_unique<AllocatedFile>(std::move(*file), path, source_);
        }
        return made;
    }
    rocksdb::IOStatus NewLogger(const std::string& path, const rocksdb::IOOptions& options,
                                std::shared_ptr<rocksdb::Logger>* logger,
                                rocksdb::IODebugContext* debug) override {
        // NOLINTNEXTLINE(bugprone-parent-virtual-call): it opens the file through this class.
        return FileSystem::NewLogger(path, options, logger, debug);
    }
    rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                                 const rocksdb::IOOptions& options,
                                 rocksdb::IODebugContext* debug) override {
        rocksdb::IOStatus done = target()->RenameFile(from, to, options, debug);
        while (done.IsNoSpace() && find_space(source_, from, 0))
            done = target()->RenameFile(from, to, options, debug);
        return done;
    }
    rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                                 rocksdb::IODebugContext* debug) override {
        // With so little free, the file has probably come out of the reserve, as the output of a
        // failed compaction does. Another program could take its space before the next refill.
        uint64_t bytes = 0;
        if (source_.reserve.free_bytes() < 3 * source_.margin)
            target()->GetFileSize(path, options, &bytes, debug).PermitUncheckedError();
        rocksdb::IOStatus done = target()->DeleteFile(path, options, debug);
        if (done.ok() && bytes != 0) source_.reserve.take_back(bytes);
        return done;
    }
    rocksdb::IOStatus GetFreeSpace(const std::string& /*path*/,
                                   const rocksdb::IOOptions& /*options*/, uint64_t* free,
                                   rocksdb::IODebugContext* /*debug*/) override {
        *free = source_.reserve.free_bytes() + source_.reserve.held();
        return rocksdb::IOStatus::OK();
    }

  private:
    const SpaceSource source_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> allocating_files(ReserveFile& reserve, const DiskPlan& plan,
                                                      const std::atomic<bool>& may_wait) {
    return std::make_shared<AllocatingFiles>(SpaceSource{reserve, may_wait, plan.margin});
}

}  // namespace quorate::storage
