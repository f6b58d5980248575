// A client that does what it is told, in that order and at QoS 1, and comes back when its
// connection is lost.
//
// *Thread*: one. *Owner*: whoever tells it; it may be destroyed while time goes on.
// *Errors*: what is refused is asked for again, unless access rules have denied it.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/mqtt/decoder.h"
#include "tests/sim/whole/clients/lines.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

class Guest final : private LineEnd {
  public:
    // A PUBLISH that came.
    struct Heard {
        std::string payload;
        PacketId id;
        Micros at = 0;
        uint32_t connection = 0;  // see connections()
        std::vector<uint32_t> subscription_ids{};
        std::map<std::string, std::string, std::less<>> user_properties{};
    };
    struct Will {
        std::string topic;
        std::string payload;
        uint32_t delay_s = 0;
    };

    Guest(Stage& stage, Lines& lines, std::string id)
        : stage_(stage), lines_(lines), id_(std::move(id)) {
        limits_.sender = mqtt::Sender::Server;
    }
    ~Guest() override;

    // It speaks MQTT 3.1.1 if the plan has such clients, and so has no expiry or delay. Requires:
    // it is away.
    void allow_mqtt3() {
        if (stage_.plan.mqtt3) version_ = mqtt::ProtocolVersion::V311;
    }
    [[nodiscard]] bool v5() const { return version_ == mqtt::ProtocolVersion::V5; }

    // What it does until idle() says that it is done. connect() requires that it is away.
    void connect(uint32_t node, uint32_t session_expiry_s, std::optional<Will> will = {});
    void subscribe(const std::string& filter,
                   mqtt::RetainHandling handling = mqtt::RetainHandling::Send,
                   uint32_t subscription_id = 0);
    void publish(const std::string& topic, const std::string& payload, uint32_t expiry_s,
                 std::string_view properties = {});
    void retain(const std::string& topic, const std::string& payload);
    // Sent at once and never again. Requires: connected.
    void publish_qos0(const std::string& topic, const std::string& payload, bool retained);
    void leave();
    [[nodiscard]] bool idle() const;
    // Away at once, without DISCONNECT; what was not answered is forgotten.
    void vanish();
    // Whether it answers what comes from now on.
    void set_acknowledging(bool acknowledging) { acknowledging_ = acknowledging; }
    // Whether it asks again for what is refused from now on.
    void set_retrying(bool retrying) { retrying_ = retrying; }

    // Answers one that it has heard on this connection.
    void acknowledge(PacketId id, mqtt::ReasonCode reason = mqtt::ReasonCode::Success);

    // CONNACKs with success so far, and the sum of the dropped messages that they told of.
    [[nodiscard]] uint32_t connections() const { return connections_; }
    [[nodiscard]] uint64_t told_dropped() const { return told_dropped_; }
    // As of the last CONNACK.
    [[nodiscard]] bool session_present() const { return session_present_; }
    [[nodiscard]] const std::vector<Heard>& heard() const { return heard_; }
    // The first with that payload; null: none came.
    [[nodiscard]] const Heard* heard(std::string_view payload) const;
    // How many SUBSCRIBE and PUBLISH were answered with success, and how many were given up.
    [[nodiscard]] uint32_t granted() const { return granted_; }
    [[nodiscard]] uint32_t denied() const { return denied_; }

  private:
    struct Request {
        PacketId id;
        std::string bytes;
    };
    void on_bytes(uint64_t line, std::string_view bytes) override;
    void on_lost(uint64_t line, bool orderly) override;
    void open();
    [[nodiscard]] Request& add_request();
    void flush();
    void take(const mqtt::Frame& frame);
    void on_answer(PacketId id, mqtt::ReasonCode reason);
    void on_publish(const mqtt::Frame& frame);
    void note(std::string_view what) const;

    Stage& stage_;
    Lines& lines_;
    const std::string id_;
    mqtt::DecodeLimits limits_;
    mqtt::ProtocolVersion version_ = mqtt::ProtocolVersion::V5;
    uint32_t node_ = 0;
    uint32_t expiry_s_ = 0;
    std::optional<Will> will_;
    uint64_t line_ = 0;       // 0: none
    bool wanted_ = false;     // a connection is
    bool connected_ = false;  // CONNACK was read
    bool acknowledging_ = true;
    bool retrying_ = true;
    bool session_present_ = false;
    std::deque<Request> requests_;  // to be answered; sent again on each connection
    std::size_t sent_ = 0;          // the first of them, on this connection
    uint32_t asked_ = 0;
    uint32_t connections_ = 0;
    uint64_t told_dropped_ = 0;
    uint32_t granted_ = 0;
    uint32_t denied_ = 0;
    std::string input_;
    std::string output_;
    std::vector<Heard> heard_;
    std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // for what it has put off
};

}  // namespace quorate::sim::whole
