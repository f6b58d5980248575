// The way of one connector or test to its address. Those of a process with the same address share a
// connection, which ends with the last of them, because many gateways take only one.
//
// Thread: one. Calls block, and return soon after the interrupt. Times are steady.
#pragma once

#include <memory>
#include <string>

#include "broker/connector/modbus/connection.h"

namespace quorate::broker::connector::modbus {

// HOST:PORT
[[nodiscard]] std::string address_text(const DeviceAddress& address);

class Device {
  public:
    // Both outlive it. No call lasts beyond `end_by`.
    Device(const DeviceAddress& address, const Interrupt& interrupt, Milliseconds end_by = kNever);

    // Returns when the connection is as old as connect_delay.
    [[nodiscard]] Status connect();
    // Postponed if it cannot leave by `start_by`.
    [[nodiscard]] Reply exchange(const Request& request, Milliseconds start_by = kNever);

  private:
    const DeviceAddress& address_;
    const Interrupt& interrupt_;
    const Milliseconds end_by_;
    const std::shared_ptr<Connection> connection_;
    uint64_t generation_ = 0;
};

}  // namespace quorate::broker::connector::modbus
