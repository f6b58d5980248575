// Holds the changes of the state, by group, in front of the database.
//
// Nearly every entry writes the same few keys of its group, most messages are removed soon after
// they were queued, and nothing of the state is durable before a flush anyway. So only the net
// effect is written back, in order of keys. A group's changes are always written back together,
// which keeps the database at the end of some batch for each group.
//
// Thread: any; threads that work on different groups seldom wait for each other.
// Owner: RocksStateStore. Errors: the writer's; what it refused stays. Bounded: `bytes_max`, plus
// the batches that are being added.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <functional>
#include <mutex>
#include <span>
#include <string>
#include <string_view>

#include "storage/memtable/pending_changes.h"
#include "storage/state_store.h"

namespace quorate::storage {

class WriteBackBuffer {
  public:
    // Makes all of them, in order, or none. Thread: any, several at once.
    using Writer = std::function<Status(std::span<const StateChange>)>;

    WriteBackBuffer(std::size_t bytes_max, Writer writer);

    // Requires: the changes of a group follow each other, if they are to be atomic.
    [[nodiscard]] Status add(const StateBatch& batch);
    [[nodiscard]] Lookup find(std::string_view key, std::string& value);
    // Before a scan: the writer gets all that was added of keys in [from, to); an empty `to` means:
    // to the end.
    [[nodiscard]] Status write_back(std::string_view from, std::string_view to);
    [[nodiscard]] Status write_back_all() { return write_back({}, {}); }

    [[nodiscard]] std::size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

  private:
    static constexpr std::size_t kPartitions = 128;  // further groups share them

    struct Partition {
        std::mutex mutex;
        PendingChanges changes;             // guarded by mutex
        std::atomic<std::size_t> bytes{0};  // of `changes`, to be read without the mutex
    };

    [[nodiscard]] static std::size_t index_of(std::string_view key);
    [[nodiscard]] Status add(std::size_t index, std::span<const StateChange> changes);
    [[nodiscard]] Status keep_to_budget();
    // Both require: the partition's mutex is held.
    [[nodiscard]] Status write_back(Partition& partition);
    void count_bytes(Partition& partition);

    const std::size_t bytes_max_;
    const std::size_t partition_bytes_max_;
    const Writer writer_;
    std::atomic<std::size_t> bytes_{0};
    std::array<Partition, kPartitions> partitions_;
};

}  // namespace quorate::storage
