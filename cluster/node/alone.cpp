#include "cluster/node/alone.h"

#include <future>
#include <string>

#include <fmt/format.h>

#include "cluster/control/placement.h"
#include "cluster/group/group_ids.h"
#include "cluster/node/node_file.h"

namespace quorate::cluster {
namespace {

Error refused(const MetaAnswer& answer) {
    return Error{
        ErrorCode::Unavailable,
        std::string("the meta group refused to start this node: ") + to_string(answer.code)};
}

}  // namespace

Status name_alone(GroupHost& host, const std::string& data_dir, const DiskName& name) {
    if (Status alone = check_runs_alone(data_dir); !alone.ok()) return alone;
    if (Status opened = host.open_stores(); !opened.ok()) return opened;
    const std::string& id = host.cluster_id();
    if (id.empty()) return host.engine().set_cluster_id(encode(name));
    return check_layout(id, name.layout);
}

Status check_layout(const std::string& id, const ShardLayout& layout) {
    const auto stored = decode_disk_name(id);
    if (!stored) {
        return Error{ErrorCode::Corrupt, "the cluster ID in the data directory is corrupt"};
    }
    if (stored->layout.shards == layout.shards &&
        stored->layout.topic_hash_levels == layout.topic_hash_levels) {
        return {};
    }
    return Error{
        ErrorCode::Corrupt,
        fmt::format(
            "the data directory was created with cluster.shards {} and cluster.topic_hash_levels "
            "{}, which cannot be changed; start with these values or with an empty data directory",
            stored->layout.shards, stored->layout.topic_hash_levels)};
}

Result<Incarnation> start_alone(GroupHost& host, MetaRunner& meta, MetaAsker& asker,
                                const DiskName& name, const std::string& node_name,
                                uint32_t feature_level, std::chrono::milliseconds limit) {
    std::promise<void> begun;
    Worker& worker = host.worker_of(kMetaGroup);
    worker.post_reserved([&] {
        meta.set_answered([&asker](const MetaAnswer& answer) { asker.answered(answer); });
        if (Group* group = host.group(kMetaGroup)) meta.begin(worker, *group, false);
        begun.set_value();
    });
    begun.get_future().wait();

    const std::string called = node_name.empty() ? "node-1" : node_name;
    FormCluster form{name.cluster_id != 0 ? name.cluster_id : 1,
                     name.layout,
                     1,
                     {{called, ""}},
                     founding_groups(1, 1, name.layout.shards)};
    // Refused with Exists when the disk holds a cluster: it keeps its id.
    const auto formed = asker.ask_and_wait(new_token(), form, limit);
    if (!formed.ok()) return formed.error();
    const MetaView view = meta.view();
    if (view.state->nodes().empty()) return refused(*formed);
    const StartNode start{view.state->nodes().begin()->first, "", feature_level};
    const auto started = asker.ask_and_wait(new_token(), start, limit);
    if (!started.ok()) return started.error();
    if (started->code != MetaCode::Applied) return refused(*started);
    if (view.state->nodes().begin()->second.name != called) {
        const auto renamed = asker.ask_and_wait(new_token(), RenameNode{start.node, called}, limit);
        if (!renamed.ok()) return renamed.error();
    }
    if (meta.view().state->awaits_revisions()) {
        const auto counted = asker.ask_and_wait(new_token(), ChangeDefinitions{}, limit);
        if (!counted.ok()) return counted.error();
    }
    return started->incarnation;
}

}  // namespace quorate::cluster
