// LoopPort of a loop: parcels to the workers of this node, and of others if there are any.
//
// Among other nodes each publish goes into the stream of its topic's shard, which numbers it and
// sends it again until an owner has answered; what one loop has in all its streams is bounded by
// LoopCredit. Wishes for routes go to the worker that keeps this node's route for the filter.
//
// While this node may not act (R-10: one of its table leases is out), nothing that a client would
// be sent reaches the loop, and no publish leaves for an owner: both wait, in order. What waits is
// what its senders may have unanswered; of QoS 0 no more than Exchange::unread_bytes_max, beyond
// which it is dropped and counted.
//
// Credits: a loop may have so many publishes and bytes unanswered at owners, and so many at
// each other loop; beyond that `publish_to_owner`, `publish_to_group` and `loops_ready` refuse and
// the front-end stops taking PUBLISH from that socket. `LoopSink::on_credit` follows when half of
// it is free again. QoS 0 has no answers and no credit: Outbound::admit drops it. So does this port
// when the loop has not got to it in qos0_wait: what came behind it waits as well, answers to
// CONNECT among it, and a flood that fits into memory may be the work of minutes.
#pragma once

#include <atomic>
#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <unordered_map>
#include <vector>

#include "cluster/exchange/exchange.h"
#include "cluster/exchange/lane_client.h"
#include "cluster/exchange/transfer_pauses.h"
#include "cluster/port/loop_port.h"
#include "cluster/routes/directory.h"
#include "cluster/stream/credit.h"
#include "cluster/stream/publish_stream.h"
#include "cluster/stream/shared_filter.h"

namespace quorate::cluster {

struct LoopCredit {
    uint32_t publishes_max = 16'384;       // unanswered at owners and groups
    uint64_t bytes_max = 64ULL << 20;      // of them; one may be larger when it is alone
    uint32_t loop_publishes_max = 16'384;  // unanswered at one other loop
    uint64_t loop_bytes_max = 32ULL << 20;
};

class NodeLoopPort final : public LoopPort {
  public:
    struct Context {
        Exchange& exchange;
        Directory& directory;
        ShardLayout layout;
        LoopId loop;
        Incarnation incarnation;
        uint32_t workers = 1;
        LoopCredit credit;
        std::span<const std::atomic<uint64_t>> retained_in{};  // messages, by shard
        const OtherNodes* others = nullptr;  // outlives the port; null: there are none
        std::chrono::milliseconds publish_timeout{10'000};  // among other nodes
        std::chrono::milliseconds qos0_wait{1'000};
        uint32_t feature_level = kFeatureLevel;  // of a node that is alone
    };
    // `sink` outlives the port.
    NodeLoopPort(const Context& context, LoopSink& sink);

    bool command(ShardId shard, uint64_t token, const CommandBody& body) override;
    void give_up(std::vector<uint64_t> tokens) override;
    bool publish_to_owner(Ticket ticket, const mqtt::MessageView& message,
                          bool skip_loops) override;
    bool publish_in_order(WorkerId via, Ticket ticket, const mqtt::MessageView& message,
                          bool skip_loops) override;
    bool request_receipt(std::string_view topic, uint64_t token) override;
    bool transferring(std::string_view topic) const override;
    void query_outbox(const OutboxQuery& query) override;
    void count_stale_qos0() override { context_.exchange.count_lost(); }
    bool owner_distributes() const override { return context_.others != nullptr; }
    bool has(Feature feature) const override {
        return context_.others != nullptr ? context_.others->peers.all_have(feature)
                                          : allows(context_.feature_level, feature);
    }
    bool may_accept() override { return may_act(); }
    void publisher_gone(uint64_t publisher) override;
    bool awaits_gone(uint64_t publisher) const override;
    void publish_to_shard(ShardId shard, const mqtt::MessageView& message) override;
    bool publish_to_group(const GroupRoute& group, Ticket ticket,
                          const mqtt::MessageView& message) override;
    bool loops_ready(uint64_t loops) override;
    void publish_to_loop(LoopId loop, Ticket ticket, const mqtt::MessageView& message) override;
    void taken(PortRef port, const TakenBatch::Taken& taken) override;
    void want(const Want& want) override;
    void shared_ack(const SharedAck& ack) override;
    void retained(const RetainedQuery& query) override;
    std::optional<ShardId> next_retained(ShardId from) override;
    void loop_route(std::string_view filter, bool add, uint64_t token) override;
    bool match(std::string_view topic, Destinations& out) override;
    uint64_t table_version() override;
    void receive() override;
    void flush() override;
    uint16_t workers() const override { return context_.exchange.workers(); }
    WorkerId worker_of(ShardId shard) const override;
    LoopId loop() const override { return context_.loop; }
    Incarnation incarnation() const override { return context_.incarnation; }
    const ShardLayout& layout() const override { return context_.layout; }

  private:
    // How often a stream that was refused by an owner asks the same one again.
    static constexpr std::chrono::milliseconds kAgain{50};
    static constexpr std::chrono::milliseconds kExpireEvery{100};

    struct Stream {
        PublishStream items;
        std::chrono::nanoseconds begin_at{0};  // while it is not open: not before
        bool staged = false;                   // in staged_
    };
    [[nodiscard]] bool into_stream(Ticket ticket, const mqtt::MessageView& message);
    Stream& stream(ShardId shard);
    void stage(ShardId shard, Stream& stream);
    void begin(ShardId shard, Stream& stream);
    void on_stream_answer(const StreamAnswer& answer);
    // Settles what was answered or is too old, and begins streams anew whose time has come.
    void look_after_streams();
    void send_streams();
    void begin_waiting_streams();
    void count_lost(const PublishStream::Output& unsent);
    void on_notice(const PortRef& from, const TransferNotice& notice);
    // Receipt requests and acknowledgements of notices, which follow the turn's publishes.
    void send_markers();
    void send_routes();
    // Both leases are valid now. To be asked after the bytes were read.
    [[nodiscard]] bool may_act() const {
        return context_.others == nullptr || context_.others->leases.valid();
    }
    // What this loop is not done with, and since when it could be.
    struct Waiting {
        std::unique_ptr<LoopParcel> parcel;
        std::chrono::nanoseconds since{0};
    };
    // What a parcel has for clients; waits in held_ until this node may act.
    void hold(LoopParcel& parcel);
    // False when the sink has no time for the rest of it.
    [[nodiscard]] bool give_messages(Waiting& waiting, std::chrono::nanoseconds now);
    // Drops and counts the others: QoS 0, which nobody asks about.
    void keep_answered(PublishBatch& batch);
    // Publishers wait for what is held, and this node is not down.
    void give_up_held();
    void give_answers(const LoopParcel& parcel);
    // A member's message, unless it has come before: then what became of it is told again.
    void on_shared(const SharedDelivery& delivery);

    [[nodiscard]] bool take_credit(std::size_t bytes);
    void return_credit();
    void return_loop_credit(LoopId loop, std::size_t answers);
    // At most half of every credit is in use.
    [[nodiscard]] bool relaxed() const;
    LaneClient& lane(ShardId shard);
    void follow_leaders();
    void on_answer(const GroupAnswer& routed);

    Context context_;
    LoopSink& sink_;
    Outbound outbound_;
    Directory::Tables::Reader reader_;
    std::vector<std::unique_ptr<LaneClient>> lanes_;  // by shard
    std::vector<std::unique_ptr<Stream>> streams_;    // by topic shard; only among other nodes
    std::vector<ShardId> staged_;                     // streams that may have something to send
    std::set<ShardId> used_;                          // streams with something unanswered
    Credit in_streams_;                               // answers count from the next look on
    std::chrono::nanoseconds next_expire_{0};
    std::optional<TransferPauses> pauses_;  // only among other nodes
    std::vector<Receipt> receipts_;         // requests of this turn
    std::vector<std::pair<Incarnation, TransferAck>> transfer_acks_;
    std::optional<SharedFilter> shared_;                  // only among other nodes
    std::vector<std::unique_ptr<LoopParcel>> mail_;       // of this turn
    std::deque<Waiting> arrived_;                         // the first may be given in part
    std::deque<Waiting> held_;                            // the same
    std::optional<std::chrono::nanoseconds> idle_since_;  // this node may not act since then
    bool streams_wait_ = false;                           // since the last flush
    std::string flat_;                                    // of one message, kept for its memory
    std::vector<DirectoryOp> route_ops_;
    std::vector<uint64_t> route_tokens_;
    Credit at_workers_;                    // of publishes that take no stream,
    std::deque<std::size_t> outstanding_;  // and their bytes, in the order they were taken
    bool refused_ = false;
    uint64_t leader_changes_ = 0;         // as of the last look,
    std::vector<Leaders::Place> places_;  // and where the shards were led then
    // What another loop has of this one and has not answered. Its bytes are paid back by shares.
    std::vector<Credit> at_loops_;
};

}  // namespace quorate::cluster
