// Chooses the in-memory queue to evict next: the largest queue of the largest holder, over all
// event loops of the node. A holder is the account that queues are charged to, such as a user or a
// tenant.
//
// Each loop ranks its own queues together with what the other loops reported at their last tick,
// and evicts only its own.
//
// Thread: any for HolderReports; one event loop's for a QueueRanking. Errors: none. Spec: G17.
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
    static constexpr std::size_t kEntriesMax = 256;  // a loop reports only its largest holders

    std::mutex mutex;
    std::map<uint16_t, std::vector<Entry>> by_loop;  // guarded by mutex
};

class QueueRanking {
  public:
    QueueRanking(HolderReports& reports, uint16_t loop) : reports_(reports), loop_(loop) {}

    // Requires: neither take_largest() nor take_above_limits() has been called.
    void add(uint64_t holder, uint32_t slot, uint64_t bytes, uint64_t limit = 0);
    // Both return the slots of clients to evict, and remove their queues from the ranking. They
    // leave a holder alone if another loop has a clearly larger queue of that holder.
    [[nodiscard]] std::optional<uint32_t> take_largest();
    [[nodiscard]] std::vector<uint32_t> take_above_limits();
    // Reports the remaining queues to the other loops.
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
