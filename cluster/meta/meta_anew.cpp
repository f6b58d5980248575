#include "cluster/meta/meta_anew.h"

#include <algorithm>

#include "cluster/meta/meta_keys.h"
#include "cluster/meta/meta_state.h"
#include "cluster/meta/replica_id.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

// More starts than any node has had: of one that was forgotten nobody knows how many they were.
constexpr uint32_t kStartsSkipped = 1U << 20U;
constexpr NodeId kSelf{1};

}  // namespace

void write_anew(const MetaState& before, uint64_t cluster_id, std::string_view name,
                storage::StateBatch& batch, const RestoreConnectors& restore_connectors) {
    for (const auto& [id, node] : before.nodes())
        batch.remove(node_key(id).view());

    MetaCluster cluster = before.cluster();
    cluster.id = cluster_id;
    cluster.replication_factor = 1;
    cluster.restarting = {};
    cluster.raised = false;
    put(batch, StateKey(Family::Meta), cluster);

    MetaNode self;
    self.name = name;
    for (const auto& [id, node] : before.nodes())
        self.next_incarnation = std::max(self.next_incarnation, node.next_incarnation);
    self.next_incarnation += kStartsSkipped;
    self.first_up = make_incarnation(kSelf, self.next_incarnation);
    self.next_replica = kFoundingReplica + 1;
    put(batch, node_key(kSelf), self);

    MetaGroup group;
    group.voters = {replica_id(kSelf, kFoundingReplica)};
    group.configured = group.target();
    for (const auto& [id, placed] : before.groups())
        put(batch, group_key(id), group);

    Revisions revisions = *before.records().revisions;
    uint64_t highest = 0;
    for (const auto& [connector, record] : *before.connectors())
        highest = std::max(highest, connector_revision(record));
    if (revisions.started()) revisions.skip_ahead(highest, batch);

    if (!restore_connectors) return;
    MetaTexts connectors = *before.connectors();
    restore_connectors(connectors, before.cluster_id());
    for (auto& [connector, record] : connectors) {
        const BrokerRecords old = before.records();
        if (revisions.started() && record != old.text_of(RecordKind::Connector, connector))
            set_connector_revision(record, revisions.next(DefinitionId::Connector, 0));
        batch.put(text_key(kConnectorKind, connector).view(), record);
    }
}

bool has_only_run_alone(const MetaState& meta) {
    const MetaNode* const first = meta.node(kSelf);
    return first != nullptr && meta.cluster().next_node == kSelf.next() &&
           first->next_incarnation < kStartsSkipped;
}

}  // namespace quorate::cluster
