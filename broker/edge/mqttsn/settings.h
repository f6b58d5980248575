// What all clients of one listener have in common.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>

#include "broker/mqtt/limits.h"

namespace quorate::broker::mqttsn {

class PredefinedTopics {
  public:
    void add(uint16_t id, const std::string& name);
    // Empty or 0: there is none.
    [[nodiscard]] std::string_view name_of(uint16_t id) const;
    [[nodiscard]] uint16_t id_of(std::string_view name) const;

  private:
    std::unordered_map<uint16_t, std::string> names_;
    std::map<std::string, uint16_t, std::less<>> ids_;
};

struct Settings {
    const ChannelLimits& limits;  // of the loop; a reload changes them
    PredefinedTopics predefined{};
    // Also the longest that a datagram is assumed to be under way: copies are recognised so long.
    LoopTime retry{10'000};
    uint32_t retries = 4;
    uint32_t ignored_max = 12;  // see IgnoreWatch
    uint32_t sleep_max_s = 65'535;
    uint32_t session_expiry_s = 1;
    uint32_t topics_max = 256;
    std::size_t message_bytes_max = 1'200;

    // A channel ends the connection for what fails these checks; MQTT-SN has a return code.
    [[nodiscard]] bool allows_topic(std::string_view name) const;
    [[nodiscard]] bool allows_filter(std::string_view filter) const;
    [[nodiscard]] bool allows_publish(mqtt::QoS qos, bool retain, std::size_t bytes) const;

    // How long the will of a client that announces this sleep is held back (§7.2).
    [[nodiscard]] uint32_t sleep_with_tolerance(uint16_t duration_s) const;
};

}  // namespace quorate::broker::mqttsn
