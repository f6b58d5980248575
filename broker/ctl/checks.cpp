#include "broker/ctl/checks.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

namespace quorate::ctl {
namespace {

const char* plural(std::size_t count) {
    return count == 1 ? "" : "s";
}

bool is_missing(const NodeView& node) {
    return !node.running && node.state != "gone";
}

}  // namespace

const char* to_string(CheckStatus status) {
    switch (status) {
        case CheckStatus::Ok:
            return "OK";
        case CheckStatus::Warning:
            return "WARNING";
        case CheckStatus::Critical:
            return "CRITICAL";
        case CheckStatus::Unknown:
            return "UNKNOWN";
    }
    return "UNKNOWN";
}

Bounds bounds_of(const Request& request) {
    Bounds normal;
    if (request.verb == Verb::CheckConnection) normal = {1, 5};
    if (request.verb == Verb::CheckLeader) normal = {1, 1};
    if (request.verb == Verb::CheckQuorum) normal = {1, 0};
    if (request.verb == Verb::CheckReplicas) normal = {1, 1};
    if (request.verb == Verb::CheckLatency) normal = {0.25, 1};
    if (request.verb == Verb::CheckLag) normal = {1000, 50'000};
    if (request.verb == Verb::CheckDisk) normal = {80, 90};
    if (request.verb == Verb::CheckCertificates) normal = {14, 3};
    return {request.warn.value_or(normal.warn), request.critical.value_or(normal.critical)};
}

CheckStatus judged(double value, Bounds bounds) {
    if (value >= bounds.critical) return CheckStatus::Critical;
    return value >= bounds.warn ? CheckStatus::Warning : CheckStatus::Ok;
}

CheckResult check_connection(std::chrono::milliseconds took, Bounds bounds) {
    const double seconds = static_cast<double>(took.count()) / 1000;
    return {judged(seconds, bounds), fmt::format("answered after {} ms", took.count()), seconds};
}

CheckResult check_leader(const std::vector<GroupView>& groups, Bounds bounds) {
    const auto without =
        static_cast<std::size_t>(std::ranges::count(groups, 0U, &GroupView::leader));
    if (without == 0)
        return {CheckStatus::Ok, fmt::format("all {} groups are led", groups.size()), 0};
    const std::string& first = std::ranges::find(groups, 0U, &GroupView::leader)->name;
    return {judged(static_cast<double>(without), bounds),
            fmt::format("{} group{} without a known leader, {} among them", without,
                        plural(without), first),
            static_cast<double>(without)};
}

CheckResult check_quorum(const std::vector<GroupView>& groups, const std::vector<NodeView>& nodes,
                         Bounds bounds) {
    if (groups.empty())
        return {CheckStatus::Unknown, "the cluster has no groups yet", std::nullopt};
    std::set<uint32_t> running;
    for (const NodeView& node : nodes) {
        if (node.running) running.insert(node.id);
    }
    const auto spare = [&running](const GroupView& group) {
        const auto up = std::ranges::count_if(
            group.voters, [&running](uint32_t node) { return running.contains(node); });
        return static_cast<long>(up) - static_cast<long>(group.voters.size() / 2 + 1);
    };
    const GroupView& worst = *std::ranges::min_element(groups, {}, spare);
    const long left = spare(worst);
    const auto value = static_cast<double>(left);
    const CheckStatus status = value < bounds.critical ? CheckStatus::Critical
                               : value < bounds.warn   ? CheckStatus::Warning
                                                       : CheckStatus::Ok;
    if (left < 0) return {status, fmt::format("{} has no majority that runs", worst.name), value};
    return {status,
            left == 0 ? fmt::format("the next node that fails may stop {}", worst.name)
                      : fmt::format("{} more node{} may fail", left,
                                    plural(static_cast<std::size_t>(left))),
            value};
}

CheckResult check_replicas(const std::vector<GroupView>& groups, const std::vector<NodeView>& nodes,
                           const std::set<std::pair<uint32_t, uint32_t>>& working, Bounds bounds) {
    if (groups.empty())
        return {CheckStatus::Unknown, "the cluster has no groups yet", std::nullopt};
    std::size_t lacking = 0;
    std::string first;
    for (const GroupView& group : groups) {
        const auto has =
            static_cast<std::size_t>(std::ranges::count_if(group.voters, [&](uint32_t node) {
                return working.contains({group.id, node});
            }));
        const std::size_t needs = std::max<std::size_t>(group.wanted.size(), group.voters_wanted);
        if (has >= needs) continue;
        if (lacking++ == 0) first = fmt::format("{} has {} of {}", group.name, has, needs);
    }
    const auto value = static_cast<double>(lacking);
    CheckResult out{CheckStatus::Ok,
                    fmt::format("all {} groups have their replicas", groups.size()), value};
    if (lacking > 0) {
        out.status = judged(value, bounds);
        out.text = fmt::format("{} of {} groups lack replicas: {}", lacking, groups.size(), first);
    }
    if (std::ranges::any_of(nodes, is_missing)) out.status = CheckStatus::Critical;
    return out;
}

std::vector<GroupView> without_stopped(std::vector<GroupView> groups,
                                       const std::set<std::pair<uint32_t, uint32_t>>& stopped) {
    for (GroupView& group : groups) {
        std::ranges::replace_if(
            group.voters,
            [&](uint32_t node) {
                return stopped.contains({group.id, node});
            },
            0U);
    }
    return groups;
}

CheckResult with_evidence(CheckResult result, const std::vector<NodeView>& nodes) {
    std::vector<std::string> names;
    for (const NodeView& node : nodes) {
        if (is_missing(node))
            names.push_back(node.name + (node.replaced_by != 0 ? " (replaced)" : ""));
    }
    if (!names.empty()) result.text += fmt::format("; unreachable: {}", fmt::join(names, ", "));
    if (std::ranges::any_of(nodes, &NodeView::stale)) {
        result.text += fmt::format("; stale: {}", kStaleReason);
        if (result.status == CheckStatus::Ok) result.status = CheckStatus::Unknown;
    }
    return result;
}

}  // namespace quorate::ctl
