// Allocates the blocks of a file before it writes them, from the reserve if the volume is full.
//
// A write that fails half way must end the process, because nobody knows what the file holds. An
// allocation that fails has changed nothing, so it can be repeated after the reserve has given
// space back. When the reserve is empty too, a write that the stores cannot do without waits for
// space, as on a stalled disk.
//
// Thread: any. Owner: the engine. Errors: NoSpace, to RocksDB. Where the file system cannot
// preallocate, writes go straight to it.
#pragma once

#include <atomic>
#include <memory>

#include "storage/disk_plan.h"
#include "storage/files/reserve_file.h"

namespace rocksdb {
class FileSystem;
}

namespace quorate::storage {

// The operating system's files. Their free space includes the reserve. A write waits only while
// `may_wait` is true. That and the reserve outlive the result.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> allocating_files(
    ReserveFile& reserve, const DiskPlan& plan, const std::atomic<bool>& may_wait);

}  // namespace quorate::storage
