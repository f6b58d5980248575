#include "storage/damage/store_rewrite.h"

#include <algorithm>

#include <fmt/format.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/file_system.h>

#include "proto/base/mutants.h"
#include "storage/damage/store_copy.h"
#include "storage/keys.h"
#include "storage/rocks_open.h"
#include "storage/rocks_state.h"
#include "storage/wal_tail.h"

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

StoreRewrite::StoreRewrite(const RepairRequest& request, const rocksdb::Options& options,
                           Prefixes prefixes)
    : request_(request), options_(options), prefixes_(std::move(prefixes)) {}

Result<std::unique_ptr<rocksdb::DB>> StoreRewrite::run(const std::string& from,
                                                       const std::string& to, RepairReport& found) {
    Status status = from.empty() ? Status() : examine(from, found);
    if (status && source_) status = copy_store(from, to, request_.read_errors_are_damage);
    remove_tables(manifest_, damaged_);
    if (status && source_) status = write_manifest(to, manifest_);
    if (!status) return status.error();
    rocksdb::Options options = options_;
    options.disable_auto_compactions = true;  // they would free nothing
    Result<std::unique_ptr<rocksdb::DB>> target = open_rocks(options, to);
    if (!target) return target;
    if (!source_) {
        for (const auto& [group, prefix] : prefixes_)
            found.lost.insert(group);
    } else if (const Status filled = refill(**target, found); !filled) {
        return filled.error();
    }
    return target;
}

Status StoreRewrite::examine(const std::string& from, RepairReport& found) {
    const auto note = [&](const Error& error) {
        if (!counts_as_damage(error, request_.read_errors_are_damage)) return Status(error);
        found.damage.push_back(error.message);
        return Status();
    };
    Result<Manifest> manifest = find_manifest(from);
    if (!manifest) return note(manifest.error());
    manifest_ = std::move(*manifest);
    // RocksDB would take damage near the end of its manifest for the end.
    if (const WalTail tail = inspect_wal(manifest_.bytes, {}); tail.end == WalEnd::Damaged) {
        return note({ErrorCode::Corrupt, fmt::format("{}/{} is damaged at byte {}", from,
                                                     manifest_.name, tail.whole_bytes)});
    }
    Result<DamagedStore> opened =
        DamagedStore::open({from, rocksdb::FileSystem::Default(), options_, TableUse::Bare,
                            request_.read_errors_are_damage},
                           manifest_);
    if (!opened) return note(opened.error());
    source_.emplace(std::move(*opened));
    damaged_ = source_->left_out;
    found.damage.insert(found.damage.end(), source_->damage.begin(), source_->damage.end());
    for (const TableFile& table : tables_of(*source_->db)) {
        Status verdict = verify_table(table);
        const std::string name = table.path.substr(from.rfind('/'));
        if (verdict && request_.suspects.contains(request_.storage.data_dir + name))
            verdict = Error{ErrorCode::Corrupt, table.path + " has failed a check before"};
        if (verdict) continue;
        if (Status noted = note(verdict.error()); !noted) return noted;
        damaged_.push_back(table);
    }
    return {};
}

// A table hides older versions in others. In its range, each group gets back the keys that it had,
// and all other keys are deleted.
Status StoreRewrite::refill(rocksdb::DB& target, RepairReport& found) const {
    for (const TableFile& table : source_->left_out) {
        for (const auto& [group, prefix] : prefixes_) {
            if (may_hold(table, prefix)) found.lost.insert(group);
        }
    }
    rocksdb::WriteBatch batch;
    for (const TableFile& table : damaged_) {
        std::string done = table.from;
        for (const auto& [group, prefix] : prefixes_) {
            const std::string from = std::max(prefix, table.from);
            const std::string to = std::min(prefix_end(prefix), table.to);
            if (!may_hold(table, prefix)) continue;
            if (done < from) batch.DeleteRange(done, from).PermitUncheckedError();
            done = to;
            if (found.lost.contains(group)) continue;
            const Result<bool> copied = copy_keys(target, from, to);
            if (!copied) return copied.error();
            if (!*copied && !(kWithMutants && repair_keeps_partial_groups))
                found.lost.insert(group);
        }
        if (done < table.to) batch.DeleteRange(done, table.to).PermitUncheckedError();
    }
    for (const GroupId group : found.lost) {
        // Whole tables go at once, so that only the copy in damaged/ takes their space.
        const std::string from = group_prefix(group);
        const std::string to = group_prefix(group.next());
        const rocksdb::Slice first(from);
        const rocksdb::Slice end(to);
        const rocksdb::Status deleted = rocksdb::DeleteFilesInRange(
            &target, target.DefaultColumnFamily(), &first, &end, /*include_end=*/false);
        if (!deleted.ok()) return rocks_error("deleting tables", deleted);
        delete_group(batch, group);
    }
    return write_unlogged(target, batch);
}

// Only the differences, since the range of one table can be the whole store.
Result<bool> StoreRewrite::copy_keys(rocksdb::DB& target, const std::string& from,
                                     const std::string& to) const {
    constexpr std::size_t kBatchBytes = std::size_t{1} << 20U;
    const rocksdb::Slice end(to);
    rocksdb::ReadOptions options;
    options.iterate_upper_bound = &end;
    const std::unique_ptr<rocksdb::Iterator> at(source_->db->NewIterator(options));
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
    if (!counts_as_damage(error, request_.read_errors_are_damage)) return error;
    return false;
}

}  // namespace quorate::storage
