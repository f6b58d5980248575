#include "cluster/worker/publish/part_chooser.h"

#include <algorithm>
#include <utility>

#include "cluster/mutants.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kForgetGroupAfter{60};
// Parts may differ by this many unanswered messages per member and still take equal turns.
constexpr uint64_t kUnansweredSlack = 8;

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
        const Part* known = find(route.group, listed.shard);
        parts.push_back(known != nullptr ? *known : Part{listed.shard});
        parts.back().members = listed.members;
    }
    group = {route.parts, std::move(parts), random_.below(route.parts.size())};
    return group;
}

PartChooser::Part* PartChooser::find(std::string_view group, ShardId shard) {
    const auto found = groups_.find(group);
    if (found == groups_.end()) return nullptr;
    std::vector<Part>& parts = found->second.parts;
    const auto at = std::ranges::lower_bound(parts, shard, {}, &Part::shard);
    return at != parts.end() && at->shard == shard ? &*at : nullptr;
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
const PartChooser::Part& PartChooser::less_busy(const Group& group, const Part& part, Time now) {
    const Part& other = group.parts[random_.below(group.parts.size())];
    const uint64_t own = part.unanswered / part.members;
    const uint64_t others = other.unanswered / other.members;
    const bool better =
        other.load <= part.load && !other.silent(now) && own > others * 3 / 2 + kUnansweredSlack;
    return better ? other : part;
}

std::optional<PartChooser::Choice> PartChooser::choose(const GroupRoute& route,
                                                       std::optional<uint64_t> hash, Time now) {
    Group& group = group_of(route);
    group.used_at = now;
    if (hash) {
        // To keep the order, a hash stays with its part unless that is closed.
        const Part& part = group.parts[group.listed.index_of(*hash)];
        if (part.load == PartLoad::Closed && !part.due(now)) return std::nullopt;
        return Choice{part.shard, PartLoad::Stalled};
    }
    const PartLoad best = best_load(group, now);
    for (std::size_t tries = 0; tries < group.parts.size(); ++tries) {
        const Part& part = group.parts[group.turn];
        const bool fit = !part.silent(now) && (part.load <= best || part.due(now));
        if (!fit || ++group.taken >= part.members) {
            group.turn = (group.turn + 1) % group.parts.size();
            group.taken = 0;
        }
        if (fit)
            return Choice{part.load <= best ? less_busy(group, part, now).shard : part.shard, best};
    }
    return std::nullopt;
}

void PartChooser::sent(std::string_view group, ShardId shard, Time now) {
    Part* part = find(group, shard);
    if (part == nullptr) return;
    if (part->unanswered++ == 0) part->waiting_since = now;
    part->tried_at = now;
}

void PartChooser::answered(std::string_view group, ShardId shard, PartLoad load, Time now) {
    Part* part = find(group, shard);
    if (part == nullptr) return;
    if (part->unanswered > 0) --part->unanswered;  // the count is lost if the part left the list
    part->load = load;
    part->tried_at = part->waiting_since = now;
}

void PartChooser::forget_unused(Time now) {
    std::erase_if(groups_, [now](const auto& entry) {
        return now - entry.second.used_at >= kForgetGroupAfter;
    });
}

}  // namespace quorate::cluster
