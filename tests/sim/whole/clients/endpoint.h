// The connection of a Reader or a Writer: CONNECT, framing, and a new attempt at the next node when
// it is lost.
//
// *Thread*: one. *Owner*: a story; it may be destroyed while time goes on.
// *Errors*: Stage::violate.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "proto/mqtt/decoder.h"
#include "tests/sim/whole/clients/lines.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

struct EndpointOptions {
    std::string id;
    uint32_t node = 0;
    bool v5 = true;
    bool durable = false;
    uint16_t window = 1;      // unacknowledged messages, in the direction that it uses
    uint32_t packet_max = 0;  // 0: no Maximum Packet Size
};

[[nodiscard]] std::string describe(const EndpointOptions& options);

class Endpoint : private LineEnd {
  public:
    Endpoint(Stage& stage, Lines& lines, EndpointOptions options);
    ~Endpoint() override;

    void connect();
    // It stays away until connect(). Orderly: with DISCONNECT.
    void disconnect(bool orderly);

    [[nodiscard]] const EndpointOptions& options() const { return options_; }
    [[nodiscard]] bool away() const { return !wanted_; }
    [[nodiscard]] bool connected() const { return connected_; }
    [[nodiscard]] uint32_t connections() const { return connections_; }
    [[nodiscard]] uint32_t node() const { return node_; }

  protected:
    virtual void on_connected() = 0;
    virtual void on_disconnected(bool closed_by_server) = 0;
    virtual void on_packet(const mqtt::Frame& frame) = 0;

    [[nodiscard]] Stage& stage() const { return stage_; }
    [[nodiscard]] mqtt::ProtocolVersion version() const {
        return options_.v5 ? mqtt::ProtocolVersion::V5 : mqtt::ProtocolVersion::V311;
    }
    [[nodiscard]] const mqtt::DecodeLimits& limits() const { return limits_; }
    // Sent by flush(), which follows each of the calls above and the work of after().
    [[nodiscard]] std::string& output() { return output_; }
    void flush();
    void send_ack(mqtt::PacketType type, PacketId id);
    void after(Micros delay, Work work);
    void note(std::string_view what) const;
    void protocol_error(std::string_view what) const;

  private:
    void on_bytes(uint64_t line, std::string_view bytes) override;
    void on_lost(uint64_t line, bool orderly) override;
    void on_connack(const mqtt::Frame& frame);

    Stage& stage_;
    Lines& lines_;
    const EndpointOptions options_;
    mqtt::DecodeLimits limits_;
    uint32_t node_;
    uint64_t line_ = 0;  // 0: none
    bool wanted_ = false;
    bool connected_ = false;
    uint32_t connections_ = 0;
    std::string input_;
    std::string output_;
    std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace quorate::sim::whole
