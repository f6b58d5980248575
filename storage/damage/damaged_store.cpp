#include "storage/damage/damaged_store.h"

#include <algorithm>
#include <utility>

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>

#include "storage/damage/judge.h"

namespace quorate::storage {
namespace {

class GivenFile final : public rocksdb::FSSequentialFile {
  public:
    explicit GivenFile(std::string bytes) : bytes_(std::move(bytes)) {}

    rocksdb::IOStatus Read(std::size_t size, const rocksdb::IOOptions& /*options*/,
                           rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* /*debug*/) override {
        *result = {scratch, bytes_.copy(scratch, size, at_)};
        return Skip(result->size());
    }
    rocksdb::IOStatus Skip(uint64_t size) override {
        at_ += std::min<uint64_t>(size, bytes_.size() - at_);
        return rocksdb::IOStatus::OK();
    }

  private:
    const std::string bytes_;
    std::size_t at_ = 0;
};

class GivenManifest final : public rocksdb::FileSystemWrapper {
  public:
    GivenManifest(const SharedFiles& files, Manifest manifest)
        : FileSystemWrapper(files), manifest_(std::move(manifest)) {}

    [[nodiscard]] const char* Name() const override { return "GivenManifest"; }
    rocksdb::IOStatus NewSequentialFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                        rocksdb::IODebugContext* debug) override {
        const bool current = path.ends_with("/CURRENT");
        if (!current && !path.ends_with("/" + manifest_.name))
            return target()->NewSequentialFile(path, options, file, debug);
        *file = std::make_unique<GivenFile>(current ? manifest_.name + "\n" : manifest_.bytes);
        return rocksdb::IOStatus::OK();
    }

  private:
    const Manifest manifest_;
};

Status reopen(DamagedStore& store, const DamagedStore::Request& request, Manifest manifest,
              bool checks) {
    store.db.reset();
    remove_tables(manifest, store.left_out);
    store.env = rocksdb::NewCompositeEnv(
        // style-exempt(shared_ptr): RocksDB takes it so.
        with_checked_footers(std::make_shared<GivenManifest>(request.files, std::move(manifest))));
    rocksdb::Options options = request.options;
    options.env = store.env.get();
    options.create_if_missing = false;
    options.paranoid_checks = checks;
    read_tables_as(options, request.tables);
    auto db = open_rocks(options, request.path, RocksAccess::ReadOnly);
    if (!db) return db.error();
    store.db = std::move(*db);
    return {};
}

}  // namespace

Result<DamagedStore> DamagedStore::open(const Request& request, const Manifest& manifest) {
    DamagedStore store;
    const auto leave_out = [&](const TableFile& table, const Error& error) {
        if (!counts_as_damage(error, request.read_errors_are_damage)) return false;
        store.left_out.push_back(table);
        store.damage.push_back(error.message);
        return true;
    };
    // Only without its checks does RocksDB open a store with such tables, to list them.
    if (const Status listed = reopen(store, request, manifest, false); !listed)
        return listed.error();
    std::vector<TableFile> sound;
    for (TableFile& table : tables_of(*store.db)) {
        const Status opens = try_to_open(table, request.tables);
        if (!opens && !leave_out(table, opens.error())) return opens.error();
        if (opens) sound.push_back(std::move(table));
    }
    // RocksDB has the last word: it also knows a table that is whole, but another one.
    for (;;) {
        Status opened = reopen(store, request, manifest, request.options.paranoid_checks);
        if (opened) opened = open_level_zero(*store.db);
        if (opened) return store;
        const auto named = std::ranges::find_if(sound, [&opened](const TableFile& table) {
            return is_named_in(table, opened.error().message);
        });
        if (named == sound.end() || !leave_out(*named, opened.error())) return opened.error();
        sound.erase(named);
    }
}

}  // namespace quorate::storage
