// Limits the messages in flight after a timeout, so that a slow remote is not given the same work
// again. It is halved by each timeout, and grows by one with each window that is accepted. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

namespace quorate::broker::connector::bridge {

class Window {
  public:
    [[nodiscard]] uint32_t size() const { return size_; }
    void on_timeout(uint32_t in_flight) {
        if (in_flight != 0) size_ = std::max(1U, std::min(size_, in_flight) / 2);
        accepted_ = 0;
    }
    void on_accepted() {
        if (size_ == kOpen || ++accepted_ < size_) return;
        accepted_ = 0;
        ++size_;
    }

  private:
    static constexpr uint32_t kOpen = UINT16_MAX;

    uint32_t size_ = kOpen;
    uint32_t accepted_ = 0;
};

}  // namespace quorate::broker::connector::bridge
