// The samples that the answering node has fetched from all nodes, and their sums. A node's samples
// stay after it has died.
//
// Pure. Thread: one at a time. Errors: none. Bounded: one sample per node and interval of the
// window.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <vector>

#include "broker/admin/overview/history_ring.h"
#include "proto/base/ids.h"

namespace quorate::v1 {
class HistoryReply;
}

namespace quorate::broker {

// Interpolates within a bucket, as Prometheus does. In milliseconds; 0 without any count.
[[nodiscard]] double ack_percentile_ms(const AckBuckets& buckets, double fraction);

class MergedHistory {
  public:
    // How long after the end of an interval a running node's sample is waited for. Nodes look at
    // the clock once a second, and their clocks may differ a little.
    static constexpr std::chrono::seconds kGrace{4};

    explicit MergedHistory(std::chrono::milliseconds history) : scale_(history) {}

    // Sets the wall clock for the other methods, and forgets what lies outside the window.
    void advance(std::chrono::milliseconds wall);
    // The time of the newest sample of that node; 0: none.
    [[nodiscard]] std::chrono::milliseconds fetched_until(NodeId node) const;
    // Whether that node can have a sample that has not been fetched.
    [[nodiscard]] bool lacks_newest(NodeId node) const;
    void add(NodeId node, const v1::HistoryPart& part);
    // All but `missing`. `running` are the nodes whose newest sample is worth waiting for.
    void read(uint64_t after_ms, const std::vector<NodeId>& running, v1::HistoryReply& out) const;

  private:
    struct Slot {
        TrafficSample sample;  // its rates are sums over `folded` samples
        uint32_t folded = 0;   // more than 1 if that node has a shorter interval
    };
    struct NodeSamples {
        std::chrono::milliseconds fetched_until{0};
        std::map<std::chrono::milliseconds, Slot> slots;
    };

    void add_sum(std::chrono::milliseconds at, v1::HistoryReply& out) const;

    const HistoryScale scale_;
    std::chrono::milliseconds wall_{0};
    std::map<NodeId, NodeSamples> nodes_;
};

}  // namespace quorate::broker
