// Turns commands into writes, each at most once.
//
//   on_command() ──► claim() acknowledges ──► the caller's fence ──► release() ──► on_reply()
//
// A device cannot be fenced, so a command leaves the queue before it is written: a crash in between
// loses it, and nobody repeats it. The result of a command that is not written waits for the fence
// too, or the next holder could still write it.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <string>

#include "broker/connector/definition/driver.h"
#include "broker/connector/modbus/device_settings.h"
#include "broker/connector/modbus/outlet.h"
#include "broker/connector/modbus/payloads.h"
#include "broker/connector/modbus/request.h"

namespace quorate::broker::connector::modbus {

// Everything in it outlives those who are given it.
struct GatewayParts {
    const DeviceSettings& device;
    const Settings& settings;
    Session& session;
    Reporter& reporter;
};

class Writer {
  public:
    static constexpr uint16_t kWindow = 64;
    // Only QoS 0, which no window limits, is dropped beyond it.
    static constexpr std::size_t kWaitingMax = 256;

    Writer(const GatewayParts& parts, Outlet& outlet) : parts_(parts), outlet_(outlet) {}

    void on_command(Message message);
    [[nodiscard]] bool idle() const { return commands_.empty(); }
    // Acknowledges commands up to the first one that will be written, which needs a connection.
    // True: the caller fences, and then calls release().
    [[nodiscard]] bool claim(Now now, bool connected);
    // Publishes the results of claimed commands that are not written, and returns the one that is.
    [[nodiscard]] std::optional<Request> release(Now now);
    // Answers the request of release().
    void on_reply(Now now, const Reply& reply);

  private:
    struct Verdict {
        Outcome outcome = Outcome::Rejected;
        std::string cause;
    };
    struct Command {
        Message message;
        const Point* point = nullptr;  // null: its topic names none
        std::string id;
        std::vector<uint16_t> words;
        std::optional<Verdict> verdict;  // none: it is, or will be, written
        bool acknowledged = false;
    };

    [[nodiscard]] static Status validate(Command& command);
    static void check_age(Now now, Command& command);
    void acknowledge(Command& command);
    // Publishes the result of the first command and forgets it.
    void finish(Now now);

    const GatewayParts parts_;
    Outlet& outlet_;
    std::deque<Command> commands_;
    std::size_t claimed_ = 0;  // the first ones
};

}  // namespace quorate::broker::connector::modbus
