// Publishes the redriven dead letters that had come from the far side, one at a time. One that the
// broker refuses again becomes a dead letter again.
//
// Pure. Thread: the loop's. Owner: the LoopClient. Bounded: by the session's window.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "broker/connector/api/session.h"

namespace quorate::broker::connector {

class InboundRedrive {
  public:
    using Time = std::chrono::milliseconds;
    static constexpr uint64_t kToken = UINT64_MAX;  // of its publishes

    explicit InboundRedrive(std::string dead_letter_topic) : topic_(std::move(dead_letter_topic)) {}

    void add(Message message) { messages_.push_back(std::move(message)); }
    // What is to be published now, if anything.
    [[nodiscard]] std::optional<Outgoing> next(Time now);
    // The packet ID to acknowledge, once the first message is done.
    [[nodiscard]] std::optional<uint16_t> on_published(Time now, mqtt::ReasonCode reason);

  private:
    const std::string topic_;
    std::deque<Message> messages_;
    std::string refusal_;  // of the first message; not empty: its dead letter is next
    bool unanswered_ = false;
    Time due_{0};
};

}  // namespace quorate::broker::connector
