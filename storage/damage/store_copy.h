// Copies of a closed store that share its tables and WAL files, which are never written again.
//
// Thread: any; the calls block. Errors: Io, with the path.
#pragma once

#include <string>

#include "proto/base/result.h"

namespace quorate::storage {

// Of the files in `from`, into the new directory `to`, on stable storage. A file that the file
// system calls damaged is left out, and so is one that fails to read if that counts as damage.
[[nodiscard]] Status copy_store(const std::string& from, const std::string& to,
                                bool read_errors_are_damage);

}  // namespace quorate::storage
