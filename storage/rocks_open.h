// The options of both stores, and how to open one with any version of RocksDB.
// Thread: any. Errors: those of rocks_error, with the path.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "proto/base/result.h"
#include "storage/disk_plan.h"

namespace rocksdb {
class Cache;
class DB;
class Env;
struct Options;
}  // namespace rocksdb

namespace quorate::storage {

// style-exempt(shared_ptr): RocksDB takes it so. Null: a small one of the store's own.
using BlockCache = std::shared_ptr<rocksdb::Cache>;

[[nodiscard]] rocksdb::Options log_options(rocksdb::Env* env, const BlockCache& cache,
                                           const DiskPlan& plan);
[[nodiscard]] rocksdb::Options state_options(rocksdb::Env* env, const BlockCache& cache,
                                             const DiskPlan& plan);

inline constexpr uint32_t kTableFormat = 5;

enum class TableUse : uint8_t {
    Log,
    State,
    Unfiltered,  // of either store: a damaged filter is never read
    Bare,        // also without a cache, so a part of the index is read only when it is needed
};
// For options of a reader other than the stores.
void read_tables_as(rocksdb::Options& options, TableUse use);

enum class RocksAccess : uint8_t { ReadWrite, ReadOnly };

[[nodiscard]] Result<std::unique_ptr<rocksdb::DB>> open_rocks(
    const rocksdb::Options& options, const std::string& path,
    RocksAccess access = RocksAccess::ReadWrite);

// RocksDB 7.8 crashes in an iterator if it cannot open a table of level 0 that follows one with
// range deletions: Version::AddIteratorsForLevel hands on those deletions a second time, and they
// are freed twice. This opens all of that level without them, and they then stay open.
// `open_rocks` does it unless `paranoid_checks` is off.
[[nodiscard]] Status open_level_zero(rocksdb::DB& db);

}  // namespace quorate::storage
