// Limits how long rows wait for a partition that may never be made. All of them share one wait, or
// a device that keeps sending such rows would stop the others for good.
//
// Pure.
#pragma once

#include <chrono>
#include <optional>

namespace quorate::broker::connector::postgres {

class PartitionWait {
  public:
    using Time = std::chrono::steady_clock::time_point;

    explicit PartitionWait(std::chrono::milliseconds limit) : limit_(limit) {}

    // A row has been refused. Returns whether it waits.
    [[nodiscard]] bool on_refused(Time now) {
        constexpr int kQuietFactor = 10;
        if (!since_ || (over_ && now - last_ > kQuietFactor * limit_)) since_ = now;
        last_ = now;
        over_ = now - *since_ >= limit_;
        return !over_;
    }
    // Nothing passes a row that waits, so its partition has come.
    void on_stored() {
        if (!over_) since_.reset();
    }

  private:
    const std::chrono::milliseconds limit_;
    std::optional<Time> since_;
    Time last_;
    bool over_ = false;
};

}  // namespace quorate::broker::connector::postgres
