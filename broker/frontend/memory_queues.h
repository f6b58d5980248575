// Keeps the queues of clean sessions, and bursts of QoS 0, within the node's memory budget (G11).
//
// From half the budget on, these queues pace their publishers. Bursts get what the queues leave of
// three quarters of the budget, so QoS 0 is dropped before any client is evicted. Above the budget,
// the tenant, user or anonymous client with the most queued bytes loses its largest queue. A
// message that many queues or outputs share counts once per loop.
//
// Output buffers have two budgets that follow from the same option: one of the same size for copied
// bytes, and one of twice the size for shared payloads. Exceeding them only makes receivers wait.
//
// Thread: any for QueueMemory; the event loop's for MemoryQueues.
// Owner: NodeStatus owns QueueMemory, and the front-end owns MemoryQueues.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <tuple>
#include <vector>

#include "broker/frontend/client.h"
#include "broker/frontend/queue_ranking.h"

namespace quorate::broker {

class LoopContext;

// The memory use of all event loops of the node, in bytes unless noted otherwise.
struct QueueMemory {
    std::atomic<uint64_t> queued{0};
    std::atomic<uint64_t> bursts{0};
    std::atomic<uint64_t> payloads{0};       // shared payloads that only outputs hold
    std::atomic<uint64_t> history_pages{0};  // history pages; they leave less room for bursts
    std::atomic<uint64_t> copied{0};         // copied output, without bursts
    std::atomic<uint64_t> messages{0};       // the number of queued messages
    HolderReports users;                     // kept up to date only from half the budget on
    HolderReports accounts;                  // accounts of queue rules that set a total
    HolderReports tenants;                   // tenants that have a quota for their queues
};

class MemoryQueues {
  public:
    MemoryQueues(LoopContext& loop, QueueMemory& node, PublishPacer& pacer)
        : loop_(loop), node_(node), pacer_(pacer) {}

    // Gives the client's channel the limits of its queue rule, and returns them for the Attach
    // command. Returns nothing if no rule matches.
    [[nodiscard]] std::optional<cluster::QueueLimits> apply_rules(Client& client);

    // These handle what ChannelHost is told about the pending queue.
    void dropped(const Client& client, DropCause cause, uint64_t count);
    void refused(const Client& client, DropCause cause);
    void backlog(Client& client, DropCause cause);
    void evicted(const Client& client, DropCause cause, uint64_t lost);
    void hold_rule(const Client& client, ShardId rule_shard, uint64_t publisher);

    void end_turn();
    // Reports the bytes in this loop's output chunks, and returns how many the loop may hold.
    [[nodiscard]] uint64_t report_copied(uint64_t bytes);
    // Returns how many more bytes of shared payloads the outputs may hold.
    [[nodiscard]] uint64_t payload_room() const;
    // Renews the holds on rules and evicts queues that exceed a budget. Runs ten times a second.
    void tick();

  private:
    using RuleHold = std::tuple<ClientKey, ShardId, uint64_t>;  // client, rule's shard, publisher

    void send(const RuleHold& hold, bool release);
    void renew_holds();
    void evict(uint32_t slot, std::string_view option);
    void report_usage();
    void disconnect_evicted();

    LoopContext& loop_;
    QueueMemory& node_;
    PublishPacer& pacer_;
    std::map<RuleHold, LoopTime> holds_;  // when each hold was last sent
    std::string_view evicting_for_;       // the option that the log names during evict()
    uint32_t ticks_ = 0;
    uint32_t pressed_ticks_ = 0;  // consecutive ticks under queue pressure
    uint64_t reported_queued_ = 0;
    uint64_t reported_bursts_ = 0;
    uint64_t reported_messages_ = 0;
    uint64_t reported_payloads_ = 0;
    uint64_t reported_copied_ = 0;
    std::vector<ClientKey> evicted_;  // clients to disconnect at the end of the iteration
};

}  // namespace quorate::broker
