// The wait of a loop's thread that leaves its sockets alone (input_linger.h), but still serves the
// mail of its own loop and of its guests.
//
// Thread: wait() the loop's; offer() any. Owner: the EventLoop. Errors: none.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <vector>

#include "proto/base/inline_runner.h"

namespace quorate::broker {

class LoopPause {
  public:
    // Runs what is offered meanwhile.
    void wait(std::chrono::nanoseconds duration);
    // False: the thread does not pause, and the caller has to wake it. A loop is offered once until
    // it has run, which bounds the list.
    [[nodiscard]] bool offer(InlineWork& mail);

  private:
    std::mutex mutex_;
    std::condition_variable offered_;
    std::vector<InlineWork*> waiting_;  // guarded by mutex_
    bool pausing_ = false;              // likewise
    std::vector<InlineWork*> taken_;
};

}  // namespace quorate::broker
