// Decides when points are read and which readings are published.
//
// A reading has the gap flag when changes of its point may have been missed before it: at first,
// after bad quality, after a refused reading, and after polling was held up.
//
// Pure. Thread: the connector's.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "broker/connector/modbus/device_settings.h"
#include "broker/connector/modbus/outlet.h"
#include "broker/connector/modbus/read_cycle.h"

namespace quorate::broker::connector::modbus {

class Poller {
  public:
    // All three outlive it.
    Poller(const DeviceSettings& device, Outlet& outlet, Reporter& reporter);

    // The steady time of the next read.
    [[nodiscard]] Milliseconds due() const { return due_; }
    [[nodiscard]] bool in_cycle() const { return cycle_.has_value(); }
    // The same request until it is answered. Requires: it is due.
    [[nodiscard]] const Request& next(Now now);
    // Requires: reply.answered().
    void on_reply(Now now, const Reply& reply);
    // Every point has bad quality, and a new cycle is due.
    void on_device_lost(Now now, std::string_view cause);
    void on_refused(const Outlet::RefusedReading& refused);

  private:
    struct PointState {
        std::optional<Result<PointValue>> published;
        bool gap = true;
    };

    // False: it is not worth publishing.
    bool publish_if_changed(Now now, const Reading& reading);

    const DeviceSettings& device_;
    Outlet& outlet_;
    Reporter& reporter_;
    std::vector<PointState> states_;
    std::optional<ReadCycle> cycle_;
    Milliseconds due_{0};
    Milliseconds cycle_start_{0};  // as scheduled, so that the period does not drift
    bool lost_ = false;            // no read was answered since on_device_lost()
};

}  // namespace quorate::broker::connector::modbus
