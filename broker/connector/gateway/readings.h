// Decides which samples of a gateway's points are published.
//
// A reading has the gap flag when changes of its point may have been missed before it: at first,
// after bad quality, after a refused reading, and where the protocol says so.
//
// A value is repeated only when a new sample confirms it.
//
// Pure. Thread: the connector's. Bounded: while the outlet has no room, only the last sample of
// each point waits.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <vector>

#include "broker/connector/gateway/outlet.h"
#include "broker/connector/gateway/payloads.h"
#include "broker/connector/gateway/point_table.h"

namespace quorate::broker::connector::gateway {

class Readings {
  public:
    // All outlive it.
    Readings(const PointTable& table, Outlet& outlet, Reporter& reporter);

    // False: neither its value, beyond the deadband, nor its quality has changed.
    bool offer(std::size_t point, Sample sample);
    // Before the offer of a polled value. A late one follows a gap. `now` is steady.
    void on_polled(Milliseconds now, std::size_t point);
    // The next sample that is published has the gap flag.
    void mark_gap(std::size_t point) { states_[point].missed = true; }
    // Also, if the point is not bad, its next sample is published even if it has not changed.
    void restart(std::size_t point);

    // Unless the refusal is permanent, the point's last sample is published again: a subscription
    // brings no other while the value stays.
    void on_refused(Milliseconds now, const Outlet::RefusedReading& refused);
    // Publishes what waits, as there is room. The steady time at which to call it again.
    [[nodiscard]] Milliseconds flush(Now now);

  private:
    struct PointState {
        std::optional<Sample> last;  // published, or waiting
        bool gap = true;             // of the next reading, which may repeat `last`
        bool missed = false;         // changes after `last`
        bool forced = false;         // the next sample counts as a change
        bool waiting = false;        // in waiting_
        bool refused = false;        // `last` is due at retry_at_
        bool repeat_due = false;
        bool late = false;
        Milliseconds polled_at = kNever;
        // The time of the last reading that was bad, or that did not have the device's time.
        Milliseconds not_before{0};
        bool after_bad = false;  // and not after a repeat
    };

    void keep_order(PointState& state, Sample& sample) const;
    uint32_t& count_of(const Sample& sample);
    void set_late(PointState& state, bool late);
    void begin_repeats(Now now);
    void enqueue(std::size_t point);
    void publish_waiting();

    const PointTable& table_;
    Outlet& outlet_;
    Reporter& reporter_;
    PointCounts counts_;
    Milliseconds late_cycle_at_{0};
    Milliseconds repeat_at_{0};
    std::vector<PointState> states_;
    std::deque<std::size_t> waiting_;
    Milliseconds retry_at_ = kNever;
};

}  // namespace quorate::broker::connector::gateway
