#include "broker/admin/overview/waiting_problems.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

#include "broker/admin/readable.h"

namespace quorate::broker {
namespace {

// These are the thresholds of the alerts too.
constexpr std::chrono::seconds kOldJobAge = std::chrono::minutes(30);
constexpr std::chrono::seconds kDelayedLateBy = std::chrono::minutes(5);
constexpr uint64_t kPileOfCommands = 1000;
constexpr double kDelayedNearlyFull = 0.7;  // Large accounts are refused from 0.75 on.

std::string waited_text(std::chrono::seconds time) {
    const auto seconds = static_cast<uint64_t>(time.count());
    if (seconds < 120) return count_text(seconds, "second");
    return seconds < 7200 ? count_text(seconds / 60, "minute") : count_text(seconds / 3600, "hour");
}

// With a maximum age, the warning has to come while the jobs can still be saved.
std::chrono::seconds old_job_age(const JobFigures& queue) {
    if (queue.max_age.count() == 0) return kOldJobAge;
    return std::clamp(queue.max_age / 2, kWaitingGrace, kOldJobAge);
}

void judge_delayed_messages(const WaitingFigures& figures, std::vector<WaitingFinding>& out) {
    if (figures.delayed_fill >= kDelayedNearlyFull) {
        out.push_back({ProblemKind::DelayedFilling,
                       fmt::format("Delayed messages use {:.0f}% of a node's room for them.",
                                   100 * figures.delayed_fill)});
    }
    if (figures.delayed_denied > 0) {
        out.push_back(
            {ProblemKind::DelayedDenied, "Delayed messages are due, but an ACL rule denies them."});
    } else if (figures.delayed_stuck >= kWaitingGrace ||
               figures.delayed_overdue >= kDelayedLateBy) {
        out.push_back(
            {ProblemKind::DelayedOverdue, fmt::format("A delayed message is {} overdue.",
                                                      waited_text(figures.delayed_overdue))});
    }
}

}  // namespace

std::vector<WaitingFinding> WaitingJudge::judge(std::chrono::seconds now,
                                                const WaitingFigures& figures) {
    now_ = now;
    std::vector<WaitingFinding> found;
    std::map<std::string, QueuePast> present;
    for (const auto& [key, queue] : figures.queues)
        judge_queue(queue, present[key] = queues_[key], found);
    queues_ = std::move(present);
    std::ranges::stable_sort(found, {}, &WaitingFinding::kind);
    if (found.size() > kWaitingProblemsMax)
        found.erase(found.begin() + kWaitingProblemsMax, found.end());
    judge_commands(figures, found);
    judge_delayed_messages(figures, found);
    return found;
}

bool WaitingJudge::lasts(Since& since, bool holds) const {
    since = holds ? Since(since.value_or(now_)) : std::nullopt;
    return holds && now_ - *since >= kWaitingGrace;
}

void WaitingJudge::judge_queue(const JobFigures& queue, QueuePast& past,
                               std::vector<WaitingFinding>& out) const {
    const auto add = [&](ProblemKind kind, const std::string& what) {
        const bool own = queue.tenant.empty();
        out.push_back({kind,
                       fmt::format("Queue {}{} {}.", queue.name,
                                   own ? "" : " of tenant " + queue.tenant, what),
                       own ? queue.name : queue.name + " --tenant " + queue.tenant});
    };
    const bool has_jobs = queue.waiting + queue.retrying > 0;
    past.expired.record(now_, queue.expired);
    if (past.expired.is_recent(now_)) {
        add(ProblemKind::QueueJobsExpired,
            fmt::format("has lost jobs that expired in the last {} minutes",
                        RecentEvents::kWindow.count()));
    }
    if (lasts(past.has_strays, queue.stray_workers > 0)) {
        add(ProblemKind::QueueFilterDiffers,
            fmt::format("gives no jobs to {} with its name, but the filter {}",
                        count_text(queue.stray_workers, "worker"),
                        readable(fmt::format("{:.200}", queue.stray_filter))));
    }
    if (lasts(past.unattended, has_jobs && queue.workers == uint64_t{0}))
        add(ProblemKind::QueueWithoutWorkers, "has jobs, but no connected worker");
    // A redriven job keeps its age, and is no backlog if a worker takes it at once.
    if (lasts(past.has_jobs, has_jobs) && queue.oldest >= old_job_age(queue))
        add(ProblemKind::QueueBacklogOld,
            "has a job that is " + waited_text(queue.oldest) + " old");
    if (queue.dead > 0)
        add(ProblemKind::QueueDeadLetters, "has " + count_text(queue.dead, "dead letter"));
}

// Many open commands are no pile while as many end within the grace period.
void WaitingJudge::judge_commands(const WaitingFigures& figures, std::vector<WaitingFinding>& out) {
    if (!commands_pile_ ||
        figures.commands_ended >= commands_ended_before_pile_ + figures.commands_open) {
        commands_pile_.reset();
        commands_ended_before_pile_ = figures.commands_ended;
    }
    if (!lasts(commands_pile_, figures.commands_open >= kPileOfCommands)) return;
    out.push_back({ProblemKind::CommandsPilingUp,
                   fmt::format("At least {} commands wait for devices that are offline or do not "
                               "acknowledge them.",
                               figures.commands_open)});
}

void add_waiting_problems(const std::vector<WaitingFinding>& findings, v1::OverviewPart& out) {
    for (const WaitingFinding& each : findings)
        describe_problem(each.kind, each.text, each.subject, *out.add_problems());
}

}  // namespace quorate::broker
