// How large the next batch may be. It halves when the far side is too slow for a batch or finds it
// too large, and grows back to the settings.
//
// Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "broker/connector/sink/batch_settings.h"

namespace quorate::broker::connector {

class BatchLimit {
  public:
    using Time = std::chrono::milliseconds;

    explicit BatchLimit(const BatchSettings& most)
        : most_(most), messages_(most.messages), bytes_(most.bytes) {}

    [[nodiscard]] std::size_t messages() const { return messages_; }
    [[nodiscard]] std::size_t bytes() const { return bytes_; }

    // Both require a request of several messages.
    void on_timed_out(std::size_t messages, Time took) {
        messages_ = std::min(messages_, messages / 2);
        timeout_ = std::max(took, kTimeoutMin);
        stored_ = 0;
    }
    void on_too_large(std::size_t bytes) {
        bytes_ = std::min(bytes_, bytes / 2 + 1);
        stored_ = 0;
    }

    void on_stored(std::size_t messages, Time took) {
        // A size that has failed is seldom tried again, since a timeout can repeat messages.
        const bool ventures = ++stored_ % kVentureEvery == 0;
        if (ventures) bytes_ = std::min(most_.bytes, 2 * bytes_);
        if (messages < messages_) return;
        // What would take 60% of the timeout at this pace.
        const std::size_t safe = messages_ * static_cast<std::size_t>(timeout_.count()) * 3 /
                                 (5 * static_cast<std::size_t>(std::max(took, Time(1)).count()));
        const std::size_t least = ventures ? messages_ + messages_ / 4 + 1 : messages_;
        messages_ = std::min(most_.messages, std::clamp(safe, least, 2 * messages_));
    }

  private:
    static constexpr std::size_t kVentureEvery = 32;
    static constexpr Time kTimeoutMin{100};  // a proxy may report a timeout at once

    BatchSettings most_;
    std::size_t messages_;
    std::size_t bytes_;
    Time timeout_{0};         // how long the last batch that timed out took
    std::size_t stored_ = 0;  // batches since the last failure
};

}  // namespace quorate::broker::connector
