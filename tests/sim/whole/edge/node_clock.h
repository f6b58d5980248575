// The clock of one node in virtual time: another origin and, where clocks drift, another rate than
// those of the others.
//
// *Thread*: one. *Owner*: the node; it goes on while no process runs.
#pragma once

#include <chrono>
#include <cstdint>

#include "proto/base/environment.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

class NodeClock final : public Clock {
  public:
    NodeClock(const Stage& stage, Random& random)
        : stage_(stage),
          rate_(1000 - stage.plan.drift + random.below(2 * uint64_t{stage.plan.drift} + 1)),
          offset_(uint64_t{1'000'000'000} + random.below(uint64_t{1} << 40U)) {}

    [[nodiscard]] std::chrono::nanoseconds now() const override {
        return std::chrono::nanoseconds(offset_ + stage_.now() * rate_);
    }
    // True time, unless a test has set an error.
    [[nodiscard]] std::chrono::milliseconds wall() const override {
        constexpr uint64_t kOrigin_ms = 1'700'000'000'000;
        return std::chrono::milliseconds(kOrigin_ms + stage_.now() / 1000) + wall_error_;
    }
    void set_wall_error(std::chrono::milliseconds error) { wall_error_ = error; }
    // How long it is from now until the clock shows that, in virtual time.
    [[nodiscard]] Micros until(std::chrono::nanoseconds time) const {
        const auto now_ns = now();
        if (time <= now_ns) return 0;
        return (static_cast<uint64_t>((time - now_ns).count()) + rate_ - 1) / rate_;
    }

  private:
    const Stage& stage_;
    const uint64_t rate_;  // nanoseconds in a microsecond of virtual time
    const uint64_t offset_;
    std::chrono::milliseconds wall_error_{0};
};

}  // namespace quorate::sim::whole
