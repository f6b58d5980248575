// Times the pause after a failed disk read. The pause doubles with each failure, from one tick to
// five seconds, and starts again at one tick when no read has failed for five seconds after it.
//
// Pure. Thread: the replica's worker. Owner: the replica's RaftNode or Group.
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
