// Decides which readings of a Schedule are published.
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
#include "broker/connector/modbus/schedule.h"

namespace quorate::broker::connector::modbus {

class Poller {
  public:
    // All four outlive it.
    Poller(const DeviceSettings& device, Schedule& schedule, Outlet& outlet, Reporter& reporter);

    // Requires: the schedule is due.
    [[nodiscard]] Request next(Now now);
    // Requires: not NotSent.
    void on_reply(Now now, const Reply& reply);
    // Every point has bad quality.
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
    Schedule& schedule_;
    Outlet& outlet_;
    Reporter& reporter_;
    std::vector<PointState> states_;
};

}  // namespace quorate::broker::connector::modbus
