// The one topic below `$SYS/` that a client may write: `$SYS/broker/connection/ID/state`, with its
// own client ID. A mosquitto bridge publishes 1 there and leaves 0 as its will.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <string_view>

namespace quorate::broker {

inline constexpr std::string_view kBridgeStatePrefix = "$SYS/broker/connection/";

[[nodiscard]] constexpr bool is_own_state_topic(std::string_view topic,
                                                std::string_view client_id) {
    constexpr std::string_view kSuffix = "/state";
    return topic.size() == kBridgeStatePrefix.size() + client_id.size() + kSuffix.size() &&
           topic.starts_with(kBridgeStatePrefix) && topic.ends_with(kSuffix) &&
           topic.substr(kBridgeStatePrefix.size(), client_id.size()) == client_id;
}

// Monitoring tools parse the payload. An empty one clears the retained state.
[[nodiscard]] constexpr bool is_own_state(std::string_view topic, std::string_view payload,
                                          std::string_view client_id) {
    return is_own_state_topic(topic, client_id) &&
           (payload.empty() || payload == "0" || payload == "1");
}

// A connector reports its state under the client ID that it has at the remote broker.
[[nodiscard]] constexpr bool is_connector_state(std::string_view topic, std::string_view payload) {
    return topic.starts_with(kBridgeStatePrefix) && topic.ends_with("/state") &&
           (payload == "0" || payload == "1");
}

}  // namespace quorate::broker
