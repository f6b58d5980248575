#include "broker/server/watchdog.h"

#include <cstdio>
#include <cstdlib>

#include <pthread.h>

#include <fmt/format.h>

namespace quorate::broker {
namespace {

constexpr int kStallObservations = 3;
constexpr std::chrono::milliseconds kStallObservationGap{900};

}  // namespace

bool StallDetector::stalled(std::optional<std::chrono::nanoseconds> overdue_turn,
                            std::chrono::nanoseconds now) {
    if (overdue_turn != turn_) observations_ = 0;
    turn_ = overdue_turn;
    if (!turn_) return false;
    if (observations_ == 0 || now - counted_at_ >= kStallObservationGap) {
        ++observations_;
        counted_at_ = now;
    }
    return observations_ >= kStallObservations;
}

ExitDeadline::ExitDeadline(std::chrono::seconds limit, const char* message)
    : thread_([this, limit, message] {
          ::pthread_setname_np(::pthread_self(), "exit-deadline");
          watch(limit, message);
      }) {}

ExitDeadline::~ExitDeadline() {
    {
        const std::lock_guard lock(mutex_);
        met_ = true;
    }
    changed_.notify_all();
    thread_.join();
}

void ExitDeadline::watch(std::chrono::seconds limit, const char* message) {
    std::unique_lock lock(mutex_);
    // Second by second, so that a pause of the whole process counts as one.
    for (std::chrono::seconds waited{0}; waited < limit; ++waited) {
        if (changed_.wait_for(lock, std::chrono::seconds(1), [this] { return met_; })) return;
    }
    fmt::print(stderr, "quorate: {}\n", message);
    std::_Exit(1);
}

}  // namespace quorate::broker
