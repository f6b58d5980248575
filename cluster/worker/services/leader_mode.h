// What differs for the leader of a group between a standalone node and a node of a cluster.
//
// Thread: the worker's. Owner: the WorkerRouter. Errors: none. Spec.
#pragma once

#include <utility>
#include <variant>

#include "cluster/exchange/traffic.h"
#include "cluster/meta/features.h"

namespace quorate::cluster {

// The defaults are those of a standalone node, where no other replica can become the leader.
class LeaderMode {
  public:
    struct Policy {
        // Lanes resend unanswered commands to the next leader, so a follower keeps none.
        bool lanes_resend = false;
        // A leader puts its routes into the node's table and then announces itself. A follower
        // takes them out.
        bool announces = false;
        // Links lose messages of shared groups, which then come again and must be recognised.
        bool repeats = false;
    };
    using Unconfirmed = std::variant<std::pair<PortRef, TakenBatch::Taken>, HandOverDone>;

    explicit LeaderMode(Policy given) : policy(given) {}
    virtual ~LeaderMode() = default;

    // Returns whether every node of the cluster understands the feature. Once true it stays true.
    [[nodiscard]] virtual bool has(Feature feature) const = 0;
    // Returns whether a connection of that incarnation can be sent anything: the incarnation is
    // this one, or another that is not down.
    [[nodiscard]] virtual bool reachable(Incarnation incarnation) const = 0;
    // Returns whether nothing will ever come from that incarnation again.
    [[nodiscard]] virtual bool ended(Incarnation incarnation) const = 0;
    [[nodiscard]] virtual bool leases_valid() const { return true; }

    // Called when this node begins to serve the group in this term, with its routes in the table.
    virtual void lead(GroupId /*group*/, Term /*term*/) {}
    virtual void follow(GroupId /*group*/) {}
    // For these three, see TransferDrain. begin_drain() returns false if no drain is needed.
    [[nodiscard]] virtual bool begin_drain(ShardId /*shard*/, Term /*term*/) { return false; }
    [[nodiscard]] virtual bool advance_drain(ShardId /*shard*/) { return true; }
    virtual void cancel_drain(ShardId /*shard*/) {}

    // Sends an answer that the leader of `shard` has decided from its memory, once a quorum has
    // confirmed that it still leads. A deposed leader sends nothing, and the requester then asks
    // the next leader.
    virtual void answer_confirmed(ShardId /*shard*/, const Unconfirmed& what) { give(what); }
    // Sends such an answer at once, without a confirmation.
    virtual void give(const Unconfirmed& what) = 0;
    // Sends the group's home a QoS 0 message for which a part has no connected member.
    virtual void pass_to_home(const GroupPublish& /*publish*/) {}

    const Policy policy;
};

}  // namespace quorate::cluster
