// Carries QoS 0 from one worker's Owner to the leaders of the shards that hold its durable
// subscribers and shared groups. It also handles the receipts that confirm the arrival.
//
// Messages for a shard whose leadership is being transferred wait here, in order, and go to the
// next leader. A receipt request follows the messages that were sent before it. The receiving
// worker answers after it has posted its own parcels, so nothing that the answer allows can
// overtake those messages.
//
// Thread: its worker's. Owner: WorkerNodes. Errors: a receipt that does not come within
// kReceiptWait counts as given. Bounded: Exchange::unread_bytes_max of waiting messages, beyond
// which they are dropped and counted. Spec: docs/ordering.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "cluster/exchange/exchange.h"
#include "cluster/exchange/traffic.h"
#include "cluster/exchange/transfer_pauses.h"
#include "cluster/worker/publish/owner.h"

namespace quorate::cluster {

class LiveRelay {
  public:
    static constexpr std::chrono::seconds kReceiptWait{1};

    LiveRelay(Outbound& outbound, Owner& owner, const OtherNodes& others, const ShardLayout& layout)
        : outbound_(outbound),
          owner_(owner),
          others_(others),
          layout_(layout),
          pauses_(others.leaders) {}

    // `term` is the term of the topic's owner.
    void to_sessions(ShardId shard, Term term, const mqtt::MessageView& message);
    void to_group(const GroupPublish& publish);
    // Returns whether a message of one of the shard's topics waits here.
    [[nodiscard]] bool holds_topics_of(ShardId shard) const { return held_of_.contains(shard); }

    // Both send a receipt request; see OwnerHost::probe.
    void probe(ShardId shard, uint64_t token);
    void probe(Incarnation node, ShardId of, uint64_t token);
    // on_probe() answers another worker's receipt request, and receipt() passes an answer to a
    // loop. Both answers leave in after_flush().
    void on_probe(const PortRef& from, const Receipt& request);
    void receipt(const PortRef& loop, const Receipt& answer);
    // Returns false if `taken` is not the answer to a probe.
    [[nodiscard]] bool on_taken(const TakenBatch::Taken& taken);

    void on_notice(const PortRef& from, const TransferNotice& notice);

    // Call end_turn() before the iteration's parcels are posted, and after_flush() afterwards.
    // after_flush() returns true if it has added to the parcels.
    void end_turn();
    [[nodiscard]] bool after_flush();

  private:
    static constexpr Ticket kProbeBit = Ticket{1} << 61U;

    struct Live {
        Term term;
        SharedBytes message;  // the encoded message
    };
    struct Held {
        std::variant<Live, GroupPublish, Receipt> what;
        ShardId of;  // the topic's shard
        uint64_t bytes = 0;
    };
    struct Probe {
        uint64_t token = 0;  // the Owner's token for this request
        std::chrono::nanoseconds until{0};
    };
    // The next four are the items of later_, which leave after the iteration's parcels.
    struct Echo {
        PortRef to;
        Ticket ticket = 0;
    };
    struct NodeProbe {
        Incarnation node;
        Receipt request;
    };
    struct LoopReceipt {
        PortRef loop;
        Receipt answer;
    };
    struct NoticeAck {
        Incarnation node;
        TransferAck ack;
    };

    [[nodiscard]] bool paused(ShardId shard) const {
        return !pauses_.empty() && pauses_.contains(shard);
    }
    // Returns false, and counts the loss, if the shard has no known leader or its worker on this
    // node is far behind.
    [[nodiscard]] bool admit(ShardId shard, uint64_t bytes);
    void hold(ShardId shard, Held held);
    void send_held();
    [[nodiscard]] Ticket open_probe(uint64_t token);

    Outbound& outbound_;
    Owner& owner_;
    const OtherNodes& others_;
    ShardLayout layout_;
    TransferPauses pauses_;
    std::map<ShardId, std::vector<Held>> held_;  // keyed by the paused shard
    std::map<ShardId, uint64_t> held_of_;        // number of held messages per topic's shard
    uint64_t held_bytes_ = 0;
    std::map<Ticket, Probe> probes_;  // unanswered probes, the oldest first
    uint64_t next_probe_ = 0;
    std::vector<std::variant<Echo, NodeProbe, LoopReceipt, NoticeAck>> later_;
};

}  // namespace quorate::cluster
