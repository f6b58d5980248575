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

constexpr std::chrono::milliseconds kBudgetLookEvery{25};
constexpr std::size_t kBudgetStepsPerTurn = 1024;
// Unanswered by one shard. A command that is sent twice drops once.
constexpr uint64_t kTrimCommandsMax = 1024;
constexpr uint64_t kTrimStepsMax = 64;  // of one queue in a round
// Caps are lifted when this part of both budgets has been free for so long.
constexpr uint64_t kRoomParts = 10;
constexpr std::chrono::milliseconds kLiftAfter{3'000};

}  // namespace

BudgetEnforcer::Wake BudgetEnforcer::enforce(std::chrono::milliseconds now) {
    now_ = now;
    if (!walk_) return look_for_work();
    Walk& walk = *walk_;
    for (std::size_t steps = 0; walk.shard < shards_.size();) {
        if (steps >= kBudgetStepsPerTurn) return Wake::ThisWorker;
        const ShardRunner& shard = *shards_[walk.shard];
        if (shard.loaded()) steps += advance(walk, shard, kBudgetStepsPerTurn - steps);
        if (shard.loaded() && !walk.cursor.done) continue;
        ++walk.shard;
        walk.cursor = {};
        walk.used = UINT64_MAX;
    }
    TrimRounds& rounds = budgets_.rounds();
    const bool of_totals = walk.phase == Phase::Cut && rounds.round().budget == QueueBudget::Total;
    if (walk.phase != Phase::Idle && !rounds.finish(now)) return Wake::ThisWorker;
    if (of_totals) capped_by_total_ = std::move(walk.capped);
    if (!capped_by_total_.empty()) rounds.recount();
    walk_.reset();
    return rounds.step() != step_ ? Wake::AllWorkers : Wake::Nobody;
}

BudgetEnforcer::Wake BudgetEnforcer::look_for_work() {
    TrimRounds& rounds = budgets_.rounds();
    const uint64_t step = rounds.step();
    if (std::exchange(step_, step) != step && TrimRounds::phase_of(step) != Phase::Idle) {
        walk_ = Walk{TrimRounds::phase_of(step)};
        return Wake::ThisWorker;
    }
    if (now_ < next_look_) return Wake::Nobody;
    next_look_ = now_ + kBudgetLookEvery;

    const QueueBudgetLimits& limits = budgets_.limits();
    const bool room = budgets_.used(QueueBudget::Disk) <= limits.disk - limits.disk / kRoomParts &&
                      budgets_.used(QueueBudget::Index) <= limits.index - limits.index / kRoomParts;
    if (!room || !relaxed_since_) relaxed_since_ = now_;
    // Once for each recovery. If another node is still above its budget, it caps the queue again.
    if (now_ - *relaxed_since_ >= kLiftAfter && std::exchange(may_have_caps_, false)) {
        walk_ = Walk{Phase::Idle};
        return Wake::ThisWorker;
    }
    for (const ShardRunner* shard : shards_) {
        if (shard->replica() == nullptr) continue;
        DiskCeiling::Reading reading;
        if (const storage::DiskWatch* disk = shard->replica()->disk_watch())
            reading = {disk->headroom(), disk->plan().unit};
        return rounds.begin(now_, reading) ? Wake::AllWorkers : Wake::Nobody;
    }
    return Wake::Nobody;
}

std::size_t BudgetEnforcer::advance(Walk& walk, const ShardRunner& shard, std::size_t steps_max) {
    std::vector<Holding> holdings;
    const std::size_t steps = shard.state().holdings(walk.cursor, steps_max, holdings);
    if (walk.phase == Phase::Cut) return steps + cut_all(walk, shard, holdings);
    if (walk.phase == Phase::Count) {
        TrimRounds& rounds = budgets_.rounds();
        const QueueUsage usage = shard.state().usage();
        walk.used = std::min(walk.used,
                             rounds.round().budget == QueueBudget::Disk ? usage.disk : usage.index);
        rounds.count(holdings, steps, walk.cursor.done ? walk.used : 0);
        return steps;
    }
    for (const Holding& each : holdings) {
        if (each.cap != 0 &&
            !capped_by_total_.contains({shard.group_id(), each.session, std::string(each.group)}))
            send(shard, CapQueue{each.session, each.group, 0});
    }
    return steps;
}

std::size_t BudgetEnforcer::cut_all(Walk& walk, const ShardRunner& shard,
                                    std::span<const Holding> holdings) {
    TrimRounds& rounds = budgets_.rounds();
    const TrimRounds::Round& round = rounds.round();
    const bool of_totals = round.budget == QueueBudget::Total;
    const std::vector<TrimRounds::Verdict> verdicts = rounds.judge(holdings);
    std::size_t steps = 0;
    for (std::size_t at = 0; at < holdings.size(); ++at) {
        const Holding& each = holdings[at];
        const uint64_t cost = round.cost(each);
        const uint64_t due = cost - std::min(cost, verdicts[at].allowed);
        const auto key = [&] { return CapKey{shard.group_id(), each.session, each.group}; };
        if (of_totals && capped_by_total_.contains(key())) {
            if (verdicts[at].has_room) send(shard, CapQueue{each.session, each.group, 0});
            if (!verdicts[at].has_room) walk.capped.insert(key());
        }
        if (due == 0 || each.kind == Holding::Kind::Will) continue;
        if (of_totals) {
            rounds.recount();
        } else {
            may_have_caps_ = true;
            relaxed_since_.reset();
        }
        if (services_.lanes().lane(shard.group_id(), LaneClass::Control).unanswered() >=
            kTrimCommandsMax)
            continue;
        if (each.kind == Holding::Kind::History) {
            const HistoryLog& log = *shard.state().histories().find(each.session);
            if (const uint64_t spare = log.spare_bytes(); spare > 0)
                send(shard, TrimHistory{each.session, log.trim_point(spare - std::min(spare, due)),
                                        HistoryTrim::Budget});
        } else if (due <= walk.surplus) {
            walk.surplus -= due;
        } else {
            const uint64_t keep = share_of(each.messages, cost - due, cost);
            if (each.cap == 0)
                walk.surplus += std::max(cost - share_of(cost, keep, each.messages), due) - due;
            steps += (each.messages - keep) / 64;
            if (cut(shard, each, keep, round.budget) && of_totals) walk.capped.insert(key());
        }
    }
    return steps;
}

void BudgetEnforcer::send(const ShardRunner& shard, const CommandBody& body) {
    services_.lanes().submit(shard.group_id(), LaneClass::Control,
                             lane_token(LaneUser::Unwatched, 0), std::nullopt, body);
}

bool BudgetEnforcer::cut(const ShardRunner& shard, const Holding& holding, uint64_t keep,
                         QueueBudget budget) {
    const ShardState& state = shard.state();
    const SessionId session = holding.session;
    if (!state.limits().flow_control) {
        const auto view = state.session(session);
        log_.note(now_, {{"queue_trim_unavailable",
                          "queue budget exceeded, but trimming queues requires feature level 4"},
                         view ? std::string_view(view->client_id) : holding.group,
                         option_of(budget),
                         holding.messages - keep});
        return false;
    }
    if (holding.kind == Holding::Kind::DeadLetters) {
        const uint64_t drop = std::min<uint64_t>(holding.messages - keep, TakeDeadLetters::kStep);
        send(shard, TakeDeadLetters{session,
                                    budget == QueueBudget::Disk ? DeadLetterFate::OverDiskBudget
                                                                : DeadLetterFate::OverIndexBudget,
                                    state.dead_letter_trim_point(session, drop)});
        return false;
    }
    const auto status = state.queue_status(session);
    const bool never_trimmed = !status || status->limits.policy == QueuePolicy::Reject;
    // A group can come under a total because a member leaves, which must not trim it.
    if (!status && budget == QueueBudget::Total) keep = holding.messages;
    // What may have been sent cannot be dropped, and the window of a connector can hold gigabytes.
    const bool capped =
        never_trimmed || (status->limits.policy != QueuePolicy::Pace &&
                          status->receive_maximum > keep && state.limits().isolation);
    const auto cap = static_cast<uint32_t>(std::max<uint64_t>(keep, 1));
    if (capped && (holding.cap == 0 || (!status && cap < holding.cap)))
        send(shard, CapQueue{session, holding.group, cap, budget});
    if (never_trimmed || (capped && holding.messages <= status->receive_maximum)) return true;
    if (status->limits.policy == QueuePolicy::Pace && status->connection && !status->evicted)
        send(shard, Evict{session, status->epoch, budget});
    const uint64_t excess = std::min(holding.messages - keep, kTrimStepsMax * TrimQueue::kStep);
    const MessageNumber before = state.trim_point(session, holding.messages - excess);
    for (uint64_t done = 0; done < excess; done += TrimQueue::kStep)
        send(shard, TrimQueue{session, status->epoch, before, budget});
    return capped;
}

}  // namespace quorate::cluster
