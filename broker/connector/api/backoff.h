// Exponential back-off with jitter. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace quorate::broker::connector {

struct RetrySettings {
    std::chrono::milliseconds min{100};
    std::chrono::milliseconds max{10'000};
};

class Backoff {
  public:
    Backoff(const RetrySettings& settings, uint64_t seed) : settings_(settings), state_(seed) {}

    // Between three quarters of the current delay and all of it; the delay then doubles.
    [[nodiscard]] std::chrono::milliseconds next() {
        delay_ = std::clamp(2 * delay_, settings_.min, settings_.max);
        state_ = state_ * 6364136223846793005ULL + 1442695040888963407ULL;
        return delay_ - delay_ * static_cast<int64_t>(state_ >> 56U) / 1024;
    }
    void reset() { delay_ = {}; }

  private:
    RetrySettings settings_;
    uint64_t state_;
    std::chrono::milliseconds delay_{0};
};

}  // namespace quorate::broker::connector
