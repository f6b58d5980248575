// One MQTT 5 connection on behalf of an MQTT-SN client: from CONNECT, or from the PINGREQ or
// DISCONNECT of a sleeper, until the client sleeps, disconnects or is lost.
//
//   Prompting --will--> Attaching --CONNACK--> Active --DISCONNECT, or caught up--> Leaving
//   any of them --on_closed()--> Closed
//
// Pure: time is an argument, datagrams and commands leave through a Link, and packets for the
// channel collect in to_broker(). Thread: its owner's. No datagram makes an assertion fail.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/edge/mqttsn/handshake.h"
#include "broker/edge/mqttsn/inbound.h"
#include "broker/edge/mqttsn/outbound.h"
#include "broker/edge/mqttsn/will_updates.h"
#include "proto/mqtt/decoder.h"

namespace quorate::broker::mqttsn {

struct Opening {
    Message first;  // CONNECT, PINGREQ or DISCONNECT
    std::string_view client_id;
    uint32_t random = 0;
    bool address_proved = false;                       // by a DTLS handshake
    std::size_t message_bytes_max = kMessageBytesMax;  // that the path takes
};

class Translator {
  public:
    enum class Verdict : uint8_t {
        Taken,
        Replace,  // it begins another connection, and this one has to be closed first
        Defer,    // it belongs to the time after this connection, which is about to close
    };
    enum class Ending : uint8_t {
        Orderly,   // ClientTransport::close_after_flush()
        Aborted,   // also after failure()
        Replaced,  // the client has moved on and is told nothing
    };

    Translator(const Settings& settings, Link& link, const Opening& opening);
    Translator(const Translator&) = delete;
    Translator& operator=(const Translator&) = delete;

    // With Opening::first, before any other event.
    void start(LoopTime now, const Message& first);
    // Requires: sent_by_clients(), and not QoS -1.
    [[nodiscard]] Verdict on_message(LoopTime now, const Message& message);
    // Whole packets that the channel wrote.
    void on_packets(LoopTime now, ByteView packets);
    // As in GatewayTransport. on_caught_up() follows the packets that were written before it.
    void on_session(GatewaySession session);
    void on_stored(LoopTime now, uint64_t token, StoreResult result);
    void on_caught_up(LoopTime now);
    void tick(LoopTime now);
    [[nodiscard]] std::optional<LoopTime> deadline() const;
    // The last event. It sends the answer that the client waits for, or DISCONNECT.
    void on_closed(LoopTime now, Ending ending);

    // The owner erases what the channel has consumed.
    [[nodiscard]] std::string& to_broker() { return context_.to_broker; }
    [[nodiscard]] const std::string& to_broker() const { return context_.to_broker; }
    // Not null: the owner has to close the connection, for this reason.
    [[nodiscard]] const char* failure() const { return context_.failure; }
    [[nodiscard]] cluster::DisconnectCause failure_cause() const { return context_.failure_cause; }
    [[nodiscard]] std::size_t queued_bytes() const { return outbound_.queued_bytes(); }
    // What a later connection of the session needs in order to recognise late copies.
    [[nodiscard]] CompletedRequests& completed() { return inbound_.completed(); }

    // As in GatewayTransport.
    [[nodiscard]] std::string notes() const;
    // The message that the client has not acknowledged, if any.
    [[nodiscard]] MessageSummary open_message() const { return outbound_.open_message(); }

    [[nodiscard]] const std::string& client_id() const {
        return assigned_id_.empty() ? handshake_.client_id() : assigned_id_;
    }
    [[nodiscard]] bool wakes() const { return opened_by_ != Type::Connect; }
    [[nodiscard]] bool clean() const { return handshake_.clean(); }
    [[nodiscard]] bool attached() const { return attached_; }
    [[nodiscard]] bool has_keep_alive() const { return handshake_.keep_alive_s() != 0; }
    // The client has ended its session's activity with a DISCONNECT that has no duration.
    [[nodiscard]] bool disconnected() const { return left_ && !sleep_s_; }
    // Refused for a reason that will not pass.
    [[nodiscard]] bool rejected() const { return refusal_ == ReturnCode::NotSupported; }
    // For how long the session sleeps once this connection is closed.
    [[nodiscard]] std::optional<uint32_t> sleep_seconds() const { return sleep_s_; }
    // After on_closed(): the shard has committed the DISCONNECT, or the end of the wake-up.
    [[nodiscard]] bool committed() const { return committed_; }

  private:
    enum class State : uint8_t { Prompting, Attaching, Active, Leaving, Closed };

    [[nodiscard]] Verdict on_connect(const Message& message);
    [[nodiscard]] Verdict on_pingreq(const Message& message);
    [[nodiscard]] Verdict on_disconnect(const Message& message);
    void on_handshake(const Message& message);
    void on_request(const Message& message);
    void on_packet(const mqtt::Frame& frame);
    void on_connack(const mqtt::Frame& frame);
    void send_connack();
    void leave(Type farewell);
    void leave_as_asked();
    void advance();
    // When a wake-up ends whose address may belong to another device by then.
    [[nodiscard]] std::optional<LoopTime> address_expiry() const;

    PeerContext context_;
    Handshake handshake_;
    TopicTable topics_;
    Inbound inbound_{context_, topics_};
    Outbound outbound_;
    WillUpdates wills_{context_};

    std::string assigned_id_;
    State state_ = State::Prompting;
    Type opened_by_;
    Type farewell_ = Type::Disconnect;  // when Leaving
    ReturnCode refusal_ = ReturnCode::Congestion;
    bool address_proved_;
    bool attached_ = false;
    bool spoke_ = false;         // the client has sent something that follows the handshake
    bool greets_again_ = false;  // and then its CONNECT once more, and nothing since
    bool has_session_ = false;
    bool caught_up_ = false;
    bool left_ = false;
    bool committed_ = false;
    bool ended_by_broker_ = false;
    uint16_t asked_sleep_s_ = 0;  // in the client's DISCONNECT
    std::optional<uint32_t> sleep_s_;
    LoopTime connack_at_{0};
    LoopTime heard_at_{0};
    LoopTime give_up_at_{0};  // when Prompting or Leaving
};

}  // namespace quorate::broker::mqttsn
