// Makes a manifest for a store that has lost its own, from the tables in its directory.
//
// Only the manifest knew their levels, and which were obsolete. So a read may find an older version
// of a key, which is good enough for a salvage and for nothing else.
//
// Thread: any; it reads every table, and changes nothing on the disk. Errors: Corrupt, Io.
#pragma once

#include <string>

#include "storage/damage/checked_footers.h"
#include "storage/damage/manifest.h"

namespace quorate::storage {

[[nodiscard]] Result<Manifest> rebuild_manifest(const std::string& store, const SharedFiles& files);

}  // namespace quorate::storage
