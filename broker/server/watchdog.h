// What ends a process that has stopped working.
#pragma once

#include <chrono>
#include <optional>

#include "proto/base/periodic_thread.h"

namespace quorate::broker {

// Tells a stalled loop from a process that was paused as a whole (SIGSTOP, a frozen container, a
// migrating VM), after which every loop looks stalled until it is scheduled again.
//
// Pure. Thread: the main thread.
class StallDetector {
  public:
    // Call about once a second with the last turn of the loop that is overdue, if one is. True when
    // that loop has not turned although the caller has run for several seconds.
    [[nodiscard]] bool stalled(std::optional<std::chrono::nanoseconds> overdue_turn,
                               std::chrono::nanoseconds now);

  private:
    std::optional<std::chrono::nanoseconds> turn_;
    std::chrono::nanoseconds counted_at_{0};
    int observations_ = 0;
};

// Ends the process with exit code 1 and `message` on stderr unless it is destroyed in time.
class ExitDeadline {
  public:
    ExitDeadline(std::chrono::seconds limit, const char* message);

  private:
    PeriodicThread thread_{"exit-deadline"};
};

}  // namespace quorate::broker
