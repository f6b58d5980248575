// This node's place in its cluster: StandaloneNode, or ClusterNodes when there are others. The
// Cluster chooses when it opens.
//
//   enter (who am I) ─► add_groups ─► (host starts) ─► join (incarnation) ─► (serve) ─► stop
//
// Thread: the program's main thread, unless a method says otherwise.
// Owner: the Cluster; destroyed after host and workers have stopped. Errors: as Cluster.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cluster/backup/state_cuts.h"
#include "cluster/node/meta_asker.h"
#include "cluster/node/meta_runner.h"
#include "cluster/runtime/cluster.h"
#include "cluster/steward/disk_judge.h"
#include "cluster/worker/leader/wildcards_runner.h"

namespace quorate::cluster {

class RepairGrants;

// The defaults are those of a standalone node.
class Membership {
  public:
    // Of shards and `wildcards`, on their workers: a group that came (null: is about to go).
    using Here = std::function<void(GroupId, Group*)>;
    using Machine = std::function<StateMachine*(GroupId)>;
    static constexpr std::chrono::seconds kChangeLimit{15};  // beyond an election and a whole lease

    virtual ~Membership() = default;

    // Blocks until this process knows which node of which cluster it is, and that cluster's layout.
    [[nodiscard]] virtual Result<ShardLayout> enter(GroupHost& host, Machine machine,
                                                    Here here) = 0;
    // The rest requires: entered.
    [[nodiscard]] virtual const OtherNodes* others() const { return nullptr; }
    [[nodiscard]] virtual std::unique_ptr<WildcardsRunnerBase> make_wildcards(
        WorkerServices& services, const Log& log) = 0;
    [[nodiscard]] virtual Status add_groups() = 0;
    // Blocks until `meta` has given this start its incarnation. Requires: the host has started.
    [[nodiscard]] virtual Result<Incarnation> join(Exchange& exchange, Directory& directory) = 0;
    // Before a wanted stop, while clients are told of it: others shall lead from now on. Thread:
    // any.
    virtual void hand_over() {}
    // Before a wanted stop, when the clients are gone: leaders are handed over, and the cluster is
    // told that this start has ended, so that nobody waits for it. Gives up after a few seconds.
    virtual void leave() {}
    virtual void stop() {}

    // Thread: the runner's worker. False: this node is not ready because of that group.
    [[nodiscard]] virtual bool healthy(const GroupRunnerBase& runner) const = 0;
    // Thread: any. Empty: this node serves.
    [[nodiscard]] virtual std::string not_ready() const { return ""; }
    // Thread: any. Why a node that serves is not ready yet; empty: it is.
    [[nodiscard]] virtual std::string still_replacing() const { return ""; }
    [[nodiscard]] virtual bool all_shards_led(const ShardLayout& /*layout*/) const { return true; }
    // As those of the Cluster. Thread: any.
    [[nodiscard]] virtual DiskVerdict disk_verdict() const { return {}; }
    [[nodiscard]] virtual std::string impairment() const { return {}; }
    virtual void set_damaged(bool /*damaged*/) {}

    // What the cluster wants of this node, and what operators see and ask of it. Thread: any but a
    // worker or the link thread; `order` blocks for some seconds at most.
    [[nodiscard]] virtual NodeWish wish() const { return NodeWish::Serve; }
    [[nodiscard]] virtual ClusterSummary summary() const = 0;
    // The same, but what nodes on their way out lead they say themselves. Blocks for a second or
    // two at most.
    [[nodiscard]] virtual ClusterSummary asked_summary() const { return summary(); }
    [[nodiscard]] virtual Result<MetaCode> order(const NodeOrder& order) {
        return change(command_of(order));
    }
    [[nodiscard]] Result<MetaCode> change(const MetaCommandBody& command,
                                          std::chrono::seconds limit = kChangeLimit) {
        const auto answer = asker().ask_and_wait(new_token(), command, limit);
        if (!answer.ok()) return answer.error();
        return answer->code;
    }
    [[nodiscard]] virtual MetaRunner& meta() = 0;

    // Of backups that other nodes make. Before the host starts; stopped after the links.
    virtual void answer_backups(StateCuts& /*cuts*/) {}
    // Who consents to repairs. As answer_backups().
    virtual void use_grants(RepairGrants& /*grants*/) {}
    // Of questions that brokers ask each other. As answer_backups().
    virtual void answer_brokers(const BrokerAnswer& /*answer*/) {}
    // Both of another node. Thread: any. `reply` is called once.
    virtual void ask_backup(NodeId node, const CutRequest& request, StateCuts::Reply reply) = 0;
    virtual void ask_broker(NodeId node, std::string question, BrokerReply reply) = 0;
    [[nodiscard]] virtual std::vector<NodeId> running() const = 0;
    [[nodiscard]] virtual std::vector<link::LinkState> link_states() const { return {}; }
    [[nodiscard]] virtual uint64_t dropped() const { return 0; }
    // After enter() has failed. Not empty: the data directory is unused, and the node is to join
    // the cluster of this seed instead.
    [[nodiscard]] virtual std::string seed_to_join() const { return {}; }
    [[nodiscard]] virtual uint64_t refused() const { return 0; }

  private:
    [[nodiscard]] virtual MetaAsker& asker() = 0;
};

}  // namespace quorate::cluster
