#include "storage/rocks_open.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

#include "storage/memtable/append_hints.h"
#include "storage/memtable/bytewise_memtable.h"
#include "storage/rocks_state.h"

namespace quorate::storage {
namespace {

rocksdb::BlockBasedTableOptions log_tables(const BlockCache& cache) {
    rocksdb::BlockBasedTableOptions table;
    table.block_cache = cache;
    table.cache_index_and_filter_blocks = true;
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
    table.format_version = kTableFormat;
    return table;
}

// The index and the filter of one file can take megabytes, and a large state has hundreds of files.
// In partitions, a read that misses the cache loads a few kilobytes of them.
rocksdb::BlockBasedTableOptions state_tables(const BlockCache& cache) {
    rocksdb::BlockBasedTableOptions table = log_tables(cache);
    table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
    table.partition_filters = true;
    table.pin_top_level_index_and_filter = false;
    return table;
}

rocksdb::Options base_options(rocksdb::Env* env, const rocksdb::BlockBasedTableOptions& table,
                              std::size_t memtable_bytes, const DiskPlan& plan) {
    rocksdb::Options options;
    // On a large volume these are RocksDB's defaults. On a small one they keep a compaction, which
    // needs room for its output, to a small part of it.
    options.target_file_size_base = plan.table_file;
    options.max_bytes_for_level_base = std::min(plan.flush_log_max / 2, 4 * plan.unit);
    options.max_compaction_bytes = std::min(25 * plan.table_file, plan.flush_log_max);
    // LiveFiles has it in memory.
    options.max_manifest_file_size = std::min<uint64_t>(plan.unit / 2, 4U << 20U);
    options.write_buffer_size = memtable_bytes;
    // Small blocks, so that an idle node stays small.
    options.arena_block_size = std::min(memtable_bytes / 8, std::size_t{256} << 10);
    use_bytewise_memtable(options);
    options.env = env;
    options.create_if_missing = true;
    options.paranoid_checks = true;
    options.max_background_jobs = 2;
    // A table goes to the disk in small steps, or a sync of the log would wait behind all of it.
    options.bytes_per_sync = 1U << 20U;
    options.strict_bytes_per_sync = true;
    options.max_open_files = 512;
    // Few parts, or a handful of other tables would push one of level 0 out: see open_level_zero.
    options.table_cache_numshardbits = 1;
    options.max_write_buffer_number = 3;
    options.keep_log_file_num = 2;
    options.max_log_file_size = plan.margin / 16;
    options.info_log_level = rocksdb::WARN_LEVEL;
    options.stats_dump_period_sec = 0;
    options.stats_persist_period_sec = 0;
    options.skip_stats_update_on_db_open = true;
    // After a failed write nobody knows what the disk holds: no second try.
    options.max_bgerror_resume_count = 0;
    options.level_compaction_dynamic_level_bytes = true;
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    return options;
}

// Level 0 is compacted whole, so on a small volume writes must wait before it outgrows the room.
void limit_level_zero(rocksdb::Options& options, const DiskPlan& plan) {
    const uint64_t files = plan.held_log_max / std::max<uint64_t>(options.write_buffer_size, 1);
    if (files >= static_cast<uint64_t>(options.level0_stop_writes_trigger)) return;
    options.level0_stop_writes_trigger = std::max(static_cast<int>(files), 8);
    options.level0_slowdown_writes_trigger =
        std::min(options.level0_slowdown_writes_trigger, options.level0_stop_writes_trigger - 1);
}

rocksdb::CompressionType deep_compression() {
    for (const rocksdb::CompressionType type : rocksdb::GetSupportedCompressions()) {
        if (type == rocksdb::kLZ4Compression) return type;
    }
    return rocksdb::kNoCompression;
}

}  // namespace

rocksdb::Options log_options(rocksdb::Env* env, const BlockCache& cache, const DiskPlan& plan) {
    rocksdb::Options options = base_options(env, log_tables(cache), plan.log_buffer, plan);
    options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
    options.track_and_verify_wals_in_manifest = true;
    options.recycle_log_file_num = 0;
    use_append_hints(options);
    options.avoid_flush_during_shutdown = true;
    options.compression = rocksdb::kNoCompression;
    return options;
}

rocksdb::Options state_options(rocksdb::Env* env, const BlockCache& cache, const DiskPlan& plan) {
    // Three memtables and the write-back buffer share the memory of three write buffers.
    rocksdb::Options options =
        base_options(env, state_tables(cache), plan.state_buffer / 4 * 3, plan);
    limit_level_zero(options, plan);
    options.compression_per_level = {rocksdb::kNoCompression, rocksdb::kNoCompression,
                                     deep_compression()};
    return options;
}

void read_tables_as(rocksdb::Options& options, TableUse use) {
    rocksdb::BlockBasedTableOptions table;
    if (use == TableUse::Log) table = log_tables(nullptr);
    if (use == TableUse::State) table = state_tables(nullptr);
    table.no_block_cache = use == TableUse::Bare;
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    options.table_cache_numshardbits = 1;
}

Status open_level_zero(rocksdb::DB& db) {
    rocksdb::ReadOptions options;
    options.ignore_range_deletions = true;
    const std::unique_ptr<rocksdb::Iterator> at(db.NewIterator(options));
    at->Seek(std::string(16, '\xff'));  // behind all keys, so that it reads no data
    return at->status().ok() ? Status() : rocks_error(db.GetName().c_str(), at->status());
}

Result<std::unique_ptr<rocksdb::DB>> open_rocks(const rocksdb::Options& options,
                                                const std::string& path, RocksAccess access) {
    using rocksdb::DB;
    std::conditional_t<ROCKSDB_MAJOR >= 11, std::unique_ptr<DB>, DB*> db{};
    const bool writes = access == RocksAccess::ReadWrite;
    const rocksdb::Status status =
        // style-exempt(removed-api): `db` has the type that this version takes.
        writes ? DB::Open(options, path, &db) : DB::OpenForReadOnly(options, path, &db);
    if (!status.ok()) return rocks_error(path.c_str(), status);
    std::unique_ptr<DB> owned(std::exchange(db, nullptr));
    // RocksDB itself opens no more than 16 tables at first.
    const Status opened = options.paranoid_checks ? open_level_zero(*owned) : Status();
    if (!opened) return opened.error();
    return owned;
}

}  // namespace quorate::storage
