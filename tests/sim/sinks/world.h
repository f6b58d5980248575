// A sink connector in virtual time: its session, its holders old and new, and the far side.
//
// In a tick the far side serves, then the event loops commit, then the connectors' threads step. So
// between two ticks a request can be on its way, and an acknowledgement not yet committed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <string_view>

#include "proto/base/environment.h"
#include "tests/sim/sinks/holder.h"

namespace quorate::sim::sinks {

struct Setup {
    bool has_cursor = true;
    bool may_terminate = true;
    cluster::QueueLimits queue{1000, uint64_t{1} << 20U, cluster::QueuePolicy::DropOldest};
    uint16_t window = 16;
    connector::BatchSettings batch{4, 1024, Time(0)};
};

class World {
  public:
    explicit World(const Setup& setup);

    // The earlier holder runs on until it is killed.
    Holder& attach();
    void publish(std::string_view topic, std::size_t count = 1);
    void publish_qos0(Holder& holder, std::string_view topic);
    // An operator's `connector skip`, only if no good message is in flight.
    void skip_if_no_witness();

    // With `random`, each part skips some ticks and the broker refuses some dead letters.
    void tick(Random* random = nullptr);
    void run_for(Time time);
    // Ticks until the condition holds. If it does not within `limit`, that is a violation.
    void await(const std::function<bool()>& condition, const std::string& what,
               Time limit = Time(60'000));
    void await_phase(const Holder& holder, Holder::Phase phase);
    void await_drained(Time limit = Time(60'000));

    [[nodiscard]] SessionShard& shard() { return shard_; }
    [[nodiscard]] FarSide& far_side() { return far_side_; }
    [[nodiscard]] Checker& checker() { return checker_; }
    [[nodiscard]] std::list<Holder>& holders() { return holders_; }
    [[nodiscard]] uint64_t overflows() const { return overflows_; }

  private:
    const Setup setup_;
    Checker checker_;
    SessionShard shard_;
    FarSide far_side_;
    std::list<Holder> holders_;
    Time now_{0};
    uint64_t serial_ = 0;
    uint64_t overflows_ = 0;
};

}  // namespace quorate::sim::sinks
