// What is told of clients and their messages: to the log, to a receiver of traces, and of
// deliveries to administrators who trace. OutcomeTracer tells them of the rest.
//
// Thread: the loop's. Owner: the front-end. Errors: none.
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
        std::string place{};  // of its properties, if a trace was added
        std::chrono::system_clock::time_point began = std::chrono::system_clock::now();
        bool first = false;  // the trace begins here

        [[nodiscard]] uint64_t began_ns() const {
            return static_cast<uint64_t>(began.time_since_epoch() / std::chrono::nanoseconds(1));
        }
    };

    MessageTracer(LoopContext& loop, uint64_t seed) : loop_(loop), trace_ids_(seed) {}

    // Somebody traces, and is told of the event if he asked for such; or messages that belong to a
    // trace of their own (W3C) are told to the log or to a receiver of traces, or are given one.
    // Looked up once a turn.
    [[nodiscard]] bool traced() const { return loop_.channels.traced; }
    // A watch of the topic tree may want this message.
    [[nodiscard]] bool watched(std::string_view topic) const { return tailing_ && wanted(topic); }
    // Asked once for each PUBLISH: whether it is the one in kTimedOneIn whose delivery is timed.
    [[nodiscard]] bool time_next() { return --until_timed_ == 0; }
    void trace_delivery(const Client& client, const mqtt::PublishFields& publish);
    void begin_publish(Traced& traced);
    void end_publish(Client& client, const Traced& traced, PublishVerdict verdict);
    // A PUBLISH that was Pending is answered now.
    void end_span(Client& client, uint32_t ticket, mqtt::ReasonCode reason);
    // Of a client that is gone: what was not answered never will be.
    void end_spans(Client& client);
    void end_turn();

  private:
    static constexpr uint32_t kTimedOneIn = 127;  // a prime: not always the same of a batch

    void log_step(const Client& client, const TraceEvent& event);
    [[nodiscard]] bool wanted(std::string_view topic) const;
    // Gives the message a trace if it is its turn; its properties are in `place` then.
    [[nodiscard]] bool begin_trace(mqtt::MessageView& message, std::string& place);
    // Whether the receiver of traces is to be told of a message with these properties.
    [[nodiscard]] bool exported(std::string_view properties) const;

    LoopContext& loop_;
    Random trace_ids_;
    uint32_t until_timed_ = kTimedOneIn;
    bool tailing_ = false;  // looked up once a turn
};

}  // namespace quorate::broker
