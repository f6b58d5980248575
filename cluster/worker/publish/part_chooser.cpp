#include "cluster/worker/publish/part_chooser.h"

#include <algorithm>
#include <utility>

#include "cluster/mutants.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kForgetGroupAfter{60};
// Parts may differ by this many unanswered messages per member and still take equal turns.
constexpr double kUnansweredSlack = 8;
// A planned part is slow if it needs this long for an answer, and so many times as long as another.
constexpr std::chrono::milliseconds kPromptWithin{20};
constexpr int kSlowerFactor = 4;
// The plan takes none of the messages of 16 equally busy topics, and all of those of 112. The
// change is gradual, because nodes that differ in this would make the shares uneven.
constexpr uint32_t kFewTopics = 16;
constexpr uint32_t kManyTopics = 112;

}  // namespace

PartChooser::Group& PartChooser::group_of(const GroupRoute& route) {
    auto found = groups_.find(route.group);
    if (found == groups_.end()) found = groups_.emplace(route.group, Group{}).first;
    Group& group = found->second;
    if (group.listed == route.parts) return group;
    std::vector<Part> parts;
    parts.reserve(route.parts.size());
    for (std::size_t i = 0; i < route.parts.size(); ++i) {
        const GroupParts::Part listed = route.parts.at(i);
        const Part* known = find(route.group, listed.shard).second;
        parts.push_back(known != nullptr ? *known : Part{listed.shard});
        parts.back().members = listed.members;
    }
    group.listed = route.parts;
    group.parts = std::move(parts);
    group.turn = random_.below(group.parts.size());
    group.taken = 0;
    group.plan.clear();
    group.unanswered = 0;
    for (const Part& part : group.parts)
        group.unanswered += part.unanswered;
    return group;
}

std::pair<PartChooser::Group*, PartChooser::Part*> PartChooser::find(std::string_view group,
                                                                     ShardId shard) {
    const auto found = groups_.find(group);
    if (found == groups_.end()) return {};
    std::vector<Part>& parts = found->second.parts;
    const auto at = std::ranges::lower_bound(parts, shard, {}, &Part::shard);
    return {&found->second, at != parts.end() && at->shard == shard ? &*at : nullptr};
}

PartLoad PartChooser::best_load(const Group& group, Time now) {
    if (mutated(RuleMutant::StalledPartsRefuse)) return PartLoad::Ready;
    PartLoad best = PartLoad::Stalled;
    for (std::size_t i = 0; i < group.parts.size() && best != PartLoad::Ready; ++i) {
        const Part& part = group.parts[(group.turn + i) % group.parts.size()];
        if (!part.silent(now)) best = std::min(best, part.load);
    }
    return best;
}

// Compares the part with one random other, which spares a slow node at a constant cost.
template <typename Weight>
const PartChooser::Part& PartChooser::less_busy(const Group& group, const Part& part,
                                                Weight Part::*weight, Time now) {
    const Part& other = group.parts[random_.below(group.parts.size())];
    const double others = other.*weight;
    const bool better = others > 0 && other.load <= part.load && !other.silent(now) &&
                        part.unanswered / static_cast<double>(part.*weight) >
                            1.5 * other.unanswered / others + kUnansweredSlack;
    return better ? other : part;
}

void PartChooser::set_places(ShardPlaces places) {
    if (places == places_) return;
    places_ = std::move(places);
    for (auto& [name, group] : groups_)
        group.plan.clear();
}

void PartChooser::watch_saturation(Group& group) {
    group.unanswered_sum += group.unanswered;
    if (++group.samples < kSaturationSamples) return;
    const uint64_t mean = std::exchange(group.unanswered_sum, 0) / std::exchange(group.samples, 0);
    const EvenLoad even = mean >= kSaturatedFrom ? EvenLoad::Nodes : EvenLoad::Members;
    if (std::exchange(group.even, even) != even) group.plan.clear();
}

void PartChooser::check_plan(Group& group, Time now) {
    if (now < group.checked_at + PlanCheck::kPeriod) return;
    group.checked_at = now;
    std::vector<uint32_t> rates;
    rates.reserve(group.parts.size());
    for (const Part& part : group.parts)
        rates.push_back(part.rate);
    group.check.judge(group.listed, rates, group.even);
}

void PartChooser::make_plan(Group& group) const {
    const std::vector<double> shares = plan_parts(group.listed, places_, group.even);
    double members = 0;
    for (const Part& part : group.parts)
        members += part.members;
    double sum = 0;
    for (std::size_t at = 0; at < shares.size(); ++at) {
        group.parts[at].planned = shares[at] * members;
        group.plan.push_back(sum += group.parts[at].planned);
    }
}

const PartChooser::Part* PartChooser::follow_plan(Group& group, uint64_t topic, Time now) {
    // Multiples of the golden ratio cover the plan evenly, however few there are.
    constexpr uint64_t kGoldenRatio = 0x9E3779B97F4A7C15;
    watch_saturation(group);
    const uint32_t topics = group.topics.count(topic);
    if (topics <= kFewTopics || places_.leaders.empty()) return nullptr;
    check_plan(group, now);
    if (!random_.chance(
            uint64_t{std::min(topics, kManyTopics) - kFewTopics} * group.check.percent(),
            uint64_t{kManyTopics - kFewTopics} * 100)) {
        return nullptr;
    }
    if (group.plan.empty()) make_plan(group);
    const double place = static_cast<double>(++group.planned_messages * kGoldenRatio >> 32U) *
                         0x1p-32 * group.plan.back();
    const Part& part = group.parts[static_cast<std::size_t>(
        std::ranges::upper_bound(group.plan, place) - group.plan.begin())];
    if (part.load != PartLoad::Ready || part.silent(now)) return nullptr;
    // Parts that are not in the plan have no backlog to compare with, so they are tried and timed.
    if (part.delay(now) > kPromptWithin) {
        const Part& other = group.parts[random_.below(group.parts.size())];
        if (other.load == PartLoad::Ready && !other.silent(now)) {
            if (other.due(now) || part.delay(now) > kSlowerFactor * other.delay(now)) return &other;
        }
    }
    return &less_busy(group, part, &Part::planned, now);
}

std::optional<PartChooser::Choice> PartChooser::choose(const GroupRoute& route,
                                                       std::optional<uint64_t> hash, Time now,
                                                       uint64_t topic) {
    Group& group = group_of(route);
    group.used_at = now;
    if (hash) {
        // To keep the order, a hash stays with its part unless that is closed.
        const Part& part = group.parts[group.listed.index_of(*hash)];
        if (part.load == PartLoad::Closed && !part.due(now)) return std::nullopt;
        return Choice{part.shard, PartLoad::Stalled};
    }
    if (const Part* planned = follow_plan(group, topic, now)) return Choice{planned->shard};
    const PartLoad best = best_load(group, now);
    for (std::size_t tries = 0; tries < group.parts.size(); ++tries) {
        const Part& part = group.parts[group.turn];
        const bool fit = !part.silent(now) && (part.load <= best || part.due(now));
        if (!fit || ++group.taken >= part.members) {
            group.turn = (group.turn + 1) % group.parts.size();
            group.taken = 0;
        }
        if (!fit) continue;
        const Part& chosen = part.load <= best ? less_busy(group, part, &Part::members, now) : part;
        return Choice{chosen.shard, best};
    }
    return std::nullopt;
}

void PartChooser::sent(std::string_view group, ShardId shard, Time now) {
    const auto [whole, part] = find(group, shard);
    if (part == nullptr) return;
    ++whole->unanswered;
    if (part->unanswered++ == 0) part->waiting_since = now;
    if (part->until_timed == 0) {
        part->until_timed = part->unanswered;
        part->timed_since = now;
    }
    part->tried_at = now;
}

void PartChooser::answered(std::string_view group, ShardId shard, PartLoad load, Time now,
                           uint32_t rate) {
    const auto [whole, part] = find(group, shard);
    if (part == nullptr) return;
    // The count is lost if the part has left the list meanwhile.
    if (part->unanswered > 0) {
        --part->unanswered;
        --whole->unanswered;
    }
    if (part->until_timed > 0 && --part->until_timed == 0)
        part->last_delay = now - part->timed_since;
    part->load = load;
    part->rate = rate;
    part->tried_at = part->waiting_since = now;
}

void PartChooser::forget_unused(Time now) {
    std::erase_if(groups_, [now](const auto& entry) {
        return now - entry.second.used_at >= kForgetGroupAfter;
    });
}

}  // namespace quorate::cluster
