// Gives the space of removed keys back.
//
// *Thread*: any; it blocks. *Errors*: the first step that failed; the others are still made.
#pragma once

#include <atomic>
#include <string>

#include "proto/base/result.h"

namespace rocksdb {
class DB;
}

namespace quorate::storage {

// Moves the files with keys in [from, to] down, one at a time, so that the last level is rewritten
// only where one of them overlaps it. Empty bounds: none. It does not flush.
[[nodiscard]] Status compact_range(rocksdb::DB& db, const std::string& from, const std::string& to,
                                   std::atomic<bool>& cancel);

}  // namespace quorate::storage
