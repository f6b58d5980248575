#include "broker/frontend/traffic_sampler.h"

#include <algorithm>
#include <cmath>
#include <unordered_map>
#include <utility>

#include "proto/mqtt/cut_text.h"

namespace quorate::broker {
namespace {

// The gap grows in a flood without waiting for adapt(): beyond this many samples, it doubles with
// every kSamplesPerDoubling further ones.
constexpr uint32_t kSamplesBeforeDoubling = TrafficSampler::kSamplesPerSecond * 3 / 2;
constexpr uint32_t kSamplesPerDoubling = 16;
constexpr uint32_t kMeanGapMax = 1U << 20U;

}  // namespace

uint32_t TrafficSampler::take(LoopTime now, ClientKey publisher, std::string_view topic,
                              std::size_t payload_bytes) {
    const bool full = samples_.size() == kSamplesMax;
    Sample& sample = full ? samples_[std::exchange(oldest_, (oldest_ + 1) % kSamplesMax)]
                          : samples_.emplace_back();
    sample.at = now;
    sample.publisher = publisher;
    sample.weight = mean_gap_;
    sample.payload_bytes = static_cast<uint32_t>(payload_bytes);
    sample.topic.assign(topic.substr(0, kTopicBytesMax + 1));  // an extra byte reveals a cut
    weight_ += mean_gap_;
    if (++taken_ > kSamplesBeforeDoubling && taken_ % kSamplesPerDoubling == 0)
        mean_gap_ = std::min(2 * mean_gap_, kMeanGapMax);
    return gap();
}

void TrafficSampler::adapt(LoopTime now) {
    const auto elapsed_ms = static_cast<uint64_t>(std::max(now - adapted_at_, LoopTime(1)).count());
    const uint64_t per_second = weight_ * 1000 / elapsed_ms;
    mean_gap_ = static_cast<uint32_t>(std::clamp<uint64_t>(
        (per_second + kSamplesPerSecond - 1) / kSamplesPerSecond, 1, kMeanGapMax));
    adapted_at_ = now;
    taken_ = 0;
    weight_ = 0;
}

uint32_t TrafficSampler::gap() {
    if (mean_gap_ == 1) return 1;
    constexpr uint64_t kSteps = uint64_t{1} << 32U;
    const double uniform = static_cast<double>(random_.below(kSteps) + 1) / kSteps;
    // This inverts the geometric distribution function, with a probability of 1 / mean_gap_.
    return 1 + static_cast<uint32_t>(std::log(uniform) / std::log1p(-1.0 / mean_gap_));
}

std::vector<TrafficSampler::TopicRate> TrafficSampler::topics(LoopTime now) const {
    LoopTime span = TrafficMeter::span_at(now);
    if (samples_.size() == kSamplesMax)
        span = std::clamp(now - samples_[oldest_].at, LoopTime(1), span);
    const double seconds = static_cast<double>(span.count()) / 1000;
    std::vector<TopicRate> out;
    std::unordered_map<std::string_view, std::size_t> places;
    for (const Sample& sample : samples_) {
        if (sample.at < now - span) continue;
        const auto [place, is_new] = places.try_emplace(sample.topic, out.size());
        if (is_new) out.push_back({.topic = mqtt::cut_text(sample.topic, kTopicBytesMax)});
        TopicRate& rate = out[place->second];
        const double weight = sample.weight;
        rate.messages += weight / seconds;
        rate.payload_bytes += weight * sample.payload_bytes / seconds;
        rate.variance += weight * (weight - 1) / (seconds * seconds);
    }
    return out;
}

std::vector<ClientKey> TrafficSampler::publishers(LoopTime now) const {
    std::vector<ClientKey> out;
    const LoopTime since = now - TrafficMeter::span_at(now);
    for (const Sample& sample : samples_) {
        if (sample.at >= since) out.push_back(sample.publisher);
    }
    std::sort(out.begin(), out.end());
    out.erase(std::unique(out.begin(), out.end()), out.end());
    return out;
}

}  // namespace quorate::broker
