// The bridge's CONNECT, and what a CONNACK changes. Pure.
#pragma once

#include <optional>
#include <string>

#include "broker/connector/bridge/core/options.h"
#include "proto/mqtt/decoder.h"

namespace quorate::broker::connector::bridge {

struct Login {
    std::optional<std::string> user;
    std::optional<std::string> password;
    Time renew_after = kNever;  // the password expires, and a new connection needs a new one
};

void append_bridge_connect(std::string& out, const Options& options, const Login& login,
                           bool bridge_flag);
[[nodiscard]] RemoteLimits limits_after(const mqtt::Connack& connack, RemoteLimits limits);
// The reason code and the Reason String.
[[nodiscard]] std::string describe_reason(mqtt::ReasonCode reason, mqtt::PropertyView properties);
// Only the protocol's own: what this broker does not accept becomes a dead letter.
[[nodiscard]] const mqtt::DecodeLimits& remote_decode_limits();

}  // namespace quorate::broker::connector::bridge
