// Turns commands into writes, each at most once.
//
//   on_command() ──► claim() acknowledges ──► the caller's fence ──► release() ──► on_reply()
//
// A device cannot be fenced, so a command leaves the queue before it is written: a crash in between
// loses it, and nobody repeats it. The result of a command that is not written waits for the fence
// too, or the next holder could still write it.
//
// The commands of a unit keep their order, and wait while it does not answer; those of other units
// pass them.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstddef>
#include <list>
#include <optional>
#include <set>
#include <string>

#include "broker/connector/definition/driver.h"
#include "broker/connector/modbus/device_settings.h"
#include "broker/connector/modbus/outlet.h"
#include "broker/connector/modbus/payloads.h"
#include "broker/connector/modbus/schedule.h"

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
    // Of units that are down, while another one could be written. More would fill the window.
    static constexpr std::size_t kHeldMax = kWindow / 2;

    struct Write {
        Request request;  // a read, if the other bits of its register have to be kept
        Milliseconds start_by{0};
    };

    Writer(const GatewayParts& parts, const Schedule& schedule, Outlet& outlet);

    void on_command(Message message);
    void on_published(uint64_t token);
    [[nodiscard]] bool idle() const { return commands_.empty() && claimed_.empty(); }
    // Those for which commands wait.
    [[nodiscard]] std::set<uint8_t> units() const;
    // Acknowledges commands up to the first one that will be written, which needs a connection and
    // a unit that is ready. True: the caller fences, and then calls release().
    [[nodiscard]] bool claim(Now now, bool connected);
    // Publishes the results of claimed commands that are not written, and returns the one that is.
    [[nodiscard]] std::optional<Write> release(Now now);
    // Answers the request of release().
    void on_reply(Now now, const Reply& reply);

  private:
    struct Verdict {
        Outcome outcome = Outcome::Rejected;
        std::string cause;
        bool lasting = false;  // the next holder would find the same
    };
    struct Command {
        Message message;
        const Point* point = nullptr;  // null: its topic names none
        std::string id;
        std::vector<uint16_t> words;
        std::optional<Verdict> verdict;  // none: it is, or will be, written
        bool acknowledged = false;
        std::optional<uint16_t> current;  // its register, just read
        int reads = 0;                    // of that
        bool lettered = false;
        uint64_t letter_token = 0;  // until its dead letter is answered
    };

    [[nodiscard]] static Status validate(Command& command);
    static void check_age(Now now, Command& command);
    [[nodiscard]] static Request request_of(const Command& command);
    void make_way();
    uint64_t publish_letter(Command& command);
    void acknowledge(Command& command);
    // Publishes the result of the first claimed command and forgets it.
    void finish(Now now);

    const GatewayParts parts_;
    const Schedule& schedule_;
    Outlet& outlet_;
    std::set<uint8_t> writable_;  // units
    std::list<Command> commands_;
    std::list<Command> claimed_;
};

}  // namespace quorate::broker::connector::modbus
