// A model of the remote broker with the bridge's one session.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proto/mqtt/decoder.h"
#include "proto/mqtt/message.h"

namespace quorate::sim::bridges {

// A TCP connection. Bytes that were written can still arrive after their writer has died.
struct Wire {
    std::string to_remote;
    std::string to_bridge;
    bool closed = false;
    bool frozen = false;  // the remote reads no more of it
};

class RemoteBroker {
  public:
    // A verdict that closes the connection, as MQTT 3.1.1 refuses.
    static constexpr auto kHangUp = mqtt::ReasonCode::Banned;
    static constexpr auto kDisconnect = mqtt::ReasonCode::AdministrativeAction;
    static constexpr auto kIgnore = mqtt::ReasonCode::ServerBusy;         // that message
    static constexpr auto kFreeze = mqtt::ReasonCode::ServerUnavailable;  // the connection

    // Reads one packet. The wire outlives the broker's use of it.
    void read(Wire& wire);
    // A publish by one of its other clients. False: the bridge has no subscription.
    bool offer(const std::string& topic, const std::string& payload, mqtt::QoS qos);
    // The same with the retain flag. QoS 0 reaches only a connected bridge.
    void retain(const std::string& topic, const std::string& payload, mqtt::QoS qos);
    void hang_up();
    void lose_data();
    // Returns the payloads that it still owed to the bridge.
    std::vector<std::string> lose_session(bool restart_ids);

    [[nodiscard]] bool subscribed() const { return subscribed_; }
    [[nodiscard]] std::size_t held() const { return held_.size(); }
    [[nodiscard]] std::size_t owed() const { return owed_.size(); }

    std::vector<mqtt::Message> delivered;
    std::function<mqtt::ReasonCode(const mqtt::Message&)> verdict;
    std::map<std::string, mqtt::Message> retained;
    std::size_t window = SIZE_MAX;              // of unacknowledged messages to the bridge
    std::optional<std::string> ignored_pubrel;  // the payload of its message
    bool closes_after_refusal = false;
    bool delivers_at_pubrel = false;  // as mosquitto does

  private:
    struct Owed {
        mqtt::Message message;
        uint16_t id = 0;
        bool sent = false;
        bool received = false;
    };

    void on_connect(Wire& wire, const mqtt::Frame& frame);
    void on_publish(const mqtt::Frame& frame);
    void on_ack(const mqtt::Frame& frame);
    void on_subscribe(const mqtt::Frame& frame);
    void owe(const mqtt::Message& message);
    void store(const mqtt::Message& message);
    void send(Owed& owed);
    void answer(mqtt::PacketType type, uint16_t id,
                mqtt::ReasonCode reason = mqtt::ReasonCode::Success);

    Wire* wire_ = nullptr;
    mqtt::ProtocolVersion version_ = mqtt::ProtocolVersion::V5;
    bool has_session_ = false;
    bool subscribed_ = false;
    std::string filter_;
    uint16_t last_id_ = 0;
    std::map<uint16_t, mqtt::Message> held_;
    std::deque<Owed> owed_;
};

}  // namespace quorate::sim::bridges
