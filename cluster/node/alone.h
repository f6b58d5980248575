// The start of a process that runs alone: a cluster of one node, which leads every group.
//
// Thread: the program's main thread, which it blocks. Errors: Unavailable when no answer came in
// time, or `meta` refused. Spec: R-0 (incarnations).
#pragma once

#include <chrono>
#include <string>

#include "cluster/group/group_host.h"
#include "cluster/node/meta_asker.h"
#include "cluster/node/meta_runner.h"
#include "cluster/node/names.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::cluster {

// Opens the stores, and names an empty data directory. Corrupt when it has another layout, or is
// that of a node among others.
[[nodiscard]] Status name_alone(GroupHost& host, const std::string& data_dir, const DiskName& name);
// Corrupt when the stored name `id` has another layout.
[[nodiscard]] Status check_layout(const std::string& id, const ShardLayout& layout);
// Forms the cluster when the disk is empty, then starts a new incarnation of its node and records
// it as `node_name`. Requires: the host has started.
[[nodiscard]] Result<Incarnation> start_alone(GroupHost& host, MetaRunner& meta, MetaAsker& asker,
                                              const DiskName& name, const std::string& node_name,
                                              uint32_t feature_level,
                                              std::chrono::milliseconds limit);

}  // namespace quorate::cluster
