// A file system through which RocksDB can change nothing, whatever its read-only mode attempts.
//
// Thread: any. Errors: every change is refused.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

namespace rocksdb {
class FileSystem;
}

namespace quorate::storage {

// A file that sequential reads see only up to `bytes`, as if it had been shortened.
struct FileEnd {
    std::string path;  // empty: none
    uint64_t bytes = 0;
};

[[nodiscard]] std::shared_ptr<rocksdb::FileSystem> read_only_files(
    const std::shared_ptr<rocksdb::FileSystem>& files, FileEnd end);

}  // namespace quorate::storage
