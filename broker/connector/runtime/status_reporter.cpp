#include "broker/connector/runtime/status_reporter.h"

#include <algorithm>
#include <utility>

#include "broker/admin_types/quotes.h"
#include "broker/connector/api/dead_letter.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector {
namespace {

constexpr std::size_t kCursorsMax = 256;

}  // namespace

StatusReporter::StatusReporter(std::string name, uint32_t partition, const Log& log) : log_(log) {
    status_.name = std::move(name);
    status_.partition = partition;
}

void StatusReporter::count(Counter counter, uint64_t amount) {
    const std::lock_guard lock(mutex_);
    status_.counters[static_cast<std::size_t>(counter)] += amount;
}

void StatusReporter::set_points(const PointCounts& points) {
    const std::lock_guard lock(mutex_);
    status_.points = points;
}

void StatusReporter::cursor_moved(std::string_view cursor, uint64_t first, uint64_t last) {
    const std::lock_guard lock(mutex_);
    const auto known = cursors_.find(cursor);
    if (known == cursors_.end()) return;
    // A new cursor is 0, while the numbers of its queue go on from earlier ones.
    if (known->second.last == 0) known->second.before = first - 1;
    known->second.last = last;
}

void StatusReporter::cursor_noted(std::string_view cursor, uint64_t before, uint64_t last) {
    const std::lock_guard lock(mutex_);
    if (cursors_.size() >= kCursorsMax && !cursors_.contains(cursor)) cursors_.clear();
    Stored& known = cursors_[std::string(cursor)];
    if (last > known.last) known = {before, last};
}

void StatusReporter::cursor_found(std::string_view cursor, uint64_t number) {
    const std::lock_guard lock(mutex_);
    if (cursors_.size() >= kCursorsMax && !cursors_.contains(cursor)) cursors_.clear();
    Stored& known = cursors_[std::string(cursor)];
    const uint64_t confirmed = std::exchange(known.last, number);
    if (number >= confirmed) return;
    const uint64_t lost = confirmed - std::max(number, std::min(known.before, confirmed - 1));
    status_.counters[static_cast<std::size_t>(Counter::RemoteLost)] += lost;
    (void)note_error("the remote system has lost up to " + std::to_string(lost) +
                     " messages that it had confirmed, as after a failover or a restore; `history "
                     "replay` can send them again if a history has recorded them");
    log_.error({"connector_remote_loss", "connector's cursor went back in the remote system"},
               {{"connector", status_.name},
                {"partition", status_.partition},
                {"cursor", number},
                {"confirmed", confirmed},
                {"error", status_.last_error}});
}

void StatusReporter::connected() {
    const std::lock_guard lock(mutex_);
    if (std::exchange(status_.state, RunState::Running) == RunState::Running) return;
    logged_ms_ = 0;
    log_.info({"connector_running", "connector is running"},
              {{"connector", status_.name}, {"partition", status_.partition}});
}

bool StatusReporter::note_error(std::string_view cause) {
    constexpr std::size_t kErrorBytesMax = 512;
    constexpr int64_t kRepeatMs = 60'000;
    constexpr int64_t kOtherMs = 5'000;
    std::string text = printable(cause, kErrorBytesMax);
    const int64_t pause = text == status_.last_error ? kRepeatMs : kOtherMs;
    status_.last_error = std::move(text);
    status_.last_error_ms = SystemClock().wall().count();
    if (status_.last_error_ms - logged_ms_ < pause) return false;
    logged_ms_ = status_.last_error_ms;
    return true;
}

void StatusReporter::failed(std::string_view cause) {
    const std::lock_guard lock(mutex_);
    ++status_.counters[static_cast<std::size_t>(Counter::Retries)];
    if (std::exchange(status_.state, RunState::Retrying) != RunState::Retrying) logged_ms_ = 0;
    if (!note_error(cause)) return;
    log_.warn({"connector_retrying", "connector failed and will retry"},
              {{"connector", status_.name},
               {"partition", status_.partition},
               {"error", error_without_quotes(status_.last_error)}});
}

void StatusReporter::warn(std::string_view cause) {
    const std::lock_guard lock(mutex_);
    if (!note_error(cause)) return;
    log_.warn({"connector_warning", "connector reports a problem"},
              {{"connector", status_.name},
               {"partition", status_.partition},
               {"error", error_without_quotes(status_.last_error)}});
}

void StatusReporter::session_ended(std::string_view cause) {
    const std::lock_guard lock(mutex_);
    status_.state = RunState::Starting;
    if (!note_error(cause)) return;
    log_.warn({"connector_session_ended", "connector lost its session and will reopen it"},
              {{"connector", status_.name},
               {"partition", status_.partition},
               {"error", error_without_quotes(status_.last_error)}});
}

void StatusReporter::set_obstacle(std::string_view cause) {
    const std::lock_guard lock(mutex_);
    const bool begins = std::exchange(obstacle_, cause).empty();
    if (cause.empty()) return;
    if (begins) logged_ms_ = 0;
    if (!note_error(cause)) return;
    log_.warn({"connector_retrying", "connector failed and will retry"},
              {{"connector", status_.name}, {"partition", status_.partition}, {"error", cause}});
}

void StatusReporter::skipped(uint64_t messages, uint64_t through) {
    const std::lock_guard lock(mutex_);
    log_.info({"connector_skipped", "connector moved queued messages to its dead letters"},
              {{"connector", status_.name},
               {"partition", status_.partition},
               {"messages", messages},
               {"through", through}});
}

void StatusReporter::set_state(RunState state) {
    const std::lock_guard lock(mutex_);
    status_.state = state;
}

RunStatus StatusReporter::status() const {
    const std::lock_guard lock(mutex_);
    RunStatus out = status_;
    if (!obstacle_.empty()) {
        out.last_error = obstacle_;
        if (out.state == RunState::Running) out.state = RunState::Retrying;
    }
    if (out.state != RunState::Running && out.state != RunState::Retrying) out.points = {};
    return out;
}

}  // namespace quorate::broker::connector
