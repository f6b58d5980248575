#include "broker/net/loop_pause.h"

namespace quorate::broker {

void LoopPause::wait(std::chrono::nanoseconds duration) {
    const auto end = std::chrono::steady_clock::now() + duration;
    for (bool more = true; more;) {
        {
            std::unique_lock lock(mutex_);
            pausing_ = true;
            offered_.wait_until(lock, end, [this] { return !waiting_.empty(); });
            more = std::chrono::steady_clock::now() < end;
            pausing_ = more;
            taken_.swap(waiting_);
        }
        for (InlineWork* mail : taken_)
            mail->run_inline();
        taken_.clear();
    }
}

bool LoopPause::offer(InlineWork& mail) {
    {
        const std::lock_guard lock(mutex_);
        if (!pausing_) return false;
        waiting_.push_back(&mail);
    }
    offered_.notify_one();
    return true;
}

}  // namespace quorate::broker
