#include "broker/admin/overview/backlog_problems.h"

#include <algorithm>
#include <array>
#include <set>
#include <tuple>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

#include "broker/admin/overview/fill_forecast.h"
#include "broker/admin/overview/problems.h"

namespace quorate::broker {
namespace {

struct BacklogRow {
    const char* subject;
    ProblemKind filling;
    ProblemKind full;
};

// By Backlog::Kind.
constexpr std::array<BacklogRow, 4> kBacklogRows{{
    {"Queue", ProblemKind::QueueFilling, ProblemKind::QueueFull},
    {"The dead-letter queue of queue", ProblemKind::QueueDeadLettersFilling,
     ProblemKind::QueueDeadLettersFull},
    {"The queue of connector", ProblemKind::ConnectorQueueFilling, ProblemKind::ConnectorQueueFull},
    {"The dead-letter queue of connector", ProblemKind::ConnectorDeadLettersFilling,
     ProblemKind::ConnectorDeadLettersFull},
}};

// In the order of their urgency.
enum class BacklogState : uint8_t { Refuses, KeepsOldPolicy, Filling };

struct BacklogFinding {
    BacklogState state;
    const Backlog* backlog;
};

std::string backlog_text(const BacklogFinding& found) {
    const Backlog& backlog = *found.backlog;
    std::string subject = fmt::format(
        "{} {}", kBacklogRows.at(static_cast<std::size_t>(backlog.kind)).subject, backlog.name);
    if (!backlog.tenant.empty()) subject += " of tenant " + backlog.tenant;
    if (backlog.partitions > 1) subject += fmt::format(" (partition {})", backlog.partition);
    if (found.state == BacklogState::Filling)
        return fmt::format("{} is {}% full{}.", subject,
                           static_cast<int64_t>(100 * backlog.share()),
                           forecast_clause(backlog.full_in));
    if (found.state == BacklogState::KeepsOldPolicy)
        return subject +
               " was over half full at the upgrade, so it still drops acknowledged messages at its "
               "limit.";
    if (backlog.capped) return subject + " takes no more messages because of a budget or a quota.";
    return subject + " is full and takes no more messages.";
}

ProblemKind kind_of_finding(const BacklogFinding& found) {
    if (found.state == BacklogState::KeepsOldPolicy)
        return found.backlog->of_connector() ? ProblemKind::ConnectorKeepsOldPolicy
                                             : ProblemKind::QueueKeepsOldPolicy;
    const BacklogRow& row = kBacklogRows.at(static_cast<std::size_t>(found.backlog->kind));
    return found.state == BacklogState::Refuses ? row.full : row.filling;
}

}  // namespace

double Backlog::share() const {
    const auto of = [](uint64_t used, uint64_t limit) {
        return static_cast<double>(used) / static_cast<double>(std::max<uint64_t>(limit, 1));
    };
    return std::max(of(messages, messages_max), of(bytes, bytes_max));
}

bool Backlog::refuses() const {
    if (drops) return false;
    return capped || messages >= messages_max ||
           (messages > 0 && bytes + bytes / messages > bytes_max);
}

void add_backlog_problems(std::span<const Backlog> backlogs, v1::OverviewPart& out) {
    std::vector<BacklogFinding> findings;
    for (const Backlog& each : backlogs) {
        if (each.keeps_old_policy) findings.push_back({BacklogState::KeepsOldPolicy, &each});
        if (each.refuses()) {
            findings.push_back({BacklogState::Refuses, &each});
        } else if (is_filling(each.share(), each.full_in)) {
            findings.push_back({BacklogState::Filling, &each});
        }
    }
    std::ranges::stable_sort(findings, {}, [](const BacklogFinding& each) {
        return std::tuple(each.state, each.backlog->full_in.value_or(std::chrono::seconds::max()),
                          -each.backlog->share());
    });
    // The worst partition of a connector stands for all of them.
    std::set<std::pair<ProblemKind, std::string>> told;
    for (const BacklogFinding& each : findings) {
        if (told.size() == kBacklogProblemsMax) return;
        const Backlog& backlog = *each.backlog;
        const std::string arguments =
            backlog.tenant.empty() ? backlog.name : backlog.name + " --tenant " + backlog.tenant;
        if (!told.emplace(kind_of_finding(each), arguments).second) continue;
        v1::Problem& problem = *out.add_problems();
        describe_problem(kind_of_finding(each), backlog_text(each), arguments, problem);
        if (backlog.of_connector()) problem.set_connector(backlog.name);
    }
}

}  // namespace quorate::broker
