#include "storage/damage/store_rewrite.h"

#include <algorithm>

#include <rocksdb/db.h>

#include "proto/base/mutants.h"
#include "storage/damage/store_copy.h"
#include "storage/keys.h"
#include "storage/rocks_open.h"
#include "storage/rocks_state.h"

namespace quorate::storage {

Status write_unlogged(rocksdb::DB& db, rocksdb::WriteBatch& batch) {
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    const rocksdb::Status status = db.Write(options, &batch);
    batch.Clear();
    return status.ok() ? Status() : rocks_error(db.GetName().c_str(), status);
}

void delete_group(rocksdb::WriteBatch& batch, GroupId group) {
    batch.DeleteRange(group_prefix(group), group_prefix(group.next())).PermitUncheckedError();
}

StoreRewrite::StoreRewrite(const rocksdb::Options& options, Prefixes prefixes)
    : options_(options), prefixes_(std::move(prefixes)) {}

Result<std::unique_ptr<rocksdb::DB>> StoreRewrite::run(const std::string& from,
                                                       const std::string& to, RepairReport& found) {
    Status status = from.empty() ? Status() : examine(from, found);
    if (status && source_ != nullptr) status = copy_store(from, to);
    if (status && !damaged_.empty()) status = remove_tables(to, damaged_);
    if (!status) return status.error();
    rocksdb::Options options = options_;
    options.disable_auto_compactions = true;  // they would free nothing
    Result<std::unique_ptr<rocksdb::DB>> target = open_rocks(options, to);
    if (!target) return target;
    if (source_ == nullptr) {
        for (const auto& [group, prefix] : prefixes_)
            found.lost.insert(group);
    } else if (const Status filled = refill(**target, found); !filled) {
        return filled.error();
    }
    return target;
}

Status StoreRewrite::examine(const std::string& from, RepairReport& found) {
    rocksdb::Options options = options_;
    options.create_if_missing = false;
    options.paranoid_checks = false;  // a damaged table then fails only the reads that need it
    // RocksDB would take damage near the end of its manifest for the end.
    const Status listed = verify_log_file(manifest_of(from), {});
    auto opened = listed ? open_rocks(options, from, RocksAccess::ReadOnly) : listed.error();
    if (!opened) {
        if (!is_damage(opened.error())) return opened.error();
        found.damage.push_back(opened.error().message);
        return {};
    }
    source_ = std::move(*opened);
    for (const TableFile& table : tables_of(*source_)) {
        Status verdict = verify_table(table.path);
        if (verdict) continue;
        if (verdict.error().code != ErrorCode::Corrupt) return verdict;
        found.damage.push_back(verdict.error().message);
        damaged_.push_back(table);
    }
    return {};
}

// A table hides older versions in others. In its range, each group gets back the keys that it had,
// and all other keys are deleted.
Status StoreRewrite::refill(rocksdb::DB& target, RepairReport& found) const {
    rocksdb::WriteBatch batch;
    for (const TableFile& table : damaged_) {
        std::string done = table.from;
        for (const auto& [group, prefix] : prefixes_) {
            const std::string from = std::max(prefix, table.from);
            const std::string to = std::min(prefix_end(prefix), table.to);
            if (from >= to) continue;
            if (done < from) batch.DeleteRange(done, from).PermitUncheckedError();
            done = to;
            const Result<bool> copied = copy_keys(target, from, to);
            if (!copied) return copied.error();
            if (!*copied && !(kWithMutants && repair_keeps_partial_groups))
                found.lost.insert(group);
        }
        if (done < table.to) batch.DeleteRange(done, table.to).PermitUncheckedError();
    }
    for (const GroupId group : found.lost)
        delete_group(batch, group);
    return write_unlogged(target, batch);
}

// Only the differences, since the range of one table can be the whole store.
Result<bool> StoreRewrite::copy_keys(rocksdb::DB& target, const std::string& from,
                                     const std::string& to) const {
    constexpr std::size_t kBatchBytes = std::size_t{1} << 20U;
    const rocksdb::Slice end(to);
    rocksdb::ReadOptions options;
    options.iterate_upper_bound = &end;
    const std::unique_ptr<rocksdb::Iterator> at(source_->NewIterator(options));
    const std::unique_ptr<rocksdb::Iterator> has(target.NewIterator(options));
    rocksdb::WriteBatch batch;
    Status written;
    for (at->Seek(from), has->Seek(from);
         written && at->status().ok() && (at->Valid() || has->Valid());) {
        if (has->Valid() && (!at->Valid() || has->key().compare(at->key()) < 0)) {
            batch.Delete(has->key()).PermitUncheckedError();
            has->Next();
        } else {
            const bool in_both = has->Valid() && has->key() == at->key();
            if (!in_both || has->value() != at->value())
                batch.Put(at->key(), at->value()).PermitUncheckedError();
            if (in_both) has->Next();
            at->Next();
        }
        if (batch.GetDataSize() >= kBatchBytes) written = write_unlogged(target, batch);
    }
    if (written) written = write_unlogged(target, batch);
    if (!written) return written.error();
    const rocksdb::Status read = at->status().ok() ? has->status() : at->status();
    if (read.ok()) return true;
    Error error = rocks_error("reading a damaged store", read);
    if (read.IsIOError() && !is_damage(error)) return error;
    return false;
}

}  // namespace quorate::storage
