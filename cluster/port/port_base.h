// What an event loop's LoopPort does both on a standalone node (LocalPort) and in a cluster
// (NodeLoopPort): it keeps the command lanes, reads the route table, and gives parcels to the sink.
//
// QoS 0 has no answers and no credit, so Outbound::admit drops it under overload. The port also
// drops it if the loop has not handled it within qos0_wait. Everything behind it waits too,
// including answers to CONNECT, and a flood that fits into memory may take minutes to deliver.
#pragma once

#include <atomic>
#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "cluster/exchange/exchange.h"
#include "cluster/exchange/lane_client.h"
#include "cluster/port/loop_port.h"
#include "cluster/routes/directory.h"

namespace quorate::cluster {

struct LoopCredit {
    uint32_t publishes_max = 16'384;       // unanswered at owners and groups
    uint64_t bytes_max = 64ULL << 20;      // their bytes; a lone publish may be larger
    uint32_t loop_publishes_max = 16'384;  // unanswered at one other loop
    uint64_t loop_bytes_max = 32ULL << 20;
    LaneWindow lane{};  // limits the unanswered commands to each shard
};

class PortBase : public LoopPort {
  public:
    struct Context {
        Exchange& exchange;
        Directory& directory;
        ShardLayout layout;
        LoopId loop;
        Incarnation incarnation;
        uint32_t workers = 1;
        LoopCredit credit;
        std::span<const std::atomic<uint64_t>> retained_in{};  // retained messages, by shard
        const OtherNodes* others = nullptr;  // outlives the port; null on a standalone node
        std::chrono::milliseconds publish_timeout{10'000};  // used only in a cluster
        std::chrono::milliseconds qos0_wait{1'000};
        uint32_t feature_level = kFeatureFloor;  // used only on a standalone node
    };
    // `sink` outlives the port.
    PortBase(const Context& context, LoopSink& sink);

    bool command(ShardId shard, uint64_t token, const CommandBody& body) final;
    bool lane_crowded(ShardId shard) const final;
    void give_up(std::vector<uint64_t> tokens) final;
    void query_outbox(const OutboxQuery& query) final;
    void count_stale_qos0() final { context_.exchange.count_lost(); }
    void taken(PortRef port, const TakenBatch::Taken& taken) final;
    void want(const Want& want) final;
    void shared_ack(const SharedAck& ack) override;
    void retained(const RetainedQuery& query) final;
    void history(ShardId shard, uint64_t token, const HistoryQuery& query) final;
    std::optional<ShardId> next_retained(ShardId from) final;
    void loop_route(std::string_view filter, bool add, uint64_t token) final;
    bool match(std::string_view topic, Destinations& out) final;
    uint64_t table_version() final;
    uint16_t workers() const final { return context_.exchange.workers(); }
    WorkerId worker_of(ShardId shard) const final;
    LoopId loop() const final { return context_.loop; }
    Incarnation incarnation() const final { return context_.incarnation; }
    const ShardLayout& layout() const final { return context_.layout; }

  protected:
    // A parcel that this loop has not finished, and the time from which it could have handled it.
    struct Waiting {
        std::unique_ptr<LoopParcel> parcel;
        std::chrono::nanoseconds since{0};
    };

    // Moves the mailbox's parcels into arrived_, and returns the time after doing so.
    std::chrono::nanoseconds take_mail(const Clock& clock);
    // Gives the parcel's messages to the sink. Returns false if the sink has run out of time for
    // this iteration; call it again later with the same parcel.
    [[nodiscard]] bool give_messages(Waiting& waiting, std::chrono::nanoseconds now);
    // Keeps the publishes that need an answer. Drops and counts the others, which are QoS 0.
    void keep_answered(PublishBatch& batch);
    // Gives the sink the lists from LoopParcel::answers to LoopParcel::outbox_reports.
    void give_answers(const LoopParcel& parcel);
    virtual void on_shared(const SharedDelivery& delivery) { sink_.on_shared(delivery); }

    Context context_;
    LoopSink& sink_;
    Outbound outbound_;
    Directory::Tables::Reader reader_;
    std::vector<std::unique_ptr<LaneClient>> lanes_;  // by shard
    std::deque<Waiting> arrived_;                     // the first may be partly delivered
    std::vector<DirectoryOp> route_ops_;
    std::vector<uint64_t> route_tokens_;  // one for each of route_ops_
    // A publish was refused for lack of credit, so the sink is due a call of on_credit().
    bool refused_ = false;

  private:
    LaneClient& lane(ShardId shard);
    void on_answer(const GroupAnswer& routed);

    std::vector<std::unique_ptr<LoopParcel>> mail_;  // a buffer for take_mail()
};

}  // namespace quorate::cluster
