// Which queues give up how much when a node exceeds a queue budget (G11).
//
// Offline queues are cut first, the largest first, down to a floor. If that is not enough, the
// largest of all follow. "Largest first" is one common level: every queue above it is cut to it.
// The level comes from histograms, so the plan takes the same memory for any number of queues.
// The home and the parts of a spread group rank as one queue, or other queues would be cut for it.
//
// Pure. Thread: any; values. Errors: none.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace quorate::cluster {

// What one queue takes of a budget.
struct QueueCost {
    uint64_t cost = 0;
    uint64_t floor = 0;  // what the first stage leaves of it; `cost` for a queue that it spares
};

// `part` of `whole` as a share of `amount`, rounded down.
[[nodiscard]] uint64_t share_of(uint64_t amount, uint64_t part, uint64_t whole);

// A queue that the first stage may cut.
struct OfflineQueue {
    uint64_t cost = 0;
    uint64_t messages = 0;
    uint64_t bytes = 0;

    [[nodiscard]] QueueCost with_floor() const;
};

// The sums of this node's queues of each spread group, by its name.
using SpreadSums = std::map<std::string, OfflineQueue, std::less<>>;

struct TrimPlan {
    uint64_t offline_level = UINT64_MAX;
    uint64_t level = UINT64_MAX;
    SpreadSums spread{};

    // What the queue may keep.
    [[nodiscard]] uint64_t allowed(const QueueCost& queue) const;
    // The same for the home or a part of a spread group: all of them keep the same fraction.
    [[nodiscard]] uint64_t allowed(std::string_view group, uint64_t cost) const;
};

class QueueCensus {
  public:
    void add(const QueueCost& queue);
    // The home or a part of a spread group.
    void add(std::string_view group, const OfflineQueue& queue);
    void add(const QueueCensus& other);
    [[nodiscard]] uint64_t total() const;
    // The highest levels that free at least `excess`.
    [[nodiscard]] TrimPlan plan(uint64_t excess) const;

  private:
    // Sixteen buckets for each power of two.
    static constexpr std::size_t kBuckets = std::size_t{16} * 61;

    struct Histogram {
        std::array<uint64_t, kBuckets> count{};
        std::array<uint64_t, kBuckets> sum{};

        void add(uint64_t value);
        // What all values have above the lower bound of a bucket.
        [[nodiscard]] uint64_t above(std::size_t bucket) const;
    };

    // Of the histograms alone.
    [[nodiscard]] TrimPlan levels_for(uint64_t excess) const;

    Histogram costs_;
    Histogram floors_;
    SpreadSums spread_;  // not yet in the histograms
};

}  // namespace quorate::cluster
