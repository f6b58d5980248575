// Manages this node's membership of its cluster. The Cluster chooses the implementation when it
// opens: StandaloneNode, or ClusterNodes if there are other nodes.
//
//   enter (who am I) ─► add_groups ─► (host starts) ─► join (incarnation) ─► (serve) ─► stop
//
// Thread: the program's main thread, unless a method says otherwise.
// Owner: the Cluster, which destroys it after host and workers stop. Errors: those of the Cluster.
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

// The default implementations are those of a standalone node.
class Membership {
  public:
    // Called on the group's worker when a replica of a shard or of `wildcards` was added, and with
    // null just before one is removed.
    using Here = std::function<void(GroupId, Group*)>;
    using Machine = std::function<StateMachine*(GroupId)>;
    static constexpr std::chrono::seconds kChangeLimit{15};  // longer than an election and a lease

    virtual ~Membership() = default;

    // Blocks until this process knows which node of which cluster it is, and that cluster's layout.
    [[nodiscard]] virtual Result<ShardLayout> enter(GroupHost& host, Machine machine,
                                                    Here here) = 0;
    // Requires, for the methods below except seed_to_join(): enter() has succeeded.
    [[nodiscard]] virtual const OtherNodes* others() const { return nullptr; }
    [[nodiscard]] virtual std::unique_ptr<WildcardsRunnerBase> make_wildcards(
        WorkerServices& services, const Log& log) = 0;
    [[nodiscard]] virtual Status add_groups() = 0;
    // Blocks until `meta` has given this start its incarnation. Requires: the host has started.
    [[nodiscard]] virtual Result<Incarnation> join(Exchange& exchange, Directory& directory) = 0;
    // Asks other nodes to take over the leaderships. Call it before a planned stop, while the
    // clients are being notified. Thread: any.
    virtual void hand_over() {}
    // Transfers the leaderships and tells the cluster that this incarnation has ended, so that no
    // node waits for it. Call it in a planned stop, once the clients are gone. Gives up in seconds.
    virtual void leave() {}
    virtual void stop() {}

    // Returns false if the runner's group makes this node unready. Thread: the runner's worker.
    [[nodiscard]] virtual bool healthy(const GroupRunnerBase& runner) const = 0;
    // Returns why this node does not serve, or "" if it does. Thread: any.
    [[nodiscard]] virtual std::string not_ready() const { return ""; }
    // Returns why a node that serves is not ready yet, or "" if it is ready. Thread: any.
    [[nodiscard]] virtual std::string still_replacing() const { return ""; }
    [[nodiscard]] virtual bool all_shards_led(const ShardLayout& /*layout*/) const { return true; }
    // See the Cluster's methods of the same names. Thread: any.
    [[nodiscard]] virtual DiskVerdict disk_verdict() const { return {}; }
    [[nodiscard]] virtual std::string impairment() const { return {}; }
    virtual void set_damaged(bool /*damaged*/) {}

    // These give the node's desired state, and serve the admin queries and commands. Thread: any
    // but a worker or the link thread; `order` blocks for some seconds at most.
    [[nodiscard]] virtual NodeWish wish() const { return NodeWish::Serve; }
    [[nodiscard]] virtual ClusterSummary summary() const = 0;
    // Like summary(), but asks the nodes that are draining or leaving what they still lead. Blocks
    // for a second or two at most.
    [[nodiscard]] virtual ClusterSummary asked_summary() const { return summary(); }
    [[nodiscard]] virtual Result<MetaCode> order(const NodeOrder& order) {
        return change(command_of(order));
    }
    [[nodiscard]] Result<MetaCode> change(const MetaCommandBody& command,
                                          std::chrono::seconds limit = kChangeLimit) {
        const auto answer = ask(command, limit);
        if (!answer.ok()) return answer.error();
        return answer->code;
    }
    [[nodiscard]] Result<MetaAnswer> ask(const MetaCommandBody& command,
                                         std::chrono::seconds limit = kChangeLimit) {
        return asker().ask_and_wait(new_token(), command, limit);
    }
    [[nodiscard]] virtual MetaRunner& meta() = 0;

    // Sets the handler for other nodes' backup requests. Call it before the host starts, and stop
    // `cuts` after the links.
    virtual void answer_backups(StateCuts& /*cuts*/) {}
    // Sets the object that obtains grants for repairs. Call it before the host starts.
    virtual void use_grants(RepairGrants& /*grants*/) {}
    // Sets the handler for requests from other nodes' brokers. `answer` must outlive the links.
    virtual void answer_brokers(const BrokerAnswer& /*answer*/) {}
    // Both methods send a request to another node, and call `reply` once. Thread: any.
    virtual void ask_backup(NodeId node, const CutRequest& request, StateCuts::Reply reply) = 0;
    virtual void ask_broker(NodeId node, std::string question, BrokerReply reply) = 0;
    [[nodiscard]] virtual std::vector<NodeId> running() const = 0;
    [[nodiscard]] virtual std::vector<link::LinkState> link_states() const { return {}; }
    [[nodiscard]] virtual uint64_t dropped() const { return 0; }
    // Call after enter() has failed. A result that is not empty means that the data directory is
    // unused, and that the node is to join the cluster of this seed instead.
    [[nodiscard]] virtual std::string seed_to_join() const { return {}; }
    [[nodiscard]] virtual uint64_t refused() const { return 0; }

  private:
    [[nodiscard]] virtual MetaAsker& asker() = 0;
};

}  // namespace quorate::cluster
