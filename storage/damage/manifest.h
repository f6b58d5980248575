// The manifest of a closed store, which lists its tables, and the record of an orderly stop.
//
// Thread: any; the calls block. Errors: Corrupt, Io; with the path.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "storage/damage/checksums.h"

namespace quorate::storage {

struct Manifest {
    std::string name;
    std::string bytes;
    std::vector<std::string> mended;  // how it differs from the disk, a sentence each
};

// The names in a directory; none if it is missing.
[[nodiscard]] Result<std::vector<std::string>> files_in(const std::string& directory);
// Also true for a directory that cannot be listed.
[[nodiscard]] bool has_store(const std::string& directory);

// The one that CURRENT names, or else the only one. A single flipped bit is corrected.
[[nodiscard]] Result<Manifest> find_manifest(const std::string& store);
// Older versions of their keys then show again.
void remove_tables(Manifest& manifest, std::span<const TableFile> tables);
// Writes the manifest, and then CURRENT.
[[nodiscard]] Status write_manifest(const std::string& store, const Manifest& manifest);

// The file STOPPED in a store holds the name and the checksum of its manifest. Opening the store
// begins another manifest, so the file lapses also under a release that does not know it.
enum class LastStop : uint8_t {
    Unknown,
    Flushed,      // the tables hold everything, and no WAL is needed
    ManifestCut,  // they did, but the manifest has changed since
};
// Requires: the store was flushed and closed.
[[nodiscard]] Status record_stop(const std::string& store);
[[nodiscard]] Result<LastStop> last_stop(const std::string& store);

}  // namespace quorate::storage
