#include "broker/connector/definition/loop_graph.h"

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/connector/api/dead_letter.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker::connector {
namespace {

constexpr std::size_t kNoFlow = SIZE_MAX;

// Among the sorted `inputs` that begin with `prefix`.
bool overlaps_below(const std::vector<std::string>& inputs, const std::string& prefix,
                    std::string_view output) {
    for (auto at = std::ranges::lower_bound(inputs, prefix);
         at != inputs.end() && at->starts_with(prefix); ++at) {
        if (filters_overlap(output, *at)) return true;
    }
    return false;
}

bool overlaps_any(const std::vector<std::string>& inputs, std::string_view output) {
    std::string prefix;  // the output's literal levels so far
    bool first = true;
    for (mqtt::Levels level(output); !level.done() && !mqtt::has_wildcard(*level); level.next()) {
        if (!std::exchange(first, false)) prefix += '/';
        const auto next = std::ranges::lower_bound(inputs, prefix);
        if (next == inputs.end() || !next->starts_with(prefix)) return false;
        if (overlaps_below(inputs, prefix + '+', output) ||
            overlaps_below(inputs, prefix + '#', output))
            return true;
        prefix += *level;
    }
    return overlaps_below(inputs, prefix, output);
}

// Null: it does not feed the other.
const std::string* feeding_output(const Flow& from, const Flow& to) {
    const auto found = std::ranges::find_if(
        from.outputs, [&to](const std::string& output) { return overlaps_any(to.inputs, output); });
    return found != from.outputs.end() ? &*found : nullptr;
}

// Breadth first; see LoopGraph::search().
std::vector<std::size_t> predecessors_from(const std::vector<std::vector<std::size_t>>& edges,
                                           std::size_t start, const std::vector<bool>& members) {
    std::vector<std::size_t> before(edges.size(), kNoFlow);
    std::vector<std::size_t> queue{start};
    for (std::size_t next = 0; next < queue.size(); ++next) {
        const std::size_t from = queue[next];
        for (const std::size_t to : edges[from]) {
            if (!members[to] || before[to] != kNoFlow) continue;
            before[to] = from;
            queue.push_back(to);
        }
    }
    return before;
}

// Extends `path` to `end`, by the search that began at its last element.
void extend_path(std::vector<std::size_t>& path, const std::vector<std::size_t>& before,
                 std::size_t end) {
    std::vector<std::size_t> steps{end};
    while (before[steps.back()] != path.back())
        steps.push_back(before[steps.back()]);
    path.insert(path.end(), steps.rbegin(), steps.rend());
}

}  // namespace

bool filters_overlap(std::string_view one, std::string_view other) {
    // A wildcard at the first level matches no topic below $. [MQTT-4.7.2-1]
    if (one.starts_with('$') != other.starts_with('$')) return false;
    mqtt::Levels a(one);
    mqtt::Levels b(other);
    for (; !a.done() && !b.done(); a.next(), b.next()) {
        if (*a == "#" || *b == "#") return true;
        if (*a != *b && *a != "+" && *b != "+") return false;
    }
    return a.done() ? b.done() || *b == "#" : *a == "#";
}

LoopGraph::LoopGraph(std::vector<Flow> stored, std::vector<Flow> changed)
    : flows_(std::move(stored)), first_changed_(flows_.size()) {
    for (Flow& flow : changed) {
        const auto index = static_cast<std::size_t>(
            std::ranges::find(flows_, flow.name, &Flow::name) - flows_.begin());
        replaced_.push_back(index < first_changed_ ? index : kNoFlow);
        flows_.push_back(std::move(flow));
    }
    feeds_.resize(flows_.size());
    fed_by_.resize(flows_.size());
    if (std::ranges::none_of(flows_, &Flow::rule)) return;
    for (Flow& flow : flows_)
        std::ranges::sort(flow.inputs);
    find_edges();
}

// A flow that no edges connect to a change has no part in its faults or in its order.
void LoopGraph::find_edges() {
    Path queue;
    Members queued(flows_.size(), false);
    const auto enqueue = [&](std::size_t flow) {
        if (flow == kNoFlow || queued[flow]) return;
        queued[flow] = true;
        queue.push_back(flow);
    };
    for (std::size_t flow = replaced_.empty() ? 0 : first_changed_; flow < flows_.size(); ++flow)
        enqueue(flow);
    std::ranges::for_each(replaced_, enqueue);
    const auto compare = [&](std::size_t from, std::size_t to) {
        ++comparisons_;
        if (feeding_output(flows_[from], flows_[to]) == nullptr) return;
        feeds_[from].push_back(to);
        fed_by_[to].push_back(from);
        enqueue(from);
        enqueue(to);
    };
    Members done(flows_.size(), false);
    for (std::size_t next = 0; next < queue.size();) {
        const std::size_t flow = queue[next++];
        done[flow] = true;
        compare(flow, flow);
        for (std::size_t other = 0; other < flows_.size(); ++other) {
            if (done[other]) continue;
            compare(flow, other);
            compare(other, flow);
        }
    }
    // So that the path in an error does not depend on where the search began.
    std::ranges::for_each(feeds_, std::ranges::sort);
}

LoopGraph::Path LoopGraph::search(std::size_t start, const Members& members) const {
    return predecessors_from(feeds_, start, members);
}

std::vector<LoopGraph::Path> LoopGraph::search_all(const Members& members) const {
    std::vector<Path> searches(flows_.size(), Path(flows_.size(), kNoFlow));
    for (std::size_t flow = 0; flow < flows_.size(); ++flow) {
        if (members[flow]) searches[flow] = search(flow, members);
    }
    return searches;
}

LoopGraph::Members LoopGraph::members_after() const {
    Members members(flows_.size(), true);
    for (const std::size_t old : replaced_) {
        if (old != kNoFlow) members[old] = false;
    }
    return members;
}

std::optional<LoopGraph::Fault> LoopGraph::fault() const {
    if (std::ranges::none_of(flows_, &Flow::rule)) return std::nullopt;
    const std::vector<Path> searches = search_all(members_after());
    for (std::size_t flow = first_changed_; flow < flows_.size(); ++flow) {
        for (std::size_t rule = 0; rule < flows_.size(); ++rule) {
            // A rule's own shortest loop is the clearest.
            if (flows_[flow].rule ? rule != flow : !flows_[rule].rule) continue;
            if (searches[flow][rule] == kNoFlow || searches[rule][flow] == kNoFlow) continue;
            Path path{flow};
            extend_path(path, searches[flow], rule);
            if (rule != flow) extend_path(path, searches[rule], flow);
            return Fault{flow - first_changed_, describe_loop(path)};
        }
    }
    return long_chain(searches);
}

std::optional<LoopGraph::Fault> LoopGraph::long_chain(const std::vector<Path>& searches) const {
    // Rules on a loop are stopped, and without them "reaches" orders the rules.
    const auto runs = [&](std::size_t flow) {
        return flows_[flow].rule && searches[flow][flow] == kNoFlow;
    };
    // For each flow, the longest run of rules before it and behind it, nearest first.
    std::vector<Path> before(flows_.size());
    std::vector<Path> behind(flows_.size());
    const auto lengthen = [](Path& run, std::size_t rule, const Path& rest) {
        if (rest.size() < run.size() || rest.size() > kRuleChainMax) return;
        run.assign(1, rule);
        run.insert(run.end(), rest.begin(), rest.end());
    };
    for (std::size_t round = 0; round <= kRuleChainMax; ++round) {
        for (std::size_t rule = 0; rule < flows_.size(); ++rule) {
            for (std::size_t flow = 0; runs(rule) && flow < flows_.size(); ++flow) {
                if (searches[rule][flow] != kNoFlow) lengthen(before[flow], rule, before[rule]);
                if (searches[flow][rule] != kNoFlow) lengthen(behind[flow], rule, behind[rule]);
            }
        }
    }
    for (std::size_t flow = first_changed_; flow < flows_.size(); ++flow) {
        const std::size_t own = flows_[flow].rule ? 1 : 0;
        if (before[flow].size() + own + behind[flow].size() <= kRuleChainMax) continue;
        Path stops(before[flow].rbegin(), before[flow].rend());
        stops.push_back(flow);
        stops.insert(stops.end(), behind[flow].begin(), behind[flow].end());
        Path path{stops.front()};
        for (std::size_t i = 1; i < stops.size(); ++i)
            extend_path(path, searches[stops[i - 1]], stops[i]);
        return Fault{flow - first_changed_,
                     fmt::format("chain of more than {} rules: {}; merge some of them, or narrow "
                                 "their topics",
                                 kRuleChainMax, names_of(path))};
    }
    return std::nullopt;
}

bool LoopGraph::loops_with_rule(std::size_t flow, const Members& members) const {
    const Path forward = search(flow, members);
    if (forward[flow] == kNoFlow) return false;
    const Path backward = predecessors_from(fed_by_, flow, members);
    for (std::size_t other = 0; other < flows_.size(); ++other) {
        if (flows_[other].rule && forward[other] != kNoFlow && backward[other] != kNoFlow)
            return true;
    }
    return false;
}

std::vector<std::size_t> LoopGraph::safe_order() const {
    // Some changes have no such order. The holders then stop the rules until the last step.
    constexpr int kPassesMax = 8;
    Members members(flows_.size(), false);
    std::fill_n(members.begin(), first_changed_, true);
    Path waiting(replaced_.size());
    std::iota(waiting.begin(), waiting.end(), std::size_t{0});
    Path order;
    for (int pass = 0; pass < kPassesMax; ++pass) {
        for (const std::size_t change : std::exchange(waiting, {})) {
            Members next = members;
            next[first_changed_ + change] = true;
            if (replaced_[change] != kNoFlow) next[replaced_[change]] = false;
            if (loops_with_rule(first_changed_ + change, next)) {
                waiting.push_back(change);
            } else {
                order.push_back(change);
                members = std::move(next);
            }
        }
    }
    order.insert(order.end(), waiting.begin(), waiting.end());
    return order;
}

std::map<std::string, std::string> LoopGraph::looping_rules() const {
    const Members members = members_after();
    std::map<std::string, std::string> out;
    for (std::size_t rule = 0; rule < flows_.size(); ++rule) {
        if (!flows_[rule].rule || !members[rule]) continue;
        const Path before = search(rule, members);
        if (before[rule] == kNoFlow) continue;
        Path path{rule};
        extend_path(path, before, rule);
        out[flows_[rule].name] = describe_loop(path);
    }
    return out;
}

std::string LoopGraph::names_of(const Path& path) const {
    std::string text;
    for (const std::size_t flow : path)
        text.append(text.empty() ? "" : " -> ").append(flows_[flow].name);
    return text;
}

std::string LoopGraph::describe_loop(const Path& path) const {
    constexpr std::size_t kOutputShownBytesMax = 64;
    std::vector<std::string> topics;
    for (std::size_t i = 1; i < path.size(); ++i) {
        topics.push_back(
            printable(*feeding_output(flows_[path[i - 1]], flows_[path[i]]), kOutputShownBytesMax));
    }
    return fmt::format("loop: {}, through {}; change a topic or narrow a filter", names_of(path),
                       fmt::join(topics, " and "));
}

}  // namespace quorate::broker::connector
