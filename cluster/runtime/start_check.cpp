#include "cluster/runtime/start_check.h"

#include <filesystem>

#include "cluster/node/alone.h"
#include "cluster/node/node_file.h"
#include "storage/data_directory.h"

namespace quorate::cluster {
namespace {

Status check_standalone_directory(const ClusterOptions& options, const std::string& id) {
    const std::string& directory = options.host.storage.data_dir;
    if (Status alone = check_runs_alone(directory); !alone.ok()) return alone;
    if (id.empty()) return {};
    std::error_code failure;
    if (!std::filesystem::exists(directory + "/log", failure) &&
        std::filesystem::exists(directory + "/state", failure)) {
        return Error{ErrorCode::Corrupt,
                     directory +
                         " is damaged: its log directory is missing; restore it from a "
                         "backup, or start with an empty directory"};
    }
    return check_layout(id, options.layout);
}

}  // namespace

Result<NodeId> check_data_directory(const ClusterOptions& options) {
    const std::string& directory = options.host.storage.data_dir;
    const Result<std::optional<std::string>> id = storage::read_cluster_id(directory);
    if (!id.ok()) return id.error();
    const std::string stored = id->value_or("");
    if (!options.node.clustered) {
        if (Status fits = check_standalone_directory(options, stored); !fits.ok())
            return fits.error();
        return NodeId();
    }
    const Result<std::optional<NodeRecord>> read = NodeFile(directory).read();
    if (!read.ok()) return read.error();
    const std::optional<NodeRecord>& record = *read;
    if (!record) return stored.empty() ? NodeId() : NodeId(1);  // a standalone node becomes node 1
    if (options.node.abandoned != 0 && record->bootstrap.cluster_id == options.node.abandoned) {
        return Error{ErrorCode::Corrupt,
                     directory +
                         " belongs to the cluster named in cluster.abandon; start with an "
                         "empty data directory"};
    }
    return record->bootstrap.node;
}

}  // namespace quorate::cluster
