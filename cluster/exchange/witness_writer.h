// Adds this node's term witnesses to the parcels that one thread sends to other nodes.
//
// It gets each parcel just before the parcel is encoded. So each witness is read after the
// publishes in the parcel, and after the query that it answers.
//
// Thread, Owner: the sending thread's RemoteOutbound. Errors: none; a topic's owner that gets no
// witness begins a round. Bounded: one query per shard and remote worker. Spec: R-1.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "cluster/exchange/term_table.h"
#include "cluster/exchange/traffic.h"

namespace quorate::cluster {

class WitnessWriter {
  public:
    WitnessWriter(NodeId self, const TermTable& terms) : self_(self), terms_(terms) {}

    // Adds a witness for each shard whose leader will acknowledge something in the parcel, or read
    // a page of retained messages for it.
    void add_for_publishes(WorkerParcel& parcel);
    void asked(const PortRef& owner, const WitnessQuery& query);
    // Adds the witnesses that the worker `owner` has asked for through asked().
    void add_answers(const PortRef& owner, WorkerParcel& parcel);

  private:
    void add(ShardId shard, uint64_t token, WorkerParcel& parcel) const;

    NodeId self_;
    const TermTable& terms_;
    std::map<PortRef, std::map<ShardId, uint64_t>> asked_;  // the newest token of each query
    std::vector<ShardId> shards_;                           // a member only to reuse its allocation
};

}  // namespace quorate::cluster
