// What `meta` holds when a cluster begins with the backup of another: its users and its number of
// shards, and one node that has the only copy of every group.
//
// That node is number 1, and its starts are numbered from far above all that were: shards remember
// which are down. Nodes that join get numbers that no node had.
//
// Pure. Thread: any. Errors: none. Spec.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace quorate::storage {
class StateBatch;
}

namespace quorate::cluster {

class MetaState;

// Changes the records of the connectors of the cluster `old_cluster`, by name, to those that a
// restored cluster stores. It may add some, and removes none.
using RestoreConnectors =
    std::function<void(std::map<std::string, std::string, std::less<>>&, uint64_t old_cluster)>;

// In the place of all records of `before`, which are in the store of the batch. `name`: of the
// node.
void write_anew(const MetaState& before, uint64_t cluster_id, std::string_view name,
                storage::StateBatch& batch, const RestoreConnectors& restore_connectors = {});

// Whether the cluster has never had a second node, and did not begin with a restore or an import.
[[nodiscard]] bool has_only_run_alone(const MetaState& meta);

}  // namespace quorate::cluster
