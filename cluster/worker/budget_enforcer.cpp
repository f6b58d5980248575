#include "cluster/worker/budget_enforcer.h"

#include <algorithm>
#include <string>
#include <utility>

#include "cluster/history/histories.h"
#include "cluster/worker/flow/mutants.h"
#include "cluster/worker/flow/queue_supervisor.h"
#include "cluster/worker/leader/shard_runner.h"
#include "cluster/worker/services/worker_services.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::milliseconds kBudgetLookEvery{25};
constexpr std::size_t kBudgetStepsPerTurn = 1024;
// Limits the unanswered commands per shard. A trim that is sent twice drops its messages only once.
constexpr uint64_t kTrimCommandsMax = 1024;
constexpr uint64_t kTrimStepsMax = 64;  // TrimQueue commands per queue and round
// Caps are lifted when 1/kRoomParts of both budgets has been free for kLiftAfter.
constexpr uint64_t kRoomParts = 10;
constexpr std::chrono::milliseconds kLiftAfter{3'000};
// After such a gap between a worker's iterations, its replicas no longer count as current.
constexpr std::chrono::milliseconds kStalledAfter{2'000};

// Returns whether the replica applies its log, so that a probe can succeed.
bool applies(const ShardRunner& shard) {
    return shard.loaded() && shard.replica() != nullptr &&
           shard.replica()->health() == GroupHealth::Sound;
}

// Returns whether entries or a snapshot may be on their way to the replica.
bool receives(const ShardRunner& shard) {
    const Group* replica = shard.replica();
    return replica != nullptr && replica->health() == GroupHealth::Sound &&
           replica->leader() != ReplicaId();
}

bool holds_messages(const ShardRunner& shard) {
    const QueueUsage usage = shard.loaded() ? shard.state().usage() : QueueUsage();
    return usage.disk != 0 || usage.index != 0;
}

}  // namespace

BudgetEnforcer::Wake BudgetEnforcer::enforce(std::chrono::milliseconds now) {
    if (now - std::exchange(now_, now) > kStalledAfter) {
        for (ShardRunner* shard : shards_)
            shard->probe().lapse();
    }
    if (!walk_) return look_for_work();
    Walk& walk = *walk_;
    if (walk.phase == Phase::Probe && !probes_settled()) return Wake::Nobody;
    for (std::size_t steps = 0; walk.phase != Phase::Probe && walk.shard < shards_.size();) {
        if (steps >= kBudgetStepsPerTurn) return Wake::ThisWorker;
        if (ShardRunner& shard = *shards_[walk.shard]; covers(walk, shard)) {
            steps += advance(walk, shard, kBudgetStepsPerTurn - steps);
            if (!walk.cursor.done) continue;
        }
        ++walk.shard;
        walk.cursor = {};
        walk.used = UINT64_MAX;
    }
    TrimRounds& rounds = budgets_.rounds();
    const bool of_totals = walk.phase == Phase::Cut && rounds.round().budget == QueueBudget::Total;
    if (walk.phase != Phase::Idle && !rounds.finish(now)) return Wake::ThisWorker;
    if (of_totals) capped_by_total_ = std::move(walk.capped);
    // Only a round for totals lifts these caps, and a queue that shrinks may not start one.
    if (!capped_by_total_.empty()) rounds.recount();
    walk_.reset();
    return rounds.step() != step_ ? Wake::AllWorkers : Wake::Nobody;
}

BudgetEnforcer::Wake BudgetEnforcer::look_for_work() {
    TrimRounds& rounds = budgets_.rounds();
    const uint64_t step = rounds.step();
    if (std::exchange(step_, step) != step) begin_walk(TrimRounds::phase_of(step));
    if (walk_) return Wake::ThisWorker;
    if (now_ < next_look_) return Wake::Nobody;
    next_look_ = now_ + kBudgetLookEvery;

    const QueueBudgetLimits& limits = budgets_.limits();
    const bool room = budgets_.used(QueueBudget::Disk) <= limits.disk - limits.disk / kRoomParts &&
                      budgets_.used(QueueBudget::Index) <= limits.index - limits.index / kRoomParts;
    if (!room || !relaxed_since_) relaxed_since_ = now_;
    // Caps are lifted once per recovery. A node that is still above its budget sets them again.
    if (now_ - *relaxed_since_ >= kLiftAfter && std::exchange(may_have_caps_, false)) {
        walk_ = Walk{Phase::Idle};
        return Wake::ThisWorker;
    }
    const bool alone =
        services_.context().others == nullptr || mutated(FlowMutant::StaleReplicaTrims);
    for (const ShardRunner* shard : shards_) {
        if (shard->replica() == nullptr) continue;
        DiskCeiling::Reading reading;
        if (const storage::DiskWatch* disk = shard->replica()->disk_watch())
            reading = {disk->headroom(), disk->plan().unit};
        const bool begun = rounds.begin(now_, reading, alone ? Basis::Alone : Basis::Trial);
        return begun ? Wake::AllWorkers : Wake::Nobody;
    }
    return Wake::Nobody;
}

void BudgetEnforcer::begin_walk(Phase phase) {
    if (phase == Phase::Idle) {
        for (ShardRunner* shard : shards_)
            shard->probe().lapse();
        return;
    }
    walk_ = Walk{phase};
    if (phase == Phase::Probe) send_probes();
    if (phase != Phase::Cut) return;
    const Basis basis = budgets_.rounds().round().basis;
    if (basis == Basis::Proven) walk_->capped = capped_by_total_;
    // Watching starts one phase early, so that all workers watch before any probe is sent.
    for (ShardRunner* shard : shards_) {
        if (basis == Basis::Trial && applies(*shard)) shard->probe().watch(shard->state().usage());
    }
}

void BudgetEnforcer::send_probes() {
    // An empty replica adds to no sum, but what it has yet to receive fills the disk.
    const bool empty_too = budgets_.rounds().round().disk_short;
    WorkerLanes& lanes = services_.lanes();
    const uint64_t token = lane_token(LaneUser::Unwatched, step_);
    for (ShardRunner* shard : shards_) {
        const GroupId group = shard->group_id();
        if (!applies(*shard) || !(empty_too || holds_messages(*shard))) {
            shard->probe().lapse();
        } else if (shard->probe().ask(lanes.lane(group, LaneClass::Control).lane(), token, now_)) {
            lanes.submit(group, LaneClass::Control, token, std::nullopt, Void{});
        }
    }
}

bool BudgetEnforcer::probes_settled() {
    bool awaited = false;
    for (ShardRunner* shard : shards_)
        awaited = shard->probe().awaited(now_) || awaited;
    if (awaited) return false;
    TrimRounds& rounds = budgets_.rounds();
    for (ShardRunner* shard : shards_) {
        if (covers(*walk_, *shard)) continue;
        if (holds_messages(*shard)) rounds.note_unproven();
        if (rounds.round().disk_short && receives(*shard)) rounds.catching_up();
    }
    return true;
}

bool BudgetEnforcer::covers(const Walk& walk, ShardRunner& shard) const {
    if (walk.phase == Phase::Idle) return shard.loaded();
    const TrimRounds::Round& round = budgets_.rounds().round();
    if (round.basis != Basis::Proven) return shard.loaded();
    // ReplicaProbe keeps no floor per account, so a total adds up the replicas' present states.
    // These must be close in time, so only leaders and replicas with a prompt probe count.
    return applies(shard) && shard.probe().proven() &&
           (round.budget != QueueBudget::Total || shard.probe().prompt() || shard.leading());
}

std::size_t BudgetEnforcer::advance(Walk& walk, ShardRunner& shard, std::size_t steps_max) {
    std::vector<Holding> holdings;
    const std::size_t steps = shard.state().holdings(walk.cursor, steps_max, holdings);
    budgets_.rounds().add_tenant_totals(holdings);
    if (walk.phase == Phase::Cut) return steps + cut_all(walk, shard, holdings);
    if (walk.phase == Phase::Count) {
        TrimRounds& rounds = budgets_.rounds();
        const QueueUsage usage = shard.state().usage();
        const QueueBudget budget = rounds.round().budget;
        walk.used = std::min(walk.used, budget == QueueBudget::Disk ? usage.disk : usage.index);
        if (rounds.round().basis == Basis::Proven) walk.used = shard.probe().floor(budget);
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
        // A proven round may leave out shards, so its sums cannot show that a cap may be lifted.
        if (of_totals && round.basis != Basis::Proven) {
            const bool known = capped_by_total_.contains(key());
            if (known && verdicts[at].has_room) send(shard, CapQueue{each.session, each.group, 0});
            // After a restart, this takes over the caps that a total still needs.
            if ((known || each.cap != 0) && !verdicts[at].has_room) walk.capped.insert(key());
        }
        if (due == 0 || each.kind == Holding::Kind::Untrimmed) continue;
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
                send_cut(shard,
                         TrimHistory{each.session, log.trim_point(spare - std::min(spare, due)),
                                     HistoryTrim::Budget});
        } else if (due <= walk.surplus) {
            walk.surplus -= due;
        } else {
            const uint64_t keep = share_of(each.messages, cost - due, cost);
            if (each.cap == 0)
                walk.surplus += std::max(cost - share_of(cost, keep, each.messages), due) - due;
            steps += (each.messages - keep) / 64;
            const uint64_t cuts = walk.cuts;
            const bool capped = cut(shard, each, keep, round.budget);
            // A trial does not send its CapQueue, so that cap must not be recorded as set.
            const bool withheld = round.basis == Basis::Trial && walk.cuts != cuts;
            if (capped && of_totals && !withheld) walk.capped.insert(key());
        }
    }
    return steps;
}

void BudgetEnforcer::send_cut(const ShardRunner& shard, const CommandBody& body) {
    ++walk_->cuts;
    TrimRounds& rounds = budgets_.rounds();
    rounds.note_cut();
    if (rounds.round().basis != Basis::Trial) send(shard, body);
}

void BudgetEnforcer::send(const ShardRunner& shard, const CommandBody& body) {
    services_.lanes().submit(shard.group_id(), LaneClass::Control,
                             lane_token(LaneUser::Unwatched, 0), std::nullopt, body);
}

bool BudgetEnforcer::cut(const ShardRunner& shard, const Holding& holding, uint64_t keep,
                         QueueBudget budget) {
    const ShardState& state = shard.state();
    const SessionId session = holding.session;
    if (holding.kind == Holding::Kind::DeadLetters) {
        const uint64_t drop = std::min<uint64_t>(holding.messages - keep, TakeDeadLetters::kStep);
        send_cut(shard,
                 TakeDeadLetters{session,
                                 budget == QueueBudget::Disk ? DeadLetterFate::OverDiskBudget
                                                             : DeadLetterFate::OverIndexBudget,
                                 state.dead_letter_trim_point(session, drop)});
        return false;
    }
    const auto status = state.queue_status(session);
    const bool never_trimmed = !status || status->limits.policy == QueuePolicy::Reject;
    // An ordinary group (it has no `status`) can become subject to a rule's total merely because a
    // member leaves. That must not cost it messages, so it is capped at its present size.
    if (!status && budget == QueueBudget::Total && holding.total_bytes != 0 &&
        !state.group_queue(holding.group).never_drops)
        keep = holding.messages;
    // Messages that may have been sent cannot be dropped, and a connector's window can hold
    // gigabytes. So a queue with a drop policy is capped too if its window is larger than `keep`.
    const bool capped = never_trimmed || (status->limits.policy != QueuePolicy::Pace &&
                                          status->receive_maximum > keep);
    const auto cap = static_cast<uint32_t>(std::max<uint64_t>(keep, 1));
    // A cap is a count, so it has to fall when the messages get larger.
    if (capped && (holding.cap == 0 || (never_trimmed && cap < holding.cap)))
        send_cut(shard, CapQueue{session, holding.group, cap, budget});
    if (never_trimmed || (capped && holding.messages <= status->receive_maximum)) return true;
    if (status->limits.policy == QueuePolicy::Pace && status->connection && !status->evicted)
        send_cut(shard, Evict{session, status->epoch, budget});
    const uint64_t excess = std::min(holding.messages - keep, kTrimStepsMax * TrimQueue::kStep);
    const MessageNumber before = state.trim_point(session, holding.messages - excess);
    // One TrimQueue drops at most kStep messages, so the same command is sent several times.
    for (uint64_t done = 0; done < excess; done += TrimQueue::kStep)
        send_cut(shard, TrimQueue{session, status->epoch, before, budget});
    return capped;
}

}  // namespace quorate::cluster
