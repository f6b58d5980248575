// The window towards an MQTT 3 client, which has no Receive Maximum.
//
// The window covers what the client acknowledged in the last period, so a PINGRESP waits behind a
// few seconds of its work. A client that leaves a full window unanswered may be collecting a batch;
// then the window doubles. Sizes are kMin times a power of two, because a shared group commits each
// change.
//
// Pure. Thread: the loop's. Owner: Channel, which keeps the size and its upper limit.
#pragma once

#include <algorithm>
#include <cstdint>

#include "broker/mqtt/limits.h"

namespace quorate::broker {

class AdaptiveWindow {
  public:
    static constexpr uint16_t kMin = 20;
    static constexpr uint32_t kPeriodMs = 1'500;
    static constexpr uint32_t kPatienceMinMs = 1'000;
    static constexpr uint32_t kPatienceMaxMs = 20'000;
    static constexpr uint32_t kPatienceJobs = 50;  // who works job by job has more likely paused

    // The new size after `count` acknowledgements. `busy`: the client still has most of a smallest
    // window, so the time since its last acknowledgement was work.
    [[nodiscard]] uint32_t acknowledged(LoopTime now, uint32_t count, uint32_t size, bool busy) {
        const auto now_ms = static_cast<uint32_t>(now.count());
        if (const uint32_t periods = now_ms / kPeriodMs - last_ms_ / kPeriodMs; periods != 0) {
            size = size_for(periods == 1 ? count_ : 0);
            count_ = 0;
        }
        const bool one_job = busy && count == 1;
        job_ms_ = static_cast<uint16_t>(
            one_job ? std::min(now_ms - last_ms_, kPatienceMaxMs / kPatienceJobs) : 0);
        last_ms_ = now_ms;
        count_ = static_cast<uint16_t>(std::min<uint32_t>(count_ + count, UINT16_MAX));
        return count_ < size ? size : size_for(count_);
    }

    // Whether a window that has been full since then is to double.
    [[nodiscard]] bool stalled(LoopTime now, LoopTime since) const {
        const uint32_t patience = std::max(kPatienceMinMs, kPatienceJobs * job_ms_);
        return now - since >= LoopTime(patience) &&
               static_cast<uint32_t>(now.count()) - last_ms_ >= patience;
    }

    [[nodiscard]] bool idle(LoopTime now) const {
        return static_cast<uint32_t>(now.count()) - last_ms_ >= 2 * kPeriodMs;
    }

  private:
    [[nodiscard]] static uint32_t size_for(uint32_t count) {
        uint32_t size = kMin;
        while (size <= count)
            size *= 2;
        return size;
    }

    uint32_t last_ms_ = 0;  // of the last acknowledgement; it wraps
    uint16_t count_ = 0;    // in its period
    uint16_t job_ms_ = 0;
};

}  // namespace quorate::broker
