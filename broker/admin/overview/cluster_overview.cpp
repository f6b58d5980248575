#include "broker/admin/overview/cluster_overview.h"

#include <algorithm>
#include <optional>

#include <quorate/v1/connectors.pb.h>
#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/overview/certificate_problems.h"
#include "broker/admin/overview/problems.h"
#include "broker/admin/overview/top_lists.h"
#include "broker/admin/overview/usage.h"
#include "broker/admin/rebalance/rebalance_plan.h"
#include "broker/admin_types/quotes.h"

namespace quorate::broker {
namespace {

using cluster::GroupSummary;
using cluster::NodeSummary;

// As in the alert QuorateConnectorBehind.
constexpr uint64_t kConnectorBehindSeconds = uint64_t{30} * 60;
// Absorbing a shorter burst is what the queue is for. As on the console's page of a connector.
constexpr uint64_t kConnectorSaturatedSeconds = 60;

// "n1 is", "n1 and n2 are", "n1, n2 and n3 are", "5 nodes are"
std::string names_are(const std::vector<std::string>& names) {
    if (names.size() == 1) return names.front() + " is";
    if (names.size() > 3) return fmt::format("{} nodes are", names.size());
    return fmt::format("{} and {} are", fmt::join(names.begin(), names.end() - 1, ", "),
                       names.back());
}

std::string name_of(const NodeSummary& node) {
    return node.name + (node.replaced_by == NodeId() ? "" : " (replaced)");
}

// A planned drain, uneven clients and a tenant at or near its quota are listed, but are no reason
// for alarm.
int urgency_of(const v1::Problem& problem) {
    if (is_kind(problem, ProblemKind::NodeDraining) ||
        is_kind(problem, ProblemKind::ClientsUnbalanced) ||
        is_kind(problem, ProblemKind::TenantQuotaNear) ||
        is_kind(problem, ProblemKind::TenantQuotaReached))
        return 0;
    return problem.severity() == kSeverityCritical ? 2 : 1;
}

class ClusterJudge {
  public:
    ClusterJudge(const OverviewInput& input, v1::OverviewReply& out)
        : input_(input), summary_(input.summary), out_(out) {}

    void run() {
        out_.set_answered_by(summary_.self.value());
        out_.set_standalone(input_.standalone);
        const int earlier = out_.problems_size();
        judge_quorum();
        for (const NodeSummary& node : summary_.nodes) {
            if (node.state != cluster::NodeState::Gone) judge_node(node);
        }
        add_top_lists(std::move(top_), out_);
        judge_details();
        judge_groups();
        judge_versions();
        judge_balance();
        add_reported_problems();
        out_.set_partial(out_.missing_size() > 0 || summary_.leaderless > 0 || without_quorum_ > 0);
        add_usage(usage_, out_);
        add_denied_clients(denied_, out_);
        auto& problems = *out_.mutable_problems();
        if (without_quorum_ > 0) std::ranges::for_each(problems, advise_without_quorum);
        std::rotate(problems.begin(), problems.begin() + earlier, problems.end());
        std::stable_sort(problems.begin(), problems.end(), [](const auto& a, const auto& b) {
            return urgency_of(a) > urgency_of(b);
        });
        const int worst = problems.empty() ? 0 : urgency_of(problems[0]);
        out_.set_status(worst == 0 ? "ok" : problems[0].severity());
        out_.set_summary(sentence());
        if (problems.size() > kOverviewProblemsMax)
            problems.DeleteSubrange(kOverviewProblemsMax, problems.size() - kOverviewProblemsMax);
    }

  private:
    void add(ProblemKind kind, std::string text, const NodeSummary* node = nullptr) {
        v1::Problem& problem = *out_.add_problems();
        if (node == nullptr) return describe_problem(kind, std::move(text), "", problem);
        // The name of a replaced node addresses its successor.
        const bool replaced = node->replaced_by != NodeId();
        describe_problem(kind, std::move(text),
                         replaced ? std::to_string(node->node.value()) : node->name, problem);
        problem.set_node(node->node.value());
        const bool departs = replaced || node->state == cluster::NodeState::Leaving;
        if ((kind == ProblemKind::NodeDown || kind == ProblemKind::NodeDraining) &&
            runs_with_older_data(node->name)) {
            advise_on_return(problem, node->name);
        } else if ((kind == ProblemKind::NodeDown && departs) ||
                   (kind == ProblemKind::NodeDraining && replaced)) {
            advise_on_departure(problem);
        } else if (kind == ProblemKind::NodeDraining && node->state == cluster::NodeState::Active) {
            advise_on_shutdown(problem);
        }
    }

    // A node of this name was replaced and runs, while the one that replaced it is down.
    [[nodiscard]] bool runs_with_older_data(const std::string& name) const {
        bool older_runs = false;
        bool newer_is_down = false;
        for (const NodeSummary& node : summary_.nodes) {
            if (node.name != name || node.state == cluster::NodeState::Gone) continue;
            const bool runs = node.running != Incarnation();
            if (node.replaced_by != NodeId()) older_runs = older_runs || runs;
            if (node.replaced_by == NodeId()) newer_is_down = !runs && !node.unreachable;
        }
        return older_runs && newer_is_down;
    }

    [[nodiscard]] std::string groups_have(std::size_t count) const {
        if (count == summary_.groups.size()) return fmt::format("All {} Raft groups have", count);
        return fmt::format("{} of {} Raft groups {}", count, summary_.groups.size(),
                           count == 1 ? "has" : "have");
    }

    [[nodiscard]] std::string own_name() const {
        const auto self = std::ranges::find(summary_.nodes, summary_.self, &NodeSummary::node);
        return self == summary_.nodes.end() ? "this node" : self->name;
    }

    // Only while all nodes serve: otherwise the clients are where they have to be.
    void judge_balance() {
        const auto serves = [](const v1::NodeOverview& node) {
            return node.answered() && node.not_ready().empty();
        };
        if (out_.nodes().empty() || !std::ranges::all_of(out_.nodes(), serves)) return;
        const auto [fewest, most] =
            std::ranges::minmax_element(out_.nodes(), {}, &v1::NodeOverview::clients);
        if (!imbalance_matters(fewest->clients(), most->clients())) return;
        add(ProblemKind::ClientsUnbalanced,
            fmt::format("{} has {}, and {} has {}.", most->node().name(),
                        count_text(most->clients(), "client"), fewest->node().name(),
                        fewest->clients()));
    }

    // Counts as `quoratectl check quorum` does.
    void judge_quorum() {
        std::set<NodeId> running;
        for (const NodeSummary& node : summary_.nodes) {
            if (node.running != Incarnation()) running.insert(node.node);
        }
        std::optional<std::ptrdiff_t> least;
        for (const GroupSummary& group : summary_.groups) {
            const auto working = std::ranges::count_if(group.voters, [&](NodeId node) {
                return running.contains(node) &&
                       !input_.stopped_replicas.contains({group.group, node});
            });
            const std::ptrdiff_t spare = working - (std::ssize(group.voters) / 2 + 1);
            if (spare < 0) ++without_quorum_;
            if (spare < 0 && group.name == "meta") meta_without_quorum_ = true;
            least = std::min(least.value_or(spare), spare);
        }
        out_.set_failures_tolerated(
            static_cast<uint32_t>(std::max<std::ptrdiff_t>(least.value_or(0), 0)));
        if (without_quorum_ > 0)
            add(ProblemKind::NoQuorum, groups_have(without_quorum_) + " no quorum.");
    }

    void judge_groups() {
        const auto leaderless = std::ranges::count_if(summary_.groups, [](const auto& group) {
            return group.leader == NodeId() && group.has_quorum();
        });
        const auto lacking = std::ranges::count_if(summary_.groups, [](const auto& group) {
            return group.under_replicated() && group.has_quorum();
        });
        if (leaderless > 0) {
            add(ProblemKind::GroupsLeaderless,
                groups_have(static_cast<std::size_t>(leaderless)) + " no leader.");
        }
        if (lacking > 0) {
            add(ProblemKind::GroupsUnderReplicated,
                groups_have(static_cast<std::size_t>(lacking)) + " too few running replicas.");
        }
        if (summary_.stale && !meta_without_quorum_) {
            add(ProblemKind::ViewStale,
                own_name() +
                    " cannot reach the leader of the meta group, so its view may be "
                    "outdated.");
        }
    }

    void judge_node(const NodeSummary& node) {
        v1::NodeOverview& shown = *out_.add_nodes();
        const auto answer = input_.answers.parts.find(node.node);
        v1::OverviewPart part;
        if (node.running == Incarnation()) {
            judge_absent(node);
        } else if (answer != input_.answers.parts.end()) {
            part = answer->second;
            shown = part.node();
            shown.set_answered(true);
            add_figures_of(part);
            for (const v1::LimitUse& row : part.usage())
                usage_.emplace_back(row).set_node(node.node.value());
            for (const v1::DeniedClient& client : part.denied())
                (*denied_.add_denied() = client).set_node(node.node.value());
            denied_.set_denied_count(std::max(denied_.denied_count(), part.denied_count()));
            for (v1::Problem& problem : *part.mutable_problems()) {
                // A full disk makes a node unready only once it writes nothing at all.
                if (is_kind(problem, ProblemKind::DiskFull) &&
                    shown.not_ready().starts_with("the disk is full"))
                    advise_on_stopped_writes(problem);
            }
            reported_.insert(reported_.end(), part.problems().begin(), part.problems().end());
        } else {
            judge_silent(node);
        }
        add_top_of(node, *part.mutable_top());
        fill(node, summary_.stale, *shown.mutable_node());
        judge_readiness(node, shown);
    }

    void add_figures_of(const v1::OverviewPart& part) {
        out_.set_clients(out_.clients() + part.figures().clients());
        out_.set_sessions(out_.sessions() + part.figures().sessions());
        out_.set_subscriptions(out_.subscriptions() + part.subscriptions());
        out_.set_queued(out_.queued() + part.figures().queued());
        out_.set_retained(out_.retained() + part.figures().retained());
    }

    void add_top_of(const NodeSummary& node, v1::TopPart& part) {
        if (!part.complete()) out_.add_top_missing(node.node.value());
        for (v1::TopPublisher& publisher : *part.mutable_publishers())
            publisher.set_node(node.node.value());
        top_.MergeFrom(part);
    }

    void judge_absent(const NodeSummary& node) {
        v1::MissingNode& missing = *out_.add_missing();
        missing.set_node(node.node.value());
        missing.set_why(why_absent(node));
        const std::string name = name_of(node);
        if (node.unreachable) {
            unreachable_.push_back(name);
            add(ProblemKind::NodeUnreachable,
                fmt::format("{} is unreachable from {}.", name, own_name()), &node);
        } else if (node.replaced_by == NodeId() && runs_with_older_data(node.name)) {
            down_.push_back("The node that replaced " + name);
            add(ProblemKind::NodeDown,
                fmt::format(
                    "{0} was replaced by a start with an empty data directory. That node "
                    "is down, and {0} runs with its older directory, which takes no clients.",
                    name),
                &node);
        } else {
            down_.push_back(name);
            add(ProblemKind::NodeDown, name + " is down.", &node);
        }
    }

    void judge_silent(const NodeSummary& node) {
        const auto failed = input_.answers.missing.find(node.node);
        v1::MissingNode& missing = *out_.add_missing();
        missing.set_node(node.node.value());
        missing.set_why(failed != input_.answers.missing.end() ? failed->second.message
                                                               : "it has only just started");
        if (add_link_certificate_problem(missing.why(), out_)) return;
        add(ProblemKind::NodeUnresponsive,
            fmt::format("{} did not answer: {}.", node.name, missing.why()), &node);
    }

    void judge_details() {
        for (const NodeSummary& node : summary_.nodes) {
            if (!input_.without_details.contains(node.node)) continue;
            add(ProblemKind::NodeUnresponsive,
                node.name + " has not reported the state of its connectors or replicas.", &node);
        }
    }

    void judge_readiness(const NodeSummary& node, const v1::NodeOverview& shown) {
        const bool ready = shown.answered() && shown.not_ready().empty();
        // A node that runs but did not answer may well be serving.
        if (ready || (!shown.answered() && node.running != Incarnation())) any_serves_ = true;
        if (node.state == cluster::NodeState::Leaving) {
            add(ProblemKind::NodeDraining, name_of(node) + " is leaving the cluster.", &node);
        } else if (node.state == cluster::NodeState::Draining) {
            add(ProblemKind::NodeDraining, node.name + " is drained and takes no clients.", &node);
        } else if (shown.not_ready().starts_with("draining")) {
            add(ProblemKind::NodeDraining, node.name + " is sending its clients away.", &node);
        } else if (shown.answered() && !ready && !meta_without_quorum_ &&
                   !reports_full_disk(node)) {
            add(ProblemKind::NodeNotReady,
                fmt::format("{} is not ready: {}.", node.name, shown.not_ready()), &node);
            if (shown.not_ready().starts_with("replacing"))
                advise_on_replacing(*out_.mutable_problems()->rbegin());
        }
    }

    // That problem says why the node is not ready, and what to do.
    [[nodiscard]] bool reports_full_disk(const cluster::NodeSummary& node) const {
        return std::ranges::any_of(reported_, [&node](const v1::Problem& problem) {
            return is_kind(problem, ProblemKind::DiskFull) && problem.node() == node.node.value();
        });
    }

    void judge_versions() {
        std::set<std::string> versions;
        for (const v1::NodeOverview& node : out_.nodes()) {
            if (node.answered()) versions.insert(node.version());
        }
        if (versions.size() < 2) return;
        add(ProblemKind::VersionsDiffer,
            fmt::format("The nodes run different versions: {}.", fmt::join(versions, ", ")));
    }

    void add_reported_problems() {
        for (v1::Problem& problem : *out_.mutable_problems()) {
            if (!any_serves_ && is_kind(problem, ProblemKind::NodeNotReady))
                problem.set_severity(kSeverityCritical);
        }
        const bool all_run = down_.empty() && unreachable_.empty();
        for (const v1::Problem& problem : reported_) {
            const auto same = [&problem](const v1::Problem& each) {
                return each.text() == problem.text();
            };
            const bool of_rules = is_kind(problem, ProblemKind::RuleTenantUnknown) ||
                                  is_kind(problem, ProblemKind::AclTrustsClientIds);
            if (of_rules && std::ranges::any_of(out_.problems(), same)) continue;
            // The advice names the subject, while the text has one node's figures.
            const auto same_subject = [&problem](const v1::Problem& each) {
                return each.code() == problem.code() && each.advice() == problem.advice();
            };
            if (is_about_cluster(problem) && std::ranges::any_of(out_.problems(), same_subject))
                continue;
            // The replicas of an absent node are always behind.
            if (all_run || !(is_kind(problem, ProblemKind::FollowersBehind) ||
                             is_kind(problem, ProblemKind::FollowersStalled)))
                *out_.add_problems() = problem;
        }
    }

    [[nodiscard]] std::string absent_clause() const {
        std::vector<std::string> parts;
        if (!down_.empty()) parts.push_back(names_are(down_) + " down");
        if (!unreachable_.empty()) parts.push_back(names_are(unreachable_) + " unreachable");
        return fmt::format("{}", fmt::join(parts, " and "));
    }

    [[nodiscard]] std::string consequence() const {
        if (meta_without_quorum_) return own_name() + " has no quorum and cannot store messages";
        if (without_quorum_ > 0) return "some shards have no quorum and cannot store messages";
        if (summary_.leaderless > 0) return "the cluster is electing new leaders";
        if (!any_serves_) return "no other node is ready for clients";
        if (out_.failures_tolerated() == 0)
            return "the cluster still serves clients, but cannot lose another node";
        return "the cluster still serves clients and can lose " +
               count_text(out_.failures_tolerated(), "more node");
    }

    // Requires: the problems are sorted.
    [[nodiscard]] std::string sentence() const {
        if (const std::string absent = absent_clause(); !absent.empty())
            return fmt::format("{}; {}.", absent, consequence());
        const auto alarms = static_cast<uint64_t>(std::ranges::count_if(
            out_.problems(), [](const v1::Problem& each) { return urgency_of(each) > 0; }));
        if (alarms > 0) {
            std::string_view worst = out_.problems(0).text();
            if (worst.ends_with('.')) worst.remove_suffix(1);
            if (alarms == 1) return fmt::format("{}.", worst);
            return fmt::format("{} (and {}).", worst, count_text(alarms - 1, "more problem"));
        }
        const int nodes = out_.nodes_size();
        const std::string healthy = nodes == 1   ? "The node is healthy"
                                    : nodes == 2 ? "Both nodes are healthy"
                                                 : fmt::format("All {} nodes are healthy", nodes);
        if (out_.problems_size() == 0) return healthy + ".";
        if (out_.problems_size() == 1) return healthy + "; " + out_.problems(0).text();
        const bool all_drain = std::ranges::all_of(out_.problems(), [](const v1::Problem& each) {
            return is_kind(each, ProblemKind::NodeDraining);
        });
        if (all_drain)
            return fmt::format("{}; {} of them take no clients.", healthy, out_.problems_size());
        return fmt::format("{}, with {} notices.", healthy, out_.problems_size());
    }

    const OverviewInput& input_;
    const cluster::ClusterSummary& summary_;
    v1::OverviewReply& out_;
    std::vector<v1::Problem> reported_;  // by the nodes themselves
    v1::TopPart top_;
    std::vector<v1::LimitUse> usage_;
    v1::OverviewPart denied_;
    std::vector<std::string> down_;
    std::vector<std::string> unreachable_;
    std::size_t without_quorum_ = 0;  // groups
    bool meta_without_quorum_ = false;
    bool any_serves_ = false;
};

}  // namespace

void add_connector_problems(const v1::ConnectorShowReply& connector, v1::OverviewReply& out) {
    const v1::Connector& sum = connector.connector();
    if (sum.state() == "removing") return;
    const auto add = [&](ProblemKind kind, const std::string& what) {
        v1::Problem& problem = *out.add_problems();
        describe_problem(kind, fmt::format("Connector {} {}.", sum.name(), what), sum.name(),
                         problem);
        problem.set_connector(sum.name());
    };
    // Between two attempts a failing connector is `retrying`, during one `connecting`.
    const bool retries =
        sum.state() == "retrying" || (sum.state() == "connecting" && !sum.last_error().empty());
    // A history that has a session records without a node that runs it.
    if (sum.kind() == "history" && sum.lag_known()) return;
    if (sum.state() == "stopped") {
        add(ProblemKind::ConnectorStopped, sum.nodes().empty()
                                               ? "is not running on any node"
                                               : "has a partition that no node runs");
    } else if (sum.state() == "quarantined" || sum.state() == "held") {
        add(ProblemKind::ConnectorQuarantined,
            fmt::format("is {}: {:.200}", sum.state(), error_without_quotes(sum.last_error())));
    } else if (sum.state() == "withdrawn" && sum.source().empty() && sum.lag() > 0) {
        add(ProblemKind::ConnectorWithdrawn, "was pruned by an apply, but holds messages");
    } else if (retries) {
        add(ProblemKind::ConnectorRetrying, fmt::format("is retrying after an error: {:.200}",
                                                        error_without_quotes(sum.last_error())));
    }
    const std::string points =
        count_text(sum.points_good() + sum.points_uncertain() + sum.points_bad(), "point");
    if (sum.points_bad() > 0 && !retries)
        add(ProblemKind::GatewayPointsBad,
            fmt::format("cannot read {} of {}", sum.points_bad(), points));
    if (sum.points_late() > 0)
        add(ProblemKind::GatewayLate,
            fmt::format("polls {} of {} less often than its definition asks", sum.points_late(),
                        points));
    const auto saturated = std::ranges::count_if(connector.partitions(), [](const auto& each) {
        return each.saturated_seconds() >= kConnectorSaturatedSeconds;
    });
    // A gateway has no partitions.
    if (saturated > 0 && !sum.gateway()) {
        add(ProblemKind::ConnectorSaturated,
            fmt::format("cannot keep up although its remote system takes messages: the backlog "
                        "of {} does not shrink",
                        sum.partitions() == 1
                            ? "its only partition"
                            : fmt::format("{} of its {} partitions", saturated, sum.partitions())));
    }
    if (sum.age_seconds() > kConnectorBehindSeconds) {
        add(ProblemKind::ConnectorBehind,
            fmt::format("is {} minutes behind, with {} queued", sum.age_seconds() / 60,
                        count_text(sum.lag(), "message")));
    }
}

void make_overview(const OverviewInput& input, v1::OverviewReply& out) {
    ClusterJudge(input, out).run();
}

}  // namespace quorate::broker
