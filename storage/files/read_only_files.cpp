#include "storage/files/read_only_files.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <rocksdb/file_system.h>

namespace quorate::storage {
namespace {

class ShortenedFile final : public rocksdb::FSSequentialFileOwnerWrapper {
  public:
    ShortenedFile(std::unique_ptr<rocksdb::FSSequentialFile> file, uint64_t bytes)
        : FSSequentialFileOwnerWrapper(std::move(file)), left_(bytes) {}

    rocksdb::IOStatus Read(std::size_t size, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* debug) override {
        rocksdb::IOStatus read =
            target()->Read(std::min<uint64_t>(size, left_), options, result, scratch, debug);
        if (read.ok()) left_ -= result->size();
        return read;
    }

  private:
    uint64_t left_;
};

class ReadOnlyFiles final : public rocksdb::FileSystemWrapper {
    using IOStatus = rocksdb::IOStatus;
    using Path = const std::string&;
    using Io = const rocksdb::IOOptions&;
    using Open = const rocksdb::FileOptions&;
    using Debug = rocksdb::IODebugContext*;
    using Writable = std::unique_ptr<rocksdb::FSWritableFile>*;

  public:
    ReadOnlyFiles(const std::shared_ptr<rocksdb::FileSystem>& files, FileEnd end)
        : FileSystemWrapper(files), end_(std::move(end)) {}

    [[nodiscard]] const char* Name() const override { return "ReadOnlyFiles"; }

    IOStatus NewSequentialFile(Path path, Open options,
                               std::unique_ptr<rocksdb::FSSequentialFile>* file,
                               Debug debug) override {
        IOStatus opened = target()->NewSequentialFile(path, options, file, debug);
        if (opened.ok() && std::filesystem::path(path) == std::filesystem::path(end_.path))
            *file = std::make_unique<ShortenedFile>(std::move(*file), end_.bytes);
        return opened;
    }

    IOStatus NewWritableFile(Path path, Open, Writable, Debug) override { return refuse(path); }
    IOStatus ReopenWritableFile(Path path, Open, Writable, Debug) override { return refuse(path); }
    IOStatus ReuseWritableFile(Path path, Path, Open, Writable, Debug) override {
        return refuse(path);
    }
    IOStatus NewRandomRWFile(Path path, Open, std::unique_ptr<rocksdb::FSRandomRWFile>*,
                             Debug) override {
        return refuse(path);
    }
    IOStatus NewLogger(Path path, Io, std::shared_ptr<rocksdb::Logger>*, Debug) override {
        return refuse(path);
    }
    IOStatus DeleteFile(Path path, Io, Debug) override { return refuse(path); }
    IOStatus Truncate(Path path, std::size_t, Io, Debug) override { return refuse(path); }
    IOStatus CreateDir(Path path, Io, Debug) override { return refuse(path); }
    IOStatus CreateDirIfMissing(Path path, Io options, Debug debug) override {
        return target()->FileExists(path, options, debug);
    }
    IOStatus DeleteDir(Path path, Io, Debug) override { return refuse(path); }
    IOStatus RenameFile(Path path, Path, Io, Debug) override { return refuse(path); }
    IOStatus LinkFile(Path path, Path, Io, Debug) override { return refuse(path); }
    IOStatus LockFile(Path path, Io, rocksdb::FileLock**, Debug) override { return refuse(path); }

  private:
    static IOStatus refuse(Path path) { return IOStatus::IOError(path, "opened for reading only"); }

    const FileEnd end_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> read_only_files(
    const std::shared_ptr<rocksdb::FileSystem>& files, FileEnd end) {
    return std::make_shared<ReadOnlyFiles>(files, std::move(end));
}

}  // namespace quorate::storage
