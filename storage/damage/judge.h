// Decides whether a file of a store is damaged. Every suspicion ends here: that of a read, of a
// compaction, of a start and of the background scan.
//
// Thread: any; the calls read whole files. Errors: Corrupt for damage, Io for anything else.
#pragma once

#include <string>

#include "storage/damage/checksums.h"

namespace quorate::storage {

[[nodiscard]] Status verify_table(const std::string& path);
// A WAL, with the secret of its directory, or a MANIFEST. It may be growing.
[[nodiscard]] Status verify_log_file(const std::string& path, const std::string& secret);
// Empty if the store names none.
[[nodiscard]] std::string manifest_of(const std::string& store);

}  // namespace quorate::storage
