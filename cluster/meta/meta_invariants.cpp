// Checks that the records of `meta` agree with each other. It asks more than load(), which refuses
// only what a node could not run with.
#include <algorithm>
#include <set>
#include <string>

#include "cluster/meta/meta_state.h"
#include "cluster/meta/replica_id.h"
#include "cluster/meta/tenant_changes.h"
#include "cluster/meta/tenant_table.h"

namespace quorate::cluster {
namespace {

// These return the first rule that is broken, or null.

const char* broken_rule(const MetaState& meta, NodeId id, const MetaNode& node) {
    const bool gone = node.state == NodeState::Gone;
    if (node.first_up > make_incarnation(id, node.next_incarnation))
        return "an incarnation that has not started is down";
    if (node.up() && (node.running != node.first_up ||
                      node.running.next() != make_incarnation(id, node.next_incarnation)))
        return "it runs, but not as its last incarnation alone";
    if (gone && node.up()) return "it is gone but runs";
    // A majority raises the level to the floor, whatever the others last ran.
    const uint32_t level = meta.cluster().feature_level;
    if (node.up() && node.feature_level < level && level > kFeatureFloor)
        return "it runs below the cluster's feature level";
    if (node.replaced_by == NodeId())
        return gone || meta.node_named(node.name) == id ? nullptr : "another member has its name";
    if (node.replaced_by == id || node.replaced_by >= meta.cluster().next_node)
        return "its successor has never joined";
    return node.stays() ? "it was replaced but stays" : nullptr;
}

const char* broken_rule(const MetaState& meta, const MetaGroup& group) {
    if (group.voters.size() % 2 == 0 || group.voters.size() > MetaState::kVotersMax)
        return "its target has an even number of voters, or too many";
    if (!std::ranges::is_sorted(group.learners)) return "its learners are not sorted";
    std::set<NodeId> nodes;
    for (const auto* replicas : {&group.voters, &group.learners}) {
        for (const ReplicaId replica : *replicas) {
            if (!nodes.insert(node_of(replica)).second) return "its target has two on one node";
            if (meta.node(node_of(replica))->state == NodeState::Gone)
                return "its target has a replica on a node that is gone";
        }
    }
    nodes.clear();
    for (const ReplicaId lost : group.voided) {
        if (meta.node(node_of(lost)) == nullptr || !nodes.insert(node_of(lost)).second)
            return "its void replicas are not one each of known nodes";
        const ReplicaId wanted = group.target_on(node_of(lost));
        if (wanted != ReplicaId() && wanted <= lost) return "its target has a void replica";
    }
    for (const ReplicaId voter : group.repairing) {
        if (!group.configured.votes(voter)) return "a replica that does not vote is under repair";
    }
    return nullptr;
}

const char* broken_rule(const UserTable& table) {
    const std::string* last = nullptr;
    std::size_t names = 0;
    std::size_t users = 0;
    std::size_t removed = 0;
    bool both = false;
    bool found = true;
    table.scan({}, [&](const UserTable::Entry& entry) {
        found =
            (last == nullptr || *last < entry.first) && table.find(entry.first) == &entry.second;
        last = &entry.first;
        ++names;
        if (is_user(entry.first)) ++users;
        if (entry.first.starts_with(kRemovedKeyPrefix)) {
            ++removed;
            both = both || table.contains(entry.first.substr(kRemovedKeyPrefix.size()));
        }
        return found;
    });
    if (!found) return "they are not in order of name";
    if (both) return "a name has both a user and a tombstone";
    const bool counted =
        names == table.size() && users == table.user_count() && removed == table.removed_count();
    return counted ? nullptr : "they are miscounted";
}

const char* broken_rule(const BrokerRecords& records) {
    const auto tenants = records.users->tenants();
    const char* broken = nullptr;
    records.revisions->stored().scan("", [&](const UserTable::Entry& entry) {
        const auto table = static_cast<RecordKind>(entry.first.front());
        if (records.revision_of(table, std::string_view(entry.first).substr(1)) <= 1)
            broken = "a revision is stored for what is no definition, or is not above 1";
        return broken == nullptr;
    });
    if (!records.revisions->started()) return broken;
    if (!allows(records.level, Feature::Revisions))
        return "revisions are counted below their level";
    records.users->scan("", [&](const UserTable::Entry& entry) {
        const auto& [key, text] = entry;
        const DefinitionKind* const kind = kind_of(RecordKind::User, key);
        const std::string_view owner = kind != nullptr ? kind->tenant_of(key, text) : "";
        if (!owner.empty() && records.revision_of(RecordKind::User, mqtt::tenant_key(owner)) == 0)
            broken = "a user or a queue belongs to a tenant that is gone";
        const auto tenant = mqtt::parse_tenant(key, text);
        if (tenant &&
            (!tenants->has_distinct_prefixes() || tenants->overlapping(tenant->prefix).size() != 1))
            broken = "the prefixes of two tenants overlap";
        const auto queue = QueueRecord::parse(key, text);
        if (queue && queue->settings.skips_tenants() && tenants != nullptr &&
            tenants->owner_of(queue->filter) != nullptr)
            broken = "a queue that skips tenants lies under the prefix of one";
        return broken == nullptr;
    });
    return broken;
}

}  // namespace

Status MetaState::check_invariants() const {
    const auto violation = [](const std::string& subject, const char* rule) {
        return Error{ErrorCode::Corrupt, subject + ": " + rule};
    };
    if (!consistent())
        return violation("meta", "a limit is exceeded, or an ID was never given out");
    if (cluster_.id != 0 && groups_.size() != cluster_.layout.shards + std::size_t{2})
        return violation("meta", "its groups are not those of its layout");
    if (staging()->stages().size() > Staging::kStagesMax)
        return violation("meta", "it has too many stages");
    for (const auto& [id, each] : nodes_) {
        if (const char* rule = broken_rule(*this, id, each))
            return violation("node " + std::to_string(id.value()), rule);
    }
    for (const auto& [id, each] : groups_) {
        if (const char* rule = broken_rule(*this, each))
            return violation("group " + std::to_string(id.value()), rule);
    }
    if (const char* rule = broken_rule(*users())) return violation("users", rule);
    if (const char* rule = broken_rule(records())) return violation("definitions", rule);
    return {};
}

}  // namespace quorate::cluster
