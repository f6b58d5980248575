// A file system that refuses to open a table whose footer points outside of it.
//
// No checksum covers the footer, and RocksDB allocates whatever size it names, on threads where
// nobody can catch the exception.
//
// Thread: any. Errors: Corruption, with the path.
#pragma once

#include <memory>

namespace rocksdb {
class FileSystem;
}

namespace quorate::storage {

// style-exempt(shared_ptr): RocksDB takes it so.
using SharedFiles = std::shared_ptr<rocksdb::FileSystem>;

[[nodiscard]] SharedFiles with_checked_footers(const SharedFiles& files);

}  // namespace quorate::storage
