// Keeps a random sample of the recent publishes of one loop, from which its busiest topics and
// publishers are found on request.
//
// Channels count down ChannelContext::until_sampled and call take() at 0. The gaps between samples
// are geometrically distributed, so each message has the same chance whatever the order of the
// publishers. The mean gap follows the load: up to kSamplesPerSecond, every message is sampled.
//
// Thread: the event loop's. Owner: the front-end. Errors: none.
// Bounded: it keeps kSamplesMax samples, each with about kTopicBytesMax bytes of its topic at most.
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

    // The estimated traffic of one topic, per second.
    struct TopicRate {
        std::string topic;  // if longer than kTopicBytesMax, it is cut and ends with "..."
        double messages = 0;
        double payload_bytes = 0;
        double variance = 0;  // the variance of the estimate in `messages`
    };

    explicit TrafficSampler(uint64_t seed) : random_(seed) {}

    // Records a sample, and returns the gap to the next one.
    [[nodiscard]] uint32_t take(LoopTime now, ClientKey publisher, std::string_view topic,
                                std::size_t payload_bytes);
    // Sets the mean gap from the load since the last call. Call it about once a second, and then
    // restart every countdown with gap().
    void adapt(LoopTime now);
    // Draws the number of messages until the next sample; 1 means the very next message.
    [[nodiscard]] uint32_t gap();

    // Both cover the last TrafficMeter::span_at(now), or less if its older samples are overwritten.
    // Callers must not rely on the order of the results.
    [[nodiscard]] std::vector<TopicRate> topics(LoopTime now) const;
    [[nodiscard]] std::vector<ClientKey> publishers(LoopTime now) const;

  private:
    struct Sample {
        LoopTime at{0};
        ClientKey publisher;
        uint32_t weight = 1;  // the number of messages that the sample stands for
        uint32_t payload_bytes = 0;
        std::string topic;
    };

    Random random_;
    std::vector<Sample> samples_;  // a ring buffer once it is full
    std::size_t oldest_ = 0;
    uint32_t mean_gap_ = 1;
    LoopTime adapted_at_{0};
    uint32_t taken_ = 0;   // the number of samples since adapted_at_
    uint64_t weight_ = 0;  // the sum of those samples' weights
};

}  // namespace quorate::broker
