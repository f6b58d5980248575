#include "cluster/worker/flow/publish_gate.h"

#include <algorithm>
#include <utility>

namespace quorate::cluster {
namespace {

// One acknowledgement in this many earns no token, so that a backlog shrinks.
constexpr uint64_t kDrainParts = 16;
// At least 1/kWaitingParts of the waiting commands pass in each period, which keeps their wait far
// below mqtt.publish_timeout.
constexpr uint64_t kWaitingParts = 32;

}  // namespace

void PublishGate::subscriber_waits(std::chrono::milliseconds now, uint64_t window) {
    tokens_max_ = std::max(window, kPeriodMinimum);
    if (!closed_until_) {
        period_began_ = now;
        earned_ = 0;
        tokens_ = tokens_max_;
    }
    closed_until_ = now + kClosedFor;
}

void PublishGate::acknowledged(uint64_t messages) {
    const uint64_t earned = messages - messages / kDrainParts;
    earned_ += earned;
    if (tokens_ < tokens_max_) tokens_ = std::min(tokens_max_, tokens_ + earned);
}

bool PublishGate::take_token() {
    if (!closed_until_) return true;
    if (tokens_ == 0) return false;
    --tokens_;
    return true;
}

bool PublishGate::admit(std::string_view command) {
    if (waiting_.empty() && take_token()) return true;
    waiting_.emplace_back(command);
    return false;
}

std::optional<std::string> PublishGate::next(std::chrono::milliseconds now) {
    if (closed_until_ && now >= *closed_until_) closed_until_.reset();
    if (closed_until_ && now - period_began_ >= kPeriod) {
        const uint64_t minimum =
            std::max<uint64_t>(kPeriodMinimum, waiting_.size() / kWaitingParts);
        if (earned_ < minimum)
            tokens_ = std::min(tokens_ + minimum - earned_, std::max(minimum, tokens_max_));
        period_began_ = now;
        earned_ = 0;
    }
    if (waiting_.empty() || !take_token()) return std::nullopt;
    std::string command = std::move(waiting_.front());
    waiting_.pop_front();
    return command;
}

std::deque<std::string> PublishGate::take_all() {
    closed_until_.reset();
    return std::exchange(waiting_, {});
}

}  // namespace quorate::cluster
