// The transport of an MQTT-SN client. It speaks MQTT 5 to an ordinary channel, and has the state
// that MQTT lacks replicated with the session: topic IDs, sleep, and a will that outlives a
// connection. Its sessions are always durable, so its CONNECT has a Session Expiry above 0.
//
// Thread: the event loop's. The front-end calls it from inside its own events, so these functions
// must not call the front-end.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/frontend/client_transport.h"
#include "proto/mqtt/types.h"

namespace quorate::broker {

struct GatewayWill {
    std::string topic;
    std::string payload;
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    bool retain = false;
};

struct RegisteredTopic {
    uint16_t id = 0;
    std::string name;
};

// Describes what the session holds when it is attached.
struct GatewaySession {
    std::vector<RegisteredTopic> topics;  // by ID
    std::optional<GatewayWill> will;
    uint32_t sleep_s = 0;  // the last result of sleep_seconds(), if the session was woken
    bool slept = false;    // The session slept until this CONNECT or wake-up.
    std::string notes{};   // the last result of GatewayTransport::notes(); may be empty
};

enum class GatewayAttach : uint8_t {
    // The client sent CONNECT. A will in it replaces the stored will. Without one, the stored will
    // is in force again, even after a DISCONNECT or after it was published. Clean Start deletes
    // everything, and does not publish the will of a sleeping client.
    Connect,
    // The client sent PINGREQ with a client ID, which becomes a CONNECT without will or Clean
    // Start. It attaches a session that sleeps, or that another connection has woken (a takeover),
    // and changes none of its settings. Any other session stays untouched, and CONNACK is a
    // failure. However this connection or its node ends, the session sleeps again, and its will is
    // not published.
    Wake,
};

enum class StoreResult : uint8_t {
    Stored,
    Refused,  // A limit, the ACL or a content rule has refused it; nothing has changed.
    Unknown,  // The command may or may not apply, so the connection has to end.
};

class GatewayTransport : public ClientTransport {
  public:
    GatewayTransport* gateway() final { return this; }

    // Is called when the session is attached.
    [[nodiscard]] virtual GatewayAttach attach_mode() const = 0;
    // Returns true for CleanSession: the session ends when it is detached for any cause but sleep,
    // and when its sleep runs out. It is called only with GatewayAttach::Connect.
    [[nodiscard]] virtual bool transient() const = 0;
    // Is called when the session is detached after a normal DISCONNECT. With a value, the session
    // sleeps: every message for it is queued, also at QoS 0, and is delivered later at the QoS that
    // it would have had. Unless it is attached within that time, which includes the tolerance, its
    // will is published and its expiry begins. Without a value it disconnects, even if it was
    // woken. close_after_flush() follows when that is committed.
    [[nodiscard]] virtual std::optional<uint32_t> sleep_seconds() const = 0;

    // Returns up to kNotesBytesMax bytes to store when the session is detached. If they are empty,
    // or the node dies, the previous notes stay.
    [[nodiscard]] virtual std::string notes() const { return {}; }
    static constexpr std::size_t kNotesBytesMax = 4096;

    // Is called before a successful CONNACK is written.
    virtual void on_session(GatewaySession session) = 0;
    // Delivers the result of a request to MqttSnHandler: in request order, never from inside one.
    virtual void on_stored(uint64_t token, StoreResult result) = 0;
    // Is called once per woken connection, when all that was queued at its attachment has been
    // written and, above QoS 0, completed. The call may come directly after the CONNACK.
    virtual void on_caught_up() = 0;
};

}  // namespace quorate::broker
