// Opens a data directory: the lock, the format file and the two RocksDB instances.
//
//     <data_dir>/LOCK      held by the process that uses it
//     <data_dir>/FORMAT    version of the layout, cluster id
//     <data_dir>/DURABLE   how far each Raft log is known to be on disk
//     <data_dir>/SECRET    stands in front of each write of log/: see wal_tail.h
//     <data_dir>/RESERVE   preallocated space: see files/reserve_file.h
//     <data_dir>/RESTORING while a backup is read into it
//     <data_dir>/log/      RocksDB: Raft logs of all groups, write-ahead log synced
//     <data_dir>/state/    RocksDB: state machines of all groups, no write-ahead log
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "proto/base/result.h"
#include "storage/damage/checksums.h"
#include "storage/disk_watch.h"
#include "storage/log_store.h"
#include "storage/state_store.h"

namespace rocksdb {
class FileSystem;
}

namespace quorate::storage {

class LiveFiles;
class RocksLogStore;

struct StorageOptions {
    std::string data_dir;
    // The log is not synced with every write: a damaged end of the log is then forgiven wherever
    // the durable mark allows, and `state` waits for the log before it flushes.
    bool log_sync_interval = false;
    // For a restore, which alone may open what an interrupted one has left.
    bool restoring = false;
    // Upper bounds: a small volume gets less, see disk_plan.h.
    std::size_t state_memtable_bytes = std::size_t{64} << 20;
    std::size_t log_memtable_bytes = std::size_t{64} << 20;
    std::size_t block_cache_bytes = std::size_t{32} << 20;  // shared by both instances
    // Instead of the operating system's, for tests of power loss and disk faults.
    std::shared_ptr<rocksdb::FileSystem> file_system;
    // Called once, from a RocksDB thread, when an instance meets an error in the background (failed
    // flush or compaction): the node must stop. A failed read, and a compaction that finds no room
    // or damage, are only counted. Default: fatal.
    std::function<void(const Error&)> on_background_error;
    // Called after each compaction, from RocksDB's threads, also two at once. May be null.
    std::function<void(bool ok, std::chrono::nanoseconds took)> on_compaction{};
    // Closing moves the WAL into a table, so that no later damage to it costs anything. Without
    // this the log is left as a crash leaves it.
    bool flush_log_at_close = false;
};

// What the engine holds now; for metrics.
struct StorageUsage {
    uint64_t write_buffer_bytes = 0;
    uint64_t cache_bytes = 0;
    uint64_t wal_files = 0;
};

// Bytes in table files and memtables.
struct StoreSizes {
    uint64_t log = 0;
    uint64_t state = 0;
    uint64_t state_churn = 0;  // see RocksStateStore::churn_bytes
};

enum class StorageOp : uint8_t { Open, Read, Write, Sync, Flush, Compact };
inline constexpr std::size_t kStorageOps = 6;

// What went wrong since the engine was opened; for metrics. *Thread*: any.
class StorageCounts {
  public:
    void count(StorageOp op, const Status& status) {
        if (status.ok()) return;
        complain(status.error());
        if (status.error().code == ErrorCode::Corrupt) {
            corrupt_records_.fetch_add(1, std::memory_order_relaxed);
            if (op == StorageOp::Compact)
                blocked_compactions_.fetch_add(1, std::memory_order_relaxed);
        } else {
            errors_[static_cast<std::size_t>(op)].fetch_add(1, std::memory_order_relaxed);
        }
    }
    [[nodiscard]] uint64_t errors(StorageOp op) const {
        return errors_[static_cast<std::size_t>(op)].load(std::memory_order_relaxed);
    }
    [[nodiscard]] uint64_t corrupt_records() const {
        return corrupt_records_.load(std::memory_order_relaxed);
    }

    // By damage.
    [[nodiscard]] uint64_t blocked_compactions() const {
        return blocked_compactions_.load(std::memory_order_relaxed);
    }

    // Some of the messages since the last call. They name the files to look at.
    [[nodiscard]] std::set<std::string> take_complaints() const;

  private:
    void complain(const Error& error);

    mutable std::mutex mutex_;  // guards the next one
    mutable std::set<std::string> complaints_;
    std::array<std::atomic<uint64_t>, kStorageOps> errors_{};
    std::atomic<uint64_t> blocked_compactions_{0};
    std::atomic<uint64_t> corrupt_records_{0};
};

// *Thread*: `open`, `set_cluster_id` and the destructor from one thread; the stores say their own.
// *Owner*: the group host.
// *Errors* of `open`, all "data directory unusable" (exit 3), with what to do in the text:
// Locked (another process), Corrupt (damaged or unknown format; of a newer version), Io.
class RocksEngine {
  public:
    [[nodiscard]] static Result<std::unique_ptr<RocksEngine>> open(const StorageOptions& options);
    class Impl;
    explicit RocksEngine(std::unique_ptr<Impl> impl);  // for `open`
    ~RocksEngine();
    RocksEngine(const RocksEngine&) = delete;
    RocksEngine& operator=(const RocksEngine&) = delete;

    [[nodiscard]] LogStore& log();
    [[nodiscard]] StateStore& state();

    // Whether `open` cut an unreadable write off the end of the log. *Thread*: any.
    [[nodiscard]] bool log_torn() const;
    [[nodiscard]] const StorageCounts& counts() const;
    // Reads a directory. *Thread*: any.
    [[nodiscard]] StorageUsage usage() const;
    // Of both stores. *Thread*: any.
    [[nodiscard]] std::vector<TableFile> tables() const;
    // For the scrubber, which has lost files written again. *Thread*: any.
    [[nodiscard]] LiveFiles& live_files();
    [[nodiscard]] RocksLogStore& rocks_log();

    // For the volume as it was when the engine was opened. *Thread*: any, as for the next six.
    [[nodiscard]] const DiskPlan& plan() const;
    // Of the volume, with the reserve and the buffers. Compactions leave room for what it found.
    [[nodiscard]] DiskUse measure_disk();
    [[nodiscard]] StoreSizes sizes() const;
    [[nodiscard]] uint64_t reserve_bytes() const;
    // The directory has been accepted, so it may get a reserve.
    void keep_reserve();
    // Creates the reserve, or takes back what it has given. Does nothing before `keep_reserve`.
    void refill_reserve();
    // Whether a write that finds no space waits for it, or fails. At first it fails. The same holds
    // for a write or a flush that needs a read which fails, but at first that waits briefly.
    void set_wait_for_space(bool wait);
    // Ends only the wait for reads: see is_failed_read.
    void give_up_reads();

    // Both compact in steps that need little free space, and return when removed data has left the
    // disk, or soon after `cancel` turns true. No groups: all. *Thread*: one that may block.
    // *Errors*: Io, also when a step found no room.
    [[nodiscard]] Status compact_log(std::atomic<bool>& cancel);
    [[nodiscard]] Status compact_state(const std::vector<GroupId>& groups,
                                       std::atomic<bool>& cancel);

    // Empty until set once. Setting another id than the stored one is refused (InvalidArgument).
    [[nodiscard]] const std::string& cluster_id() const;
    [[nodiscard]] Status set_cluster_id(const std::string& id);

    // Has the state compacted in the background, a step towards the bottom, so that the space of
    // what was removed from it comes back although little is written. Returns at once.
    // *Errors*: LimitExceeded when a step might not find room for what it writes.
    [[nodiscard]] Status compact_soon();

    // Between these two the directory holds a part of a backup, and no other start opens it; also
    // not after a crash, until the log knows a group: a restore writes all of them at its end.
    // Requires: `restoring`, and no group yet.
    [[nodiscard]] Status begin_restore();
    [[nodiscard]] Status end_restore();

    // Removes the state keys of every (group, generation) that the log does not name: left by an
    // interrupted snapshot, move or removal. They are gone from stable storage when it returns.
    // Call it after the groups were loaded.
    [[nodiscard]] Status remove_unnamed_generations();

  private:
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::storage
