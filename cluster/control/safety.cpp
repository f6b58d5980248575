#include "cluster/control/safety.h"

#include <algorithm>

#include <fmt/format.h>

#include "cluster/meta/replica_id.h"

namespace quorate::cluster {
namespace {

// A voter that lags by more entries than this would stall its group until it has caught up.
constexpr uint64_t kSafeLagMax = 1000;

bool lags(const SurveyedReplica& replica, const SurveyedGroup& group) {
    return std::ranges::any_of(group.replicas, [&replica](const auto& other) {
        return replica.committed.value() + kSafeLagMax < other.second.committed.value();
    });
}

}  // namespace

std::string why_needed(NodeId node, GroupId id, const MetaGroup& group, const ClusterSurvey& survey,
                       Absence absence) {
    if (group.voter_on(node) == ReplicaId()) return {};
    const auto surveyed = survey.groups.find(id);
    const SurveyedGroup seen = surveyed == survey.groups.end() ? SurveyedGroup() : surveyed->second;
    const bool brief = absence == Absence::Brief;
    if (brief && !seen.led) return {};

    // `counts` is the worst condition in which a voter still counts toward the majority. At least
    // one of those voters must also be no worse than `serves`.
    const auto own = seen.replicas.find(node);
    const bool is_hurt =
        own != seen.replicas.end() && own->second.condition != ReplicaCondition::Whole;
    ReplicaCondition counts = is_hurt ? ReplicaCondition::Damaged : ReplicaCondition::Whole;
    if (brief) counts = ReplicaCondition::Stateless;
    const ReplicaCondition serves = brief ? ReplicaCondition::Damaged : ReplicaCondition::Whole;

    std::size_t others = 0;
    bool has_state = false;
    std::string causes;
    for (const ReplicaId voter : group.configured.voters) {
        const NodeId other = node_of(voter);
        if (other == node) continue;
        const auto replica = seen.replicas.find(other);
        std::string cause;
        if (const auto why = survey.impaired.find(other); why != survey.impaired.end()) {
            cause = why->second;
        } else if (replica == seen.replicas.end()) {
            cause = "its replica does not answer";
        } else if (!brief && group.repairs_on(other)) {
            cause = "its replica is being repaired";
        } else if (replica->second.condition == ReplicaCondition::Out) {
            cause = "its replica has stopped or is being built";
        } else if (replica->second.condition > counts) {
            cause = "its replica is damaged";
        } else if (seen.stalled.contains(other) || lags(replica->second, seen)) {
            cause = "its replica is behind";
        } else {
            ++others;
            has_state = has_state || replica->second.condition <= serves;
            continue;
        }
        causes += fmt::format("; node {}: {}", other.value(), cause);
    }
    if (others <= group.configured.voters.size() / 2) {
        return fmt::format(
            "would lose its quorum: without node {}, only {} of its {} voters are reachable and "
            "up to date{}",
            node.value(), others, group.configured.voters.size(), causes);
    }
    if (has_state) return {};
    return fmt::format("has no undamaged replica on another node than {}", node.value());
}

}  // namespace quorate::cluster
