// What applies to a client. It is fixed when the client is made; the defaults are those of an MQTT
// connection.
#pragma once

namespace quorate::broker {

struct ClientPolicy {
    bool authenticates : 1 = true;  // otherwise its owner names its user
    // No ACL, ban, revocation or client limit applies, and it may write the state of a connector.
    bool trusted : 1 = false;
    bool counted : 1 = true;  // among the node's connections, which a drain ends
    // Connect rates apply, and the publish rate is that of the connection.
    bool connection_rates : 1 = true;
    bool has_history : 1 = true;  // in ClientHistory
    bool has_session : 1 = true;
    bool may_sleep : 1 = false;  // its will outlives the connection; needs a GatewayTransport
    bool relays : 1 = false;     // the messages of others
};

inline constexpr ClientPolicy kMqttSnPolicy{.may_sleep = true};
inline constexpr ClientPolicy kInternalPolicy{.authenticates = false,
                                              .trusted = true,
                                              .counted = false,
                                              .connection_rates = false,
                                              .has_history = false,
                                              .relays = true};

}  // namespace quorate::broker
