// Which queue in memory pays next: the largest of the largest holder, over all loops of the node.
//
// Each loop ranks its own queues beside what the others have reported at their last tick, and
// evicts only its own.
//
// Thread: HolderReports any; a QueueRanking one loop. Errors: none. Spec: G17.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace quorate::broker {

struct HolderReports {
    struct Entry {
        uint64_t holder = 0;
        uint64_t bytes = 0;
        uint64_t largest = 0;
    };
    static constexpr std::size_t kEntriesMax = 256;  // of a loop: its largest holders

    std::mutex mutex;
    std::map<uint16_t, std::vector<Entry>> by_loop;  // guarded by mutex
};

class QueueRanking {
  public:
    QueueRanking(HolderReports& reports, uint16_t loop) : reports_(reports), loop_(loop) {}

    // Requires: no take has been called.
    void add(uint64_t holder, uint32_t slot, uint64_t bytes, uint64_t limit = 0);
    // Both return the slots of clients, which they forget. None: it is another loop's turn.
    [[nodiscard]] std::optional<uint32_t> take_largest();
    [[nodiscard]] std::vector<uint32_t> take_above_limits();
    // Tells the other loops what is left.
    void report() const;

  private:
    struct Holder {
        std::set<std::pair<uint64_t, uint32_t>> queues;  // bytes and slot
        uint64_t here = 0;
        uint64_t elsewhere = 0;
        uint64_t largest_elsewhere = 0;
        uint64_t limit = 0;

        [[nodiscard]] uint64_t bytes() const { return here + elsewhere; }
        [[nodiscard]] std::optional<uint32_t> take();
    };

    void rank();

    HolderReports& reports_;
    const uint16_t loop_;
    std::map<uint64_t, Holder> holders_;
    std::multimap<uint64_t, Holder*, std::greater<>> ranked_;  // by bytes
};

}  // namespace quorate::broker
