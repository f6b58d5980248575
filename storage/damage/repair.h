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

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "storage/rocks_engine.h"

namespace quorate::storage {

// A known bug for the tests, as in cluster/mutants.h: a group keeps the keys that could be read.
inline bool repair_keeps_partial_groups = false;

struct RepairReport {
    std::vector<std::string> damage;  // a sentence each; empty: nothing was changed
    std::set<GroupId> lost;           // their state or their log
    std::set<GroupId> lost_logs;      // those of them that need a new replica ID
    std::string kept_in;
};

struct RepairRequest {
    StorageOptions storage;
    std::vector<GroupId> groups;  // all that the cluster has
    bool replicated = false;      // otherwise it is refused if a group would be lost
    // Otherwise a failed read ends the repair with its error.
    bool read_errors_are_damage = false;
    // Asked when damage was found, before a store is changed. Its error ends the repair. Null: yes.
    std::function<Status(const RepairReport&)> may_install{};
    // ScrubState::damaged, if known. These tables are written again even if they seem sound now.
    std::set<std::string> suspects{};
};

// Whether a start that was refused so calls for one: for wrong bytes, or a file that a store lacks.
// Not for a failed read. Nor without log/, FORMAT or the node file: that is more likely an
// incomplete copy, which a person can put right.
[[nodiscard]] bool needs_repair(const std::string& data_dir, const Error& refusal);
[[nodiscard]] Result<RepairReport> repair_stores(const RepairRequest& request);
// Completes or undoes one that was interrupted.
[[nodiscard]] Status finish_repair(const std::string& data_dir);

// Each is a data directory.
[[nodiscard]] std::vector<std::string> damaged_copies(const std::string& data_dir);
[[nodiscard]] Status delete_damaged_copies(const std::string& data_dir);
// The bytes that their deletion would free. They share most files with the stores, so this is also
// about the size of what the repair has removed.
[[nodiscard]] uint64_t damaged_copies_bytes(const std::string& data_dir);
// Deletes them ahead of the rebuild. damaged/ stays, empty, so that the repair is not yet over.
[[nodiscard]] Status give_up_damaged_copies(const std::string& data_dir);
// Whether a repair has left something for delete_damaged_copies().
[[nodiscard]] bool repair_is_open(const std::string& data_dir);

}  // namespace quorate::storage
