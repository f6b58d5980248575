// Decides when a shard's leader retries failed reads. The delay doubles while attempts fail.
//
// Pure. Thread: the shard's worker. Owner: the ShardRunner.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::cluster {

// Keeps the worse of two results, so that a transient error does not hide damage.
inline void keep_worse(Status& result, const Status& next) {
    if (!next.ok() && (result.ok() || result.error().code != ErrorCode::Corrupt)) result = next;
}

class ReadRetry {
  public:
    static constexpr uint64_t kDelayMinMs = 50;
    static constexpr uint64_t kDelayMaxMs = 5'000;

    void failed(ClusterTime now) {
        if (due_at_) return;
        delay_ms_ = std::clamp(2 * delay_ms_, kDelayMinMs, kDelayMaxMs);
        due_at_ = ClusterTime(now.value() + delay_ms_);
    }
    // Call it once per iteration, before any read. Returns true if all failed reads are due again.
    [[nodiscard]] bool take_due(ClusterTime now) {
        if (!due_at_) delay_ms_ = 0;  // the last attempt has succeeded
        if (!due_at_ || now < *due_at_) return false;
        due_at_.reset();
        return true;
    }
    [[nodiscard]] std::optional<ClusterTime> due_at() const { return due_at_; }
    // Returns whether take_due() has anything to do.
    [[nodiscard]] bool active() const { return delay_ms_ != 0; }

  private:
    std::optional<ClusterTime> due_at_;
    uint64_t delay_ms_ = 0;
};

}  // namespace quorate::cluster
