// Reports publishes and deliveries to the debug log and to the span exporter, and deliveries also
// to administrators' traces. OutcomeTracer reports all other events to those traces.
//
// Thread: the event loop's. Owner: the front-end. Errors: none.
#pragma once

#include <chrono>
#include <string>

#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class MessageTracer {
  public:
    // A PUBLISH between begin_publish() and end_publish().
    struct Traced {
        InboundPublish publish;
        std::string place{};  // stores the message's properties if a traceparent was added
        std::chrono::system_clock::time_point began = std::chrono::system_clock::now();
        bool first = false;  // whether the W3C trace begins with this message

        [[nodiscard]] uint64_t began_ns() const {
            return static_cast<uint64_t>(began.time_since_epoch() / std::chrono::nanoseconds(1));
        }
    };

    MessageTracer(LoopContext& loop, uint64_t seed) : loop_(loop), trace_ids_(seed) {}

    // Returns true if an administrator's trace runs, debug logging is on, spans are exported, or
    // the broker begins W3C traces. The value is refreshed once per loop iteration.
    [[nodiscard]] bool traced() const { return loop_.channels.traced; }
    // Returns true if an administrator's tail (see TopicTail) may want messages of this topic.
    [[nodiscard]] bool watched(std::string_view topic) const { return tailing_ && wanted(topic); }
    // Returns true for the one PUBLISH in kTimedOneIn whose delivery is timed. Call it once for
    // each PUBLISH.
    [[nodiscard]] bool time_next() { return --until_timed_ == 0; }
    void trace_delivery(const Client& client, const mqtt::PublishFields& publish);
    void begin_publish(Traced& traced);
    void end_publish(Client& client, const Traced& traced, PublishVerdict verdict);
    // Ends and exports the span of a PUBLISH whose verdict was Pending, when its answer comes.
    void end_span(Client& client, uint32_t ticket, mqtt::ReasonCode reason);
    // Ends all open spans of a client that is gone with an error, since no answer will come.
    void end_spans(Client& client);
    void end_turn();

  private:
    // The value is a prime, so that the timed message is not always at the same place in a batch.
    static constexpr uint32_t kTimedOneIn = 127;

    void log_step(const Client& client, const TraceEvent& event);
    [[nodiscard]] bool wanted(std::string_view topic) const;
    // Adds a traceparent to a random sample of the messages that have none, and returns true if it
    // did. The message's properties then point into `place`.
    [[nodiscard]] bool begin_trace(mqtt::MessageView& message, std::string& place);
    // Returns true if the span of a message with these properties is to be exported.
    [[nodiscard]] bool exported(std::string_view properties) const;

    LoopContext& loop_;
    Random trace_ids_;
    uint32_t until_timed_ = kTimedOneIn;
    bool tailing_ = false;  // whether a tail runs; refreshed once per loop iteration
};

}  // namespace quorate::broker
