// One attachment of a connector's durable session, as commands and events. It has no I/O, so the
// simulator can stand in for it. It ends for good when another holder attaches.
//
// Thread: the connector's.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "broker/connector/api/message.h"
#include "proto/base/timelines.h"
#include "proto/mqtt/types.h"

namespace quorate::broker::connector {

struct SessionInfo {
    std::string cluster;  // 16 hex digits; a restore draws a new one
    // "CLUSTER-SHARD-SESSION". With its timeline and number it names a message for ever.
    std::string stream;
    uint64_t epoch = 0;            // rises with each attachment of this stream
    uint32_t max_packet_size = 0;  // of what publish() takes
    uint64_t publisher = 0;        // of its own messages, see mqtt::publisher_of()
    bool is_new = false;           // it had no subscription before this attachment
    bool marked = false;           // see Session::mark()
    std::vector<Timelines::Span> timelines{Timelines::Span()};  // of its messages, oldest first
    // No more is delivered until something is acknowledged, which a batch must not wait for.
    std::size_t window = SIZE_MAX;
    std::size_t window_bytes = SIZE_MAX;
    std::string note{};  // see Session::note()
};

enum class Ack : uint8_t {
    Done,       // QoS 1 is confirmed
    Received,   // QoS 2 has its PUBREC; answered by Releasable
    Completed,  // QoS 2 has its PUBCOMP
    Discarded,  // QoS 1, or QoS 2 before Received: it will not be forwarded
};

// In the order of the queue. At most SessionPlan::window of QoS 1 and 2 are unacknowledged.
struct Delivered {
    Message message;
};
// Ack::Received is committed, by this holder or an earlier one: PUBREL may leave.
struct Releasable {
    uint16_t packet_id = 0;
};
// Everything acknowledged before fence() is committed, this holder was still the current one at
// that commit, and its node held its lease afterwards. A superseded holder never gets it.
struct Fenced {
    uint64_t token = 0;
};
// What PUBACK or PUBREC would say. Not sent for QoS 0.
struct Published {
    uint64_t token = 0;
    mqtt::ReasonCode reason = mqtt::ReasonCode::Success;
};
// release() is committed.
struct Released {
    uint16_t packet_id = 0;
};

// A message of a rule with what the rule has made of it.
struct RuleInput {
    Message message;
    std::vector<mqtt::Message> outputs{};  // each with the origin of `message`
    std::chrono::milliseconds aged_at{0};  // the caller's
    // The session has checked the outputs and taken the message out of its window. From then on
    // only forward() can settle it.
    bool admitted = false;
    std::string refusal{};  // why the broker takes none of the outputs; the message is still open
};
// Answers forward(), and gives its inputs back.
struct Forwarded {
    // Of the inputs without a refusal.
    enum class Outcome : uint8_t {
        Done,       // they are settled, and their outputs committed
        NoRoom,     // nothing has changed
        Refused,    // nothing has changed, because a queued input has a refusal
        InputGone,  // nothing has changed, because one has left the queue
    };
    Outcome outcome = Outcome::Done;
    std::chrono::milliseconds hold{0};  // before the next call, because a subscriber is slow (G11)
    std::vector<RuleInput> inputs{};
};
using SessionEvent = std::variant<Delivered, Releasable, Fenced, Published, Released, Forwarded>;

// Whether a refused publish would be refused again.
[[nodiscard]] constexpr bool is_permanent(mqtt::ReasonCode reason) {
    using enum mqtt::ReasonCode;
    return reason == NotAuthorized || reason == TopicNameInvalid || reason == PacketTooLarge ||
           reason == PayloadFormatInvalid;
}

// What a dead letter stands for. It has the dead letter's payload.
struct Original {
    mqtt::Message message;  // without the payload
    uint64_t number = 0;    // see Message
    bool outbound = false;
    bool records = false;  // it stands for some of them, and the rest of the message goes on
    bool partial = false;  // its payload has that rest too, which a redrive would repeat
    bool skipped = false;  // by an operator, so it is kept even if the broker refuses to publish it
    std::string cause;
};

struct Outgoing {
    mqtt::Message message;
    uint64_t token = 0;  // the caller's
    // QoS 2 only. The session holds it until release(), also across holders, and takes another
    // message with a held ID for a repeat.
    uint16_t packet_id = 0;
    bool dup = false;
    // Content rules do not apply. The session also keeps `original`, and then never delivers it to
    // a later holder. Published says that both are done. While the dead letters are full, it is not
    // sent, unless the message was skipped or is live QoS 0.
    bool dead_letter = false;
    Original original{};
};

struct Resubscription {
    std::string filter;
    bool retained = false;  // they are delivered again
    bool own = false;       // without No Local, until the next request or attachment
};

// Commands take effect in the order of the calls, except that acknowledgements and fences pass
// publishes that wait for room.
class Session {
  public:
    static constexpr uint16_t kAllPacketIds = 0;
    static constexpr std::size_t kPublishBacklogMax = std::size_t{4} << 20U;
    static constexpr std::size_t kForwardOutputsMax = 4096;

    virtual ~Session() = default;

    [[nodiscard]] virtual const SessionInfo& info() const = 0;
    virtual void acknowledge(uint16_t packet_id, Ack kind) = 0;
    // Requires: token > 0.
    virtual void fence(uint64_t token) = 0;
    virtual void publish(Outgoing outgoing) = 0;
    // Frees a held QoS 2 ID, or all of them.
    virtual void release(uint16_t packet_id) = 0;
    // Bytes given to publish() that the broker has not taken yet.
    [[nodiscard]] virtual std::size_t publish_backlog() const = 0;
    // What each buffer of the driver may hold now, by the node's budget for connectors.
    [[nodiscard]] virtual std::size_t allowance() const { return SIZE_MAX / 2; }
    // A caller stops taking input meanwhile.
    [[nodiscard]] bool backlog_full() const {
        return publish_backlog() > std::min(kPublishBacklogMax, allowance());
    }

    // A dead letter waits for room. The session reports that, and repeats the letter by itself.
    [[nodiscard]] virtual bool letters_wait() const { return false; }
    // Replaces a short text for later holders, within a few seconds and without an answer.
    // Requires: it is one level of a topic.
    virtual void note(const std::string& /*text*/) {}

    // For a rule. Settles queued inputs and commits their outputs in one step, or publishes
    // the outputs of live ones. Requires: not empty; all live, or all queued and ascending; at most
    // kForwardOutputsMax outputs; the last call with inputs of that sort has been answered.
    virtual void forward(std::vector<RuleInput>&& /*inputs*/) {}

    // The rest is for a driver that keeps the retained messages of its far side up to date.
    // Subscribes again to a filter of the plan. Retained messages follow what is queued, as there
    // is room, and a later holder gets those that are left.
    virtual void resubscribe(const Resubscription& /*request*/) {}
    // One bit for later holders: the far side may lack retained messages.
    virtual void mark(bool /*marked*/) {}
    // Bytes of QoS 0 that the driver holds. They count against the budget, and retained
    // messages of QoS 0 come no faster than they leave.
    virtual void hold_live(std::size_t /*bytes*/) {}
};

}  // namespace quorate::broker::connector
