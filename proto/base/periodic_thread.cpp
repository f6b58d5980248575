#include "proto/base/periodic_thread.h"

#include <algorithm>
#include <system_error>
#include <utility>

#include <pthread.h>
#include <sys/resource.h>

#include "proto/base/assert.h"

namespace quorate {

void set_up_thread(const char* name, PeriodicThread::Priority priority) {
    constexpr int kNiceness = 5;  // On Linux each thread has its own.
    ::pthread_setname_np(::pthread_self(), name);
    if (priority == PeriodicThread::Priority::Low) ::setpriority(PRIO_PROCESS, 0, kNiceness);
}

Status PeriodicThread::try_start(Pause first, Round round) {
    if (running_ || stopping_) return {};
    if (thread_.joinable()) thread_.join();
    running_ = true;
    try {
        thread_ = std::thread([this, first, round = std::move(round)] { run(first, round); });
    } catch (const std::system_error& error) {
        running_ = false;
        return Error{ErrorCode::Unavailable, "cannot start a thread: " + error.code().message()};
    }
    return {};
}

void PeriodicThread::start(Pause first, Round round) {
    const Status started = try_start(first, std::move(round));
    ASSERT(started.ok(), "cannot start a background thread");
}

void PeriodicThread::wake() {
    const std::lock_guard lock(mutex_);
    if (!std::exchange(woken_, true)) changed_.notify_one();
}

void PeriodicThread::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    changed_.notify_one();
    if (thread_.joinable()) thread_.join();
}

bool PeriodicThread::rest(Pause pause) {
    std::unique_lock lock(mutex_);
    return !changed_.wait_for(lock, std::clamp(pause, Pause(0), kUntilWoken),
                              [this] { return woken_ || stopping_; });
}

void PeriodicThread::run(Pause first, const Round& round) noexcept {
    set_up_thread(name_, priority_);
    for (Next next = first; next; next = round()) {
        (void)rest(*next);
        const std::lock_guard lock(mutex_);
        if (stopping_) break;
        woken_ = false;
    }
    running_ = false;
}

}  // namespace quorate
