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

    // The level at which this failure is to be logged; nothing for a repetition. `urgent`: it will
    // not pass by itself.
    [[nodiscard]] std::optional<LogLevel> note(const std::string& text, bool urgent, TimePoint now);
    // The failures are over.
    void clear();

  private:
    std::chrono::milliseconds warn_after_;
    std::chrono::milliseconds grace_;
    std::optional<TimePoint> began_;  // the first failure of any text
    TimePoint first_{};               // that of the newest text
    TimePoint last_{};
    bool warned_ = false;
    std::set<std::string> texts_;
};

// Info for a refusal that occurs while members or addresses change; otherwise Warn.
[[nodiscard]] LogLevel level_of(LinkRefusal refusal);

// Does nothing without a level.
void log_at(const Log& log, std::optional<LogLevel> level, LogMessage message,
            std::initializer_list<LogField> fields);

}  // namespace quorate::link
