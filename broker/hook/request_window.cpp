#include "broker/hook/request_window.h"

#include <algorithm>
#include <utility>

namespace quorate::broker {

void RequestWindow::on_answer(Time sent, Time now, bool yes, bool full) {
    Time& fastest = fastest_[yes ? 1 : 0];
    failed_last_ = false;
    pause_ = pause_ * 7 / 8;
    const Time took = now - sent;
    newest_answered_ = std::max(newest_answered_, sent);
    // A delay that lasts with one request under way is not caused by this window.
    const bool alone = size() == 1 && sent >= shrunk_at_ && fastest < timeout_ / 2;
    fastest = alone && took > fastest ? fastest + (took - fastest) / 32 : std::min(fastest, took);
    const Time spare = timeout_ - fastest;
    if (took > fastest + spare / 2) return shrink(sent, now, size_ * 3 / 4);
    if (!full || took > fastest + spare / 4) return;
    // It doubles with each round trip until it has met a limit, and then grows by one.
    size_ = std::min<double>(size_ + (shrunk_at_ == Time::min() ? 1 : 1 / size_), kSizeMax);
}

void RequestWindow::on_failure(Time sent, Time now) {
    if (now - sent < timeout_ / 2) {
        // Errors in a row may be a limit on connections.
        if (std::exchange(failed_last_, true)) shrink(sent, now, std::max(size_ / 2, kFirstSize));
        return;
    }
    // If a later request was answered, it is this one that is slow.
    if (newest_answered_ > sent) return;
    shrink(sent, now, size_ / 2);
    // What was measured may have included the backlog of others.
    for (Time& fastest : fastest_)
        fastest = std::min(fastest, timeout_ / 2);
    if (size() > 1) return;
    pause_ = std::clamp(2 * pause_, timeout_ / 2, 3 * timeout_);
    paused_until_ = now + pause_;
}

void RequestWindow::shrink(Time sent, Time now, double to) {
    if (sent < shrunk_at_ || to >= size_) return;
    size_ = std::max(to, 1.0);
    shrunk_at_ = now;
}

}  // namespace quorate::broker
