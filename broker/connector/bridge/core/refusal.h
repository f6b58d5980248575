// Tells a message that the remote always refuses from a remote that refuses for a while.
//
// Codes such as 0x83 and 0x97 can mean either. So the oldest refused message is rejected only if
// another message, the witness, was accepted between two of its refusals, and again so a while
// later on the same connection. The message goes first after each pause, so it is the one that a
// remote accepts when it has recovered. For a denial it only times the witnesses; see Denials.
// Pure.
#pragma once

#include <cstdint>
#include <utility>

#include "broker/connector/bridge/core/denials.h"

namespace quorate::broker::connector::bridge {

class Refusal {
  public:
    // True: reject the message.
    [[nodiscard]] bool on_refused(Time now, uint64_t number, mqtt::ReasonCode reason) {
        if (number_ == 0 || number < number_) {
            *this = {};
            number_ = number;
            // Smaller messages are likely to pass, also those of its topic.
            const bool size = reason == mqtt::ReasonCode::PacketTooLarge;
            overtake_at_ = size ? now : now + kOvertakeAfter;
            witness_at_ = size ? now : now + kFirstWitnessAfter;
        }
        if (number != number_) return false;
        witness_ = 0;
        if (std::exchange(witnessed_, false)) {
            if (overtakes_ || std::exchange(witnessed_before_, true)) return true;
            const bool quota = reason == mqtt::ReasonCode::QuotaExceeded;
            witness_at_ = now + (quota ? kSecondWitnessAfterQuota : kSecondWitnessAfter);
        }
        witness_due_ =
            !std::exchange(found_none_, false) && now >= witness_at_ && now >= spaced_to_;
        // Each witness that leaves just as the remote is corrected arrives out of order.
        if (witness_due_ && is_denial(reason)) spaced_to_ = now + kDeniedWitnessEvery;
        return false;
    }
    void on_accepted(uint64_t number) {
        if (number == witness_) witnessed_ = true;
    }
    void on_settled(uint64_t number) {
        if (number == number_) *this = {};
    }
    // The back-off does not delay a witness beyond this.
    [[nodiscard]] Time retry_by(Time now) const {
        if (witness_due_) return now;
        return now < witness_at_ ? witness_at_ : kNever;
    }
    // At most one witness follows each refusal.
    [[nodiscard]] bool take_attempt(uint64_t next) {
        if (next != number_ || !std::exchange(witness_due_, false)) return false;
        found_none_ = true;
        return true;
    }
    [[nodiscard]] bool may_overtake(Time now) const { return now >= overtake_at_; }
    // One that overtakes is enough, since a second would break the order again.
    void set_witness(uint64_t number, bool overtakes) {
        witness_ = number;
        overtakes_ = overtakes;
        found_none_ = false;
    }

  private:
    static constexpr Time kFirstWitnessAfter{1000};
    static constexpr Time kSecondWitnessAfter{5000};
    static constexpr Time kSecondWitnessAfterQuota{30'000};
    static constexpr Time kDeniedWitnessEvery{1000};
    static constexpr Time kOvertakeAfter{30'000};

    uint64_t number_ = 0;
    uint64_t witness_ = 0;
    Time overtake_at_{0};
    Time spaced_to_{0};
    Time witness_at_{0};
    bool witness_due_ = false;
    bool found_none_ = false;  // the message was repeated in place of a witness
    bool overtakes_ = false;
    bool witnessed_ = false;
    bool witnessed_before_ = false;
};

}  // namespace quorate::broker::connector::bridge
