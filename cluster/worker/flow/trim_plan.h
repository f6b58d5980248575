// Decides who loses messages when a budget is exceeded: the largest holder, and among its queues
// the largest. A *holder* is a set of queues that count together; the manual calls it an account.
//
// "Largest first" is computed as a common level, to which everything above it is cut. There is one
// level for the holders, and one for the queues of each holder that is above that level.
//
// Pure. Thread: any, one at a time. Errors: none. Memory: about 120 bytes a holder. Spec: G17.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

namespace quorate::cluster {

// Returns amount * part / whole, rounded down, and at most `amount`.
[[nodiscard]] uint64_t share_of(uint64_t amount, uint64_t part, uint64_t whole);

// A histogram of sizes, with sixteen bins for each power of two.
class SizeHistogram {
  public:
    void add(uint64_t size);
    void remove(uint64_t size);
    [[nodiscard]] uint64_t sum() const { return sum_; }
    // Returns the level to which larger sizes must be cut so that about `keep` remains in total.
    // Returns `keep` itself if the sum is not above it.
    [[nodiscard]] uint64_t level(uint64_t keep) const;

  private:
    struct Bin {
        uint32_t key = 0;
        uint32_t count = 0;
        uint64_t sum = 0;
    };

    [[nodiscard]] Bin& bin_of(uint64_t size);

    std::vector<Bin> bins_;  // sorted by key
    uint64_t sum_ = 0;
};

class TrimPlan {
  public:
    struct Holder {
        SizeHistogram queues;
        uint64_t limit = 0;  // the largest total that one of its queues has named
    };

    // Adds a queue. If `holder` is 0, the queue counts as a holder of its own.
    void add(uint64_t holder, uint64_t cost, uint64_t limit = 0);
    [[nodiscard]] const SizeHistogram& holders() const { return sums_; }
    [[nodiscard]] const Holder* find(uint64_t holder) const;
    // Returns what each queue of the holder may keep, if together they may keep `level`.
    [[nodiscard]] uint64_t allowed(uint64_t holder, uint64_t level) const;
    // Forgets at most that many holders. Returns true if none is left.
    [[nodiscard]] bool clear_some(std::size_t holders);

  private:
    SizeHistogram sums_;
    std::map<uint64_t, Holder> holders_;
};

}  // namespace quorate::cluster
