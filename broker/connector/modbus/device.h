// The connection to a device, through libmodbus.
//
// Each connection has a thread, because libmodbus cannot be interrupted. A caller that is
// interrupted leaves the thread behind, which ends with the call that it is in.
//
// Thread: one. Calls block, and return soon after the interrupt.
#pragma once

#include <memory>
#include <string>

#include "broker/connector/api/dialer.h"
#include "broker/connector/modbus/device_settings.h"
#include "broker/connector/modbus/request.h"

namespace quorate::broker::connector::modbus {

// HOST:PORT
[[nodiscard]] std::string address_text(const DeviceAddress& address);

class Device {
  public:
    // Both outlive it.
    Device(const DeviceAddress& address, const Interrupt& interrupt)
        : address_(address), interrupt_(interrupt) {}
    ~Device() { close(); }
    Device(const Device&) = delete;
    Device& operator=(const Device&) = delete;

    [[nodiscard]] Status connect();
    // Never repeats a request. Without an answer the connection is closed, so that a late one
    // cannot be taken for the next.
    [[nodiscard]] Reply exchange(const Request& request);

  private:
    struct Handoff;

    static void serve(const DeviceAddress& address, const addrinfo* peer, Handoff& handoff);
    [[nodiscard]] Reply await_reply();
    void close();

    const DeviceAddress& address_;
    const Interrupt& interrupt_;
    std::shared_ptr<Handoff> handoff_;  // null: not connected
};

}  // namespace quorate::broker::connector::modbus
