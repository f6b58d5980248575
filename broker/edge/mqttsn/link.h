// All that a translator asks of the world, and what its parts share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/edge/mqttsn/codec.h"
#include "broker/edge/mqttsn/refusal.h"
#include "broker/edge/mqttsn/settings.h"
#include "broker/frontend/gateway_transport.h"
#include "cluster/sessions/client_facts.h"
#include "proto/base/metrics.h"

namespace quorate::broker::mqttsn {

// Why a message for the client is settled without being delivered.
enum class Discard : uint8_t { TooLarge, NoTopicId, Rejected, Ignored };

// For the log.
struct MessageSummary {
    std::string_view topic;
    std::size_t payload_bytes = 0;
};

// The limit that made the translator refuse or shorten what the client asked for.
enum class Exceeded : uint8_t { Topics, Sleep };

// The token of a stored topic is its ID.
inline constexpr uint64_t kWillToken = 1U << 16U;

// None of these calls the translator back.
class Link {
  public:
    virtual void send(const Message& message) = 0;
    // Translator::on_stored() answers each, in order.
    virtual void store_topic(const RegisteredTopic& topic) = 0;
    virtual void store_will(const std::optional<GatewayWill>& will) = 0;

    virtual void on_event(MqttSnEvent event) = 0;
    virtual void on_refused(const Refusal& refusal, std::string_view detail) = 0;
    virtual void on_discarded(Discard cause, const MessageSummary& message) = 0;
    virtual void on_exceeded(Exceeded limit) = 0;

  protected:
    ~Link() = default;
};

inline constexpr mqtt::ProtocolVersion kMqtt5 = mqtt::ProtocolVersion::V5;

struct PeerContext {
    const Settings& settings;
    Link& link;
    std::size_t message_bytes_max;  // for this client
    LoopTime now{0};
    std::string to_broker{};        // MQTT packets that the channel has not consumed
    const char* failure = nullptr;  // static; set when the client has to be dropped
    cluster::DisconnectCause failure_cause = cluster::DisconnectCause::ConnectionLost;

    void fail(cluster::DisconnectCause cause, const char* text) {
        failure = text;
        failure_cause = cause;
    }
    void refuse(const Refusal& refusal, std::string_view detail = {}) {
        link.on_refused(refusal, detail);
    }
    void acknowledge(mqtt::PacketType type, uint16_t id,
                     mqtt::ReasonCode reason = mqtt::ReasonCode::Success);
};

}  // namespace quorate::broker::mqttsn
