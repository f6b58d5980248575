// A message that an administrator publishes, and the interface that the admin service uses for it.
//
// Thread: any; plain values.
#pragma once

#include <functional>
#include <string>

#include "proto/base/result.h"
#include "proto/mqtt/types.h"

namespace quorate::broker {

struct TestMessage {
    std::string topic;
    std::string payload;
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    bool retain = false;
};

struct TestMessageAck {
    bool no_subscribers = false;
};

// Waits for the acknowledgement, or until `cancelled` is true. Errors: InvalidArgument and
// LimitExceeded for a refusal; Unavailable when the outcome is not known.
using PublishTestMessage =
    std::function<Result<TestMessageAck>(TestMessage, const std::function<bool()>& cancelled)>;

}  // namespace quorate::broker
