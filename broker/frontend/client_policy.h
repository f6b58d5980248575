// Says which checks and features apply to a client. It is fixed when the client is created; the
// defaults are those of an MQTT connection.
#pragma once

namespace quorate::broker {

struct ClientPolicy {
    bool authenticates : 1 = true;  // If false, the code that creates the client names its user.
    // A trusted client is exempt from ACLs, bans, revocations and client limits, and may write the
    // state of a connector.
    bool trusted : 1 = false;
    bool counted : 1 = true;  // It counts among the node's connections, and a drain ends it.
    // Connect rates apply to the client, and its publish rate is measured per connection.
    bool connection_rates : 1 = true;
    bool has_history : 1 = true;  // ClientHistory records it.
    bool has_session : 1 = true;
    bool may_sleep : 1 = false;  // Its will outlives the connection. Needs a GatewayTransport.
    bool relays : 1 = false;     // It publishes messages that come from others.
};

inline constexpr ClientPolicy kMqttSnPolicy{.may_sleep = true};
inline constexpr ClientPolicy kInternalPolicy{.authenticates = false,
                                              .trusted = true,
                                              .counted = false,
                                              .connection_rates = false,
                                              .has_history = false,
                                              .relays = true};

}  // namespace quorate::broker
