#include "broker/connector/runtime/saturation_watch.h"

#include <cstddef>
#include <numeric>

namespace quorate::broker::connector {
namespace {

// A far side that takes nothing for so long is not accepting, and a drop that old is over.
constexpr std::chrono::seconds kRecentFor{15};
constexpr std::size_t kTrendSamplesMin = 4;
// Each half covers a minute, the commonest period of devices that publish all at once.
constexpr std::size_t kTrendSamplesMax = 120;

bool is_recent(std::optional<std::chrono::seconds> then, std::chrono::seconds now) {
    return then && now - *then < kRecentFor;
}

}  // namespace

void SaturationWatch::add(const QueueSample& sample) {
    if (last_ && sample.acknowledged > last_->acknowledged) acknowledged_at_ = sample.at;
    if (last_ && sample.dropped > last_->dropped) dropped_at_ = sample.at;
    last_ = sample;
    // A queue that is smaller than the window shows its backlog by dropping.
    const bool behind = sample.messages > sample.window ||
                        (sample.messages > 0 && is_recent(dropped_at_, sample.at));
    if (!behind || !is_recent(acknowledged_at_, sample.at)) return backlog_.clear();
    if (backlog_.empty()) since_ = sample.at;
    if (backlog_.size() == kTrendSamplesMax) backlog_.pop_front();
    backlog_.push_back(sample.messages);
}

// By more than 1% from the older half of the samples to the newer one.
bool SaturationWatch::shrinks() const {
    const auto half = static_cast<std::ptrdiff_t>(backlog_.size() / 2);
    const uint64_t older = std::accumulate(backlog_.begin(), backlog_.begin() + half, uint64_t{0});
    const uint64_t newer = std::accumulate(backlog_.end() - half, backlog_.end(), uint64_t{0});
    return newer < older - older / 100;
}

std::chrono::seconds SaturationWatch::saturated() const {
    if (!last_ || backlog_.size() < kTrendSamplesMin) return {};
    if (!is_recent(dropped_at_, last_->at) && shrinks()) return {};
    return last_->at - since_;
}

}  // namespace quorate::broker::connector
