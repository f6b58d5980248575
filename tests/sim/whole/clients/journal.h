// The messages that Writers publish, and what became of each publish. A payload begins with the
// message's index here.
//
// *Thread*: values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "proto/mqtt/types.h"
#include "tests/sim/kernel/event_queue.h"

namespace quorate::sim::whole {

struct Publication {
    std::string topic;
    mqtt::QoS qos = mqtt::QoS::AtLeastOnce;
    bool retain = false;
    bool will = false;
    uint32_t expiry_s = 0;  // 0: none
    std::size_t padding = 0;

    std::string publisher;
    Micros sent = 0;          // first; 0: not yet
    bool sent_again = false;  // by its publisher, to whom the broker owes no order then
    bool acknowledged = false;
    bool maybe_refused = false;  // so it has no place in the order (G5)
};

using Journal = std::deque<Publication>;

[[nodiscard]] inline std::string payload_of(const Journal& journal, std::size_t message) {
    return std::to_string(message) + std::string(journal[message].padding, ' ');
}

[[nodiscard]] inline std::string describe(const Journal& journal, std::size_t message) {
    const Publication& each = journal[message];
    return (each.will ? "will " : "message ") + std::to_string(message) + " (" + each.publisher +
           ", " + each.topic + ", QoS " + std::to_string(static_cast<int>(each.qos)) +
           (each.retain ? ", retained)" : ")");
}

}  // namespace quorate::sim::whole
