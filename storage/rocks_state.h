// The StateStore on RocksDB: one column family, no write-ahead log.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "storage/memtable/gathered_changes.h"
#include "storage/state_store.h"

namespace rocksdb {
class DB;
class Status;
}  // namespace rocksdb

namespace quorate::storage {

class StorageCounts;
enum class StorageOp : uint8_t;

// What RocksDB said, as one of our errors. Requires: not ok.
[[nodiscard]] Error rocks_error(const char* what, const rocksdb::Status& status);

// *Thread*, *Errors*: as StateStore. *Owner*: RocksEngine; the counts outlive it.
class RocksStateStore final : public StateStore {
  public:
    RocksStateStore(std::unique_ptr<rocksdb::DB> db, StorageCounts& counts);
    ~RocksStateStore() override;

    [[nodiscard]] Status write(const StateBatch& batch) override;
    [[nodiscard]] Status drop(const std::string& prefix) override;
    [[nodiscard]] Result<bool> get(std::string_view key, std::string& value) const override;
    [[nodiscard]] std::unique_ptr<StateCursor> cursor(std::string_view from,
                                                      std::string_view to) const override;
    [[nodiscard]] Status flush() override;
    [[nodiscard]] uint64_t approximate_bytes() const override;
    // See RocksEngine::compact_soon.
    [[nodiscard]] Status compact_soon();

  private:
    [[nodiscard]] Error counted(StorageOp op, Error error) const;
    [[nodiscard]] Status write_through(std::span<const StateChange> changes);
    [[nodiscard]] Status reclaim();

    std::unique_ptr<rocksdb::DB> db_;
    StorageCounts& counts_;
    mutable GatheredChanges gathered_;
    std::mutex reclaim_mutex_;  // one flush at a time gives space back, and others wait for that
    std::mutex dropped_mutex_;
    std::vector<std::string> dropped_;  // prefixes, since the last flush
};

}  // namespace quorate::storage
