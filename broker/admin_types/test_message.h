// A message that an administrator publishes.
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

}  // namespace quorate::broker
