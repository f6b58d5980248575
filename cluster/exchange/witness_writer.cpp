#include "cluster/exchange/witness_writer.h"

#include <algorithm>

#include "cluster/group/group_ids.h"

namespace quorate::cluster {

void WitnessWriter::add_for_publishes(WorkerParcel& parcel) {
    shards_.clear();
    const auto answered = [](const StreamItem& item) { return item.number != 0; };
    for (const StreamParcel& stream : parcel.streams) {
        if (std::ranges::any_of(stream.items, answered)) shards_.push_back(stream.shard);
    }
    for (const HandOver& entry : parcel.hand_overs)
        shards_.push_back(entry.source.stream.target.shard);
    for (const GroupPublish& publish : parcel.groups) {
        if (publish.ticket != 0) shards_.push_back(publish.group.shard);
    }
    for (const RetainedQuery& query : parcel.retained) {
        if (query.room != 0) shards_.push_back(query.at.shard);
    }
    std::sort(shards_.begin(), shards_.end());
    shards_.erase(std::unique(shards_.begin(), shards_.end()), shards_.end());
    for (const ShardId shard : shards_)
        add(shard, 0, parcel);
}

void WitnessWriter::asked(const PortRef& owner, const WitnessQuery& query) {
    if (!asked_.contains(owner)) {
        // Forget the queries of that node's earlier incarnations, which get no more parcels.
        std::erase_if(asked_, [&owner](const auto& entry) {
            return node_of(entry.first.node) == node_of(owner.node) &&
                   entry.first.node < owner.node;
        });
    }
    uint64_t& token = asked_[owner][query.shard];
    token = std::max(token, query.token);
}

void WitnessWriter::add_answers(const PortRef& owner, WorkerParcel& parcel) {
    const auto found = asked_.find(owner);
    if (found == asked_.end()) return;
    for (const auto& [shard, token] : found->second)
        add(shard, token, parcel);
    found->second.clear();
}

void WitnessWriter::add(ShardId shard, uint64_t token, WorkerParcel& parcel) const {
    const TermTable::Entry own = terms_.at(group_of(shard));
    if (own.term == Term()) return;
    parcel.witnesses.push_back({shard, replica_id(self_, own.replica_number), own.term, token});
}

}  // namespace quorate::cluster
