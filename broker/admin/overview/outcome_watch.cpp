#include "broker/admin/overview/outcome_watch.h"

#include <algorithm>
#include <cmath>
#include <functional>

#include "broker/admin/overview/merged_history.h"

namespace quorate::broker {

void OutcomeWatch::record(std::chrono::nanoseconds now, const Totals& totals) {
    if (now - since_login_.back().at < std::chrono::milliseconds(500)) return;
    judge_logins({now, totals});
    judge_acks({now, totals});
}

void OutcomeWatch::judge_logins(const Reading& now) {
    constexpr std::chrono::seconds kWindow{30};
    constexpr uint64_t kAttemptsMin = 10;
    constexpr uint64_t kUnservedMin = 3;
    if (now.totals.accepted != since_login_.back().totals.accepted) since_login_.clear();
    // The newest attempts may be about to succeed.
    const uint64_t attempts = (since_login_.empty() ? now : since_login_.back()).totals.attempts;
    since_login_.push_back(now);
    while (since_login_.size() > 2 && now.at - since_login_[1].at > kWindow)
        since_login_.pop_front();
    const Totals& first = since_login_.front().totals;
    // Beside a fleet that stays connected, a few retired devices may be all that try.
    const bool blocked = attempts - first.attempts >= std::max(kAttemptsMin, first.connected) ||
                         now.totals.unserved - first.unserved >= kUnservedMin;
    outcomes_.blocked_logins = blocked ? now.totals.attempts - first.attempts : 0;
}

void OutcomeWatch::judge_acks(const Reading& now) {
    constexpr std::chrono::seconds kInterval{4};
    constexpr std::chrono::seconds kSlowFor{15};
    // The histogram's buckets are wide, so ten times can look like four.
    constexpr double kSlowerBy = 4;
    constexpr double kNeverSlow_ms = 15;
    constexpr double kAlwaysSlow_ms = 250;
    if (now.at - interval_began_.at < kInterval) return;
    AckBuckets acks{};
    std::ranges::transform(now.totals.acks, interval_began_.totals.acks, acks.begin(),
                           std::minus());
    const double median = ack_percentile_ms(acks, 0.5);
    // Very slow publishes leave intervals empty.
    if (median == 0 && now.at - interval_began_.at < 3 * kInterval) return;
    double& usual = outcomes_.usual_ack_ms;
    const bool slow =
        median >= (usual == 0 ? kAlwaysSlow_ms
                              : std::clamp(kSlowerBy * usual, kNeverSlow_ms, kAlwaysSlow_ms));
    if (!slow || fast_at_.count() == 0) fast_at_ = now.at;
    interval_began_ = now;
    outcomes_.slow_ack_ms = now.at - fast_at_ >= kSlowFor ? median : 0;
    // It follows within minutes, and a lasting slowness within about an hour.
    if (usual == 0 && !slow) usual = median;
    if (usual > 0 && median > 0)
        usual *= std::pow(median / usual, slow ? 0.001 : (median < usual ? 0.5 : 0.03));
}

}  // namespace quorate::broker
