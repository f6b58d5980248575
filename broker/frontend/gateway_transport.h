// The transport of an MQTT-SN client. It speaks MQTT 5 to an ordinary channel, and has the state
// that MQTT lacks replicated with the session: topic IDs, sleep, and a will that outlives a
// connection. Its sessions are always durable, so its CONNECT has a Session Expiry above 0.
//
// Requires Feature::SleepingClients. Thread: the loop's. The front-end calls it from inside its
// own events, so these functions must not call the front-end.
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

// What the session holds when it is attached.
struct GatewaySession {
    std::vector<RegisteredTopic> topics;  // by ID
    std::optional<GatewayWill> will;
    uint32_t sleep_s = 0;  // of a session that was woken: as given to sleep_seconds()
    bool slept = false;    // until this CONNECT or wake-up
    std::string notes{};   // as last given by GatewayTransport::notes(); empty: none
};

enum class GatewayAttach : uint8_t {
    // CONNECT. Its will, if it has one, replaces the stored will, which otherwise is in force
    // again, even after a DISCONNECT or after it was published. Clean Start deletes all, and does
    // not publish the will of a sleeper.
    Connect,
    // PINGREQ with a client ID; the CONNECT has no will and no Clean Start. It attaches a session
    // that sleeps, or that another connection has woken (a takeover), and changes none of its
    // settings. Any other session stays untouched, and CONNACK is a failure. However this
    // connection or its node ends, the session sleeps again, and its will is not published.
    Wake,
};

enum class StoreResult : uint8_t {
    Stored,
    Refused,  // by a limit, the ACL or a content rule; nothing has changed
    Unknown,  // the connection has to end: the command may or may not apply
};

class GatewayTransport : public ClientTransport {
  public:
    GatewayTransport* gateway() final { return this; }

    // Asked when the CONNECT is attached.
    [[nodiscard]] virtual GatewayAttach attach_mode() const = 0;
    // CleanSession: the session ends when it is detached for any cause but sleep, and when its
    // sleep runs out. Asked with GatewayAttach::Connect.
    [[nodiscard]] virtual bool transient() const = 0;
    // Asked when the session is detached after a normal DISCONNECT. A value: the session sleeps.
    // Every message for it is queued, also at QoS 0, and is delivered later at the QoS that it
    // would have had. Unless it is attached within that time, which includes the tolerance, its
    // will is published and its expiry begins. None: it disconnects, also if it was woken.
    // close_after_flush() follows when that is committed.
    [[nodiscard]] virtual std::optional<uint32_t> sleep_seconds() const = 0;

    // Asked when the session is detached, and stored with Feature::GatewayNotes. At most
    // kNotesBytesMax. Empty, or if the node dies: those of an earlier connection stay.
    [[nodiscard]] virtual std::string notes() const { return {}; }
    static constexpr std::size_t kNotesBytesMax = 4096;

    // Before a successful CONNACK is written.
    virtual void on_session(GatewaySession session) = 0;
    // Answers MqttSnHandler, in the order of the requests, and never from inside one.
    virtual void on_stored(uint64_t token, StoreResult result) = 0;
    // Once per woken connection: all that was queued when it was attached has been written and,
    // above QoS 0, completed. It may come directly after the CONNACK.
    virtual void on_caught_up() = 0;
};

}  // namespace quorate::broker
