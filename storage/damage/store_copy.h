// Copies of a closed store that share its tables and WAL files, which are never written again.
//
// Thread: any; the calls block. Errors: Io, with the path.
#pragma once

#include <span>
#include <string>

#include "storage/damage/judge.h"

namespace quorate::storage {

// Of the files in `from`, into the new directory `to`, on stable storage. What the disk cannot read
// is left out.
[[nodiscard]] Status copy_store(const std::string& from, const std::string& to);
// Takes the tables out of the store's manifest. Older versions of their keys then show again.
[[nodiscard]] Status remove_tables(const std::string& store, std::span<const TableFile> tables);

}  // namespace quorate::storage
