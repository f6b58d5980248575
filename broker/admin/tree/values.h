// A message as the topic tree shows it: a preview, and the metrics of a Sparkplug payload.
//
// Pure. Thread: any. Errors: a payload that cannot be decoded has a `problem`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "proto/sparkplug/payload.h"
#include "proto/sparkplug/topic.h"

namespace quorate::v1 {
class TopicMessage;
class TopicValue;
}  // namespace quorate::v1

namespace quorate::broker {

// Of one value.
inline constexpr int kValueMetricsMax = 10'000;
inline constexpr std::size_t kValueMetricBytesMax = 1U << 20U;

// Also of a certificate, which stands for its birth.
[[nodiscard]] std::optional<sparkplug::Topic> sparkplug_topic(std::string_view topic);
// The topic of the birth whose aliases a message uses. Empty: it needs none.
[[nodiscard]] std::string birth_topic_for(std::string_view topic);
[[nodiscard]] std::string certificate_topic(std::string_view birth_topic);

// What is known of births, by their topic. When it is full it forgets all.
class Births {
  public:
    static constexpr std::size_t kBytesMax = 64U << 20U;

    // Null, or a payload that is not whole or no birth: it is known to have no aliases.
    void put(const std::string& topic, const v1::TopicMessage* birth);
    void clear();
    [[nodiscard]] bool contains(std::string_view topic) const { return known_.contains(topic); }
    // May be null.
    [[nodiscard]] const sparkplug::BirthMetrics* find(std::string_view topic) const;
    // When a tail has seen it, in microseconds; otherwise 0.
    [[nodiscard]] uint64_t seen_at(std::string_view topic) const;

  private:
    struct Known {
        sparkplug::BirthMetrics metrics;
        uint64_t at_us = 0;
    };

    std::map<std::string, Known, std::less<>> known_;
    std::size_t bytes_ = 0;
};

// Without `births`, nothing of the payload is shown.
void fill_value(const v1::TopicMessage& message, const Births* births, v1::TopicValue& out);

}  // namespace quorate::broker
