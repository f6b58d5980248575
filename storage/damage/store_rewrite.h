// A working copy of one store, without its damaged tables.
//
// Thread: one. Owner: a repair. Errors: Io.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "storage/damage/damaged_store.h"
#include "storage/damage/judge.h"
#include "storage/damage/repair.h"

namespace rocksdb {
class WriteBatch;
}

namespace quorate::storage {

class StoreRewrite {
  public:
    // The request and the options outlive it.
    StoreRewrite(const RepairRequest& request, const rocksdb::Options& options, Prefixes prefixes);

    // Makes the copy in `to`, and opens it. It has no keys of the groups that `found` gets as lost.
    // An empty `from` is a store that is lost whole.
    [[nodiscard]] Result<std::unique_ptr<rocksdb::DB>> run(const std::string& from,
                                                           const std::string& to,
                                                           RepairReport& found);

  private:
    // Leaves `source_` empty if nothing of it can be trusted.
    Status examine(const std::string& from, RepairReport& found);
    Status refill(rocksdb::DB& target, RepairReport& found) const;
    // False: they cannot be read.
    Result<bool> copy_keys(rocksdb::DB& target, const std::string& from,
                           const std::string& to) const;

    const RepairRequest& request_;
    const rocksdb::Options& options_;
    const Prefixes prefixes_;
    Manifest manifest_;
    std::optional<DamagedStore> source_;
    std::vector<TableFile> damaged_;  // also those that it has left out
};

// Without the WAL: it is durable after a flush.
[[nodiscard]] Status write_unlogged(rocksdb::DB& db, rocksdb::WriteBatch& batch);
void delete_group(rocksdb::WriteBatch& batch, GroupId group);

}  // namespace quorate::storage
