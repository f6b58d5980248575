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
        // A leader shows its routes and then announces itself; a follower hides them.
        bool announces = false;
        // Links lose messages of shared groups, which then come again and must be recognised.
        bool repeats = false;
    };
    using Unconfirmed = std::variant<std::pair<PortRef, TakenBatch::Taken>, HandOverDone>;

    explicit LeaderMode(Policy given) : policy(given) {}
    virtual ~LeaderMode() = default;

    // Whether every node of the cluster understands the feature. Once true it stays true.
    [[nodiscard]] virtual bool has(Feature feature) const = 0;
    // Whether a connection of that start can be sent anything: it is this one, or another that is
    // not down.
    [[nodiscard]] virtual bool reachable(Incarnation incarnation) const = 0;
    // Whether nothing will ever come from that start again.
    [[nodiscard]] virtual bool ended(Incarnation incarnation) const = 0;
    [[nodiscard]] virtual bool leases_valid() const { return true; }

    // The group serves here, from now on and in this term: its routes are shown.
    virtual void lead(GroupId /*group*/, Term /*term*/) {}
    virtual void follow(GroupId /*group*/) {}
    // As TransferDrain. False from begin_drain(): the transfer needs no drain.
    [[nodiscard]] virtual bool begin_drain(ShardId /*shard*/, Term /*term*/) { return false; }
    [[nodiscard]] virtual bool advance_drain(ShardId /*shard*/) { return true; }
    virtual void cancel_drain(ShardId /*shard*/) {}

    // Of what the leader of `shard` decided from its memory: once a quorum has confirmed it since.
    // A deposed one says nothing, and who asked comes to the next.
    virtual void answer_confirmed(ShardId /*shard*/, const Unconfirmed& what) { give(what); }
    // The same at once.
    virtual void give(const Unconfirmed& what) = 0;
    // What this node had taken for a shared group that it leads no more, for whoever does. Sent
    // again until it is answered; what finds no room or no member there is counted as refused.
    // False: there is no other leader.
    [[nodiscard]] virtual bool pass_to_leader(const GroupRoute& /*group*/,
                                              const SharedBytes& /*message*/) {
        return false;
    }
    // QoS 0 that a part has no member for, to the shard that `publish` names.
    virtual void pass_to_home(const GroupPublish& /*publish*/) {}

    const Policy policy;
};

}  // namespace quorate::cluster
