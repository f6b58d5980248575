// LoopPort of a loop on a node of a cluster: parcels to the workers of all nodes.
//
// Each publish goes into the stream of its topic's shard, which numbers it and
// sends it again until an owner has answered; what one loop has in all its streams is bounded by
// LoopCredit. Wishes for routes go to the worker that keeps this node's route for the filter.
//
// While this node may not act (R-10: one of its table leases is out), nothing that a client would
// be sent reaches the loop, and no publish leaves for an owner: both wait, in order. What waits is
// what its senders may have unanswered; of QoS 0 no more than Exchange::unread_bytes_max, beyond
// which it is dropped and counted.
#pragma once

#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "cluster/exchange/transfer_pauses.h"
#include "cluster/port/port_base.h"
#include "cluster/stream/credit.h"
#include "cluster/stream/publish_stream.h"
#include "cluster/stream/retained_survey.h"
#include "cluster/stream/shared_filter.h"

namespace quorate::cluster {

class NodeLoopPort final : public PortBase {
  public:
    // Requires: context.others.
    NodeLoopPort(const Context& context, LoopSink& sink);

    bool publish_to_owner(Ticket ticket, const mqtt::MessageView& message,
                          bool skip_loops) override;
    bool request_receipt(std::string_view topic, uint64_t token) override;
    bool transferring(std::string_view topic) const override;
    bool owner_distributes() const override { return true; }
    bool has(Feature feature) const override { return others_.peers.all_have(feature); }
    bool admit_large(LargeUse use, std::size_t bytes) override {
        return others_.office.admit_large(use, bytes);
    }
    bool may_accept() override { return may_act(); }
    void publisher_gone(uint64_t publisher) override;
    bool awaits_gone(uint64_t publisher) const override;
    bool leaders_addressed(std::vector<bool>& shards) const override;
    void shared_ack(const SharedAck& ack) override;
    std::optional<uint32_t> survey(std::string_view filter) override { return survey_.add(filter); }
    void receive() override;
    void flush() override;

    // See LoopPort::owner_distributes.
    void publish_to_shard(ShardId, const mqtt::MessageView&) override { misused(); }
    bool publish_to_group(const GroupRoute&, Ticket, const mqtt::MessageView&) override {
        misused();
    }
    bool loops_ready(uint64_t) override { misused(); }
    void publish_to_loop(LoopId, Ticket, const mqtt::MessageView&, const SharedBytes&) override {
        misused();
    }

  private:
    // How often a stream that was refused by an owner asks the same one again.
    static constexpr std::chrono::milliseconds kAgain{50};
    static constexpr std::chrono::milliseconds kExpireEvery{100};

    struct Stream {
        PublishStream items;
        std::chrono::nanoseconds begin_at{0};  // while it is not open: not before
        bool staged = false;                   // in staged_
        Leaders::Place begun_at{};             // of the last attempt
    };
    [[noreturn]] static void misused();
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
    void send_survey();
    // Both leases are valid now. To be asked after the bytes were read.
    [[nodiscard]] bool may_act() const { return others_.leases.valid(); }
    // What a parcel has for clients; waits in held_ until this node may act.
    void hold(LoopParcel& parcel);
    // Publishers wait for what is held, and this node is not down.
    void give_up_held();
    // A member's message, unless it has come before: then what became of it is told again.
    void on_shared(const SharedDelivery& delivery) override;
    void follow_leaders();

    const OtherNodes& others_;
    std::vector<std::unique_ptr<Stream>> streams_;  // by topic shard
    std::vector<ShardId> staged_;                   // streams that may have something to send
    std::set<ShardId> used_;                        // streams with something unanswered
    Credit in_streams_;                             // answers count from the next look on
    std::chrono::nanoseconds next_expire_{0};
    TransferPauses pauses_;
    std::vector<Receipt> receipts_;  // requests of this turn
    std::vector<std::pair<Incarnation, TransferAck>> transfer_acks_;
    SharedFilter shared_;
    RetainedSurvey survey_;
    std::deque<Waiting> held_;                            // the first may be given in part
    std::optional<std::chrono::nanoseconds> idle_since_;  // this node may not act since then
    bool streams_wait_ = false;                           // since the last flush
    std::string flat_;                                    // of one message, kept for its memory
    uint64_t leader_changes_ = 0;                         // as of the last look,
    std::vector<Leaders::Place> places_;                  // and where the shards were led then
};

}  // namespace quorate::cluster
