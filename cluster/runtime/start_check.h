// What Cluster::open() would refuse of a data directory, as far as that shows without opening it.
//
// Thread: any. It changes nothing and takes no lock, so a node may be running. Errors: those of
// Cluster::open().
#pragma once

#include <string>

#include "cluster/runtime/cluster.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::cluster {

// The node that the directory belongs to; 0 if it is of no cluster yet.
[[nodiscard]] Result<NodeId> check_data_directory(const ClusterOptions& options);

// Makes every later start refuse the directory, in which a replica has diverged. Answers why.
[[nodiscard]] std::string mark_diverged(const std::string& data_dir, const std::string& what);
// Its data is gone.
void unmark_diverged(const std::string& data_dir);

// Of an error of a start, for the operator: an unusable directory may hold the last copy.
[[nodiscard]] std::string refusal_text(const Error& error);

}  // namespace quorate::cluster
