// Empties the paths of QoS 0 through a shard's leader before a planned leadership transfer. Nobody
// sends QoS 0 again, so whatever reached a former leader would be lost.
//
//   PausePublishes  every loop stops sending to the owner, and acknowledges behind its last message
//        │          the owner passes on all QoS 0 that it holds
//   PauseLive       every worker keeps what it has for the shard's sessions and groups. Its
//        │          acknowledgement also shows that it has received what the owner sent
//   Confirm         every loop has received what the leader delivered
//        ▼
//   the transfer begins; the pauses end when the next leader is known (TransferPauses)
//
// Two shards that drain at once cannot wait for each other: a shard waits for another's PauseLive
// only before its own.
//
// Thread: its worker's. Owner: WorkerNodes. Errors: a node that does not answer a step within
// kStepWait is left out, and the transfer goes on. Bounded: one entry per shard.
// Spec: docs/ordering.md; Raft §3.10.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "cluster/exchange/exchange.h"
#include "cluster/exchange/traffic.h"

namespace quorate::cluster {

class TransferDrain {
  public:
    static constexpr std::chrono::seconds kStepWait{1};

    TransferDrain(Outbound& outbound, const OtherNodes& others)
        : outbound_(outbound), others_(others) {}

    void begin(ShardId shard, Term term);
    // Call it once per iteration. Returns true when the transfer may begin. `passed_on` says that
    // this worker holds no QoS 0 of the shard's topics. Requires: begin(shard) was called.
    [[nodiscard]] bool advance(ShardId shard, bool passed_on);
    // Call it if this node keeps the shard after all. All threads then resume sending to it.
    void cancel(ShardId shard);
    // Call it when this node no longer leads the shard.
    void forget(ShardId shard) { drains_.erase(shard); }
    void on_ack(const PortRef& from, const TransferAck& ack);

    // Sends the notices, which must follow the iteration's parcels. Returns true if there were any.
    [[nodiscard]] bool after_flush();

  private:
    using Step = TransferNotice::Step;
    struct Drain {
        TransferNotice notice;  // the last notice that was sent
        std::chrono::nanoseconds until{0};
        std::map<NodeId, uint32_t> awaited;  // acknowledgements so far of each awaited node
        // These nodes have missed a step, so later steps do not wait for them.
        std::set<NodeId> silent;
    };

    void send(Drain& drain, Step step);

    Outbound& outbound_;
    const OtherNodes& others_;
    std::map<ShardId, Drain> drains_;
    std::vector<std::pair<NodeId, TransferNotice>> notices_;  // to be sent by after_flush()
    uint64_t next_round_ = 1;
};

}  // namespace quorate::cluster
