// Resolves a host name and connects to it.
//
// Thread: one that may wait. Every wait ends with the interrupt.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "broker/connector/api/interrupt.h"
#include "broker/connector/bridge/transport/endpoint.h"
#include "broker/connector/bridge/transport/stream.h"

namespace quorate::broker::connector::bridge {

class Deadline {
  public:
    explicit Deadline(std::chrono::milliseconds limit) : at_(Steady::now() + limit) {}
    [[nodiscard]] std::chrono::milliseconds left() const {
        return std::chrono::ceil<std::chrono::milliseconds>(at_ - Steady::now());
    }

  private:
    using Steady = std::chrono::steady_clock;
    Steady::time_point at_;
};

// `bind` is a local address, or empty.
[[nodiscard]] Result<std::unique_ptr<Stream>> connect_tcp(const Endpoint& endpoint,
                                                          const std::string& bind,
                                                          const Interrupt& interrupt,
                                                          const Deadline& deadline);
[[nodiscard]] bool is_ip_address(const std::string& text);

}  // namespace quorate::broker::connector::bridge
