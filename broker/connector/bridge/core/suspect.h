// Tells a message that makes the remote disconnect or fall silent from a remote that does anyway.
//
// MQTT 3.1.1 can refuse a PUBLISH only by closing, and does the same when it is out of quota. So a
// message is rejected only if several connections ended on it, and the last of them had just
// accepted another message, the witness. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace quorate::broker::connector::bridge {

// What the end of a connection says about the messages in flight.
enum class Blame : uint8_t {
    None,     // we closed it, or the remote gave another reason
    Unknown,  // the remote closed it
    Message,  // the remote said that it cannot take a message
    Denied,   // the remote closed it after a denial
    Overdue,  // the remote did not answer in time
    Ignored,  // the same, although it accepted later messages
};

class Suspect {
  public:
    // `first` and `last` are the numbers of unanswered messages. True: reject `first`.
    [[nodiscard]] bool on_closed(Blame blame, uint64_t first, uint64_t last) {
        const bool witnessed = std::exchange(witnessed_, false);
        const bool was_witness = std::exchange(witness_, 0) == first;
        if (blame == Blame::None || first == 0) return false;
        if (first != number_ && !was_witness) {
            number_ = first;
            strikes_ = 0;
            ignored_ = false;
        }
        const bool unanswered = blame == Blame::Overdue || blame == Blame::Ignored;
        if (!was_witness && unanswered && std::exchange(ignored_, blame == Blame::Ignored))
            return true;
        if (blame == Blame::Denied) strikes_ = std::max(strikes_, kWitnessAt - 1);
        if (++strikes_ >= kIsolateAt) alone_to_ = std::max(alone_to_, last);
        if (was_witness || first != last || !alone(first)) return false;
        return witnessed || blame == Blame::Message;
    }
    void on_answered(uint64_t number, bool accepted) {
        if (number == witness_) {
            witnessed_ = accepted;
        } else if (number == number_) {
            number_ = 0;
            strikes_ = 0;
        }
    }
    // Whether nothing may be in flight together with this message.
    [[nodiscard]] bool alone(uint64_t number) const { return number <= alone_to_; }
    // Every other connection tries a witness first.
    [[nodiscard]] bool witness_due(uint64_t next) const {
        return next == number_ && witness_ == 0 && strikes_ >= kWitnessAt && strikes_ % 2 == 1;
    }
    // Seldom, since it breaks the order if the remote recovers just then.
    [[nodiscard]] bool may_overtake() const { return strikes_ % kOvertakeEvery == 1; }
    void set_witness(uint64_t number) { witness_ = number; }

  private:
    static constexpr unsigned kIsolateAt = 2;
    static constexpr unsigned kWitnessAt = 3;
    static constexpr unsigned kOvertakeEvery = 16;

    uint64_t number_ = 0;
    uint64_t alone_to_ = 0;
    uint64_t witness_ = 0;  // of this connection
    unsigned strikes_ = 0;
    bool witnessed_ = false;
    bool ignored_ = false;  // at its last timeout
};

}  // namespace quorate::broker::connector::bridge
