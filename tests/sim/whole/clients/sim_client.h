// An MQTT client that keeps to the specification: it connects to any node, publishes, subscribes,
// leaves and comes back, sends again what was not answered, and tells the Ledger all it knows.
//
// *Thread*: one. *Owner*: the simulation. *Errors*: what a server must never send is a violation.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proto/mqtt/decoder.h"
#include "proto/mqtt/packets.h"
#include "tests/sim/whole/checkers/conservation.h"
#include "tests/sim/whole/checkers/ledger.h"
#include "tests/sim/whole/clients/lines.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

[[nodiscard]] std::string topic_name(uint32_t topic);
// Written by the client of that number alone.
[[nodiscard]] std::string retained_name(uint32_t topic);

class SimClient final : private LineEnd {
  public:
    SimClient(Stage& stage, Lines& lines, Ledger& ledger, uint32_t index);
    ~SimClient() override;

    void begin();
    // It goes on only with what it has begun, stays connected, and connects to these nodes only.
    void calm(std::vector<uint32_t> nodes);
    // Connected, and everything it has asked for is answered.
    [[nodiscard]] bool settled() const;
    // Once more a message on each topic, when calm.
    void probe();
    [[nodiscard]] std::string describe() const;
    // Requires: settled().
    [[nodiscard]] KnownSession known() const;

  private:
    enum class State : uint8_t { Away, Connecting, Connected, Leaving };
    // The will of a connection.
    struct Will {
        MessageNo message = 0;  // 0: none
        uint32_t delay_s = 0;
        bool in_force = false;  // CONNACK was read
        Micros since = 0;       // CONNECT was sent
        Micros lost = 0;        // when that was noticed; 0: the connection is there
    };
    // A message of QoS 1 or 2 that is not settled.
    struct Outgoing {
        PacketId id;
        MessageNo message = 0;
        std::string topic;
        mqtt::QoS qos = mqtt::QoS::AtLeastOnce;
        bool received = false;  // PUBREC came: PUBREL is to be answered
        Micros sent = 0;        // on this connection
    };
    struct Wish {
        std::string filter;
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
        bool wanted = false;
        bool asked = false;    // on this connection, not answered
        bool granted = false;  // as of the last answer
        PacketId id;
    };

    void on_bytes(uint64_t line, std::string_view bytes) override;
    void on_lost(uint64_t line, bool orderly) override;

    void act();
    void act_connected();
    void connect();
    void give_up_line();
    void went_away(Micros again);
    void leave();
    // Connects once more and leaves the connection it has alone, as a device that was copied.
    void take_over();
    // Sends on that one: whoever has let go must not read it (M7).
    void haunt();
    void add_will(mqtt::Connect& packet, std::string& properties);
    // The connection is gone; `good_bye`: the server has answered DISCONNECT by that.
    void judge_will(bool good_bye);
    void will_resumed();
    void publish(const std::string& topic, mqtt::QoS qos);
    [[nodiscard]] std::size_t draw_padding();
    void send_publish(Outgoing& message, bool dup);
    void send_pubrel(const Outgoing& message);
    void change_wishes();
    void ask_for(Wish& wish);
    void resume();
    [[nodiscard]] PacketId next_id();
    void out(std::string bytes);

    void take(const mqtt::Frame& frame);
    void on_connack(const mqtt::Frame& frame);
    void on_publish(const mqtt::Frame& frame);
    // Tells the ledger, as the plan's mistake has it.
    struct Heard {
        std::string topic;
        std::string payload;
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
        bool retained = false;
        bool dup = false;
    };
    void hear(const Heard& message);
    void tell(const Heard& message);
    void on_late_puback(const mqtt::Frame& frame);
    void on_ack(const mqtt::Frame& frame);
    void on_suback(const mqtt::Frame& frame);
    void on_unsuback(const mqtt::Frame& frame);
    void settle(std::deque<Outgoing>::iterator message, mqtt::ReasonCode reason);
    void answer(mqtt::PacketType type, PacketId id,
                mqtt::ReasonCode reason = mqtt::ReasonCode::Success);
    void broken(const char* what);
    void acknowledged(const Outgoing& message);
    [[nodiscard]] bool v5() const { return version_ == mqtt::ProtocolVersion::V5; }

    Stage& stage_;
    Lines& lines_;
    Ledger& ledger_;
    const uint32_t index_;
    Random random_;
    Random sizes_;
    const mqtt::ProtocolVersion version_;
    const bool durable_;
    const std::string id_;
    mqtt::DecodeLimits limits_;

    State state_ = State::Away;
    uint64_t line_ = 0;
    uint32_t node_ = 0;
    uint64_t former_ = 0;  // a connection that it has left alone, and that is still there; 0: none
    std::vector<uint32_t> nodes_;  // where it may connect to
    std::string input_;
    Micros since_ = 0;         // of the state
    Micros answered_ = 0;      // the last answer, or when nothing was waited for
    Micros large_at_ = 0;      // its one large message is due; 0: none is
    uint32_t packet_max_ = 0;  // as CONNACK has told it
    bool calm_ = false;
    bool told_off_ = false;  // the server has sent DISCONNECT
    Will will_;              // of this connection,
    Will last_will_;         // and of the one before, when that was lost and it is delayed
    std::string will_payload_;
    std::string will_topic_;
    bool session_ = false;  // one is there, as far as it knows
    uint16_t last_id_ = 0;
    std::set<uint16_t> ids_;         // in use
    std::deque<Outgoing> outgoing_;  // in the order in which they were first sent
    std::set<uint16_t> incoming_;    // of QoS 2, not released
    std::vector<Wish> wishes_;
    bool member_ = false;      // the last of them is the shared group
    std::vector<Heard> held_;  // by a mistake
};

}  // namespace quorate::sim::whole
