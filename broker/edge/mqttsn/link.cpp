#include "broker/edge/mqttsn/link.h"

#include "proto/mqtt/encoder.h"

namespace quorate::broker::mqttsn {

void PeerContext::acknowledge(mqtt::PacketType type, uint16_t id, mqtt::ReasonCode reason) {
    mqtt::append_ack(to_broker, kMqtt5, {type, PacketId(id), reason, {}});
}

}  // namespace quorate::broker::mqttsn
