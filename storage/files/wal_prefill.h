// Writes zeros ahead of the end of a write-ahead log, so that most syncs overwrite.
//
// A sync of a file that has grown must also store its size: another request to the disk, or a
// commit of the file system's journal. Space from fallocate() does not help, since its first write
// changes the extent. The zeros are written once more than the log itself, so they are written only
// while a sync carries at most a page on average. On ext4 without a journal, a sync also stores
// the modification time, so only syncs within one tick of the kernel's clock are spared the inode.
//
// The log's own bytes take the same way as without zeros, through the page cache, so a partly
// filled block is rewritten just as an append rewrites it. RocksDB skips zeros at the end of any
// log file, and wal_tail.h removes them from the newest.
//
// Thread: any. Errors: none of its own. Where zeros cannot be written, as on a full disk, the file
// grows with each write.
#pragma once

#include <memory>

namespace rocksdb {
class FileSystem;
}

namespace quorate::storage {

// `files`, with zeros ahead in each new file that is named *.log.
[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> with_wal_prefill(
    const std::shared_ptr<rocksdb::FileSystem>& files);

}  // namespace quorate::storage
