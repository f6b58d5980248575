// Copies of a closed store that share its tables and WAL files, which are never written again.
//
// Thread: any; the calls block. Errors: Io, with the path.
#pragma once

#include <string>

#include "proto/base/result.h"

namespace quorate::storage {

// Copies the files in `from` durably into the new directory `to`. It leaves out a file whose read
// fails in a way that counts as damage, except a manifest, which it links.
[[nodiscard]] Status copy_store(const std::string& from, const std::string& to,
                                bool read_errors_are_damage);

}  // namespace quorate::storage
