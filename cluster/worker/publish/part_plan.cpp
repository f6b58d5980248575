#include "cluster/worker/publish/part_plan.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>

namespace quorate::cluster {
namespace {

using NodeShares = std::map<NodeId, double>;

constexpr double kShareMin = 0.5;
constexpr double kShareMax = 2;
// Further rounds gain little, and move the shares to their bounds.
constexpr int kLevellingRounds = 8;

void scale_to_one(std::vector<double>& shares) {
    const double sum = std::reduce(shares.begin(), shares.end());
    for (double& share : shares)
        share /= sum;
}

NodeId leader_of(ShardId shard, const ShardPlaces& places) {
    return shard.value() < places.leaders.size() ? places.leaders[shard.value()] : NodeId();
}

// The leader is listed twice, since a message costs it about twice as much as a follower.
std::vector<NodeId> busy_nodes(ShardId shard, const ShardPlaces& places) {
    std::vector<NodeId> nodes;
    if (shard.value() < places.replicas.size()) nodes = places.replicas[shard.value()];
    nodes.push_back(leader_of(shard, places));
    return nodes;
}

std::vector<double> level_nodes(const std::vector<double>& fair, const GroupParts& parts,
                                const ShardPlaces& places) {
    std::vector<std::vector<NodeId>> nodes;
    nodes.reserve(parts.size());
    for (std::size_t at = 0; at < parts.size(); ++at)
        nodes.push_back(busy_nodes(parts.at(at).shard, places));
    std::vector<double> shares = fair;
    for (int round = 0; round < kLevellingRounds; ++round) {
        NodeShares load;
        for (std::size_t at = 0; at < shares.size(); ++at) {
            for (const NodeId node : nodes[at])
                load[node] += shares[at];
        }
        for (std::size_t at = 0; at < shares.size(); ++at) {
            double sum = 0;
            for (const NodeId node : nodes[at])
                sum += load[node];
            shares[at] *= static_cast<double>(nodes[at].size()) / sum;
        }
        scale_to_one(shares);
        for (std::size_t at = 0; at < shares.size(); ++at)
            shares[at] = std::clamp(shares[at], kShareMin * fair[at], kShareMax * fair[at]);
    }
    scale_to_one(shares);
    return shares;
}

}  // namespace

std::vector<double> plan_parts(const GroupParts& parts, const ShardPlaces& places, EvenLoad even) {
    std::vector<double> wanted(parts.size());
    for (std::size_t at = 0; at < parts.size(); ++at)
        wanted[at] = parts.at(at).members;
    scale_to_one(wanted);
    if (even == EvenLoad::Nodes) wanted = level_nodes(wanted, parts, places);

    NodeShares supply;
    for (const NodeId leader : places.leaders)
        supply[leader] += 1 / static_cast<double>(places.leaders.size());
    NodeShares demand;
    for (std::size_t at = 0; at < parts.size(); ++at)
        demand[leader_of(parts.at(at).shard, places)] += wanted[at];
    if (supply[places.self] == 0) return wanted;

    // A node whose parts want less than it has sends the rest to the parts that lack messages.
    const bool has_rest = supply[places.self] > demand[places.self];
    double lack = 0;
    for (const auto& [node, share] : demand)
        lack += std::max(0.0, share - supply[node]);
    const double rest_for_lack = lack > 0 ? (supply[places.self] - demand[places.self]) / lack : 0;
    for (std::size_t at = 0; at < parts.size(); ++at) {
        const NodeId node = leader_of(parts.at(at).shard, places);
        if (node == places.self) continue;
        wanted[at] *= has_rest ? std::max(0.0, 1 - supply[node] / demand[node]) * rest_for_lack : 0;
    }
    scale_to_one(wanted);
    return wanted;
}

void PlanCheck::judge(const GroupParts& parts, std::span<const uint32_t> rates, EvenLoad even) {
    // Nothing changes between the two, so a steady load comes to rest.
    constexpr double kEvenBelow = 0.07;
    constexpr double kUnevenAbove = 0.15;
    constexpr uint32_t kStep = 5;
    double members = 0;
    for (std::size_t at = 0; at < rates.size(); ++at)
        members += rates[at] != 0 ? parts.at(at).members : 0;
    const double total = std::reduce(rates.begin(), rates.end(), 0.0);
    const bool levelled = even == EvenLoad::Nodes;
    double worst = 0;
    for (std::size_t at = 0; at < rates.size(); ++at) {
        if (rates[at] == 0) continue;
        const double rate = rates[at];
        const double fair = total * parts.at(at).members / members;
        const double meant = levelled ? std::clamp(rate, kShareMin * fair, kShareMax * fair) : fair;
        // A count of few messages is off by about its root through chance alone.
        worst = std::max(worst, (std::abs(rate - meant) - std::sqrt(meant)) / meant);
    }
    if (worst > kUnevenAbove) percent_ /= 2;
    if (worst < kEvenBelow) percent_ = std::min(percent_ + kStep, kPercentMax);
}

uint32_t TopicCensus::count(uint64_t topic_hash) {
    if (total_ == kRecentMax) {
        total_ = 0;
        for (uint16_t& each : counts_)
            total_ += each /= 2;
    }
    // The low bits have chosen the shard, and so are alike on one worker.
    return ++total_ / ++counts_[(topic_hash >> 32U) % counts_.size()];
}

}  // namespace quorate::cluster
