#include "cluster/link/failure_log.h"

#include <cstddef>
#include <utility>

namespace quorate::link {
namespace {

// Failures further apart than this are unrelated. It exceeds the pause between two attempts.
constexpr std::chrono::seconds kUnrelatedAfter{30};
constexpr std::size_t kDistinctTextsMax = 16;

}  // namespace

std::optional<LogLevel> FailureLog::note(const std::string& text, bool urgent, TimePoint now) {
    if (began_ && now - last_ > kUnrelatedAfter) clear();
    if (!began_) began_ = now;
    last_ = now;
    if (!urgent && now - *began_ < grace_) return LogLevel::Debug;
    const bool fresh = texts_.size() < kDistinctTextsMax && texts_.insert(text).second;
    // A new cause, such as the next pod of a rollout, restarts the wait before the warning.
    if (fresh) first_ = now;
    if (fresh && urgent) return LogLevel::Warn;
    if (now - first_ >= warn_after_ && !std::exchange(warned_, true)) return LogLevel::Warn;
    return fresh ? std::optional(LogLevel::Info) : std::nullopt;
}

void FailureLog::clear() {
    began_.reset();
    warned_ = false;
    texts_.clear();
}

LogLevel level_of(LinkRefusal refusal) {
    const bool transient = refusal == LinkRefusal::UnknownNode ||
                           refusal == LinkRefusal::NotMember || refusal == LinkRefusal::OwnNode ||
                           refusal == LinkRefusal::OldIncarnation ||
                           refusal == LinkRefusal::OldEpoch;
    return transient ? LogLevel::Info : LogLevel::Warn;
}

void log_at(const Log& log, std::optional<LogLevel> level, LogMessage message,
            std::initializer_list<LogField> fields) {
    if (level) log.write(*level, message, fields);
}

}  // namespace quorate::link
