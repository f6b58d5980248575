// Gives an NDEATH will the time of its publication, on the node that publishes it.
//
// Thread: any. Owner: the NodeStatus. Errors: a payload that cannot be decoded stays as it is.
// Spec: Sparkplug 3.0, tck-id-conformance-mqtt-aware-ndeath-timestamp.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "proto/mqtt/message.h"

namespace quorate::broker {

class DeathTimes {
  public:
    void enable(bool on) { enabled_.store(on, std::memory_order_relaxed); }
    // Implements cluster::WillRewriter: returns the new payload, or nothing to keep the old one.
    [[nodiscard]] std::optional<std::string> replace(const mqtt::MessageView& will,
                                                     std::chrono::microseconds wall);
    [[nodiscard]] uint64_t take_replaced() {
        return replaced_.exchange(0, std::memory_order_relaxed);
    }

  private:
    std::atomic<bool> enabled_{false};
    std::atomic<uint64_t> replaced_{0};
};

}  // namespace quorate::broker
