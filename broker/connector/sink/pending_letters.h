// A sink's dead letters, from their publish until the broker has committed or refused them for
// good.
//
// Pure. Thread: the connector's.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "broker/connector/api/reporter.h"
#include "broker/connector/api/session.h"

namespace quorate::broker::connector {

class PendingLetters {
  public:
    using Time = std::chrono::milliseconds;
    // With the last two, the other records of the message go on.
    enum class Scope : uint8_t {
        Whole,
        Records,         // the payload has only the rejected ones
        RecordsInWhole,  // it could not be reduced to them
    };

    PendingLetters(std::string topic, Session& session, Reporter& reporter)
        : topic_(std::move(topic)), session_(session), reporter_(reporter) {}

    [[nodiscard]] bool empty() const { return letters_.empty(); }

    void send(Message message, std::string cause, Scope scope = Scope::Whole);
    // The message that may now be acknowledged, if any.
    [[nodiscard]] std::optional<Message> on_published(Time now, const Published& answer);
    // Sends those again that are due. Returns the time until the next one, at most `limit`.
    [[nodiscard]] Time resend(Time now, Time limit);

  private:
    struct Letter {
        Message message;
        std::string cause;
        Scope scope = Scope::Whole;
        std::optional<Time> resend_at{};  // none: it awaits its answer
    };

    void publish(uint64_t token, const Letter& letter);

    const std::string topic_;
    Session& session_;
    Reporter& reporter_;
    uint64_t next_token_ = 1;
    std::map<uint64_t, Letter> letters_;  // by token
};

}  // namespace quorate::broker::connector
