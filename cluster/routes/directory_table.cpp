#include "cluster/routes/directory_table.h"

#include <algorithm>

#include "proto/base/assert.h"
#include "proto/base/hash.h"

namespace quorate::cluster {

void Destinations::clear() {
    loops = 0;
    shards.clear();
    groups.clear();
    nodes.clear();
}

void DirectoryTable::apply(const DirectoryOp& op) {
    Entry& entry = tree_.get_or_insert(op.filter);
    switch (op.kind) {
        case DirectoryOp::Kind::AddLoop:
            ASSERT(op.loop.value() < kLoopsMax, "a loop mask has 64 bits");
            entry.loops |= uint64_t{1} << op.loop.value();
            break;
        case DirectoryOp::Kind::RemoveLoop:
            entry.loops &= ~(uint64_t{1} << op.loop.value());
            break;
        case DirectoryOp::Kind::SetRoutes:
            entry.single = op.shards.size() == 1 && op.groups.empty() && op.nodes.empty() &&
                           op.shards.front().selector.takes_all();
            if (entry.single) {
                entry.shard = op.shards.front().shard;
                entry.best_qos = op.shards.front().best_qos;
            }
            if (entry.single || (op.shards.empty() && op.groups.empty() && op.nodes.empty())) {
                entry.replicated.reset();
            } else {
                entry.replicated =
                    std::make_unique<Replicated>(Replicated{op.shards, op.groups, op.nodes});
            }
            break;
    }
    if (entry.empty()) tree_.erase(op.filter);
}

void DirectoryTable::add(const ShardRoute& route, Destinations& out) {
    const auto same = std::ranges::find(out.shards, route.shard, &ShardRoute::shard);
    if (same == out.shards.end()) {
        out.shards.push_back({route.shard, route.best_qos});
    } else {
        same->best_qos = std::max(same->best_qos, route.best_qos);
    }
}

void DirectoryTable::add(const Entry& entry, std::string_view topic, std::optional<uint64_t>& hash,
                         Destinations& out) {
    out.loops |= entry.loops;
    if (entry.single) add(ShardRoute{entry.shard, entry.best_qos}, out);
    if (entry.replicated == nullptr) return;
    for (const ShardRoute& route : entry.replicated->shards) {
        if (!route.selector.takes_all()) {
            if (!hash) hash = hash64(topic);
            if (!route.selector.takes(*hash)) continue;
        }
        add(route, out);
    }
    for (const GroupRoute& route : entry.replicated->groups) {
        if (std::ranges::find(out.groups, route) == out.groups.end()) out.groups.push_back(route);
    }
    for (const Incarnation node : entry.replicated->nodes) {
        if (std::ranges::find(out.nodes, node) == out.nodes.end()) out.nodes.push_back(node);
    }
}

bool DirectoryTable::match(std::string_view topic, Destinations& out, uint32_t steps_max) const {
    std::optional<uint64_t> hash;
    return tree_.match(
        topic, [&](const Entry& entry) { add(entry, topic, hash, out); }, steps_max);
}

}  // namespace quorate::cluster
