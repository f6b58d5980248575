// Tells whether a counter has risen within the last minutes.
//
// Pure; time is an argument. Thread: one at a time. Errors: none.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "broker/admin/overview/node_problems.h"

namespace quorate::broker {

class LastRise {
  public:
    // `now` is monotonic.
    void record(std::chrono::seconds now, uint64_t total) {
        if (total > total_) rose_at_ = now;
        total_ = total;
    }
    [[nodiscard]] bool is_recent(std::chrono::seconds now) const {
        return rose_at_ && now - *rose_at_ < RecentEvents::kWindow;
    }

  private:
    uint64_t total_ = 0;
    std::optional<std::chrono::seconds> rose_at_;
};

}  // namespace quorate::broker
