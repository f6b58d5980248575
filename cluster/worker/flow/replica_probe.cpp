#include "cluster/worker/flow/replica_probe.h"

#include <algorithm>

#include "cluster/worker/flow/mutants.h"

namespace quorate::cluster {

void ReplicaProbe::watch(const QueueUsage& usage) {
    stage_ = Stage::Watched;
    disk_floor_ = usage.disk;
    index_floor_ = usage.index;
}

bool ReplicaProbe::ask(const Lane& lane, uint64_t token, std::chrono::milliseconds now) {
    if (awaited(now) || stage_ != Stage::Watched || sent_) {
        lapse();
        return false;
    }
    stage_ = Stage::Asked;
    sent_ = Sent{lane, token, now};
    return true;
}

bool ReplicaProbe::awaited(std::chrono::milliseconds now) {
    if (!sent_) return false;
    const std::chrono::milliseconds age = now - sent_->at;
    const bool late = age > std::clamp(2 * took_, kPatienceMin, kPatienceMax);
    if (stage_ == Stage::Asked && late && !mutated(FlowMutant::ProbeAwaitedAlways)) lapse();
    if (!sent_->applied) return stage_ == Stage::Asked;
    // A late probe proves nothing, but its time still counts, so that the next one may take longer.
    took_ = age;
    sent_.reset();
    if (stage_ == Stage::Asked) stage_ = Stage::Proven;
    return false;
}

void ReplicaProbe::applied(const QueueUsage& usage, std::span<const Answer> answers) {
    if (mutated(FlowMutant::PeaksAddUp)) disk_floor_ = index_floor_ = UINT64_MAX;
    disk_floor_ = std::min(disk_floor_, usage.disk);
    index_floor_ = std::min(index_floor_, usage.index);
    if (!sent_ || sent_->applied) return;
    sent_->applied = std::ranges::any_of(answers, [this](const Answer& answer) {
        return answer.token == sent_->token && answer.lane == sent_->lane;
    });
}

void ReplicaProbe::replaced() {
    lapse();
    sent_.reset();
}

}  // namespace quorate::cluster
