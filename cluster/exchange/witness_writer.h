// Adds this node's term witnesses to the parcels that one thread sends to other nodes.
//
// It is given a parcel just before that is encoded, so each witness is read after the publishes in
// the parcel, and after the query that it answers.
//
// Thread, Owner: the thread's RemoteOutbound. Errors: none; an owner that gets no witness begins a
// round. Bounded: one query a shard and worker of each node. Spec: R-1.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "cluster/exchange/peers.h"
#include "cluster/exchange/term_table.h"
#include "cluster/exchange/traffic.h"

namespace quorate::cluster {

class WitnessWriter {
  public:
    WitnessWriter(NodeId self, const TermTable& terms, const Peers& peers)
        : self_(self), terms_(terms), peers_(peers) {}

    // For the shards whose leaders acknowledge something in the parcel, or read a page for it.
    void add_for_publishes(WorkerParcel& parcel);
    void asked(const PortRef& owner, const WitnessQuery& query);
    // Answers what that worker has asked.
    void add_answers(const PortRef& owner, WorkerParcel& parcel);

  private:
    void add(ShardId shard, uint64_t token, WorkerParcel& parcel) const;

    NodeId self_;
    const TermTable& terms_;
    const Peers& peers_;
    std::map<PortRef, std::map<ShardId, uint64_t>> asked_;  // the newest token
    std::vector<ShardId> shards_;                           // kept for its memory
};

}  // namespace quorate::cluster
