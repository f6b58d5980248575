#include "cluster/steward/disk_judge.h"

#include <algorithm>
#include <vector>

#include "cluster/mutants.h"
#include "proto/base/bytes.h"

namespace quorate::cluster {
namespace {

constexpr int kSlowerBy = 3;
constexpr std::chrono::milliseconds kSlowWrite{24};  // a faster disk is never slow
constexpr std::chrono::seconds kLongWrite{1};  // A single write this long can mark a disk as slow.
constexpr std::chrono::seconds kStalledWrite{3};
constexpr std::chrono::milliseconds kProbeAfter{300};
constexpr std::chrono::milliseconds kReportLasts{1000};
constexpr std::chrono::seconds kSlowHoldMin{10};
constexpr std::chrono::seconds kSlowHoldMax{320};

}  // namespace

DiskJudge::Step DiskJudge::tick(Time now, const storage::DiskPace& pace,
                                std::span<const NodeId> peers) {
    const std::lock_guard lock(mutex_);
    std::erase_if(reports_,
                  [now](const auto& each) { return now - each.second.at > kReportLasts; });
    const Time delay = std::max(pace.last, pace.waiting);
    std::shift_right(delays_.begin(), delays_.end(), 1);
    delays_[0] = delay;
    verdict_.own = std::max(median_of_last(kTicks), pace.waiting >= kLongWrite ? delay : Time());
    verdict_.others = mutated(RuleMutant::DiskJudgedAlone) ? Time() : delay_of_majority(peers);
    const Time limit = std::max<Time>(kSlowerBy * verdict_.others, kSlowWrite);
    judge(now, pace, !peers.empty() && delay >= limit && !mutated(RuleMutant::SlowDiskLeads));

    Step step;
    const auto slow = [](const auto& each) { return each.second.delay >= kSlowWrite; };
    step.probe = pace.idle >= kProbeAfter && !peers.empty() &&
                 (delay >= kSlowWrite || verdict_.speed != DiskSpeed::Normal ||
                  std::ranges::any_of(reports_, slow));
    const Time told = delay >= kProbeAfter ? delay : median_of_last(5);
    if (++ticks_ % 2 == 0 && told * kSlowerBy >= kSlowWrite && pace.idle < kReportLasts) {
        RecordWriter out(step.report);
        out.u8(kReportItem);
        out.u32(static_cast<uint32_t>(
            std::min<int64_t>(told / std::chrono::microseconds(1), UINT32_MAX)));
    }
    return step;
}

void DiskJudge::judge(Time now, const storage::DiskPace& pace, bool outlier) {
    std::shift_right(outliers_.begin(), outliers_.end(), 1);
    outliers_[0] = outlier;
    const bool was_slow = verdict_.speed != DiskSpeed::Normal;
    const auto count = static_cast<std::size_t>(std::ranges::count(outliers_, true));
    const bool hangs = outlier && pace.waiting >= kLongWrite;
    // It takes more outliers to become slow than to stay slow, so that the verdict does not flap.
    if (hangs || count >= (was_slow ? kTicks / 2 : kTicks * 3 / 4)) {
        if (!was_slow) {
            const bool relapse = now < slow_until_ + hold_ + kSlowHoldMax;
            hold_ = std::clamp<Time>(relapse ? 2 * hold_ : Time(), kSlowHoldMin, kSlowHoldMax);
            // If a hanging write caused the verdict, the disk is Stalled until that write ends.
            if (hangs) stalled_write_ = pace.writes;
        }
        slow_until_ = now + kSlowHoldMin;
    }
    const bool stalled = pace.writes == stalled_write_ || pace.waiting >= kStalledWrite;
    verdict_.speed = stalled ? DiskSpeed::Stalled : DiskSpeed::Slow;
    if (now >= slow_until_) verdict_.speed = DiskSpeed::Normal;
    verdict_.on_probation = now < slow_until_ + hold_ - kSlowHoldMin;
}

DiskJudge::Time DiskJudge::median_of_last(std::size_t ticks) const {
    std::array<Time, kTicks> sorted = delays_;
    std::ranges::sort(std::span(sorted).first(ticks));
    return sorted.at(ticks / 2);
}

// Returns the write time that a commit without this node has to wait for. Silent peers count as 0.
DiskJudge::Time DiskJudge::delay_of_majority(std::span<const NodeId> peers) const {
    if (reports_.empty() || peers.empty()) return {};
    std::vector<Time> delays;
    for (const NodeId peer : peers) {
        const auto found = reports_.find(peer);
        delays.push_back(found == reports_.end() ? Time() : found->second.delay);
    }
    std::ranges::sort(delays);
    return delays[delays.size() / 2];
}

bool DiskJudge::heard(Time now, NodeId from, std::string_view item) {
    RecordReader in(item);
    const uint8_t kind = in.u8();
    const std::chrono::microseconds delay(in.u32());
    if (kind != kReportItem || !in.finished()) return false;
    const std::lock_guard lock(mutex_);
    reports_[from] = {delay, now};
    return true;
}

DiskVerdict DiskJudge::verdict() const {
    const std::lock_guard lock(mutex_);
    return verdict_;
}

}  // namespace quorate::cluster
