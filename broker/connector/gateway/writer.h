// Turns commands into writes, each at most once.
//
//   on_command() ──► claim() acknowledges ──► a fence ──► release() ──► the outcome
//
// A device cannot be fenced, so a command leaves the queue before it is written: a crash in between
// loses it, and nobody repeats it. The result of a command that is not written waits for the fence
// too, or the next holder could still write it.
//
// The commands of a device keep their order, one write at a time, and wait while it does not
// answer; those of other devices pass them.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "broker/connector/definition/driver.h"
#include "broker/connector/gateway/fence.h"
#include "broker/connector/gateway/outlet.h"
#include "broker/connector/gateway/payloads.h"
#include "broker/connector/gateway/point_table.h"

namespace quorate::broker::connector::gateway {

// Everything in it outlives those who are given it.
struct BrokerParts {
    const Settings& settings;
    Session& session;
    Reporter& reporter;
};

// What a Writer asks of a protocol. Points and devices are those of the PointTable.
class WriteTarget {
  public:
    virtual ~WriteTarget() = default;

    // An error rejects the command. It depends on the definition alone, so that the next holder
    // finds the same. Requires: the point is writable.
    [[nodiscard]] virtual Status check(std::size_t point, const PointValue& value) const = 0;
    // Its last request was answered.
    [[nodiscard]] virtual bool answers(std::size_t device) const = 0;
    // Its points are bad for lack of answers.
    [[nodiscard]] virtual bool down(std::size_t device) const = 0;
    // A write could leave as soon as a fence has passed.
    [[nodiscard]] virtual bool ready(std::size_t point) const = 0;
    // Such as "unit 3".
    [[nodiscard]] virtual std::string name_of(std::size_t device) const = 0;
};

class Writer {
  public:
    static constexpr uint16_t kWindow = 64;
    // Only QoS 0, which no window limits, is dropped beyond it.
    static constexpr std::size_t kWaitingMax = 256;
    // Of devices that are down, while another one could be written. More would fill the window.
    static constexpr std::size_t kHeldMax = kWindow / 2;

    struct Write {
        uint64_t serial = 0;  // of its command
        std::size_t point = 0;
        PointValue value;
        Milliseconds start_by{0};  // steady; later, it must not be sent
    };

    // All outlive it.
    Writer(const BrokerParts& parts, const PointTable& table, const WriteTarget& target,
           Outlet& outlet, Fence& fence);

    void on_command(Message message);
    void on_published(uint64_t token);
    [[nodiscard]] bool idle() const { return commands_.empty() && claimed_.empty(); }
    // Those for which commands wait.
    [[nodiscard]] std::set<std::size_t> devices() const;
    // A write to it is claimed and has no outcome yet. Nothing should get in its way.
    [[nodiscard]] bool reserved(std::size_t device) const;
    // Acknowledges commands up to the first one that will be written, which needs a connection and
    // a point that is ready, and requests a fence. False: there were none.
    [[nodiscard]] bool claim(Now now, bool connected);
    // Of the claimed commands whose fence has passed, publishes the results of those that are not
    // written, and returns the next one that is.
    [[nodiscard]] std::optional<Write> release(Now now);

    // One of these four answers each Write. `value` is what the device has confirmed.
    void on_written(Now now, uint64_t serial, const Result<PointValue>& value);
    // Unknown, unless the device certainly lacks the value.
    void on_not_written(Now now, uint64_t serial, Outcome outcome, const std::string& cause);
    // No byte of it has left. It is claimed again, with a new fence, until it expires.
    void on_unsent(uint64_t serial);
    // Only a read that the write needs was made. release() returns it again.
    void on_prepared(uint64_t serial);

  private:
    static constexpr std::size_t kNone = SIZE_MAX;

    struct Verdict {
        Outcome outcome = Outcome::Rejected;
        std::string cause;
        bool lasting = false;  // the next holder would find the same
    };
    struct Command {
        Message message;
        uint64_t serial = 0;
        std::size_t point = kNone;  // its topic may name none
        std::size_t device = kNone;
        std::string id;
        PointValue value;
        std::optional<Verdict> verdict;  // none: it is, or will be, written
        bool acknowledged = false;
        uint64_t fence = 0;
        bool released = false;
        bool lettered = false;
        uint64_t letter_token = 0;  // until its dead letter is answered
    };
    using Place = std::list<Command>::iterator;

    [[nodiscard]] Status validate(Command& command) const;
    [[nodiscard]] Milliseconds max_age_of(const Command& command) const;
    void check_age(Now now, Command& command) const;
    void make_way();
    uint64_t publish_letter(Command& command);
    void acknowledge(Command& command);
    [[nodiscard]] Place place_of(uint64_t serial);
    // Publishes the result of a claimed command and forgets it.
    void finish(Now now, Place place, const Result<PointValue>& value);

    const BrokerParts parts_;
    const PointTable& table_;
    const WriteTarget& target_;
    Outlet& outlet_;
    Fence& fence_;
    std::map<std::string, std::size_t> points_;  // by the topic of their commands
    std::set<std::size_t> writable_;             // devices
    uint64_t last_serial_ = 0;
    std::list<Command> commands_;
    std::list<Command> claimed_;  // in the order of their fences
};

}  // namespace quorate::broker::connector::gateway
