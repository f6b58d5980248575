// Decides which samples of a gateway's points are published.
//
// A reading has the gap flag when changes of its point may have been missed before it: at first,
// after bad quality, after a refused reading, and where the protocol says so.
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
    // Both outlive it.
    Readings(const PointTable& table, Outlet& outlet);

    // False: neither its value, beyond the deadband, nor its quality has changed.
    bool offer(std::size_t point, Sample sample);
    // The next sample that is published has the gap flag.
    void mark_gap(std::size_t point) { states_[point].missed = true; }
    // Also, if the point is not bad, its next sample is published even if it has not changed.
    void restart(std::size_t point);

    // Unless the refusal is permanent, the point's last sample is published again: a subscription
    // brings no other while the value stays.
    void on_refused(Milliseconds now, const Outlet::RefusedReading& refused);
    // Publishes what waits, as there is room. True: something waits for its time.
    [[nodiscard]] bool flush(Milliseconds now);

  private:
    struct PointState {
        std::optional<Sample> last;  // published, or waiting
        bool gap = true;             // of the next reading, which may repeat `last`
        bool missed = false;         // changes after `last`
        bool forced = false;         // the next sample counts as a change
        bool waiting = false;        // in waiting_
        bool refused = false;        // `last` is due at retry_at_
    };

    void enqueue(std::size_t point);
    void publish_waiting();

    const PointTable& table_;
    Outlet& outlet_;
    std::vector<PointState> states_;
    std::deque<std::size_t> waiting_;
    Milliseconds retry_at_ = kNever;
};

}  // namespace quorate::broker::connector::gateway
