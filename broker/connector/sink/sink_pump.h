// Moves a session's messages to a sink, one batch at a time.
//
//   Disconnected ──connect──► Fencing ──Fenced──► Ready ◄──► dead letters are committed
//        ▲                                          │
//        └───────────── a write failed ─────────────┘
//
// A message is acknowledged only when the far side has confirmed it or its dead letter is
// committed. Nothing behind a rejected message is written before that, or a cursor would pass it.
//
// Pure. Thread: the connector's.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "broker/connector/api/backoff.h"
#include "broker/connector/api/reporter.h"
#include "broker/connector/api/session.h"
#include "broker/connector/sink/batch_settings.h"
#include "broker/connector/sink/write_result.h"
#include "broker/connector/template/condition.h"
#include "broker/connector/template/sparkplug_decoder.h"
#include "proto/base/result.h"

namespace quorate::broker::connector {

class SinkPump {
  public:
    using Time = std::chrono::milliseconds;
    struct Options {
        Condition where;
        std::string dead_letter;
        RetrySettings retry;
        BatchSettings batch;
        uint64_t seed = 0;
        Decode decode = Decode::None;
    };
    struct Step {
        enum class Kind : uint8_t {
            Wait,     // for an event, at most `wait`
            Connect,  // answer with on_connected()
            Write,    // answer with on_written()
            Stop,
        };
        Kind kind = Kind::Wait;
        Time wait{0};
        std::span<const Message> batch{};  // valid until on_written()
    };

    SinkPump(Options options, Session& session, Reporter& reporter);

    void on_event(Time now, SessionEvent event);
    // Requires: the last step has been answered.
    [[nodiscard]] Step next(Time now);
    void on_connected(Time now, const Result<uint64_t>& stored);
    void on_written(Time now, const WriteResult& result);

  private:
    enum class State : uint8_t { Disconnected, Fencing, Ready, Stopped };
    struct DeadLetter {
        Message message;
        std::string cause;
        std::optional<Time> resend_at;  // none: it awaits its answer
    };

    void take(Time now, Message message);
    // Decodes the message and applies `where`. False: nothing of it is left.
    [[nodiscard]] bool select(Message& message) const;
    void on_published(Time now, const Published& answer);
    [[nodiscard]] Time resend_dead_letters(Time now);
    [[nodiscard]] Step next_batch(Time now);
    void settle(const Message& message, Ack kind);
    void reject(Message message, const std::string& cause);
    void send_dead_letter(uint64_t token, const DeadLetter& letter);
    void retry(Time now, std::string_view cause, Time at_least);
    void on_progress();
    void drop_qos0_of_batch();
    // Puts what is left of the batch back in front of the queue.
    void unbatch();

    const Options options_;
    Session& session_;
    Reporter& reporter_;
    Backoff backoff_;
    State state_ = State::Disconnected;
    Time connect_at_{0};
    uint64_t next_token_ = 1;
    uint64_t fence_ = 0;
    uint64_t stored_ = 0;  // the far side's cursor at the last connect
    bool failing_ = false;

    std::deque<Message> queue_;  // bounded by the window, and by kLiveBytesMax
    std::size_t queue_bytes_ = 0;
    std::size_t live_bytes_ = 0;  // of QoS 0, in the queue or the batch
    Time first_queued_{0};
    std::vector<Message> batch_;
    // While it searches for a rejected message: halved by a rejection, doubled by a success.
    std::size_t batch_limit_;
    std::map<uint64_t, DeadLetter> dead_letters_;  // by token
};

}  // namespace quorate::broker::connector
