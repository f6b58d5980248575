// Offers the readings of a Schedule for publishing, and marks a gap after polling was held up.
//
// Pure. Thread: the connector's.
#pragma once

#include <string_view>

#include "broker/connector/gateway/readings.h"
#include "broker/connector/modbus/device_settings.h"
#include "broker/connector/modbus/schedule.h"

namespace quorate::broker::connector::modbus {

class Poller {
  public:
    // All four outlive it.
    Poller(const DeviceSettings& device, Schedule& schedule, gateway::Readings& readings,
           Reporter& reporter);

    // Requires: the schedule is due.
    [[nodiscard]] Request next(Now now);
    // Requires: not NotSent.
    void on_reply(Now now, const Reply& reply);
    // Every point has bad quality.
    void on_device_lost(Now now, std::string_view cause);

  private:
    // False: it is not worth publishing.
    bool publish_if_changed(Now now, const Reading& reading);

    const DeviceSettings& device_;
    Schedule& schedule_;
    gateway::Readings& readings_;
    Reporter& reporter_;
};

}  // namespace quorate::broker::connector::modbus
