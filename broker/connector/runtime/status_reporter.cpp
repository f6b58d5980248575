#include "broker/connector/runtime/status_reporter.h"

#include <utility>

#include "broker/admin_types/quotes.h"
#include "broker/connector/api/dead_letter.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector {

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
    if (out.state != RunState::Running && out.state != RunState::Retrying) out.points = {};
    return out;
}

}  // namespace quorate::broker::connector
