// CONNECT and the prompts for its will (§6.2), up to the MQTT CONNECT.
//
// Only the client retransmits here. Each prompt answers one datagram that is at least as long, so a
// forged CONNECT is not amplified.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/edge/mqttsn/link.h"

namespace quorate::broker::mqttsn {

class Handshake {
  public:
    // A wake-up has neither flags nor a keep-alive.
    Handshake(PeerContext& context, std::string_view client_id, uint8_t flags,
              uint16_t keep_alive_s);

    [[nodiscard]] bool is_same(const Message& connect) const;
    // CONNECT, WILLTOPIC or WILLMSG, also a repeated one. True: the client waits for CONNACK.
    [[nodiscard]] bool on_message(const Message& message);
    void connect_to_broker(bool wakes) const;

    [[nodiscard]] const std::string& client_id() const { return client_id_; }
    [[nodiscard]] uint16_t keep_alive_s() const { return keep_alive_s_; }
    [[nodiscard]] bool clean() const { return (flags_ & kCleanSession) != 0; }
    [[nodiscard]] bool sets_will() const { return (flags_ & kWill) != 0; }
    // None with sets_will(): the client deletes its will.
    [[nodiscard]] const std::optional<GatewayWill>& will() const { return will_; }

  private:
    PeerContext& context_;
    std::string client_id_;
    std::optional<GatewayWill> will_;
    uint16_t keep_alive_s_;
    uint8_t flags_;
};

// Applies WILLTOPIC or WILLTOPICUPD. The payload stays.
void set_will_topic(std::optional<GatewayWill>& will, const Message& message);

}  // namespace quorate::broker::mqttsn
