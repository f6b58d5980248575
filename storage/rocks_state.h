// The StateStore on RocksDB: one column family, no write-ahead log.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "storage/memtable/write_back_buffer.h"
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
    // A memtable with so many range deletions is flushed: each new one makes a read sort them all.
    static constexpr uint64_t kRangeDeletionsMax = 1024;

    RocksStateStore(std::unique_ptr<rocksdb::DB> db, StorageCounts& counts,
                    std::size_t buffer_bytes_max);
    ~RocksStateStore() override;

    [[nodiscard]] Status write(const StateBatch& batch) override;
    [[nodiscard]] Status drop(const std::string& prefix) override;
    [[nodiscard]] Result<bool> get(std::string_view key, std::string& value) const override;
    [[nodiscard]] std::unique_ptr<StateCursor> cursor(std::string_view from,
                                                      std::string_view to) const override;
    [[nodiscard]] std::unique_ptr<StateCursor> bulk_cursor(std::string_view from,
                                                           std::string_view to) const override;
    [[nodiscard]] bool congested() const override;
    [[nodiscard]] Status flush() override;
    [[nodiscard]] uint64_t approximate_bytes() const override;
    // The records that pass their own checksum, also in blocks that fail RocksDB's. RocksDB trusts
    // such a block, so this may crash or hang.
    void scan_unverified(std::string_view from, std::string_view to,
                         const ScanCallback& callback) const;
    // See RocksEngine::compact_soon.
    [[nodiscard]] Status compact_soon();
    // Written or dropped since it was opened: no more than that has become garbage unnoticed.
    [[nodiscard]] uint64_t churn_bytes() const { return churn_.load(std::memory_order_relaxed); }
    [[nodiscard]] std::size_t buffer_bytes() const { return buffer_.bytes(); }

  private:
    [[nodiscard]] Error counted(StorageOp op, Error error) const;
    [[nodiscard]] Status write_through(std::span<const StateChange> changes);
    [[nodiscard]] Status limit_range_deletions(uint64_t added);
    [[nodiscard]] Status reclaim();

    std::unique_ptr<rocksdb::DB> db_;
    StorageCounts& counts_;
    mutable WriteBackBuffer buffer_;
    std::atomic<uint64_t> range_deletions_{0};  // since the last flush that was asked for
    std::atomic<uint64_t> churn_{0};
    std::mutex reclaim_mutex_;  // one flush at a time gives space back, and others wait for that
    std::mutex dropped_mutex_;
    std::vector<std::string> dropped_;  // prefixes, since the last flush
};

}  // namespace quorate::storage
