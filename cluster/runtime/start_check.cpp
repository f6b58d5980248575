#include "cluster/runtime/start_check.h"

#include <cstdio>

#include "cluster/backup/restore.h"
#include "cluster/node/alone.h"
#include "cluster/node/node_file.h"
#include "proto/base/text_file.h"
#include "storage/data_directory.h"
#include "storage/files/durable_file.h"
#include "storage/read_only_engine.h"

namespace quorate::cluster {
namespace {

constexpr const char* kDivergedFile = "DIVERGED";

std::string diverged_text(const std::string& data_dir, const std::string& what) {
    return data_dir +
           " has committed data that the other nodes lack, as after a restore of volumes from "
           "different moments (" +
           what +
           "). Nothing was deleted. To go on from this copy, stop all nodes and run `quoratectl "
           "backup salvage` on it, with `--also` for the other disks. To go on with the other "
           "nodes, move it away and start with an empty data directory";
}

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
    constexpr std::size_t kCauseBytesMax = 4096;
    if (const auto what = read_file_bytes(directory + "/" + kDivergedFile, kCauseBytesMax);
        what.ok() && !stored.empty())
        return Error{ErrorCode::Corrupt, diverged_text(directory, *what)};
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

Status check_restore(const ClusterOptions& options, const std::string& file) {
    RestoreOptions trial{options.host.storage, options.layout, options.shard, 0, options.node.name};
    trial.feature_level = options.node.feature_level;
    trial.dry_run = true;
    return restore(trial, file);
}

std::string mark_diverged(const std::string& data_dir, const std::string& what) {
    storage::replace_file(data_dir, kDivergedFile, what)
        .ignore_because("the next start meets the conflict again");
    return diverged_text(data_dir, what);
}

void unmark_diverged(const std::string& data_dir) {
    (void)std::remove((data_dir + "/" + kDivergedFile).c_str());
}

std::string refusal_text(const Error& error) {
    if (error.code != ErrorCode::Corrupt && error.code != ErrorCode::Io) return error.message;
    return error.message + (error.message.ends_with('.') ? "" : ".") +
           " Before you discard any data, see docs/disaster-recovery.md";
}

}  // namespace quorate::cluster
