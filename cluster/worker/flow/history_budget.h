// How much each history on this node may keep while the disk budget or the disk is short (G13).
//
// The largest histories are cut first, to one common level, so a small one does not pay for a
// large one. Deleted segments give their space back only when they are compacted. For a short disk
// the sum therefore gets a ceiling, which is lowered in steps with time between them.
//
// Pure. Thread: one at a time. Owner: QueueBudgets. Errors: none.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace quorate::cluster {

class HistoryBudget {
  public:
    // Bytes are spare ones: those of a history without its open segment.
    struct Report {
        std::size_t worker = 0;
        std::vector<uint64_t> histories;      // the bytes of each of the worker's
        uint64_t disk_headroom = UINT64_MAX;  // see DiskReading::headroom
        uint64_t disk_unit = 0;               // see DiskPlan::unit
        std::chrono::milliseconds at{0};
    };

    explicit HistoryBudget(std::size_t workers) : reports_(workers) {}

    // The most that a history may keep; UINT64_MAX: all. `total` is of the whole node, and
    // `over_budget` what the node has to free for its budget.
    [[nodiscard]] uint64_t level(const Report& report, uint64_t total, uint64_t over_budget);

  private:
    [[nodiscard]] uint64_t excess_for_disk(const Report& report, uint64_t total);

    struct Ceiling {
        uint64_t bytes = 0;
        uint64_t headroom = 0;  // when it was set
        std::chrono::milliseconds at{0};
    };

    std::vector<Report> reports_;  // by worker
    std::optional<Ceiling> ceiling_;
};

}  // namespace quorate::cluster
