// Finds the reasons for which Cluster::open() would refuse a data directory, as far as they show
// without opening its stores.
//
// Thread: any. check_data_directory() changes nothing and takes no lock, so a node may be running.
// Errors: those of Cluster::open().
#pragma once

#include <string>

#include "cluster/runtime/cluster.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::cluster {

// Returns the ID of the node that the directory belongs to, or 0 if it is in no cluster yet.
[[nodiscard]] Result<NodeId> check_data_directory(const ClusterOptions& options);
// Returns what restore_backup() would refuse before its first write, and changes nothing.
[[nodiscard]] Status check_restore(const ClusterOptions& options, const std::string& file);

// Makes every later start refuse the directory, because a replica in it has diverged. Returns
// the explanation for the operator.
[[nodiscard]] std::string mark_diverged(const std::string& data_dir, const std::string& what);
// Removes that mark. Call it when the directory holds no data any more.
void unmark_diverged(const std::string& data_dir);

// Returns the operator's text for a failed start. For Corrupt and Io it points to the recovery
// guide, because an unusable directory may hold the last copy of the data.
[[nodiscard]] std::string refusal_text(const Error& error);

}  // namespace quorate::cluster
