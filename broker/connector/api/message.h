// A message as a connector's session delivers it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "proto/mqtt/message.h"

namespace quorate::broker::connector {

struct Message {
    // Its place in the queue, which rises and is the same on every redelivery. 0: QoS 0, not
    // queued.
    uint64_t number = 0;
    uint16_t packet_id = 0;  // also the same on every redelivery; 0 at QoS 0
    bool dup = false;        // an earlier holder may have had it
    mqtt::Message content;   // its QoS and retain flag are those of the subscription
    // Only SessionPlan::needs_origin promises the next three. A message without an origin, such as
    // an older retained one, then has the time of this delivery and empty names.
    uint64_t received_us = 0;  // since the Unix epoch
    std::string client_id;
    std::string user;
    std::string birth{};  // see mqtt::Origin; needs SessionPlan::decodes_sparkplug
    // Set by `decode`. Each document makes one record, and all of them are written together.
    std::vector<std::string> documents{};
    std::string decode_error{};  // also of `sql` and `where`

    // Counts the messages that a sink has taken, also at QoS 0. The same in each of its repeats.
    uint64_t ordinal = 0;
    bool outbound = false;      // the session delivered it; otherwise it came from the far side
    bool brief_origin = false;  // see mqtt::Origin::brief
    uint64_t timeline = 0;      // of `number`, see Timelines; at QoS 0 that of the message before
    bool redriven = false;      // it was a dead letter, and may be older than those before it

    // It deletes its topic's retained message, and holds no value.
    [[nodiscard]] bool is_deletion() const { return content.retain && content.payload.empty(); }
    [[nodiscard]] std::size_t records() const { return documents.empty() ? 1 : documents.size(); }
    // What templates see as the payload. A dead letter has the original.
    [[nodiscard]] const std::string& payload(std::size_t record) const {
        return documents.empty() ? content.payload : documents[record];
    }
    [[nodiscard]] std::size_t bytes() const {
        std::size_t sum =
            content.topic.size() + content.forward.size() + content.payload.size() + birth.size();
        for (const std::string& document : documents)
            sum += document.size();
        return sum;
    }
};

}  // namespace quorate::broker::connector
