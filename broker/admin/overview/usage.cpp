#include "broker/admin/overview/usage.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <optional>
#include <span>

#include <quorate/v1/diagnostics.pb.h>

#include <fmt/format.h>

#include "broker/admin/overview/problems.h"

namespace quorate::broker {
namespace {

struct LimitedResource {
    const char* name;
    const char* noun;
    double high_percent;
    double full_percent;
    ProblemKind when_high = ProblemKind::LimitNear;
    std::array<std::optional<ProblemKind>, 2> when_full{};  // as the node itself reports it
};

constexpr auto kNodeResources = std::to_array<LimitedResource>({
    {"memory",
     "memory limit",
     65,
     70,
     ProblemKind::MemoryHigh,
     {ProblemKind::MemoryOverload, ProblemKind::MemoryRefusesConnects}},
    {"disk", "disk limit", 90, 100, ProblemKind::DiskFilling, {ProblemKind::DiskFull}},
    {"connections",
     "connection limit",
     85,
     100,
     ProblemKind::ConnectionsHigh,
     {ProblemKind::ListenerFull, ProblemKind::OutOfDescriptors}},
});
constexpr auto kClusterResources = std::to_array<LimitedResource>({
    {"sessions", "sessions", 90, 100},
    {"retained", "retained messages", 90, 100},
    {"users", "users", 90, 100},
});
// Not in the table, since nothing is refused at it. Latency rises before all cores are busy.
constexpr LimitedResource kCores{"cpu", "cores", 80, 80};

double percent_of_limit(const v1::LimitUse& row, uint64_t more = 0) {
    if (row.limit() == 0) return 0;
    return 100 * static_cast<double>(row.used() + more) / static_cast<double>(row.limit());
}

// Of equally full rows, the one with the lower limit. No limit wraps around to the highest.
bool is_tighter(const v1::LimitUse& a, const v1::LimitUse& b) {
    return std::pair(percent_of_limit(a), b.limit() - 1) >
           std::pair(percent_of_limit(b), a.limit() - 1);
}

const char* state_of_use(const LimitedResource& resource, const v1::LimitUse& row) {
    const double percent = percent_of_limit(row);
    if (percent >= resource.full_percent) return "full";
    const bool ample = row.resource() == "disk" && row.limit() - row.used() >= kFillingFreeBytes;
    return percent >= resource.high_percent && !ample ? "high" : "ok";
}

void add_node_row(const LimitedResource& resource, const v1::Node& node,
                  std::span<const v1::LimitUse> reported, v1::OverviewReply& out) {
    v1::LimitUse& row = *out.add_usage();
    for (const v1::LimitUse& each : reported) {
        if (each.resource() == resource.name && each.node() == node.id() &&
            (row.resource().empty() || is_tighter(each, row)))
            row = each;
    }
    row.set_state(row.resource().empty() ? "unknown" : state_of_use(resource, row));
    row.set_resource(resource.name);
    row.set_node(node.id());
    if (row.state() == "unknown") return;
    const auto has = [&](std::optional<ProblemKind> kind) {
        return kind && std::ranges::any_of(out.problems(), [&](const v1::Problem& each) {
                   return each.node() == node.id() && is_kind(each, *kind);
               });
    };
    if (std::ranges::any_of(resource.when_full, has)) return row.set_state("full");
    if (has(resource.when_high)) return row.set_state("high");
    if (row.state() == "ok") return;
    v1::Problem& problem = *out.add_problems();
    describe_problem(resource.when_high,
                     fmt::format("{} is at {:.0f}% of its {}, which {} sets.", node.name(),
                                 percent_of_limit(row), resource.noun, row.set_by()),
                     node.name(), problem);
    problem.set_node(node.id());
}

// Each node enforces its own value of the option, so the lowest one counts.
void add_cluster_row(const LimitedResource& resource, std::span<const v1::LimitUse> reported,
                     v1::OverviewReply& out) {
    std::optional<v1::LimitUse> row;
    for (v1::LimitUse each : reported) {
        if (each.resource() != resource.name) continue;
        if (each.resource() != "users") {
            each.set_used(each.resource() == "sessions" ? out.sessions() : out.retained());
            each.set_partial(out.partial());
        }
        if (!row || is_tighter(each, *row)) row = each;
    }
    if (!row) return;
    row->set_node(0);
    row->set_state(state_of_use(resource, *row));
    *out.add_usage() = *row;
    if (row->state() == "ok") return;
    const bool full = row->state() == "full";
    describe_problem(
        full ? ProblemKind::LimitReached : resource.when_high,
        fmt::format("The cluster has {} of at most {} {}{}.", row->used(), row->limit(),
                    resource.noun, full ? ", so new ones are refused" : ""),
        row->set_by(), *out.add_problems());
}

// The verdict and its sentence. A load balancer spreads the failed node's clients evenly.
std::pair<const char*, std::string> judge_failover(std::span<const v1::LimitUse> reported,
                                                   const v1::OverviewReply& out) {
    std::map<uint32_t, std::string> serving;
    std::string unknown;
    for (const v1::NodeOverview& each : out.nodes()) {
        const v1::Node& node = each.node();
        if (!node.running() || !each.not_ready().empty() || node.state() != "active") continue;
        serving[node.id()] = node.name();
        if (std::ranges::count(reported, node.id(), &v1::LimitUse::node) == 0)
            unknown = node.name() + " did not answer";
    }
    if (serving.size() < 2)
        return {"no", "No other node is ready to carry the load of one that fails."};
    if (out.failures_tolerated() == 0)
        return {"no", "If a node fails, the others may have no quorum, whatever their load."};
    if (!unknown.empty())
        return {"unknown",
                "It is not known whether the others could carry the load of a node "
                "that fails: " +
                    unknown + "."};
    double worst = -1;  // 1: full
    std::string text;
    for (const LimitedResource& resource : {kNodeResources[0], kNodeResources[2], kCores}) {
        std::vector<const v1::LimitUse*> rows;
        for (const v1::LimitUse& each : reported) {
            if (each.resource() == resource.name && serving.contains(each.node()))
                rows.push_back(&each);
        }
        for (const v1::LimitUse* failed : rows) {
            for (const v1::LimitUse* other : rows) {
                if (other->node() == failed->node() || other->set_by() != failed->set_by())
                    continue;
                const uint64_t share =
                    (failed->moves() + serving.size() - 2) / (serving.size() - 1);
                const double percent = percent_of_limit(*other, share);
                if (percent / resource.full_percent <= worst) continue;
                worst = percent / resource.full_percent;
                text = fmt::format("if {} failed, {} would be at about {:.0f}% of its {}",
                                   serving[failed->node()], serving[other->node()],
                                   std::ceil(percent), resource.noun);
                if (worst > 1 && percent <= 100)
                    text += fmt::format(", and should stay below {}%", resource.full_percent);
            }
        }
    }
    if (worst > 1)
        return {"no", "The others could not carry the load of every node: " + text + "."};
    return {"yes",
            "The others could carry the load of any node that fails. At worst, " + text + "."};
}

}  // namespace

void add_usage(const std::vector<v1::LimitUse>& reported, v1::OverviewReply& out) {
    for (const LimitedResource& resource : kNodeResources) {
        for (const v1::NodeOverview& each : out.nodes())
            add_node_row(resource, each.node(), reported, out);
    }
    for (const LimitedResource& resource : kClusterResources)
        add_cluster_row(resource, reported, out);
    const auto [verdict, text] = judge_failover(reported, out);
    out.mutable_failover()->set_verdict(verdict);
    out.mutable_failover()->set_text(text);
}

}  // namespace quorate::broker
