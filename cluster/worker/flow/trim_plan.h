// Who pays when a budget is exceeded: the largest holder, and of its queues the largest.
//
// "Largest first" is a common level, to which everything above it is cut. There is one for the
// holders, and one for the queues of each holder above that.
//
// Pure. Thread: one at a time. Errors: none. Memory: about 120 bytes for each holder. Spec: G17.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

namespace quorate::cluster {

// `part` of `whole` as a share of `amount`, rounded down.
[[nodiscard]] uint64_t share_of(uint64_t amount, uint64_t part, uint64_t whole);

// Sixteen bins for each power of two.
class SizeHistogram {
  public:
    void add(uint64_t size);
    void remove(uint64_t size);
    [[nodiscard]] uint64_t sum() const { return sum_; }
    // The level below which `keep` lies; `keep` itself if that is all.
    [[nodiscard]] uint64_t level(uint64_t keep) const;

  private:
    struct Bin {
        uint32_t key = 0;
        uint32_t count = 0;
        uint64_t sum = 0;
    };

    [[nodiscard]] Bin& bin_of(uint64_t size);

    std::vector<Bin> bins_;  // ascending
    uint64_t sum_ = 0;
};

class TrimPlan {
  public:
    struct Holder {
        SizeHistogram queues;
        uint64_t limit = 0;  // its own, the largest that a queue has named
    };

    // Holder 0 is none: the queue counts singly.
    void add(uint64_t holder, uint64_t cost, uint64_t limit = 0);
    [[nodiscard]] const SizeHistogram& holders() const { return sums_; }
    [[nodiscard]] const Holder* find(uint64_t holder) const;
    // What each queue may keep of a holder that may keep `level`.
    [[nodiscard]] uint64_t allowed(uint64_t holder, uint64_t level) const;
    // Forgets so many holders. True: none is left.
    [[nodiscard]] bool clear_some(std::size_t holders);

  private:
    SizeHistogram sums_;
    std::map<uint64_t, Holder> holders_;
};

}  // namespace quorate::cluster
