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
// kStepWait is left out, and the transfer goes on. Bounded: one entry a shard.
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
    // Once a turn. `passed_on`: this worker holds no QoS 0 of the shard's topics. True when the
    // transfer may begin. Requires: begin(shard).
    [[nodiscard]] bool advance(ShardId shard, bool passed_on);
    // This node keeps the shard: all threads go on sending to it.
    void cancel(ShardId shard);
    // This node leads the shard no more.
    void forget(ShardId shard) { drains_.erase(shard); }
    void on_ack(const PortRef& from, const TransferAck& ack);

    // Sends the notices, which must follow the turn's parcels. True when it has added to them.
    [[nodiscard]] bool after_flush();

  private:
    using Step = TransferNotice::Step;
    struct Drain {
        TransferNotice notice;  // the last one
        std::chrono::nanoseconds until{0};
        std::map<NodeId, uint32_t> awaited;  // nodes, with the acknowledgements of each so far
        std::set<NodeId> silent;
    };

    void send(Drain& drain, Step step);

    Outbound& outbound_;
    const OtherNodes& others_;
    std::map<ShardId, Drain> drains_;
    std::vector<std::pair<NodeId, TransferNotice>> notices_;  // of this turn
    uint64_t next_round_ = 1;
};

}  // namespace quorate::cluster
