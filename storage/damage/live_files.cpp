#include "storage/damage/live_files.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>
#include <rocksdb/file_system.h>

#include "storage/damage/judge.h"
#include "storage/files/durable_file.h"
#include "storage/rocks_state.h"
#include "storage/wal_tail.h"

namespace quorate::storage {
namespace {

constexpr std::size_t kGlanceBytes = 4096;
constexpr std::size_t kWalSampleBytes = 32;

struct Sample {
    uint64_t at = 0;
    std::string bytes;
};

bool is_temporary(std::string_view path) {
    return path.ends_with(".dbtmp") || path.ends_with("/DURABLE.new");
}

Error damaged_at(const std::string& path, uint64_t at) {
    return {ErrorCode::Corrupt, fmt::format("{} is damaged at byte {}", path, at)};
}

Error failure_of(const std::string& path) {
    if (errno == ENOENT) return {ErrorCode::Corrupt, path + " is missing"};
    Error error = system_error(path);
    if (is_damage(error)) error.code = ErrorCode::Corrupt;
    return error;
}

// `ends`: nothing may follow it.
Status compare(const std::string& path, const Sample& sample, bool ends) {
    const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!file) return failure_of(path);
    std::string found(sample.bytes.size() + (ends ? 1 : 0), '\0');
    const ssize_t size =
        ::pread(file.get(), found.data(), found.size(), static_cast<off_t>(sample.at));
    if (size < 0) return failure_of(path);
    found.resize(static_cast<std::size_t>(size));
    if (found == sample.bytes) return {};
    const auto same = std::ranges::mismatch(found, sample.bytes).in1 - found.begin();
    return damaged_at(path, sample.at + static_cast<uint64_t>(same));
}

// `size` may lie inside a record that is being written, and which a second read finds whole.
Status verify_wal(const std::string& path, uint64_t size) {
    uint64_t sound = 0;
    for (int reads = 0; reads < 2 && sound < size; ++reads) {
        const Result<std::string> bytes = whole_file(path);
        if (!bytes) return bytes.error();
        sound = sound_bytes(*bytes);
    }
    return sound >= size ? Status() : damaged_at(path, sound);
}

}  // namespace

struct LiveFiles::Written {
    std::mutex mutex;  // guards all; taken after that of LiveFiles
    bool open = false;
    uint64_t size = 0;
    Sample known;    // the whole file, or the end of a WAL
    Sample glanced;  // that end at the last check: the writes since may have passed over a cut
    // After a rewrite, the file that has the name. RocksDB's own is then a nameless one.
    std::unique_ptr<rocksdb::FSWritableFile> heir;
};

class LiveFiles::File final : public rocksdb::FSWritableFileOwnerWrapper {
  public:
    File(std::unique_ptr<rocksdb::FSWritableFile> file, Shared written, bool wal)
        : FSWritableFileOwnerWrapper(std::move(file)), written_(std::move(written)), wal_(wal) {}

    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
        rocksdb::IOStatus status = target()->Append(data, options, debug);
        if (!status.ok()) return status;
        const std::lock_guard lock(written_->mutex);
        Sample& known = written_->known;
        written_->size += data.size();
        if (wal_) {
            const std::size_t size = std::min(data.size(), kWalSampleBytes);
            known.at = written_->size - size;
            known.bytes.assign(data.data() + data.size() - size, size);
            return status;
        }
        known.bytes.append(data.data(), data.size());
        return written_->heir ? written_->heir->Append(data, options, debug) : status;
    }
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             const rocksdb::DataVerificationInfo& /*checksum*/,
                             rocksdb::IODebugContext* debug) override {
        return Append(data, options, debug);
    }
    rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
        rocksdb::IOStatus status = target()->Sync(options, debug);
        if (wal_ || !status.ok()) return status;
        const std::lock_guard lock(written_->mutex);
        return written_->heir ? written_->heir->Sync(options, debug) : status;
    }

  private:
    const Shared written_;
    const bool wal_;
};

class LiveFiles::System final : public rocksdb::FileSystemWrapper {
  public:
    explicit System(LiveFiles& live) : FileSystemWrapper(live.files_), live_(live) {}

    [[nodiscard]] const char* Name() const override { return "LiveFiles"; }

    rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSWritableFile>* file,
                                      rocksdb::IODebugContext* debug) override {
        rocksdb::IOStatus made = target()->NewWritableFile(path, options, file, debug);
        const std::filesystem::path parts(path);
        const bool wal = is_wal(path) && parts.parent_path().filename() == "log";
        if (!made.ok() ||
            !(wal || is_temporary(path) || parts.filename().string().starts_with("MANIFEST-")))
            return made;
        // style-exempt(shared_ptr): see Shared.
        const Shared written = std::make_shared<Written>();
        written->open = !is_temporary(path);
        *file = std::make_unique<File>(std::move(*file), written, wal);
        const std::lock_guard lock(live_.mutex_);
        live_.written_[path] = written;
        return made;
    }

    rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                                 const rocksdb::IOOptions& options,
                                 rocksdb::IODebugContext* debug) override {
        std::unique_lock lock(live_.mutex_);
        auto moved = live_.written_.extract(from);
        live_.written_.erase(to);
        lock.unlock();
        rocksdb::IOStatus renamed = target()->RenameFile(from, to, options, debug);
        lock.lock();
        if (renamed.ok() && moved && (to.ends_with("/CURRENT") || to.ends_with("/DURABLE")))
            live_.written_[to] = std::move(moved.mapped());
        return renamed;
    }

    rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                                 rocksdb::IODebugContext* debug) override {
        {
            const std::lock_guard lock(live_.mutex_);
            // As paths, since RocksDB may spell the same one with a doubled slash.
            std::erase_if(live_.written_, [name = std::filesystem::path(path)](const auto& each) {
                return name == each.first;
            });
        }
        return target()->DeleteFile(path, options, debug);
    }

  private:
    LiveFiles& live_;
};

LiveFiles::LiveFiles(SharedFiles files, std::string data_dir)
    : files_(std::move(files)), data_dir_(std::move(data_dir)) {}

SharedFiles LiveFiles::file_system() {
    // style-exempt(shared_ptr): RocksDB takes it so.
    return std::make_shared<System>(*this);
}

void LiveFiles::keep(const std::string& name, std::string content) {
    // style-exempt(shared_ptr): see Shared.
    Shared written = std::make_shared<Written>();
    written->known.bytes = std::move(content);
    const std::lock_guard lock(mutex_);
    written_[data_dir_ + "/" + name] = std::move(written);
}

Status LiveFiles::replace(const std::string& name, std::string content) {
    {
        const std::lock_guard lock(mutex_);
        written_.erase(data_dir_ + "/" + name);
    }
    Status replaced = replace_file(data_dir_, name, content);
    if (replaced) keep(name, std::move(content));
    return replaced;
}

std::vector<std::string> LiveFiles::paths() const {
    std::vector<std::string> all;
    const std::lock_guard lock(mutex_);
    for (const auto& [path, written] : written_) {
        if (!is_temporary(path)) all.push_back(path);
    }
    return all;
}

LiveFiles::Shared LiveFiles::find(const std::string& path) const {
    const std::lock_guard lock(mutex_);
    const auto found = written_.find(path);
    return found != written_.end() ? found->second : nullptr;
}

Status LiveFiles::check(const std::string& path, Depth depth) {
    const Shared written = find(path);
    if (!written) return {};
    std::unique_lock lock(written->mutex);
    const Sample& known = written->known;
    const std::size_t skipped =
        depth == Depth::Glance ? known.bytes.size() - std::min(known.bytes.size(), kGlanceBytes)
                               : 0;
    const Sample sample{known.at + skipped, known.bytes.substr(skipped)};
    const Sample before = is_wal(path) ? written->glanced : Sample();
    const uint64_t size = written->size;
    const bool ends = !written->open;
    lock.unlock();
    if (depth == Depth::Device) drop_cached_pages(path);
    Status verdict = compare(path, sample, ends);
    if (verdict && is_wal(path))
        verdict = depth == Depth::Device ? verify_wal(path, size) : compare(path, before, false);
    if (find(path) != written) return {};
    lock.lock();
    if (verdict && is_wal(path)) written->glanced = sample;
    return verdict;
}

Status LiveFiles::rewrite(const std::string& path) {
    const std::lock_guard names(mutex_);
    const auto found = written_.find(path);
    if (found == written_.end()) return {};
    // Or a directory that somebody has emptied would get a part of its files back.
    if (::access((data_dir_ + "/log").c_str(), F_OK) != 0) return failure_of(data_dir_ + "/log");
    Written& written = *found->second;
    const std::lock_guard lock(written.mutex);
    const std::string directory = std::filesystem::path(path).parent_path();
    const std::string temporary = directory + "/REWRITTEN";
    std::unique_ptr<rocksdb::FSWritableFile> file;
    rocksdb::IOStatus status = files_->NewWritableFile(temporary, {}, &file, nullptr);
    if (status.ok()) status = file->Append(written.known.bytes, {}, nullptr);
    if (status.ok()) status = file->Sync({}, nullptr);
    if (status.ok()) status = files_->RenameFile(temporary, path, {}, nullptr);
    if (!status.ok()) return rocks_error(path.c_str(), status);
    if (written.open) written.heir = std::move(file);
    return sync_directory(directory);
}

Status restore_open_table(const TableFile& table) {
    namespace fs = std::filesystem;
    std::error_code failure;
    const std::string deleted = fs::weakly_canonical(table.path, failure).string() + " (deleted)";
    const auto is_it = [&deleted](const fs::path& link) {
        std::error_code closed;
        return fs::read_symlink(link, closed) == deleted;
    };
    const std::string directory = fs::path(table.path).parent_path();
    for (fs::directory_iterator at("/proc/self/fd", failure), end; !failure && at != end;
         at.increment(failure)) {
        if (!is_it(at->path())) continue;
        // RocksDB may close its descriptor at any time.
        const UniqueFd held(::open(at->path().c_str(), O_RDONLY | O_CLOEXEC));
        const std::string own = fmt::format("/proc/self/fd/{}", held.get());
        if (!is_it(own)) continue;
        const Result<std::string> bytes = whole_file(own);
        if (!bytes) return bytes.error();
        return replace_file(directory, fs::path(table.path).filename(), *bytes);
    }
    return Error{ErrorCode::Corrupt, table.path + " is missing"};
}

}  // namespace quorate::storage
