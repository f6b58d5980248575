#include "broker/net/shortage_judge.h"

#include <algorithm>
#include <array>
#include <utility>

namespace quorate::broker {
namespace {

using Seconds = std::chrono::duration<double>;

// A durable message changes threads some twenty times. With this wait at each of them, it takes
// about as long as with the wait for a batch.
constexpr std::chrono::microseconds kWaitPerRunMax{250};
// On average, so many threads must be waiting too: a few long waits of an idle node mean nothing.
constexpr double kWaitingThreadsMax = 0.25;
constexpr double kBusyShareMax = 0.75;
// Requests share a sync without any wait, so a disk that is always busy is no shortage while its
// syncs are quick.
constexpr std::chrono::milliseconds kSyncMax{2};

constexpr double kCalmStrain = 0.75;
constexpr double kStrainSmoothing = 4;
constexpr double kFewerRequests = 2.0 / 3;
constexpr std::chrono::seconds kFewerFor{1};
constexpr std::chrono::minutes kCalmMax{10};
// A shortage that returns within this time had not ended.
constexpr std::chrono::minutes kRelapseWithin{1};

struct Strain {
    Shortage of = Shortage::None;
    double share = 0;  // of its limit
};

double mean_over(NodeSample::Time sum, uint64_t count, Seconds limit) {
    return count == 0 ? 0 : Seconds(sum) / static_cast<double>(count) / limit;
}

Strain worst_strain(const NodeSample& sample) {
    const Seconds passed = sample.passed;
    const std::array strains{
        Strain{Shortage::Processor, std::min(mean_over(sample.waited, sample.runs, kWaitPerRunMax),
                                             sample.waited / passed / kWaitingThreadsMax)},
        Strain{Shortage::Thread, sample.busiest / passed / kBusyShareMax},
        Strain{Shortage::Disk, std::min(mean_over(sample.syncing, sample.syncs, kSyncMax),
                                        sample.syncing / passed / kBusyShareMax)}};
    return std::ranges::max(strains, {}, &Strain::share);
}

}  // namespace

const char* shortage_text(Shortage shortage) {
    switch (shortage) {
        case Shortage::Processor:
            return "its threads wait for a processor or for the CPU quota";
        case Shortage::Thread:
            return "one of its threads is nearly always busy";
        case Shortage::Disk:
            return "its log is nearly always waiting for slow syncs";
        case Shortage::None:
            break;
    }
    return "nothing";
}

void ShortageJudge::begin(Time now, Shortage shortage) {
    const bool relapse = tried_at_ && now < *tried_at_ + kRelapseWithin;
    calm_needed_ = relapse ? std::min<Time>(2 * calm_needed_, kCalmMax) : kCalmMin;
    shortage_ = shortage;
    began_at_ = now;
    short_rate_ = 0;
    usual_strain_ = 1;
    suspect_ = false;
    tried_at_.reset();
}

Shortage ShortageJudge::judge(Time now, const NodeSample& sample) {
    const Strain strain = worst_strain(sample);
    if (shortage_ == Shortage::None) {
        if (!std::exchange(suspect_, strain.share >= 1) || !suspect_) return shortage_;
        begin(now, strain.of);
    }
    if (now <= began_at_ + NodeSample::kRateWindow)
        short_rate_ = std::max(short_rate_, sample.rate);
    if (strain.share >= 1 || sample.rate >= kFewerRequests * short_rate_) loaded_at_ = now;
    usual_strain_ += (std::min(strain.share, 1.0) - usual_strain_) / kStrainSmoothing;
    if (usual_strain_ >= kCalmStrain) strained_at_ = now;
    if (now >= loaded_at_ + kFewerFor) {
        shortage_ = Shortage::None;
    } else if (now >= strained_at_ + calm_needed_) {
        shortage_ = Shortage::None;
        tried_at_ = now;
    }
    return shortage_;
}

}  // namespace quorate::broker
