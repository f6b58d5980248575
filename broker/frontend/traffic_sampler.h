// Keeps a random sample of the recent publishes of one loop, from which its busiest topics and
// publishers are found on request.
//
// Channels count down ChannelContext::until_sampled and call take() at 0. The gaps are geometric,
// so each message has the same chance whatever the order of the publishers. Their mean follows the
// load: up to kSamplesPerSecond, every message is taken.
//
// Thread: the loop's. Owner: the front-end. Errors: none. Bounded: kSamplesMax samples, each with
// kTopicBytesMax of its topic.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/frontend/client.h"
#include "proto/base/environment.h"

namespace quorate::broker {

class TrafficSampler {
  public:
    static constexpr uint32_t kSamplesPerSecond = 200;
    static constexpr std::size_t kSamplesMax = 4096;
    static constexpr std::size_t kTopicBytesMax = 256;

    // An estimate, per second.
    struct TopicRate {
        std::string topic;  // a longer one than kTopicBytesMax is cut, and ends with "..."
        double messages = 0;
        double payload_bytes = 0;
        double variance = 0;  // of `messages`
    };

    explicit TrafficSampler(uint64_t seed) : random_(seed) {}

    // Returns the next gap.
    [[nodiscard]] uint32_t take(LoopTime now, ClientKey publisher, std::string_view topic,
                                std::size_t payload_bytes);
    // About once a second. Every countdown must then begin again with gap().
    void adapt(LoopTime now);
    // How many messages from now the next sample is; 1: the next one.
    [[nodiscard]] uint32_t gap();

    // Both cover TrafficMeter::span_at(now), in no order.
    [[nodiscard]] std::vector<TopicRate> topics(LoopTime now) const;
    [[nodiscard]] std::vector<ClientKey> publishers(LoopTime now) const;

  private:
    struct Sample {
        LoopTime at{0};
        ClientKey publisher;
        uint32_t weight = 1;  // the messages that it stands for
        uint32_t payload_bytes = 0;
        std::string topic;
    };

    Random random_;
    std::vector<Sample> samples_;  // a ring, once it is full
    std::size_t oldest_ = 0;
    uint32_t mean_gap_ = 1;
    LoopTime adapted_at_{0};
    uint32_t taken_ = 0;  // since then, as is the next
    uint64_t weight_ = 0;
};

}  // namespace quorate::broker
