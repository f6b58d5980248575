#include "cluster/worker/budget_enforcer.h"

#include <algorithm>
#include <string>
#include <utility>

#include "cluster/history/histories.h"
#include "cluster/worker/flow/queue_supervisor.h"
#include "cluster/worker/leader/shard_runner.h"
#include "cluster/worker/services/worker_services.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::milliseconds kRoundEvery{250};
constexpr uint64_t kRoundCommandsMax = 1024;  // to one shard
constexpr uint64_t kTrimStepsMax = 64;        // of one queue in a round
// A TrimHistory that is sent twice deletes once, so it need not wait for an idle lane.
constexpr uint64_t kHistoryCommandsMax = 256;  // unanswered
// Caps are lifted when this part of both budgets has been free for so long.
constexpr uint64_t kRoomParts = 10;
constexpr std::chrono::milliseconds kLiftAfter{3'000};

}  // namespace

void BudgetEnforcer::for_each_queue(const ShardState& state, QueueBudget budget,
                                    const std::function<void(const Queue&)>& visit) {
    const bool disk = budget == QueueBudget::Disk;
    state.for_each_queue([&](const QueueStatus& status) {
        const uint64_t cost = disk ? status.bytes : status.slots * QueueUsage::kIndexBytes;
        const bool offline = !status.connection || status.evicted;
        const bool first = offline && status.limits.policy != QueuePolicy::Reject;
        const OfflineQueue queue{cost, status.messages, status.bytes};
        visit(
            {first ? queue.with_floor() : QueueCost{cost, cost}, status.messages, &status, {}, 0});
    });
    for (const std::string& name : state.groups()) {
        const ShardState::GroupQueue group = state.group_queue(name);
        const uint64_t entry = QueueUsage::kGroupIndexBytes + QueueUsage::kBodyIndexBytes;
        const uint64_t cost = disk ? group.bytes : group.messages * entry;
        if (cost == 0) continue;
        // Only its leader knows whether a member is connected, so it ranks as an offline queue.
        const OfflineQueue own{cost, group.messages, group.bytes};
        Queue queue{own.with_floor(), group.messages, nullptr, name, group.cap};
        if (group.role != GroupRole::Whole) queue.spread = own;
        visit(queue);
    }
    state.for_each_dead_letter_queue([&](SessionId session, const DeadLetterCounts& kept) {
        const uint64_t entry = QueueUsage::kLetterIndexBytes + QueueUsage::kBodyIndexBytes;
        const uint64_t cost = disk ? kept.bytes : kept.messages * entry;
        const OfflineQueue queue{cost, kept.messages, kept.bytes};
        visit({queue.with_floor(), kept.messages, nullptr, {}, 0, session});
    });
}

void BudgetEnforcer::enforce(std::chrono::milliseconds now) {
    now_ = now;
    if (now >= next_history_round_ && budgets_.history_spare() > 0) trim_histories();
    if (now < next_round_) return;
    const auto budget = budgets_.exceeded();
    if (!budget) return lift_caps();
    next_round_ = now + kRoundEvery;
    relaxed_since_.reset();
    may_have_caps_ = true;

    QueueCensus census;
    for (const ShardRunner* shard : shards_) {
        if (!shard->loaded()) continue;
        for_each_queue(shard->state(), *budget, [&](const Queue& queue) {
            if (queue.spread) return census.add(queue.group, *queue.spread);
            census.add(queue.cost);
        });
    }
    const auto plan = budgets_.plan(services_.id().value(), *budget, census, now);
    if (!plan) return;
    for (const ShardRunner* shard : shards_) {
        if (!shard->loaded() ||
            services_.lanes().lane(shard->group_id(), LaneClass::Control).unanswered() > 0)
            continue;
        uint64_t sent = 0;
        for_each_queue(shard->state(), *budget, [&](const Queue& queue) {
            const uint64_t allowed = queue.spread ? plan->allowed(queue.group, queue.cost.cost)
                                                  : plan->allowed(queue.cost);
            if (allowed >= queue.cost.cost || sent >= kRoundCommandsMax) return;
            sent += cut(*shard, queue, share_of(queue.messages, allowed, queue.cost.cost), *budget);
        });
    }
}

void BudgetEnforcer::trim_histories() {
    next_history_round_ = now_ + kRoundEvery;
    HistoryBudget::Report report{.worker = services_.id().value(), .histories = {}, .at = now_};
    for (const ShardRunner* shard : shards_) {
        if (!shard->loaded() || shard->state().histories().all().empty()) continue;
        for (const auto& [session, log] : shard->state().histories().all())
            report.histories.push_back(log.spare_bytes());
        const Group* replica = shard->replica();
        if (const storage::DiskWatch* disk = replica != nullptr ? replica->disk_watch() : nullptr) {
            report.disk_headroom = disk->headroom();
            report.disk_unit = disk->plan().unit;
        }
    }
    if (report.histories.empty()) return;
    const uint64_t level = budgets_.history_level(report);
    if (level == UINT64_MAX) return;
    for (const ShardRunner* shard : shards_) {
        if (!shard->loaded() ||
            services_.lanes().lane(shard->group_id(), LaneClass::Control).unanswered() >
                kHistoryCommandsMax)
            continue;
        for (const auto& [session, log] : shard->state().histories().all()) {
            if (log.spare_bytes() <= level) continue;
            services_.lanes().submit(
                shard->group_id(), LaneClass::Control, lane_token(LaneUser::Unwatched, 0),
                std::nullopt, TrimHistory{session, log.trim_point(level), HistoryTrim::Budget});
        }
    }
}

// Once for each time that the budgets have recovered. If another node is still above its own, that
// node caps the queue again.
void BudgetEnforcer::lift_caps() {
    const QueueBudgetLimits& limits = budgets_.limits();
    const bool room =
        budgets_.needed(QueueBudget::Disk) <= limits.disk - limits.disk / kRoomParts &&
        budgets_.used(QueueBudget::Index) <= limits.index - limits.index / kRoomParts;
    if (!room) return relaxed_since_.reset();
    if (!relaxed_since_) relaxed_since_ = now_;
    if (now_ - *relaxed_since_ < kLiftAfter || !std::exchange(may_have_caps_, false)) return;
    for (const ShardRunner* shard : shards_) {
        if (!shard->loaded()) continue;
        for_each_queue(shard->state(), QueueBudget::Index, [&](const Queue& queue) {
            if (queue.session != nullptr ? !queue.session->capped : queue.group_cap == 0) return;
            const SessionId session =
                queue.session != nullptr ? queue.session->session : SessionId();
            services_.lanes().submit(shard->group_id(), LaneClass::Control,
                                     lane_token(LaneUser::Unwatched, 0), std::nullopt,
                                     CapQueue{session, queue.group, 0});
        });
    }
}

uint64_t BudgetEnforcer::cut(const ShardRunner& shard, const Queue& queue, uint64_t keep,
                             QueueBudget budget) {
    const ShardState& state = shard.state();
    const auto send = [&](const CommandBody& body) {
        services_.lanes().submit(shard.group_id(), LaneClass::Control,
                                 lane_token(LaneUser::Unwatched, 0), std::nullopt, body);
        return uint64_t{1};
    };
    if (!state.limits().flow_control) {
        const auto view =
            queue.session != nullptr ? state.session(queue.session->session) : std::nullopt;
        log_.note(now_, {{"queue_trim_unavailable",
                          "queue budget exceeded, but trimming queues requires feature level 4"},
                         view ? std::string_view(view->client_id) : queue.group,
                         option_of(budget),
                         queue.messages - keep});
        return 1;
    }
    if (const SessionId session = queue.dead_letters_of; session != SessionId()) {
        const uint64_t drop = std::min<uint64_t>(queue.messages - keep, TakeDeadLetters::kStep);
        return send(TakeDeadLetters{session,
                                    budget == QueueBudget::Disk ? DeadLetterFate::OverDiskBudget
                                                                : DeadLetterFate::OverIndexBudget,
                                    state.dead_letter_trim_point(session, drop)});
    }
    const auto cap = static_cast<uint32_t>(std::max<uint64_t>(keep, 1));
    if (queue.session == nullptr) {
        const bool capped = queue.group_cap != 0 && queue.group_cap <= cap;
        return capped ? 0 : send(CapQueue{SessionId(), queue.group, cap, budget});
    }
    const QueueStatus& status = *queue.session;
    if (status.limits.policy == QueuePolicy::Reject)
        return status.capped ? 0 : send(CapQueue{status.session, {}, cap, budget});
    uint64_t sent = 0;
    if (status.limits.policy == QueuePolicy::Pace && status.connection && !status.evicted)
        sent += send(Evict{status.session, status.epoch, budget});
    const uint64_t excess = std::min(status.messages - keep, kTrimStepsMax * TrimQueue::kStep);
    const MessageNumber before = state.trim_point(status.session, status.messages - excess);
    for (uint64_t done = 0; done < excess; done += TrimQueue::kStep)
        sent += send(TrimQueue{status.session, status.epoch, before, budget});
    return sent;
}

}  // namespace quorate::cluster
