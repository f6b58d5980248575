// Live traces: what chosen clients do, kept for a moment until whoever traces comes for it.
//
//     loops: on()? ─► note(event) ─► every trace that it fits ─► take(), some times a second
//
// While nobody traces, on() is all that happens: one relaxed load for a turn of a loop.
//
// Thread: take() on the inspector's, the rest on loops and workers. The lock is held for the copy
// of one event. Owner: the node's status, which all loops share.
// Errors: of take(): InvalidArgument for a topic that is no Topic Filter; LimitExceeded.
// Bounded: kTracesMax traces with kLinesMax lines and about kBytesMax each; what has no room is
// counted. Reports have as many bytes again, and one without room leaves its packet's receivers
// unknown. A trace that nobody has come for since kIdleMax ends, unless it is a recording, which
// waits kKeptMax after its time.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "broker/net/address.h"
#include "proto/base/result.h"
#include "proto/mqtt/trace_mark.h"
#include "proto/mqtt/types.h"

namespace quorate::v1 {
class TopicTailPart;
class TopicTailQuestion;
class TracePart;
class TraceQuestion;
class TraceReport;
}  // namespace quorate::v1

namespace quorate::mqtt {
struct MessageView;
}

namespace quorate::broker {

// Views live for the call.
struct TraceEvent {
    const char* what = "";  // connect, disconnect, subscribe, unsubscribe, publish, deliver, will
    std::string_view client_id{};
    std::string_view user{};
    PeerAddress peer{};
    std::string_view topic{};  // or filter
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    uint64_t bytes = 0;  // of the payload
    mqtt::ReasonCode reason = mqtt::ReasonCode::Success;
    std::string_view detail{};
    std::string_view properties{};  // that a PUBLISH hands on: they may name a trace (W3C)
    uint64_t stamp = 0;             // of a PUBLISH, see MessageView
    bool retain = false;
    std::string_view outcome{};  // see trace_outcome.h
    std::string_view why{};
    std::string_view rule{};
    mqtt::TraceMark mark{};  // of a pending packet; only the traces that it names take it
};

// How a pending packet was answered. Views live for the call.
struct TraceAnswer {
    std::string_view outcome{};  // empty: its receivers tell
    mqtt::ReasonCode reason = mqtt::ReasonCode::Success;
    std::string_view why{};
    std::string_view rule{};
};

class TraceHub final : public mqtt::SightingSink {
  public:
    static constexpr std::size_t kTracesMax = 8;
    static constexpr int kLinesMax = 1000;
    static constexpr std::chrono::seconds kIdleMax{10};
    static constexpr std::size_t kBytesMax = 512U << 10;
    static constexpr std::chrono::hours kKeptMax{24};

    TraceHub();
    ~TraceHub() override;

    [[nodiscard]] bool on() const override { return on_.load(std::memory_order_relaxed); }
    // For TraceMark::traces: those that it fits and that have room.
    [[nodiscard]] uint8_t wanting(const TraceEvent& event);
    void note(const TraceEvent& event);
    void answer(mqtt::TraceMark mark, const TraceAnswer& answer);
    void report(const mqtt::Sighting& sighting) override;
    // What has come since the last call; the first one begins the trace.
    [[nodiscard]] Status take(const v1::TraceQuestion& question, v1::TracePart& out);

    // The same for tails of accepted messages with their payloads, see TopicTail.
    [[nodiscard]] bool tailing() const { return wanted_.load(std::memory_order_relaxed) != 0; }
    [[nodiscard]] bool may_want(std::string_view topic) const;
    void note_message(const mqtt::MessageView& message);
    [[nodiscard]] Status take(const v1::TopicTailQuestion& question, v1::TopicTailPart& out);
    // Ends the tails that nobody asks for any more, which a message that they ignore does not.
    void supervise();

  private:
    struct Trace;
    struct Tail;

    // Requires: mutex_ is held.
    void end_idle();
    void add(uint8_t traces, const v1::TraceReport& report);

    std::atomic<bool> on_{false};
    // TopicTail::wanted() of all tails, so that most other messages need no lock.
    std::atomic<uint64_t> wanted_{0};
    std::mutex mutex_;
    std::vector<std::unique_ptr<Trace>> traces_;  // guarded by mutex_
    std::vector<std::unique_ptr<Tail>> tails_;    // guarded by mutex_
};

}  // namespace quorate::broker
