// What one worker does because there are other nodes: the streams of loops anywhere, copies to and
// from other nodes, this node's routes, what it leads and who has to know, what is sent again when
// leaders move, links break or nodes end.
//
// Thread: the worker's. Owner: the WorkerRouter; a single node has none. Errors: none; what cannot
// be done now is refused, dropped or sent again by whoever waits. Spec.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "cluster/exchange/announcements.h"
#include "cluster/exchange/exchange.h"
#include "cluster/exchange/traffic.h"
#include "cluster/worker/publish/copy_desk.h"
#include "cluster/worker/publish/live_relay.h"
#include "cluster/worker/publish/node_routes.h"
#include "cluster/worker/publish/owner.h"
#include "cluster/worker/publish/stream_desk.h"
#include "cluster/worker/publish/transfer_drain.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

// What it needs of its worker; implemented by WorkerRouter.
class WorkerNodesHost {
  public:
    virtual ~WorkerNodesHost() = default;
    // Pins the table for this turn, if it is not.
    virtual void load_table() = 0;
    virtual void match_all(std::string_view topic, Destinations& out) = 0;
    // As StreamDeskHost::confirm.
    [[nodiscard]] virtual bool confirm(ShardId shard, uint64_t round) = 0;
    // In this worker's control lane; NodeRoutes::answered(change.token) follows.
    virtual void send_route(GroupId holder, const NodeRoutes::Change& change) = 0;
    // Groups whose leader is elsewhere now, or may have lost what it was sent.
    virtual void moved(GroupId group) = 0;
    // Incarnations went down, or came; or links to these nodes began anew.
    virtual void peers_changed(const std::vector<NodeId>& linked) = 0;
};

class WorkerNodes final : private StreamDeskHost, private CopyDeskHost {
  public:
    struct Context {
        WorkerNodesHost& host;
        Outbound& outbound;
        Owner& owner;
        const OtherNodes& others;
        ShardLayout layout;
    };
    // The asker of what streams bring to the owner.
    static constexpr PortRef kStreams{Incarnation(UINT64_MAX), PortId(UINT16_MAX)};

    explicit WorkerNodes(const Context& context);
    void set_incarnation(Incarnation incarnation) { incarnation_ = incarnation; }

    // The group serves here, from now on and in this term: its routes are shown.
    void lead(GroupId group, Term term);
    void follow(GroupId group);
    [[nodiscard]] std::chrono::nanoseconds now() const override {
        return context_.others.clock.now();
    }
    [[nodiscard]] bool down(Incarnation incarnation) const { return is_down(peers_, incarnation); }

    // Of a parcel, after the table was loaded.
    void receive(const WorkerParcel& parcel);
    // True when the answer was for a copy or a group's message that was sent from here.
    // What other nodes answer is never a copy that waits for this node's loops.
    [[nodiscard]] bool taken(const PortRef& from, const TakenBatch::Taken& taken);
    // The owner's answer to what came by a stream.
    void distributed(const TakenBatch::Taken& taken) {
        streams_.done(taken.ticket, taken.receivers, taken.code, taken.hold_ms);
    }
    void stale(ShardId shard, Term term) { streams_.stale(shard, term); }
    void round(ShardId shard, uint64_t round, bool confirmed) {
        streams_.round(shard, round, confirmed);
    }
    void route_answered(uint32_t token, bool made) { routes_.answered(token, made); }

    // As OwnerHost.
    void to_group(const GroupPublish& publish);
    // What this node had taken for a shared group that it leads no more, for whoever does. Sent
    // again until it is answered; what finds no room or no member there is counted as refused.
    void pass_to_leader(const GroupRoute& group, const SharedBytes& message);
    // What its shared groups were sent and have not answered.
    struct Unanswered {
        std::size_t publishes = 0;
        uint64_t bytes = 0;
    };
    [[nodiscard]] Unanswered unanswered(ShardId shard) const;
    void pass_on(Incarnation node, std::string_view run, ShardId of);
    [[nodiscard]] bool to_node(Incarnation node, uint64_t token, const SharedBytes& flat,
                               const OutboxSource* source, ShardId of);
    [[nodiscard]] bool first_time(const OutboxSource& source) { return copies_.first_time(source); }
    // Whether an owner here may match now: both leases are valid after the table was loaded.
    [[nodiscard]] bool may_act(ShardId shard) const override;
    [[nodiscard]] bool owns(ShardId shard);
    // Of what nobody answers: false when a later owner is known, by what it has sent or announced.
    [[nodiscard]] bool hear(const SourceFence& owner);
    // From an outbox, when the owner may act; answered there. False: not now.
    [[nodiscard]] bool hand_over(const HandOver& item) { return streams_.arrived(item); }
    // In whose name this worker speaks as owner of the shard's topics.
    [[nodiscard]] Term term_of(ShardId shard) const;

    // Before anything else in a turn that something came in, and at its end.
    void look();
    void end_turn();
    // After the turn's parcels were posted. True when it has added to the parcels.
    [[nodiscard]] bool after_flush();

    [[nodiscard]] LiveRelay& relay() { return relay_; }
    [[nodiscard]] TransferDrain& drain() { return drain_; }
    // Whether QoS 0 of the shard's topics waits anywhere on this worker.
    [[nodiscard]] bool holds_qos0(ShardId shard) const;
    // False when the node needs no probe: it is this one, or down.
    [[nodiscard]] bool probe(Incarnation node, ShardId of, uint64_t token);

    // See CopyDesk::refused, pass_to_leader.
    [[nodiscard]] uint64_t refused() const { return copies_.refused() + not_passed_; }

  private:
    static constexpr uint64_t kGroupTicketBit = uint64_t{1} << 62U;
    static constexpr std::chrono::seconds kAnnounceEvery{1};

    struct GroupSend {
        Ticket ticket = 0;  // the owner's; 0: of pass_to_leader
        GroupPublish publish;
    };

    void distribute(const StreamPublish& publish) override;
    void pass_on(std::string_view run) override;
    void request_receipt(const PortRef& loop, const Receipt& request) override {
        context_.owner.request_receipt(loop, request);
    }
    void count_lost(uint64_t messages) override {
        context_.outbound.exchange().count_lost(messages);
    }
    void answer(const PortRef& loop, const StreamAnswer& answer) override;
    void answer(const HandOverDone& done) override;
    void hand_over(const HandOver& item, uint64_t token) override;
    bool confirm(ShardId shard, uint64_t round) override;
    void send(const NodeCopy& copy) override;
    void answer(const PortRef& owner, const NodeCopyAnswer& answer) override;
    void pass_to_loops(std::string_view run) override;
    uint32_t to_loops(uint64_t ticket, const mqtt::MessageView& message) override;
    void copied(const TakenBatch::Taken& taken, bool stale, const SourceFence& of) override;

    [[nodiscard]] bool table_holds() const;
    const GroupPublish& keep(const GroupPublish& publish);
    void follow_leaders();
    void follow_peers();
    void announce();

    Context context_;
    Incarnation incarnation_;
    StreamDesk streams_;
    CopyDesk copies_;
    LiveRelay relay_;
    TransferDrain drain_;
    NodeRoutes routes_;
    std::map<GroupId, Term> led_;
    uint64_t leader_changes_ = 0;         // as of the last look,
    std::vector<Leaders::Place> places_;  // and where groups were led then
    uint64_t peer_changes_ = 0;           // the same of peers
    PeerMap peers_;
    std::unordered_map<uint64_t, GroupSend> groups_;  // unanswered, by this worker's ticket
    std::map<ShardId, Unanswered> of_groups_;         // the same in sum, by the groups' shard
    uint64_t next_ticket_ = 1;
    uint64_t not_passed_ = 0;
    std::chrono::nanoseconds next_announcement_{0};
    Destinations destinations_;
};

}  // namespace quorate::cluster
