// What one worker does for routing besides running its groups: its lanes into all shards, the owner
// of the topics of its shards, and the parcels that come and go.
//
// Thread: the worker's, but for construction. Owner: the Cluster. Errors: none; commands that a
// group refuses wait in its runner.
// Spec.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <variant>
#include <vector>

#include "cluster/exchange/exchange.h"
#include "cluster/exchange/lane_client.h"
#include "cluster/group/worker.h"
#include "cluster/routes/directory.h"
#include "cluster/shard/command.h"
#include "cluster/worker/leader/will_judge.h"
#include "cluster/worker/publish/hand_over_order.h"
#include "cluster/worker/publish/owner.h"
#include "cluster/worker/publish/sequencer.h"
#include "cluster/worker/publish/worker_nodes.h"
#include "proto/base/ids.h"

namespace quorate {
class Metrics;
}

namespace quorate::cluster {

class GroupRunnerBase;
class QueueBudgets;
class ShardRunner;
class UserTally;

// Which part of a worker sent a command; in the top byte of its token.
enum class LaneUser : uint8_t {
    Owner = 0,
    Routes = 1,
    HandOver = 2,
    Group = 3,
    Unwatched = 4,
    Replay = 5,
    NodeRoutes = 6,
};

[[nodiscard]] constexpr uint64_t lane_token(LaneUser user, uint64_t rest) {
    return (static_cast<uint64_t>(user) << 56) | rest;
}

class WorkerRouter final : private OwnerHost, private WorkerNodesHost {
  public:
    struct Context {
        Exchange& exchange;
        Directory& directory;
        ShardLayout layout;
        WorkerId worker;
        uint32_t workers = 1;
        std::atomic<int64_t>* retained = nullptr;        // over all shards; outlives the router
        std::span<std::atomic<uint64_t>> retained_in{};  // the same by shard; empty: nobody asks
        uint64_t retained_max = UINT64_MAX;
        const UserTally* users = nullptr;  // outlives the router; null: no limits a user
        uint64_t retained_user_max = UINT64_MAX;
        std::atomic<int64_t>* sessions = nullptr;  // over all shards; outlives the router
        const OtherNodes* others = nullptr;        // outlives the router; null: there are none
        const WillJudge* wills = nullptr;          // outlives the router; null: all are published
        const Log* log = nullptr;  // both for Owner::watch, among other nodes; or null
        Metrics* metrics = nullptr;
        uint32_t feature_level = kFeatureLevel;  // of a node that is alone
        QueueBudgets* budgets = nullptr;         // outlives the shards; null: the node has none
    };
    explicit WorkerRouter(const Context& context);

    // Before traffic begins: commands are numbered under this start of the node.
    void set_incarnation(Incarnation incarnation) {
        incarnation_ = incarnation;
        if (nodes_) nodes_->set_incarnation(incarnation);
    }
    void add_runner(GroupId group, GroupRunnerBase& runner) { runners_[group] = &runner; }

    void receive(const WorkerParcel& parcel);
    // At the end of a turn: lets the runners send, then hands parcels over. True when something was
    // proposed, so that the groups need another turn.
    [[nodiscard]] bool end_turn();
    // Every runner may act from now on. Requires: set_incarnation.
    void start_serving() {
        for_each_runner([](GroupRunnerBase& runner) { start(runner); });
    }
    template <typename Visit>
    void for_each_runner(Visit&& visit) {
        for (auto& [group, runner] : runners_)
            visit(*runner);
    }

    // Numbers the command and sends it to the group, wherever it is. Answered by the user that the
    // token names.
    void submit(GroupId group, LaneClass lane, uint64_t token, std::optional<SourceFence> fence,
                const CommandBody& body);
    // Whether a QoS 0 message may go into the publish lane of a group, as Outbound::admit: nobody
    // waits for it, so nothing else bounds how much of that is unanswered.
    [[nodiscard]] bool admit_unanswered(GroupId group, uint64_t bytes);
    // Commands of this worker's lane to the group.
    [[nodiscard]] std::size_t unanswered(GroupId group, LaneClass lane_class) {
        return lane(group, lane_class).unanswered();
    }
    // Where an answer of a group goes.
    void route_answer(GroupAnswer&& answer);

    void answer_taken(PortRef asker, const TakenBatch::Taken& taken) { answer(asker, taken); }
    void answer_hand_over(const HandOverDone& done) { answer(done); }
    // Of what the leader of `shard` decided from its memory: once a quorum has confirmed it since.
    // A deposed one says nothing, and who asked comes to the next.
    using Unconfirmed = std::variant<std::pair<PortRef, TakenBatch::Taken>, HandOverDone>;
    void answer_confirmed(ShardId shard, const Unconfirmed& what);
    // The same at once.
    void give(const Unconfirmed& what);

    // A shard of this worker has so many retained messages now. Before anybody is told of them.
    void retained_changed(ShardId shard, uint64_t before, uint64_t now) {
        if (context_.retained != nullptr)
            context_.retained->fetch_add(static_cast<int64_t>(now) - static_cast<int64_t>(before));
        if (!context_.retained_in.empty()) context_.retained_in[shard.value()].store(now);
    }

    // The same of sessions.
    void sessions_changed(int64_t difference) {
        if (context_.sessions != nullptr) context_.sessions->fetch_add(difference);
    }

    // Commands and retained messages that were refused because the disk is full.
    void note_disk_refusal() { ++disk_refusals_; }
    [[nodiscard]] uint64_t disk_refusals() const { return disk_refusals_; }

    // Whether a message of an outbox may be published: a will perhaps not any more. As WillJudge.
    [[nodiscard]] std::optional<bool> may_publish(const mqtt::MessageView& message) const {
        if (message.author.empty() || context_.wills == nullptr) return true;
        // In this order: rules that are read under a lease are those of now.
        if (context_.others != nullptr && !context_.others->leases.valid()) return std::nullopt;
        return (*context_.wills)(message);
    }

    // Whether every node of the cluster understands the feature. Once true it stays true.
    [[nodiscard]] bool has(Feature feature) const {
        return context_.others != nullptr ? context_.others->peers.all_have(feature)
                                          : allows(context_.feature_level, feature);
    }

    [[nodiscard]] QueueBudgets* budgets() const { return context_.budgets; }
    [[nodiscard]] Outbound& outbound() { return outbound_; }
    [[nodiscard]] Directory& directory() { return context_.directory; }
    [[nodiscard]] Exchange& exchange() { return context_.exchange; }
    [[nodiscard]] Incarnation incarnation() const { return incarnation_; }
    [[nodiscard]] const ShardLayout& layout() const { return context_.layout; }
    [[nodiscard]] WorkerId id() const { return context_.worker; }
    [[nodiscard]] WorkerId worker_of(GroupId group) const {
        return WorkerId(static_cast<uint16_t>(group.value() % context_.workers));
    }
    [[nodiscard]] const Owner& owner() const { return owner_; }
    // Where the topic leads from this node, for administration.
    [[nodiscard]] Destinations destinations(std::string_view topic);
    // Whether QoS 0 of the shard's topics waits on this worker. Requires: nodes().
    [[nodiscard]] bool holds_qos0(ShardId shard) const;
    // Null on a single node.
    [[nodiscard]] WorkerNodes* nodes() { return nodes_ ? &*nodes_ : nullptr; }
    // Whether a connection of that start can be sent anything: it is this one, or another that is
    // not down.
    [[nodiscard]] bool reachable(Incarnation incarnation) const {
        return nodes_ ? !nodes_->down(incarnation) : incarnation == incarnation_;
    }
    // Whether nothing will ever come from that start again.
    [[nodiscard]] bool ended(Incarnation incarnation) const {
        return nodes_ ? nodes_->down(incarnation) : incarnation < incarnation_;
    }

  private:
    bool match(std::string_view topic, Destinations& out, bool whole) override;
    bool may_retain(const mqtt::MessageView& message, bool accepted) override;
    bool refusals_last(ShardId shard) override;
    bool may_enqueue(ShardId shard) override;
    void enqueue(ShardId shard, uint64_t token, const Enqueue& body, ShardId of) override;
    void retain(ShardId shard, uint64_t token, const Retain& body) override;
    void to_group(const GroupRoute& group, Ticket ticket, const SharedBytes& flat,
                  const OutboxSource* source) override;
    void to_loop(LoopId loop, Ticket ticket, const mqtt::MessageView& message,
                 const OutboxSource* source) override;
    void pass_to_loops(uint64_t loops, const Series& series) override {
        outbound_.pass_to_loops(loops, series);
    }
    void pass_on(Incarnation node, std::string_view run, ShardId of) override;
    bool to_node(Incarnation node, uint64_t token, const SharedBytes& flat,
                 const OutboxSource* source, ShardId of) override;
    bool owns(ShardId of) override;
    bool first_time(const OutboxSource& source) override;
    bool to_live(ShardId shard, uint64_t token, const mqtt::MessageView& message) override;
    bool probe(ShardId shard, uint64_t token) override;
    bool probe(Incarnation node, ShardId of, uint64_t token) override;
    void receipt(PortRef loop, const Receipt& given) override;
    void count_lost(uint64_t messages) override { context_.exchange.count_lost(messages); }
    void count_dropped(uint64_t messages) override { context_.exchange.count_drop(messages); }
    void answer(PortRef asker, const TakenBatch::Taken& taken) override;
    void answer(const HandOverDone& done) override;

    void load_table() override;
    void match_all(std::string_view topic, Destinations& out) override;
    bool confirm(ShardId shard, uint64_t round) override;
    void send_route(GroupId holder, const NodeRoutes::Change& change) override;
    void moved(GroupId group) override;
    void peers_changed(const std::vector<NodeId>& linked) override;

    static void start(GroupRunnerBase& runner);
    // A page on its way into the queue of a durable session. QoS 0 for sessions of that shard waits
    // until it is there: needing no commit it would overtake an older value of its topic (G4).
    struct ReplayUnderWay {
        struct Live {
            uint64_t token = 0;   // of the owner; 0: nobody waits
            SharedBytes message;  // empty: a probe, see OwnerHost::probe
            Term owner;           // when it was matched
        };
        PortRef from;
        RetainedCursor at;  // where it begins
        RetainedPage page;
        ShardId to;
        std::vector<Live> behind;
    };
    using Replays = std::map<uint64_t, ReplayUnderWay>;

    // From an outbox, which does not send it again while its owner stays: it waits here until the
    // owner may act, or is one no more.
    void hand_over(const HandOver& entry);
    void hand_over_accepted(const HandOver& entry);
    void hand_over_held();

    void read_retained(const RetainedQuery& query);
    void read_retained_held();
    void scan_retained(const RetainedQuery& query);
    void make_room(RetainedQuery query);
    void replay(const RetainedQuery& query, RetainedPage&& page);
    void on_replayed(uint64_t id, const Answer& answer);
    [[nodiscard]] uint64_t oldest_replay() const {
        return replays_.empty() ? next_replay_ : replays_.begin()->first;
    }
    // The newest that has messages for sessions of the shard.
    [[nodiscard]] Replays::iterator replay_to(ShardId shard);
    [[nodiscard]] bool wait_for(ReplayUnderWay& replay, uint64_t token,
                                const mqtt::MessageView& message);
    [[nodiscard]] Term owner_term(std::string_view topic) const;
    void send_live(ShardId shard, Term owner, const mqtt::MessageView& message);
    void confirm_answers();
    LaneClient& lane(GroupId group, LaneClass lane_class);
    void on_answer(const GroupAnswer& routed);
    [[nodiscard]] GroupRunnerBase* leading(GroupId group);
    [[nodiscard]] ShardRunner* leading_shard(ShardId shard);
    [[nodiscard]] ShardRunner* shard_runner(ShardId shard);

    Context context_;
    Incarnation incarnation_;
    Outbound outbound_;
    Owner owner_;
    Directory::Tables::Reader reader_;
    std::optional<WorkerNodes> nodes_;
    std::optional<Sequencer> sequencer_;  // of a single node
    HandOverOrder hand_over_order_;
    std::vector<HandOver> held_;  // bounded by the windows of the outboxes
    std::map<GroupId, GroupRunnerBase*> runners_;
    std::vector<RetainedQuery> retained_held_;  // bounded by the pages its askers wait for
    uint64_t next_replay_ = 0;
    Replays replays_;              // bounded by the pages its askers wait for
    uint64_t behind_replays_ = 0;  // bytes
    std::map<ShardId, std::vector<Unconfirmed>> unconfirmed_;  // no round has begun for them
    bool round_begun_ = false;                                 // since the last end_turn()
    std::map<GroupId, std::array<std::unique_ptr<LaneClient>, 2>> lanes_;
    uint64_t disk_refusals_ = 0;
};

}  // namespace quorate::cluster
