#include "broker/server/watchdog.h"

#include <cstdio>
#include <cstdlib>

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

ExitDeadline::ExitDeadline(std::chrono::seconds limit, const char* message) {
    // Second by second, so that a pause of the whole process counts as one.
    static constexpr std::chrono::seconds kStep{1};
    thread_.start(kStep, [limit, message]() mutable {
        limit -= kStep;
        if (limit.count() > 0) return kStep;
        fmt::print(stderr, "quorate: {}\n", message);
        std::_Exit(1);
    });
}

}  // namespace quorate::broker
