// Which queues give up how much when a node exceeds a queue budget (G11).
//
// Offline queues are cut first, the largest first, down to a floor. If that is not enough, the
// largest of all follow. "Largest first" is one common level: every queue above it is cut to it.
// The level comes from histograms, so the plan takes the same memory for any number of queues.
//
// Pure. Thread: any; values. Errors: none.
#pragma once

#include <array>
#include <cstdint>

namespace quorate::cluster {

// What one queue takes of a budget.
struct QueueCost {
    uint64_t cost = 0;
    uint64_t floor = 0;  // what the first stage leaves of it; `cost` for a queue that it spares
};

struct TrimPlan {
    uint64_t offline_level = UINT64_MAX;
    uint64_t level = UINT64_MAX;

    // What the queue may keep.
    [[nodiscard]] uint64_t allowed(const QueueCost& queue) const;
};

class QueueCensus {
  public:
    void add(const QueueCost& queue);
    void add(const QueueCensus& other);
    [[nodiscard]] uint64_t total() const { return costs_.above(0); }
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

    Histogram costs_;
    Histogram floors_;
};

}  // namespace quorate::cluster
