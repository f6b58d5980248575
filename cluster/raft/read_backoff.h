// The pause after a failed read of the disk. It doubles with each failure, from one tick to five
// seconds, and begins again at one tick when reads have not failed for that long.
//
// Pure. Thread and owner: a replica's.
#pragma once

#include <algorithm>
#include <cstdint>

namespace quorate::raft {

class ReadBackoff {
  public:
    static constexpr uint32_t kTicksMax = 50;

    void failed() {
        if (waiting()) return;
        pause_ticks_ = since_ticks_ >= pause_ticks_ + kTicksMax
                           ? 1
                           : std::clamp(2 * pause_ticks_, 1U, kTicksMax);
        since_ticks_ = 0;
    }
    void tick() { since_ticks_ = std::min(since_ticks_ + 1, 2 * kTicksMax); }
    [[nodiscard]] bool waiting() const { return since_ticks_ < pause_ticks_; }

  private:
    uint32_t pause_ticks_ = 0;
    uint32_t since_ticks_ = 0;  // since the last failure
};

}  // namespace quorate::raft
