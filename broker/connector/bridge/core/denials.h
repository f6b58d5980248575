// Tells a message that the remote denies from a remote that denies everything, for the reason codes
// that do not pass with time: 0x87, 0x90 and 0x95.
//
// A message is blamed when it was denied, another one was accepted, and it was denied again. Pure.
#pragma once

#include <cstdint>
#include <string_view>
#include <unordered_set>

#include "broker/connector/bridge/core/options.h"
#include "proto/base/hash.h"

namespace quorate::broker::connector::bridge {

[[nodiscard]] constexpr bool is_denial(mqtt::ReasonCode reason) {
    using enum mqtt::ReasonCode;
    return reason == NotAuthorized || reason == TopicNameInvalid || reason == PacketTooLarge;
}

class Denials {
  public:
    // Kept with each message.
    struct Record {
        uint64_t accepted_before = UINT64_MAX;  // at its first denial
    };

    // True: reject the message.
    [[nodiscard]] bool on_denied(Time now, std::string_view topic, mqtt::ReasonCode reason,
                                 Record& record) {
        const bool for_topic = reason != mqtt::ReasonCode::PacketTooLarge;
        if (accepted_ > record.accepted_before) {
            if (for_topic && topics_.size() < kTopicsMax) topics_.insert(hash64(topic));
            return true;
        }
        record.accepted_before = accepted_;
        // Otherwise each message of a forbidden topic would hold up the others for two round trips.
        return for_topic && now < accepting_until_ && topics_.contains(hash64(topic));
    }
    void on_accepted(Time now, std::string_view topic) {
        ++accepted_;
        accepting_until_ = now + kAcceptingFor;
        if (!topics_.empty()) topics_.erase(hash64(topic));
    }

  private:
    static constexpr std::size_t kTopicsMax = 4096;
    static constexpr Time kAcceptingFor{1000};

    std::unordered_set<uint64_t> topics_;  // of messages that were blamed
    uint64_t accepted_ = 0;
    Time accepting_until_{0};
};

}  // namespace quorate::broker::connector::bridge
