// Where parcels of other nodes' threads arrive: judged, told apart, handed to this node's threads.
//
// A parcel for leaders holds work for several groups: each worker gets what is for its own. What is
// for groups without a copy here stays with nobody, as does what was meant for an earlier start of
// this node; their senders learn of the right place and send again.
//
// Thread: the link's; it never waits. Owner: the Cluster. Errors: bytes that are no parcel,
// parcels in a wrong place, and parcels with sections that stay within a node are dropped and
// counted. Spec; R-0 (incarnations).
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "cluster/exchange/exchange.h"
#include "cluster/exchange/link_payloads.h"
#include "cluster/exchange/traffic.h"
#include "cluster/topics/destination.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

class Ingress {
  public:
    Ingress(Exchange& exchange, const ShardLayout& layout, Incarnation self)
        : exchange_(exchange), layout_(layout), self_(self), parts_(exchange.workers()) {}

    // One item of a link, from that start of another node.
    void arrived(Incarnation from, std::string_view item);

    // Parcels that were dropped because a payload of theirs had been lost. Thread: the link's.
    [[nodiscard]] uint64_t incomplete() const { return incomplete_; }
    [[nodiscard]] ReceivedPayloads& payloads() { return payloads_; }
    [[nodiscard]] uint64_t refused() const { return refused_.load(std::memory_order_relaxed); }

  private:
    [[nodiscard]] bool resolve(const PortRef& from, const std::vector<PayloadNumber>& numbers,
                               std::vector<SharedBytes>& payloads);
    void to_leaders(const PortRef& from, const WorkerParcel& parcel);
    void to_port(const PortRef& from, PortId port, std::unique_ptr<WorkerParcel> parcel);
    void to_loop(const PortRef& from, PortId port, std::unique_ptr<LoopParcel> parcel);
    void pass_pages(LoopId loop, std::vector<RetainedPage>& pages);
    void post_with_markers(const PortRef& from, const WorkerParcel& parcel);
    void post_parts();
    [[nodiscard]] bool known(const OutboxSource& source) const;
    [[nodiscard]] std::optional<PortRef> asker_of(const PortRef& named, const PortRef& from) const;
    // Of the worker of the shard's group; null: there is no such shard.
    [[nodiscard]] WorkerParcel* part(ShardId shard);
    [[nodiscard]] WorkerParcel* part(GroupId group);

    Exchange& exchange_;
    ShardLayout layout_;
    Incarnation self_;
    PortRef from_;                                      // of the parcel under way,
    std::vector<std::unique_ptr<WorkerParcel>> parts_;  // and its parts, by worker
    std::atomic<uint64_t> refused_{0};
    ReceivedPayloads payloads_;
    uint64_t incomplete_ = 0;
};

}  // namespace quorate::cluster
