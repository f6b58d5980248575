#include "broker/connector/bridge/core/handshake.h"

#include <algorithm>

#include "broker/connector/api/dead_letter.h"
#include "broker/connector/bridge/core/mutants.h"
#include "proto/mqtt/encoder.h"

namespace quorate::broker::connector::bridge {

void append_bridge_connect(std::string& out, const Options& options, const Login& login,
                           bool bridge_flag) {
    std::string properties;
    if (options.version == mqtt::ProtocolVersion::V5) {
        mqtt::PropertyWriter writer(properties);
        if (!options.clean_start)
            writer.four_byte(mqtt::PropertyId::SessionExpiryInterval, options.session_expiry_s);
        writer.two_byte(mqtt::PropertyId::ReceiveMaximum, options.receive_maximum);
    }
    mqtt::Connect connect;
    connect.version = options.version;
    connect.bridge = bridge_flag;
    connect.clean_start = options.clean_start || mutated(Mutant::CleanStart);
    connect.keep_alive_s = options.keep_alive_s;
    connect.client_id = options.client_id;
    connect.user_name = login.user;
    connect.password = login.password;
    connect.properties = mqtt::PropertyView(properties);
    if (!options.remote_state_topic.empty()) {
        mqtt::Will& will = connect.will.emplace();
        will.topic = options.remote_state_topic;
        will.payload = "0";
        will.qos = std::min(mqtt::QoS::AtLeastOnce, options.limits.max_qos);
        will.retain = options.limits.retain;
    }
    mqtt::append_connect(out, connect);
}

RemoteLimits limits_after(const mqtt::Connack& connack, RemoteLimits limits) {
    using enum mqtt::PropertyId;
    const mqtt::PropertyView& stated = connack.properties;
    const auto qos = static_cast<mqtt::QoS>(stated.number(MaximumQos).value_or(2));
    limits.max_qos = std::min(limits.max_qos, qos);
    limits.retain = limits.retain && stated.number(RetainAvailable) != 0U;
    limits.packet_size =
        std::min(limits.packet_size, stated.number(MaximumPacketSize).value_or(UINT32_MAX));
    limits.in_flight = std::min(limits.in_flight,
                                stated.number(ReceiveMaximum).value_or(limits.in_flight_unstated));
    return limits;
}

std::string describe_reason(mqtt::ReasonCode reason, mqtt::PropertyView properties) {
    constexpr std::size_t kTextBytesMax = 200;
    std::string out = mqtt::describe(reason);
    if (const auto text = properties.text(mqtt::PropertyId::ReasonString))
        out.append(": ").append(printable(*text, kTextBytesMax));
    return out;
}

const mqtt::DecodeLimits& remote_decode_limits() {
    static constexpr mqtt::DecodeLimits kLimits = [] {
        mqtt::DecodeLimits limits;
        limits.topics = {UINT16_MAX, UINT32_MAX};
        limits.properties = {UINT32_MAX, UINT32_MAX};
        limits.topic_alias_maximum = 0;
        limits.check_payload_format = false;
        limits.check_reason_codes = false;  // mosquitto answers a PUBLISH with 0x95
        limits.sender = mqtt::Sender::Server;
        return limits;
    }();
    return kLimits;
}

}  // namespace quorate::broker::connector::bridge
