// Tells a message that the remote always refuses from a remote that refuses for a while.
//
// Codes such as 0x83 and 0x97 can mean either. So the oldest refused message is rejected only if it
// was refused right after another message, the witness, was accepted, and again so a minute later
// on the same connection. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "broker/connector/bridge/core/options.h"

namespace quorate::broker::connector::bridge {

class Refusal {
  public:
    // True: reject the message.
    [[nodiscard]] bool on_refused(Time now, uint64_t number) {
        if (number_ == 0 || number < number_) {
            *this = {};
            number_ = number;
            witness_at_ = now + kFirstWitnessAfter;
        }
        if (number != number_) return false;
        witness_ = 0;
        if (std::exchange(witnessed_, false)) {
            if (std::exchange(witnessed_before_, true)) return true;
            witness_at_ = now + kSecondWitnessAfter;
        }
        witness_due_ = now >= witness_at_;
        return false;
    }
    void on_accepted(uint64_t number) {
        if (number == witness_) witnessed_ = true;
    }
    void on_settled(uint64_t number) {
        if (number == number_) *this = {};
    }
    // At most one witness follows each refusal, each time the next candidate.
    [[nodiscard]] std::optional<unsigned> take_attempt(uint64_t next) {
        if (next != number_ || !std::exchange(witness_due_, false)) return std::nullopt;
        return attempts_++;
    }
    void set_witness(uint64_t number) { witness_ = number; }

  private:
    static constexpr Time kFirstWitnessAfter{10'000};
    static constexpr Time kSecondWitnessAfter{60'000};

    uint64_t number_ = 0;
    uint64_t witness_ = 0;
    Time witness_at_{0};
    unsigned attempts_ = 0;
    bool witness_due_ = false;
    bool witnessed_ = false;
    bool witnessed_before_ = false;
};

}  // namespace quorate::broker::connector::bridge
