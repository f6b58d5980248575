// Decides whether a file of a store is damaged, and what that costs. Every suspicion ends here:
// that of a read, of a compaction, of a start and of the background scan.
//
// Thread: any; the calls read whole files. Errors: Corrupt for damage, Io for anything else.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "proto/base/ids.h"
#include "storage/damage/checksums.h"
#include "storage/rocks_open.h"

namespace quorate::storage {

// For each group, the prefix of the keys that it needs.
using Prefixes = std::map<GroupId, std::string>;

[[nodiscard]] inline bool counts_as_damage(const Error& error, bool read_errors_too) {
    return is_damage(error) || (read_errors_too && is_read_error(error));
}

[[nodiscard]] Result<std::string> whole_file(const std::string& path);
// The next read of the file goes to the device.
void drop_cached_pages(const std::string& path);

[[nodiscard]] bool is_of_log(const TableFile& table);
[[nodiscard]] bool may_hold(const TableFile& table, const std::string& prefix);
// Whether RocksDB's message is about this table.
[[nodiscard]] bool is_named_in(const TableFile& table, std::string_view message);

// Its size and every block, as the device has them and as its store reads them.
[[nodiscard]] Status verify_table(const TableFile& table);
[[nodiscard]] Status try_to_open(const TableFile& table, TableUse use);
// Those whose keys cannot all be read from it. A repair loses no others.
[[nodiscard]] std::set<GroupId> groups_lost_with(const TableFile& table, const Prefixes& prefixes);

}  // namespace quorate::storage
