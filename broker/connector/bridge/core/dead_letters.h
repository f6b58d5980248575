// Publishes dead letters, and repeats each until the broker takes it or refuses it for good. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "broker/connector/bridge/core/parts.h"

namespace quorate::broker::connector::bridge {

class DeadLetters {
  public:
    // A letter that has only the start of its message cannot be redriven.
    enum class Extent : uint8_t { Whole, Start };

    // Its tokens count up from `first_token`.
    DeadLetters(Parts& parts, uint64_t first_token) : parts_(parts), next_token_(first_token) {}

    // `tag` is the caller's name for the message.
    void send(const Message& message, std::string_view cause, uint64_t tag,
              Extent extent = Extent::Whole);
    // The tag, if this answer ends one of its letters.
    [[nodiscard]] std::optional<uint64_t> on_published(Time now, const Published& answer);
    // Returns when to call it again.
    [[nodiscard]] Time resend(Time now);
    [[nodiscard]] std::size_t bytes() const { return bytes_; }
    void clear() {
        letters_.clear();
        bytes_ = 0;
    }

  private:
    struct Letter {
        Outgoing outgoing;
        uint64_t tag = 0;
        std::size_t bytes = 0;
        bool refused = false;
    };

    Parts& parts_;
    uint64_t next_token_;
    std::map<uint64_t, Letter> letters_;
    std::size_t bytes_ = 0;
    Time resend_at_ = kNever;
};

}  // namespace quorate::broker::connector::bridge
