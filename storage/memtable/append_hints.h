// Lets the log's memtable remember where each group's last entry and hard state went.
//
// RocksDB 7.8 keeps range deletions in a second list, and loses keys when one of them shares a hint
// with the first (its issue 5118). So only keys of the log have hints, and no range begins at one.
//
// Thread: any. Errors: none.
#pragma once

#include <string>

namespace rocksdb {
struct Options;
class WriteBatch;
}  // namespace rocksdb

namespace quorate::storage {

// Requires: ranges of that database are removed by remove_log_range() alone.
void use_append_hints(rocksdb::Options& options);

// All keys in [from, to).
void remove_log_range(rocksdb::WriteBatch& out, const std::string& from, const std::string& to);

}  // namespace quorate::storage
