// Logs a kind of link failure that is normal while a node starts, stops or moves: at debug
// level during a grace period, then each text once as information, and once as a warning when the
// failures have gone on for too long.
//
// Thread: the link thread. Owner: LinkCore.
#pragma once

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <optional>
#include <set>
#include <string>

#include "cluster/link/wire/peer.h"
#include "proto/base/log.h"

namespace quorate::link {

// Nodes that form a cluster, join it or restart learn of each other within this time.
inline constexpr std::chrono::seconds kFailureGrace{5};

class FailureLog {
  public:
    using TimePoint = std::chrono::steady_clock::time_point;

    explicit FailureLog(std::chrono::milliseconds warn_after, std::chrono::milliseconds grace = {})
        : warn_after_(warn_after), grace_(std::min(grace, warn_after)) {}

    // Returns the level at which to log this failure, or nothing for a repetition. `urgent` means
    // that the failure will not pass by itself.
    [[nodiscard]] std::optional<LogLevel> note(const std::string& text, bool urgent, TimePoint now);
    // Forgets the failures. Call it when they have ended.
    void clear();

  private:
    std::chrono::milliseconds warn_after_;
    std::chrono::milliseconds grace_;
    std::optional<TimePoint> began_;  // when the first failure occurred
    TimePoint first_{};               // when the newest text first occurred
    TimePoint last_{};
    bool warned_ = false;
    std::set<std::string> texts_;
};

// Returns Info for a refusal that is normal while members or addresses change, and otherwise Warn.
[[nodiscard]] LogLevel level_of(LinkRefusal refusal);

// Does nothing if `level` is empty.
void log_at(const Log& log, std::optional<LogLevel> level, LogMessage message,
            std::initializer_list<LogField> fields);

}  // namespace quorate::link
