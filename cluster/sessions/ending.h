// Says why a message leaves a queue or an outbox. Code that removes a message requires an Ending,
// and only DropCounts::drop() can create one for a dropped message, so every drop is counted.
//
// Pure. Thread: any; a value. Spec: G1.
#pragma once

#include <cstdint>
#include <string_view>

#include "proto/base/metrics.h"

namespace quorate::cluster {

class Ending {
  public:
    // The receiver has acknowledged the message.
    [[nodiscard]] static constexpr Ending delivered() { return Ending(); }
    // Another queue, an outbox or a dead letter accounts for the message from now on.
    [[nodiscard]] static constexpr Ending moved() { return Ending(); }

    // These two return the reason for a command's receipt. It is empty if the message has arrived.
    [[nodiscard]] static std::string_view reason_of(DropReason reason) {
        return LabelInfo<DropReason>::values[static_cast<std::size_t>(reason)];
    }
    [[nodiscard]] std::string_view reason() const {
        return code_ == kArrived ? "" : reason_of(static_cast<DropReason>(code_));
    }

  private:
    static constexpr uint8_t kArrived = 0xFF;

    friend class DropCounts;
    explicit constexpr Ending(uint8_t code = kArrived) : code_(code) {}

    uint8_t code_;  // kArrived or a DropReason
};

}  // namespace quorate::cluster
