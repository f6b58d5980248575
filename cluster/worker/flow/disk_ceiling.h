// Computes how much a node may store while its disk is nearly full. Deleted messages free their
// space only when they are compacted, so the ceiling is lowered in steps with time between them.
//
// Pure. Thread: any, one at a time. Owner: TrimRounds. Errors: none. Spec: G13.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

namespace quorate::cluster {

class DiskCeiling {
  public:
    struct Reading {
        uint64_t headroom = UINT64_MAX;  // see DiskReading::headroom
        uint64_t unit = 0;               // see DiskPlan::unit
    };

    // Suspends the ceiling for one step. Call it when the disk may hold data that will go away by
    // itself: a backlog of log entries, or a snapshot beside the state that it replaces.
    void start_over() { starts_over_ = true; }

    // Returns the number of bytes that the node may store, or UINT64_MAX if there is no ceiling.
    [[nodiscard]] uint64_t update(const Reading& disk, uint64_t stored,
                                  std::chrono::milliseconds now) {
        const uint64_t margin = std::clamp(kMarginUnits * disk.unit, kMarginMin, kMarginMax);
        if (std::exchange(starts_over_, false)) {
            step_.reset();
            if (disk.headroom < margin) step_ = Step{UINT64_MAX, disk.headroom, now};
        }
        if (disk.headroom >= margin) {
            // The step is kept for a while, or each dip during a compaction would start a new one.
            if (step_ && now - step_->at >= kUrgentStepAfter) step_.reset();
            return UINT64_MAX;
        }
        const uint64_t slack = margin / 4;
        const bool urgent =
            step_ && (disk.headroom == 0 || disk.headroom + slack <= step_->headroom);
        if (!step_ || now - step_->at >= (urgent ? kUrgentStepAfter : kCalmStepAfter))
            step_ =
                Step{stored - std::min(stored, margin + slack - disk.headroom), disk.headroom, now};
        return step_->bytes;
    }

  private:
    // The ceiling applies while the headroom is below a margin of this many DiskPlan units.
    static constexpr uint64_t kMarginUnits = 8;
    static constexpr uint64_t kMarginMin = uint64_t{1} << 20U;
    static constexpr uint64_t kMarginMax = uint64_t{256} << 20U;
    // Steps follow each other after the first time while the disk keeps filling, else the second.
    static constexpr std::chrono::milliseconds kUrgentStepAfter{3'000};
    static constexpr std::chrono::milliseconds kCalmStepAfter{15'000};

    struct Step {
        uint64_t bytes = 0;
        uint64_t headroom = 0;
        std::chrono::milliseconds at{0};
    };

    std::optional<Step> step_;
    bool starts_over_ = false;
};

}  // namespace quorate::cluster
