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
#include "cluster/worker/leadership_rounds.h"
#include "cluster/worker/publish/copy_desk.h"
#include "cluster/worker/publish/hand_over_order.h"
#include "cluster/worker/publish/live_relay.h"
#include "cluster/worker/publish/node_routes.h"
#include "cluster/worker/publish/part_chooser.h"
#include "cluster/worker/publish/spread_gate.h"
#include "cluster/worker/publish/stream_desk.h"
#include "cluster/worker/publish/transfer_drain.h"
#include "cluster/worker/survey_responder.h"
#include "cluster/worker/worker_mode.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

class WorkerNodes final : public WorkerMode, private StreamDeskHost, private CopyDeskHost {
  public:
    WorkerNodes(WorkerServices& services, const RunnerTable& runners, const OtherNodes& others);

  private:
    // The asker of what streams bring to the owner.
    static constexpr PortRef kStreams{Incarnation(UINT64_MAX), PortId(UINT16_MAX)};
    static constexpr uint64_t kGroupTicketBit = uint64_t{1} << 62U;
    static constexpr std::chrono::seconds kAnnounceEvery{1};

    struct GroupSend {
        Ticket ticket = 0;  // the owner's
        GroupPublish publish;
        uint32_t refusals = 0;  // by parts
    };
    // What its shared groups were sent and have not answered.
    struct Unanswered {
        std::size_t publishes = 0;
        uint64_t bytes = 0;
    };

    // LeaderMode
    bool has(Feature feature) const override { return others_.peers.all_have(feature); }
    bool reachable(Incarnation incarnation) const override { return !down(incarnation); }
    bool ended(Incarnation incarnation) const override { return down(incarnation); }
    bool leases_valid() const override { return others_.leases.valid(); }
    void lead(GroupId group, Term term) override;
    void follow(GroupId group) override;
    bool begin_drain(ShardId shard, Term term) override;
    bool advance_drain(ShardId shard) override { return drain_.advance(shard, !holds_qos0(shard)); }
    void cancel_drain(ShardId shard) override { drain_.cancel(shard); }
    void answer_confirmed(ShardId shard, const Unconfirmed& what) override {
        rounds_.answer_confirmed(shard, what);
    }
    void pass_to_home(const GroupPublish& publish) override { relay_.to_group(publish); }

    // WorkerMode
    void before_parcel() override;
    void receive_owned(const WorkerParcel& parcel) override;
    bool hear(const SourceFence& owner) override;
    void receive_hand_over(const HandOver& entry) override;
    void receive(const WorkerParcel& parcel) override;
    void route_answered(uint32_t token, bool made) override { routes_.answered(token, made); }
    void look() override;
    bool end_turn() override;
    bool after_flush() override;
    uint64_t refused() const override { return copies_.refused(); }
    std::optional<SourceFence> owner_fence(ShardId of) const override {
        return SourceFence{of, term_of(of)};
    }
    void sent_to_leader(ShardId shard) override;

    // OwnerHost
    bool fenced(ShardId shard, Incarnation node) override;
    bool refusals_last(ShardId shard) override;
    void retain(ShardId shard, uint64_t token, const Retain& body) override;
    void committed(PortRef asker, Ticket ticket) override;
    bool may_enqueue(ShardId shard) override;
    void to_group(const GroupRoute& group, Ticket ticket, const SharedBytes& flat,
                  const OutboxSource* source) override;
    bool to_node(Incarnation node, uint64_t token, const SharedBytes& flat,
                 const OutboxSource* source, ShardId of) override;
    void pass_on(Incarnation node, std::string_view run, ShardId of) override;
    bool owns(ShardId shard) override;
    bool first_time(const OutboxSource& source) override { return copies_.first_time(source); }
    void note_refused(const OutboxSource& source) override { copies_.refuse(source); }
    bool refuses(const OutboxSource& source) override { return copies_.refuses(source); }
    bool orders_resends() const override { return has(Feature::KeptMessages); }
    Tenure tenure(ShardId shard) const override {
        return {services_.incarnation(), term_of(shard)};
    }
    std::optional<EarlierWrite> earlier_write(const OutboxSource& source,
                                              const mqtt::MessageView& message,
                                              bool stored) override;
    bool may_be_deposed() const override { return true; }
    bool begin_round(ShardId of, const std::function<void(bool)>& done) override {
        return rounds_.confirm(of, done);
    }
    bool to_live(ShardId shard, uint64_t token, const mqtt::MessageView& message) override;
    bool probe(ShardId shard, uint64_t token) override;
    // False when the node needs no probe: it is this one, or down.
    bool probe(Incarnation node, ShardId of, uint64_t token) override;
    void receipt(PortRef loop, const Receipt& given) override { relay_.receipt(loop, given); }
    void answer(PortRef asker, const TakenBatch::Taken& taken) override;

    // ReplayHost
    void read_retained(const RetainedQuery& query) override { rounds_.read_retained(query); }
    std::optional<SourceFence> page_fence(ShardId shard) const override {
        return SourceFence{shard, runners_.shard_runner(shard)->term()};
    }
    void send_live(ShardId shard, Term owner, const mqtt::MessageView& message) override {
        relay_.to_sessions(shard, owner, message);
    }
    void send_probe(ShardId shard, uint64_t token) override { relay_.probe(shard, token); }

    // StreamDeskHost, CopyDeskHost
    std::chrono::nanoseconds now() const override { return others_.clock.now(); }
    // Whether an owner here may match now: both leases are valid after the table was loaded.
    bool may_act(ShardId shard) const override;
    void distribute(const StreamPublish& publish) override;
    void pass_on(std::string_view run) override;
    void request_receipt(const PortRef& loop, const Receipt& request) override {
        owner_.request_receipt(loop, request);
    }
    void count_lost(uint64_t messages) override { services_.exchange().count_lost(messages); }
    void answer(const PortRef& loop, const StreamAnswer& answer) override;
    void answer(const HandOverDone& done) override;
    void hand_over(const HandOver& item, uint64_t token) override;
    bool confirm(ShardId shard, uint64_t round) override;
    void send(const NodeCopy& copy) override;
    void answer(const PortRef& owner, const NodeCopyAnswer& answer) override;
    using WorkerMode::pass_to_loops;
    void pass_to_loops(std::string_view run) override;
    uint32_t to_loops(uint64_t ticket, const mqtt::MessageView& message, bool owed) override;
    void copied(const TakenBatch::Taken& taken, bool stale, const SourceFence& of) override;

    [[nodiscard]] bool down(Incarnation incarnation) const { return is_down(peers_, incarnation); }
    // In whose name this worker speaks as owner of the shard's topics.
    [[nodiscard]] Term term_of(ShardId shard) const;
    // True when the answer was for a copy or a group's message that was sent from here.
    // What other nodes answer is never a copy that waits for this node's loops.
    [[nodiscard]] bool taken(const PortRef& from, const TakenBatch::Taken& taken);
    // From an outbox, which does not send it again while its owner stays: it waits here until the
    // owner may act, or is one no more.
    void hand_over_accepted(const HandOver& entry);
    void hand_over_held();
    // Whether QoS 0 of the shard's topics waits anywhere on this worker.
    [[nodiscard]] bool holds_qos0(ShardId shard) const;
    // In this worker's control lane; NodeRoutes::answered(change.token) follows.
    void send_route(GroupId holder, const NodeRoutes::Change& change);
    // The item that is being distributed has gone to that node's worker for `via`, which answers.
    void ask_for_witness(NodeId node, ShardId via);
    // Before the rest of the parcel, whose publishes and answers they confirm.
    void read_witnesses(const WorkerParcel& parcel);
    [[nodiscard]] bool table_holds() const;
    // To the group's home, or to one of its parts.
    // Returns the shard that will answer, if any.
    std::optional<ShardId> send_to_group(GroupPublish publish, uint32_t refusals);
    [[nodiscard]] bool keeps_order(const GroupParts& parts) const;
    // False: the message is to be refused.
    [[nodiscard]] bool choose_part(GroupPublish& publish);
    void follow_leaders();
    void follow_peers();
    void announce();

    const OtherNodes& others_;
    LeadershipRounds rounds_;
    SurveyResponder surveys_{services_, runners_, others_};
    StreamDesk streams_;
    CopyDesk copies_;
    LiveRelay relay_;
    TransferDrain drain_;
    NodeRoutes routes_;
    HandOverOrder hand_over_order_;
    PartChooser parts_;
    SpreadGate spread_gate_{[this](GroupPublish held) { send_to_group(std::move(held), 0); }};
    std::vector<HandOver> held_;  // bounded by the windows of the outboxes
    std::map<GroupId, Term> led_;
    uint64_t leader_changes_ = 0;         // as of the last look,
    std::vector<Leaders::Place> places_;  // and where groups were led then
    uint64_t peer_changes_ = 0;           // the same of peers
    PeerMap peers_;
    std::unordered_map<uint64_t, GroupSend> groups_;  // unanswered, by this worker's ticket
    std::map<ShardId, Unanswered> of_groups_;         // the same in sum, by the groups' shard
    uint64_t next_ticket_ = 1;
    std::chrono::nanoseconds next_announcement_{0};
    Destinations destinations_;
};

}  // namespace quorate::cluster
