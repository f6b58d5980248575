// One attachment of a Modbus connector: decides what is asked of the device, one request at a time,
// and publishes its status.
//
// A fence follows each connect and precedes each write. Nothing else is asked of the device in
// between, so a write leaves as soon as its holder is known to be the current one.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/connector/gateway/attachment.h"
#include "broker/connector/modbus/poller.h"
#include "broker/connector/modbus/unit_writer.h"

namespace quorate::broker::connector::modbus {

// Everything in it outlives those who are given it.
struct GatewayParts {
    const DeviceSettings& device;
    const Settings& settings;
    Session& session;
    Reporter& reporter;
};

class Gateway {
  public:
    struct Step {
        enum class Kind : uint8_t {
            Wait,      // for an event, at most `wait`
            Connect,   // answer with on_connected()
            Exchange,  // answer with on_reply(); Postponed if it cannot leave by `start_by`
        };
        Kind kind = Kind::Wait;
        Milliseconds wait{0};
        Request request{};
        Milliseconds start_by = kNever;  // steady
    };

    Gateway(const GatewayParts& parts, uint64_t seed);
    Gateway(const Gateway&) = delete;
    Gateway& operator=(const Gateway&) = delete;

    void on_event(Now now, SessionEvent event);
    // Requires: the last step has been answered.
    [[nodiscard]] Step next(Now now);
    void on_connected(Now now, const Status& status);
    void on_reply(Now now, const Reply& reply);

  private:
    // A Used connection has had an answer or a timeout. Its end is no failure: devices close idle
    // connections, and Pacer closes silent ones.
    enum class Link : uint8_t { Closed, Open, Used };

    void on_read(Now now, const Reply& reply);
    void on_disconnected(Now now, const Reply& reply);
    void report(Now now, const Reply& reply);
    void fail(Now now, std::string_view cause);
    // An empty cause means online.
    void set_status(Now now, std::string_view cause);

    const GatewayParts parts_;
    Schedule schedule_;
    UnitWriter unit_writer_;
    gateway::Attachment attachment_;
    Poller poller_;
    Backoff backoff_;
    Link link_ = Link::Closed;
    Milliseconds connect_at_{0};
    int fruitless_ = 0;      // connections in a row that ended while Open
    int unsent_writes_ = 0;  // in a row
    bool running_ = false;   // as last reported
    // A device may ignore the first request of a connection. Once after each answer, it may.
    bool excuses_first_ = false;
    bool doubtful_ = false;           // the last read
    std::optional<uint8_t> writing_;  // the unit
    bool commands_had_turn_ = false;  // so that a flood of them does not stop polling
};

}  // namespace quorate::broker::connector::modbus
