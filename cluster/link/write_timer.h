// A thread that makes the writes which had to wait. gRPC's completion queue cannot serve as the
// timer: its deadlines count whole milliseconds, and moving one would wake a link thread.
//
// Thread: any thread may use call_at(). Owner: the LinkCore. Errors: none.
#pragma once

#include <chrono>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>

#include "proto/base/alarm.h"

namespace quorate::link {

class WriteTimer {
  public:
    using Time = std::chrono::nanoseconds;  // since the steady clock's epoch

    explicit WriteTimer(std::function<void()> due);
    ~WriteTimer() { stop(); }
    WriteTimer(const WriteTimer&) = delete;
    WriteTimer& operator=(const WriteTimer&) = delete;

    [[nodiscard]] static Time now() { return std::chrono::steady_clock::now().time_since_epoch(); }

    // `due` is called once, at the earliest time that was asked for since its last call.
    void call_at(Time at);
    // Waits for a running call of `due`. No further call follows.
    void stop();

  private:
    void run() noexcept;

    const std::function<void()> due_;
    Alarm alarm_;
    std::mutex mutex_;  // guards the next two, and Alarm::set
    std::optional<Time> at_;
    bool stopping_ = false;
    std::thread thread_;
};

}  // namespace quorate::link
