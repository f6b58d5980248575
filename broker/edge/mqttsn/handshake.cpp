#include "broker/edge/mqttsn/handshake.h"

#include "proto/mqtt/encoder.h"

namespace quorate::broker::mqttsn {
namespace {

constexpr uint8_t kConnectFlags = kWill | kCleanSession;
// Spares the loop the copy of a huge message. Outbound has the exact limit, since topic and
// properties are not sent.
constexpr uint32_t kPacketBytesMax = 256U << 10U;

}  // namespace

Handshake::Handshake(PeerContext& context, std::string_view client_id, uint8_t flags,
                     uint16_t keep_alive_s)
    : context_(context),
      client_id_(client_id),
      keep_alive_s_(keep_alive_s),
      flags_(flags & kConnectFlags) {}

bool Handshake::is_same(const Message& connect) const {
    return connect.data == client_id_ && (connect.flags & kConnectFlags) == flags_ &&
           connect.duration == keep_alive_s_;
}

bool Handshake::on_message(const Message& message) {
    if (message.type == Type::Connect) {
        if (sets_will()) context_.link.send({.type = Type::WillTopicReq});
        return !sets_will();
    }
    if (!sets_will() || (message.type == Type::WillMsg && !will_)) {
        context_.refuse(refused::kUnaskedWill);
        return false;
    }
    if (message.type == Type::WillTopic) {
        set_will_topic(will_, message);
        if (will_) context_.link.send({.type = Type::WillMsgReq});
        return !will_;
    }
    if (will_) will_->payload = message.data;
    return true;
}

void Handshake::connect_to_broker(bool wakes) const {
    // QoS 0 that is queued behind the rest of a sleep leaves at one window for each commit. Others
    // do without, because QoS 0 is settled when Outbound takes it, and is lost with the connection.
    constexpr uint16_t kResumedWindow = 32;
    std::string properties;
    mqtt::PropertyWriter writer(properties);
    writer.four_byte(mqtt::PropertyId::SessionExpiryInterval, context_.settings.session_expiry_s);
    writer.two_byte(mqtt::PropertyId::ReceiveMaximum,
                    wakes || clean() ? uint16_t{1} : kResumedWindow);
    writer.four_byte(mqtt::PropertyId::MaximumPacketSize, kPacketBytesMax);
    mqtt::Connect connect;
    connect.version = kMqtt5;
    connect.clean_start = clean();
    connect.keep_alive_s = keep_alive_s_;
    connect.client_id = client_id_;
    connect.properties = mqtt::PropertyView(properties);
    if (will_) {
        mqtt::Will will;
        will.topic = will_->topic;
        will.payload = will_->payload;
        will.qos = will_->qos;
        will.retain = will_->retain;
        connect.will = will;
    }
    if (!mqtt::append_connect(context_.to_broker, connect))
        context_.fail(cluster::DisconnectCause::ProtocolError, "the CONNECT is too large");
}

void set_will_topic(std::optional<GatewayWill>& will, const Message& message) {
    if (message.data.empty()) return will.reset();
    if (!will) will.emplace();
    will->topic = message.data;
    will->qos = message.has(kQosMinusOne) ? mqtt::QoS::AtMostOnce : message.qos();
    will->retain = message.has(kRetain);
}

}  // namespace quorate::broker::mqttsn
