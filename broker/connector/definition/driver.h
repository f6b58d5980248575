// What a kind of connector implements, and what it is given.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/api/backoff.h"
#include "broker/connector/api/interrupt.h"
#include "broker/connector/api/listing.h"
#include "broker/connector/api/reporter.h"
#include "broker/connector/api/secrets.h"
#include "broker/connector/api/session.h"
#include "broker/connector/definition/section.h"
#include "broker/connector/template/condition.h"
#include "broker/history/history_directory.h"
#include "cluster/sessions/queue_limits.h"

namespace quorate::broker::connector {

struct DeadLetterLimits {
    uint32_t messages = 100'000;
    uint64_t bytes = uint64_t{64} << 20U;
};

// The limits that a definition names. For `queue.full`, see QueueLimits::by_default.
struct NamedLimits {
    bool messages = false;
    bool letter_messages = false;
    bool letter_bytes = false;
};

// The keys that every kind has.
struct Settings {
    std::string name;
    std::vector<std::string> nodes;  // that may run it; empty: all
    uint32_t partitions = 1;
    cluster::QueueLimits queue;  // of the whole connector; partitions share it evenly
    bool persist_qos0 = false;
    std::string dead_letter;  // a topic; empty for a history
    Condition where;
    RetrySettings retry;
    DeadLetterLimits dead_letter_queue{};  // shared like `queue`
    bool needs_points = true;              // see DefinitionSource
    NamedLimits named{};
};

// No Local and Retain As Published are always set.
struct Subscription {
    std::string filter;
    mqtt::QoS qos = mqtt::QoS::AtLeastOnce;
    mqtt::RetainHandling retained = mqtt::RetainHandling::DoNotSend;
};

// What the session needs before the driver runs.
struct SessionPlan {
    std::vector<Subscription> subscriptions;
    uint16_t window = 1;
    bool needs_origin = false;
    bool decodes_sparkplug = false;
    std::optional<mqtt::Message> will;  // published whenever an attachment ends
    bool forwards = false;              // a rule: it uses Session::forward()
    // The attachment ends while its node lacks a lease: a node that is cut off from the cluster
    // would keep one of the far side's few connections from its successor.
    bool needs_lease = false;
};

// A Session whose other end is on an event loop.
class SessionLink : public Session {
  public:
    // Readable while events wait, and after publish_backlog() has fallen to 0.
    [[nodiscard]] virtual int fd() const = 0;
    // Appends the events that wait.
    virtual void take(std::vector<SessionEvent>& events) = 0;
    // Commands leave with it; call it before each wait.
    virtual void flush() = 0;
};

struct RunContext {
    const Settings& settings;
    uint32_t partition;
    SessionLink& session;
    const Interrupt& interrupt;  // also requested when the session ends
    const Secrets& secrets;
    Reporter& reporter;
    // Earlier remote_filters() that the definition has dropped.
    const std::vector<std::string>& retired_filters;
};

struct BrowseContext {
    std::string from;    // the address of an entry; empty: the top
    uint32_t depth = 0;  // levels below it; 0: all
    const Secrets& secrets;
    const Interrupt& interrupt;
};

// What a sink or a rule would make of one message.
struct Trial {
    enum class Outcome : uint8_t { Output, Filtered, DeadLetter };
    struct Output {
        std::string topic;  // of a sink: that of the message
        std::string payload;
    };
    Outcome outcome = Outcome::Output;
    std::vector<Output> outputs{};
    std::string error{};  // the cause of the dead letter
};

struct TestReport {
    Result<std::string> found;
    std::string untrusted_certificate{};  // of the far side, as PEM
};

// Immutable. Thread: any, and several at once.
class Driver {
  public:
    virtual ~Driver() = default;

    [[nodiscard]] virtual SessionPlan plan() const = 0;
    // The far side, for people. No secrets.
    [[nodiscard]] virtual std::string target() const = 0;
    // Connectors with the same text, unless it is empty, are placed on the same node, where they
    // can share a connection.
    [[nodiscard]] virtual std::string affinity() const { return {}; }
    // What it subscribes to at the far side.
    [[nodiscard]] virtual std::vector<std::string> remote_filters() const { return {}; }
    // Filters that cover what it publishes because of its input, apart from dead letters.
    [[nodiscard]] virtual std::vector<std::string> output_filters() const { return {}; }
    // Not null: it is a history, whose limits are in Settings::queue.
    [[nodiscard]] virtual const HistoryReaders* history_readers() const { return nullptr; }
    // Whether it is a sink or a rule. Only those implement try_message(), and take a replay.
    [[nodiscard]] virtual bool makes_records() const { return false; }
    // Does no I/O. Unavailable: the node is short of memory.
    [[nodiscard]] virtual Result<Trial> try_message(const Settings& /*settings*/,
                                                    const Message& /*message*/) const {
        return Error{ErrorCode::InvalidArgument, "only a sink or a rule can be tried"};
    }

    // On a thread of its own. It reconnects by itself and returns within a second of the interrupt.
    // An earlier return makes the connector attach again.
    virtual void run(const RunContext& context) const = 0;
    // Checks the far side without sending data or disturbing a running holder, and says what it
    // found. It fails for every fault that can be seen so, and names the others with
    // with_unchecked(). Returns within a second of the interrupt.
    [[nodiscard]] virtual Result<std::string> test(const Secrets& secrets,
                                                   const Interrupt& interrupt) const = 0;
    // test(), for a kind that has more to show than one line.
    [[nodiscard]] virtual TestReport report_test(const Secrets& secrets,
                                                 const Interrupt& interrupt) const {
        return {test(secrets, interrupt)};
    }
    // Adds what the far side offers to `listing`, until that is full or its time is up. It writes
    // nothing, and returns within a second of the interrupt. InvalidArgument: `from` is malformed.
    // A kind that implements it says so in Kind::role.
    [[nodiscard]] virtual Status browse(const BrowseContext& /*context*/,
                                        Listing& /*listing*/) const {
        return Error{ErrorCode::InvalidArgument, "this kind of connector cannot be browsed"};
    }
};

// The result of Driver::test. `unchecked` is what only a delivery would show, such as "triggers".
[[nodiscard]] inline std::string with_unchecked(std::string found,
                                                const std::vector<std::string>& unchecked) {
    for (const std::string& each : unchecked)
        found.append(&each == unchecked.data() ? "; not checked: " : ", ").append(each);
    return found;
}

// What waits while the far side is down. For data, a definition must state queue.bytes.
enum class Queues : uint8_t {
    Data,       // a sink or a rule
    DataIfOut,  // `out` is a key of the definition
    Commands,
    Log,  // nothing: it is a history, and its own key has `age` and `bytes`
};

// A gateway reads the points of devices and has no partitions. Some can list what a device offers.
enum class Role : uint8_t { Other, Gateway, BrowsableGateway };

struct Kind {
    std::string_view key;          // such as "postgres"
    Queues queues = Queues::Data;  // before `read`, so that a row without it does not compile
    // `connector` is the whole definition, so `connector.section(key)` has the kind's own keys. The
    // result is ignored after a mistake. Null: this build lacks the library.
    std::unique_ptr<Driver> (*read)(Section& connector, const Settings& settings) = nullptr;
    std::string_view build_option;
    std::string_view remedy{};  // how to get a build that has it, if the option is not enough
    Role role = Role::Other;
};

}  // namespace quorate::broker::connector
