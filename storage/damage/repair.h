// Takes damaged files out of a closed data directory, so that it opens again.
//
// It restores nothing. A group that cannot be read whole loses its state or its log, in a way that
// the next load notices, and the cluster rebuilds that replica as it does any other. All
// other groups stay as they are. The stores as they were remain in damaged/N, where a salvage finds
// them.
//
//     log/, state/ ─copy─► repair/ ─rewrite─► damaged/N, then *.repaired ─► in place
//
// Thread: one; the calls block. Errors: Locked; Io; Corrupt when a repair is refused. The stores
// are unchanged then.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "storage/rocks_engine.h"

namespace quorate::storage {

// A known bug for the tests, as in cluster/mutants.h: a group keeps the keys that could be read.
inline bool repair_keeps_partial_groups = false;

struct RepairRequest {
    StorageOptions storage;
    std::vector<GroupId> groups;  // all that the cluster has
    bool replicated = false;      // otherwise it is refused if a group would be lost
};

struct RepairReport {
    std::vector<std::string> damage;  // a sentence each; empty: nothing was changed
    std::set<GroupId> lost;
    std::string kept_in;
};

// Whether a start that was refused so calls for one. A file that is merely missing does not: that
// is more likely an incomplete copy, which a person can put right.
[[nodiscard]] bool needs_repair(const std::string& data_dir, const Error& refusal);
[[nodiscard]] Result<RepairReport> repair_stores(const RepairRequest& request);
// Completes or undoes one that was interrupted.
[[nodiscard]] Status finish_repair(const std::string& data_dir);

// Each is a data directory.
[[nodiscard]] std::vector<std::string> damaged_copies(const std::string& data_dir);
[[nodiscard]] Status delete_damaged_copies(const std::string& data_dir);

}  // namespace quorate::storage
