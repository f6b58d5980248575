// Spaces out uses so that no second has more than the rate, even with some jitter on the way. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "broker/connector/bridge/core/options.h"

namespace quorate::broker::connector::bridge {

class RateLimit {
  public:
    // 0: no limit.
    explicit RateLimit(uint64_t per_second) : per_second_(per_second) {}

    [[nodiscard]] Time ready_at() const { return std::chrono::ceil<Time>(busy_until_) - kBurst; }
    void use(Time now, uint64_t amount) {
        if (per_second_ == 0) return;
        busy_until_ = std::max<Fine>(busy_until_, now) +
                      Fine(static_cast<int64_t>(amount * kSecondWithMarginNs / per_second_));
    }

  private:
    using Fine = std::chrono::nanoseconds;
    static constexpr Time kBurst{20};
    static constexpr uint64_t kSecondWithMarginNs = 1'080'000'000;

    uint64_t per_second_;
    Fine busy_until_{0};
};

}  // namespace quorate::broker::connector::bridge
