#include "cluster/runtime/start_check.h"

#include "cluster/node/alone.h"
#include "cluster/node/node_file.h"
#include "storage/data_directory.h"
#include "storage/read_only_engine.h"

namespace quorate::cluster {
namespace {

Status check_standalone_directory(const ClusterOptions& options, const std::string& id) {
    const std::string& directory = options.host.storage.data_dir;
    if (Status alone = check_runs_alone(directory); !alone.ok()) return alone;
    return id.empty() ? Status() : check_layout(id, options.layout);
}

}  // namespace

Result<NodeId> check_data_directory(const ClusterOptions& options) {
    const std::string& directory = options.host.storage.data_dir;
    const Result<std::optional<std::string>> id = storage::read_cluster_id(directory);
    if (!id.ok()) return id.error();
    const std::string stored = id->value_or("");
    if (Status present = storage::check_stores_present(directory, !stored.empty()); !present.ok())
        return present.error();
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
                         " belongs to the cluster named in cluster.abandon; keep its data with "
                         "`quoratectl backup salvage`, and start with an empty data directory"};
    }
    return record->bootstrap.node;
}

std::string refusal_text(const Error& error) {
    if (error.code != ErrorCode::Corrupt && error.code != ErrorCode::Io) return error.message;
    return error.message + (error.message.ends_with('.') ? "" : ".") +
           " Before you discard any data, see docs/disaster-recovery.md";
}

}  // namespace quorate::cluster
