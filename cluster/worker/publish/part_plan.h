// Plans which parts of a spread group get the messages of this node's owners.
//
// A message that stays on its owner's node saves two link messages. Topics fall to the nodes in
// proportion to the shards that these lead, so each node can work out the same plan by itself: a
// node fills its own parts first, and what is left of its messages fills what is left of the other
// parts. That holds only for many topics, which TopicCensus recognizes, and while all nodes follow
// the plan, which PlanCheck verifies.
//
// Pure. Thread: the worker's. Owner: the PartChooser. Errors: none; a wrong plan only makes the
// shares uneven. Spec: R-13.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <span>
#include <vector>

#include "cluster/topics/group_parts.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

// Where the shards are, as far as this node knows. Both lists are by shard.
struct ShardPlaces {
    NodeId self;
    std::vector<NodeId> leaders;
    std::vector<std::vector<NodeId>> replicas;
    bool operator==(const ShardPlaces&) const = default;
};

enum class EvenLoad : uint8_t {
    Members,  // Every member gets the same share.
    Nodes,  // A member gets from half to twice of that, so that no node has more work than others.
};

// Returns each part's share of this node's messages, in the order of `parts`. The sum is 1.
// Requires: !parts.empty().
[[nodiscard]] std::vector<double> plan_parts(const GroupParts& parts, const ShardPlaces& places,
                                             EvenLoad even);

// Decides how many of the messages follow the plan. The others take turns, which is always even. So
// fewer follow it while the rates that the parts report are uneven, whatever the cause.
class PlanCheck {
  public:
    static constexpr std::chrono::seconds kPeriod{1};
    // The rest keeps every part reporting to every owner.
    static constexpr uint32_t kPercentMax = 90;

    // Call it once a period. `rates` is in the order of `parts`, with 0 where it is unknown.
    void judge(const GroupParts& parts, std::span<const uint32_t> rates, EvenLoad even);
    [[nodiscard]] uint32_t percent() const { return percent_; }

  private:
    uint32_t percent_ = kPercentMax;
};

// Estimates how small a topic's share of the recent messages is.
class TopicCensus {
  public:
    // Counts a message. Returns how many recent messages there are for each one of its topic.
    [[nodiscard]] uint32_t count(uint64_t topic_hash);

  private:
    static constexpr uint32_t kRecentMax = 16'384;

    std::array<uint16_t, 1024> counts_{};
    uint32_t total_ = 0;
};

}  // namespace quorate::cluster
