// Notices that the remote broker is this one, where no quorate-via can show it (MQTT 3.1.1).
//
// The bridge's client ID as publisher is no proof, since a local client may have the same one. It
// is proof together with a message that the bridge has just sent for another publisher. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "proto/base/hash.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/publisher.h"

namespace quorate::broker::connector::bridge {

class SelfLoop {
  public:
    explicit SelfLoop(std::string_view client_id) : own_(mqtt::publisher_of(client_id, {})) {}

    // `topic` is that at the remote.
    void on_sent(std::string_view topic, const mqtt::Message& message) {
        if (samples_.size() < kSamples && !own(message))
            samples_.push_back(fingerprint(topic, message.payload));
    }
    [[nodiscard]] bool came_back(const mqtt::Message& message) {
        if (!own(message)) return false;
        proven_ = proven_ ||
                  std::ranges::count(samples_, fingerprint(message.topic, message.payload)) > 0;
        return proven_;
    }

  private:
    static constexpr std::size_t kSamples = 16;

    [[nodiscard]] bool own(const mqtt::Message& message) const {
        return (message.publisher & ((uint64_t{1} << mqtt::kPublisherClientBits) - 1)) == own_;
    }
    [[nodiscard]] static uint64_t fingerprint(std::string_view topic, std::string_view payload) {
        return hash64(topic) * 31 + hash64(payload);
    }

    uint64_t own_;
    std::vector<uint64_t> samples_;
    bool proven_ = false;
};

}  // namespace quorate::broker::connector::bridge
