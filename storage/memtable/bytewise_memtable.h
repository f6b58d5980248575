// RocksDB's skip list with a cheaper comparison of keys, in the same order.
//
// Debian builds RocksDB with its assertions, which compare some forty keys for each insertion. Its
// own comparison costs two virtual calls and a thread-local counter each time.
//
// Thread: any. Errors: none.
#pragma once

namespace rocksdb {
struct Options;
}  // namespace rocksdb

namespace quorate::storage {

// Requires: the database has the default comparator.
void use_bytewise_memtable(rocksdb::Options& options);

}  // namespace quorate::storage
