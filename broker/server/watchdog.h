// What ends a process that has stopped working.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>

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
    ~ExitDeadline();
    ExitDeadline(const ExitDeadline&) = delete;
    ExitDeadline& operator=(const ExitDeadline&) = delete;
    ExitDeadline(ExitDeadline&&) = delete;
    ExitDeadline& operator=(ExitDeadline&&) = delete;

  private:
    void watch(std::chrono::seconds limit, const char* message);

    std::mutex mutex_;
    std::condition_variable changed_;
    bool met_ = false;  // guarded by mutex_
    std::thread thread_;
};

}  // namespace quorate::broker
