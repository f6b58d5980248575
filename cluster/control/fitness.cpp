#include "cluster/control/fitness.h"

#include <algorithm>

namespace quorate::cluster {
namespace {

Fitness judge(std::chrono::nanoseconds age, std::chrono::milliseconds doubt,
              std::chrono::milliseconds unfit) {
    if (age >= unfit) return Fitness::Unfit;
    return age >= doubt ? Fitness::Doubtful : Fitness::Fit;
}

}  // namespace

void NodeCondition::add_peer(NodeId peer, std::chrono::nanoseconds silence) {
    unheard = std::max(unheard, silence);
    if (silence < FitnessTimes().unheard_doubt) {
        heard_peers.push_back(peer);
    } else {
        silent_peers.push_back(peer);
    }
}

bool NodeCondition::suspects(NodeId peer) const {
    return !heard_peers.empty() && std::ranges::find(silent_peers, peer) != silent_peers.end();
}

Fitness fitness(const NodeCondition& condition, const FitnessTimes& times) {
    if (condition.leaving) return Fitness::Leaving;
    if (condition.disk != DiskSpeed::Normal || condition.damaged) return Fitness::Unfit;
    return std::max({judge(condition.lease_age, times.lease_doubt, times.lease_unfit),
                     judge(condition.unheard, times.unheard_doubt, times.unheard_unfit),
                     condition.disk_on_probation ? Fitness::Doubtful : Fitness::Fit});
}

const char* to_string(Fitness fitness) {
    switch (fitness) {
        case Fitness::Fit:
            return "healthy";
        case Fitness::Doubtful:
            return "degraded";
        case Fitness::Unfit:
            return "unhealthy";
        case Fitness::Leaving:
            return "leaving";
    }
    return "unknown";
}

// Lower priorities also wait longer before they campaign, in proportion. Where nobody is fit that
// must cost little, or a group without a leader would stay so.
uint32_t priority_of(Fitness fitness) {
    switch (fitness) {
        case Fitness::Fit:
            return raft::kNormalPriority;
        case Fitness::Doubtful:
            return raft::kNormalPriority - 10;
        case Fitness::Unfit:
            return raft::kNormalPriority - 20;
        case Fitness::Leaving:
            return 0;
    }
    return 0;
}

Fitness fitness_of(uint32_t priority) {
    for (const Fitness each : {Fitness::Fit, Fitness::Doubtful, Fitness::Unfit}) {
        if (priority >= priority_of(each)) return each;
    }
    return Fitness::Leaving;
}

}  // namespace quorate::cluster
