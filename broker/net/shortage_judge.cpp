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
constexpr std::chrono::seconds kCalmFor{5};
constexpr int kPatienceMax = 128;
// A shortage that returns within these times had not ended.
constexpr std::chrono::seconds kRelapseAfterFewer{10};
constexpr std::chrono::minutes kRelapseAfterTrial{1};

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
    patience_ = now < relapse_until_ ? std::min(2 * patience_, kPatienceMax) : 1;
    shortage_ = shortage;
    began_at_ = now;
    short_rate_ = 0;
    usual_strain_ = 1;
    suspect_ = false;
}

void ShortageJudge::end(Time relapse_until) {
    shortage_ = Shortage::None;
    relapse_until_ = relapse_until;
}

Shortage ShortageJudge::judge(Time now, const NodeSample& sample) {
    const Strain strain = worst_strain(sample);
    if (shortage_ == Shortage::None) {
        if (!std::exchange(suspect_, strain.share >= 1) || !suspect_) return shortage_;
        begin(now, strain.of);
    }
    if (now <= began_at_ + NodeSample::kRateWindow)
        short_rate_ = std::max(short_rate_, sample.rate);
    // A few clients of its own say nothing about the load of a node that works for others.
    const bool fewer = short_rate_ >= NodeSample::kRateMin && strain.share < 1 &&
                       sample.rate < kFewerRequests * short_rate_;
    if (!fewer) loaded_at_ = now;
    if (!sample.idle) active_at_ = now;
    usual_strain_ += (std::min(strain.share, 1.0) - usual_strain_) / kStrainSmoothing;
    if (usual_strain_ >= kCalmStrain) strained_at_ = now;
    if (now >= active_at_ + kFewerFor) {
        end({});
    } else if (now >= loaded_at_ + patience_ * kFewerFor) {
        end(now + kRelapseAfterFewer);
    } else if (now >= strained_at_ + patience_ * kCalmFor) {
        end(now + kRelapseAfterTrial);
    }
    return shortage_;
}

}  // namespace quorate::broker
