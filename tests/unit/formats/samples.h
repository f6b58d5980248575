// Values that several golden files contain. Changing one changes the bytes that the tests expect.
//
// Samples assign members by name, so a member that is added later keeps its default.
#pragma once

#include <string>
#include <string_view>

#include "cluster/shard/actions.h"
#include "proto/mqtt/message.h"

namespace quorate::cluster::formats {

// A value whose members are set by `fill`.
template <typename Value, typename Fill>
[[nodiscard]] Value make(Fill fill) {
    Value value{};
    fill(value);
    return value;
}

[[nodiscard]] ConnectionRef sample_connection(uint32_t slot = 4);
[[nodiscard]] Lane sample_lane(LaneClass lane_class);
[[nodiscard]] OutboxTarget sample_target();
[[nodiscard]] OutboxSource sample_source();
[[nodiscard]] PendingReplay sample_replay();
[[nodiscard]] OwedReplay sample_owed_replay();
// Every member differs from its default.
[[nodiscard]] ShardLimits sample_limits();

// The views of the result point into the arguments.
[[nodiscard]] mqtt::MessageView sample_message(std::string_view topic, std::string_view payload,
                                               mqtt::QoS qos = mqtt::QoS::AtLeastOnce);
// A retained message with properties, an expiry, a publisher, an author and a stamp.
[[nodiscard]] mqtt::MessageView full_message();
[[nodiscard]] std::string flatten(const mqtt::MessageView& message);

}  // namespace quorate::cluster::formats
