#include "broker/admin/overview/node_problems.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

#include "broker/admin/overview/certificate_problems.h"
#include "broker/admin/overview/fill_forecast.h"
#include "broker/admin/overview/problems.h"
#include "proto/pem/validity.h"

namespace quorate::broker {
namespace {

// The first two are the thresholds of the alerts in docs/runbook.md.
constexpr double kFillingPercent = 80;
constexpr uint64_t kFollowerLagMax = 100'000;
constexpr uint64_t kManyFailedLogins = 50;

double percent_used(uint64_t used, uint64_t limit) {
    return limit == 0 ? 0 : 100 * static_cast<double>(used) / static_cast<double>(limit);
}

std::string expiry_phrase(std::chrono::seconds left) {
    if (left.count() <= 0) return "has expired";
    const auto days = static_cast<uint64_t>(left / std::chrono::days(1));
    return days == 0 ? "expires within a day" : "expires in " + count_text(days, "day");
}

class NodeJudge {
  public:
    NodeJudge(const NodeCondition& node, v1::OverviewPart& out) : node_(node), out_(out) {}

    void judge_resources() {
        const double disk = percent_used(node_.disk_used_bytes, node_.disk_bytes);
        if (node_.disk_full) {
            add(ProblemKind::DiskFull,
                fmt::format("The disk of {} is {:.0f}% full, so new data is refused.", node_.name,
                            disk));
        } else if (disk > kFillingPercent &&
                   node_.disk_bytes - node_.disk_used_bytes < kFillingFreeBytes) {
            add(ProblemKind::DiskFilling,
                fmt::format("The disk of {} is {:.0f}% full.", node_.name, disk));
        }
        if (node_.overload_level >= 2) {
            add(ProblemKind::MemoryRefusesConnects,
                node_.name + " is short of memory and refuses new connections.");
        } else if (node_.overload_level == 1) {
            add(ProblemKind::MemoryOverload,
                node_.name + " is short of memory and pauses publishers.");
        }
        for (const NodeCondition::Budget& budget : node_.budgets) {
            const double used = percent_used(budget.used, budget.limit);
            if (!is_filling(used / 100, budget.full_in)) continue;
            add(ProblemKind::QueueBudgetHigh,
                fmt::format("Queues use {:.0f}% of the {} budget of {}{}.", used, budget.name,
                            node_.name, forecast_clause(budget.full_in)));
        }
    }

    void judge_listeners() {
        if (node_.out_of_descriptors)
            add(ProblemKind::OutOfDescriptors,
                node_.name + " is out of file descriptors and accepts no connections.");
        for (const std::string& url : node_.full_listeners) {
            add(ProblemKind::ListenerFull,
                fmt::format("The listener {} of {} is at max_connections and closes new ones.", url,
                            node_.name));
        }
    }

    void judge_outcomes() {
        for (const NodeCondition::Certificate& list : node_.overdue_lists) {
            const bool expired = list.left.count() <= 0;
            add(expired ? ProblemKind::CrlExpired : ProblemKind::CrlEnds,
                fmt::format("The revocation list (CRL) of {} for {} {}{}.", node_.name, list.use,
                            expiry_phrase(list.left),
                            expired ? ", so no client of its CA can log in" : ""));
        }
        if (node_.hook_failing)
            add(ProblemKind::AuthHookFailing,
                fmt::format(
                    "The auth hook does not answer {}, so clients that need it cannot log in.",
                    node_.name));
        const Outcomes& seen = node_.outcomes;
        if (seen.blocked_logins > 0)
            add(ProblemKind::LoginsBlocked,
                fmt::format("No login succeeds at {}: the last {} attempts have failed.",
                            node_.name, seen.blocked_logins));
        if (seen.slow_ack_ms > 0)
            add(ProblemKind::PublishesSlow,
                fmt::format("Publishes at {} take about {:.0f} ms{}.", node_.name, seen.slow_ack_ms,
                            seen.usual_ack_ms > 0
                                ? fmt::format(" instead of {:.1f} ms", seen.usual_ack_ms)
                                : ""));
    }

    void judge_replicas() {
        const std::string waits = node_.repair_waits_for.empty()
                                      ? ""
                                      : " Its repair waits: " + node_.repair_waits_for + ".";
        if (node_.damaged_files > 0)
            add(ProblemKind::StorageDamaged,
                fmt::format("{} has {}.{}", node_.name,
                            count_text(node_.damaged_files, "damaged file"), waits));
        if (node_.slow_sync)
            add(ProblemKind::DiskSlow,
                fmt::format(
                    "The disk of {} is slow beside those of the other nodes: a sync takes {} ms.",
                    node_.name, node_.slow_sync->count()));
        if (node_.stalled_groups > 0)
            add(ProblemKind::FollowersStalled,
                fmt::format("{} leads {} with a voter that does not keep up.", node_.name,
                            count_text(node_.stalled_groups, "Raft group")));
        if (node_.replicas_stopped > 0) {
            add(ProblemKind::ReplicaStopped,
                fmt::format("{} has stopped {}.{}", node_.name,
                            count_text(node_.replicas_stopped, "damaged replica"), waits));
        }
        if (node_.follower_lag > kFollowerLagMax) {
            add(ProblemKind::FollowersBehind,
                fmt::format("A follower is {} entries behind its leader on {}.", node_.follower_lag,
                            node_.name));
        }
    }

    void judge_certificates() {
        const auto ending = [](const NodeCondition::Certificate& each) {
            return pem::ending_of(each.left, pem::expiry_bounds(each.lifetime));
        };
        // The one that expires first may be a short one in good time.
        const auto worst = std::ranges::max_element(node_.certificates, {}, [&](const auto& each) {
            return std::pair(ending(each), -each.left);
        });
        if (worst == node_.certificates.end() || ending(*worst) == pem::Ending::No) return;
        add(ending(*worst) == pem::Ending::Critical ? ProblemKind::CertificateEndsSoon
                                                    : ProblemKind::CertificateEnds,
            fmt::format("The certificate of {} for {} {}.", node_.name, worst->use,
                        expiry_phrase(worst->left)));
    }

    void judge_sessions() {
        const NodeCondition::Offline& offline = node_.offline;
        if (offline.sessions == 0) return;
        v1::Problem& problem = *out_.add_problems();
        describe_problem(ProblemKind::OfflineSessionsQueueing,
                         fmt::format("{} keeps queueing for {} offline for at least {}: {} so far.",
                                     node_.name, count_text(offline.sessions, "session"),
                                     offline.away_for, count_text(offline.messages, "message")),
                         offline.away_for, problem);
        problem.set_node(node_.node);
        problem.set_client_id(offline.largest);
    }

    void judge_events() {
        const EventCounts& recent = node_.recent;
        add_event(ProblemKind::MessagesLost, "lost", recent.lost, "message",
                  " because a queue had no room and no publisher could be refused");
        add_event(ProblemKind::QueueBudgetRefuses, "refused", recent.budget_refusals, "message",
                  " because a queue budget or a quota was exhausted");
        add_event(ProblemKind::PublishesRefused, "refused", recent.queue_refusals, "message",
                  " because a queue was full");
        add_event(ProblemKind::QueueBudgetDrops, "dropped", recent.budget_drops, "message",
                  " because a queue budget was exhausted");
        add_event(ProblemKind::MessagesDropped, "dropped", recent.queue_drops, "message",
                  " because a queue was full");
        add_event(ProblemKind::PublishesUnanswered, "could not commit", recent.unanswered,
                  "message", "");
        add_event(ProblemKind::SubscribersEvicted, "disconnected", recent.evictions,
                  "slow subscriber", "");
        add_event(ProblemKind::PublishersPaced, "delayed", recent.paced, "acknowledgement",
                  " because a subscriber was slow");
        add_event(ProblemKind::CommandsExpired, "discarded", recent.commands_expired,
                  "expired command", "");
        add_event(ProblemKind::CommandsDropped, "dropped", recent.commands_dropped, "command", "");
        add_event(ProblemKind::DelayedRefused, "refused", recent.delayed_refusals,
                  "delayed message", "");
        if (recent.failed_logins >= kManyFailedLogins)
            add_event(ProblemKind::LoginsFail, "refused", recent.failed_logins, "login", "");
    }

  private:
    void add(ProblemKind kind, std::string text) {
        v1::Problem& problem = *out_.add_problems();
        describe_problem(kind, std::move(text), node_.name, problem);
        problem.set_node(node_.node);
    }
    void add_event(ProblemKind kind, const char* verb, uint64_t count, const char* noun,
                   const char* cause) {
        if (count == 0) return;
        add(kind, fmt::format("{} {} {} in the last {} minutes{}.", node_.name, verb,
                              count_text(count, noun), RecentEvents::kWindow.count(), cause));
    }

    const NodeCondition& node_;
    v1::OverviewPart& out_;
};

}  // namespace

void RecentEvents::record(std::chrono::nanoseconds now, const EventCounts& totals) {
    readings_.emplace_back(now, totals);
    for (; now - readings_.front().first >= kWindow; readings_.pop_front())
        before_window_ = readings_.front().second;
}

EventCounts RecentEvents::recent(const EventCounts& totals) const {
    const auto rise = [&](uint64_t EventCounts::*count) {
        return totals.*count - std::min(totals.*count, before_window_.*count);
    };
    return {rise(&EventCounts::queue_drops),
            rise(&EventCounts::budget_drops),
            rise(&EventCounts::unanswered),
            rise(&EventCounts::paced),
            rise(&EventCounts::evictions),
            rise(&EventCounts::failed_logins),
            rise(&EventCounts::queue_refusals),
            rise(&EventCounts::budget_refusals),
            rise(&EventCounts::lost),
            rise(&EventCounts::commands_expired),
            rise(&EventCounts::commands_dropped),
            rise(&EventCounts::delayed_refusals)};
}

void add_node_problems(const NodeCondition& condition, v1::OverviewPart& out) {
    NodeJudge judge(condition, out);
    judge.judge_replicas();
    judge.judge_resources();
    judge.judge_listeners();
    judge.judge_certificates();
    add_certificate_problems(condition, out);
    judge.judge_events();
    judge.judge_outcomes();
    judge.judge_sessions();
}

}  // namespace quorate::broker
