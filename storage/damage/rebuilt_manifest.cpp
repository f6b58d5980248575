#include "storage/damage/rebuilt_manifest.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include "storage/rocks_open.h"
#include "storage/rocks_state.h"

namespace quorate::storage {
namespace {

// A directory in memory that also shows the tables of the real one.
class TablesOnDisk final : public rocksdb::FileSystemWrapper {
  public:
    TablesOnDisk(const SharedFiles& memory, SharedFiles disk)
        : FileSystemWrapper(memory), disk_(std::move(disk)) {}

    [[nodiscard]] const char* Name() const override { return "TablesOnDisk"; }
    rocksdb::IOStatus GetChildren(const std::string& path, const rocksdb::IOOptions& options,
                                  std::vector<std::string>* names,
                                  rocksdb::IODebugContext* debug) override {
        std::vector<std::string> real;
        rocksdb::IOStatus status = target()->GetChildren(path, options, names, debug);
        if (status.ok()) status = disk_->GetChildren(path, options, &real, debug);
        std::ranges::copy_if(real, std::back_inserter(*names), is_table);
        return status;
    }
    rocksdb::IOStatus GetFileSize(const std::string& path, const rocksdb::IOOptions& options,
                                  uint64_t* size, rocksdb::IODebugContext* debug) override {
        return holder_of(path).GetFileSize(path, options, size, debug);
    }
    rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                          const rocksdb::FileOptions& options,
                                          std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                          rocksdb::IODebugContext* debug) override {
        return holder_of(path).NewRandomAccessFile(path, options, file, debug);
    }

  private:
    static bool is_table(const std::string& path) { return path.ends_with(".sst"); }
    [[nodiscard]] rocksdb::FileSystem& holder_of(const std::string& path) const {
        return is_table(path) ? *disk_ : *target();
    }

    const SharedFiles disk_;
};

}  // namespace

Result<Manifest> rebuild_manifest(const std::string& store, const SharedFiles& files) {
    const std::unique_ptr<rocksdb::Env> memory(rocksdb::NewMemEnv(rocksdb::Env::Default()));
    const auto env = rocksdb::NewCompositeEnv(
        // style-exempt(shared_ptr): RocksDB takes it so.
        std::make_shared<TablesOnDisk>(memory->GetFileSystem(), with_checked_footers(files)));
    rocksdb::Options options;
    options.env = env.get();
    options.force_consistency_checks = false;
    read_tables_as(options, TableUse::Unfiltered);
    Manifest manifest;
    rocksdb::Status status = env->CreateDirIfMissing(store);
    if (status.ok()) status = rocksdb::RepairDB(store, options);
    if (status.ok())
        status = rocksdb::ReadFileToString(env.get(), store + "/CURRENT", &manifest.name);
    if (manifest.name.ends_with('\n')) manifest.name.pop_back();
    if (status.ok())
        status = rocksdb::ReadFileToString(env.get(), store + "/" + manifest.name, &manifest.bytes);
    if (!status.ok()) return rocks_error(store.c_str(), status);
    return manifest;
}

}  // namespace quorate::storage
