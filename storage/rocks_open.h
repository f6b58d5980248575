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

enum class RocksAccess : uint8_t { ReadWrite, ReadOnly };

[[nodiscard]] Result<std::unique_ptr<rocksdb::DB>> open_rocks(
    const rocksdb::Options& options, const std::string& path,
    RocksAccess access = RocksAccess::ReadWrite);

}  // namespace quorate::storage
