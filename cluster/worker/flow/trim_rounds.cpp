#include "cluster/worker/flow/trim_rounds.h"

#include <algorithm>
#include <utility>

#include "cluster/worker/flow/queue_budgets.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::milliseconds kTrimPause{100};
// Follows a round that could cut nothing while a replica was behind. That replica can keep a budget
// exceeded for long, and each round then writes a probe to every shard.
constexpr std::chrono::milliseconds kUnprovenPause{1'000};
// The pause grows with the sessions, so that rounds take a small part of a worker's time.
constexpr std::size_t kSessionsPerPauseMs = 100;
constexpr std::size_t kHoldersFreedPerTurn = 4096;

// A round cuts to a twentieth below the limit, so that not every new message needs a trim.
uint64_t trim_goal(uint64_t limit) {
    return limit - limit / 20;
}

}  // namespace

uint64_t TrimRounds::Round::cost(const Holding& holding) const {
    if (budget == QueueBudget::Total)
        return holding.total_bytes != 0 || holding.tenant_bytes != 0 ? holding.bytes : 0;
    if (disk_short && holding.kind != Holding::Kind::History) return 0;
    return budget == QueueBudget::Disk ? holding.disk : holding.index;
}

bool TrimRounds::has_work() const {
    return phase_of(step()) != Phase::Idle || budgets_.exceeded() || budgets_.history_spare() > 0 ||
           totals_due();
}

bool TrimRounds::totals_due() const {
    return recount_ || metered_ != budgets_.metered() ||
           (watches_tenants_ && stored_ != budgets_.used(QueueBudget::Disk));
}

void TrimRounds::set_tenant_total(const TenantTotal& now, bool outdated) {
    if (now.limit == 0 || now.limit < all_totals_[now.holder].limit) ceilings_.erase(now.holder);
    now.limit == 0 ? (void)all_totals_.erase(now.holder) : (void)(all_totals_[now.holder] = now);
    if (now.limit != 0 && now.held > now.limit / 2) {
        if (std::exchange(tenant_totals_[now.holder], now.limit) != now.limit)
            totals_changed_ = true;
        recount_ = true;
        return;
    }
    if (tenant_totals_.erase(now.holder) != 0) totals_changed_ = true;
    // Otherwise a burst would count as what the tenant had when its total was set.
    if (now.limit != 0 && !outdated) ceilings_[now.holder] = 0;
}

void TrimRounds::set_tenant_totals(const std::vector<TenantTotal>& changed) {
    const std::lock_guard lock(mutex_);
    const bool relearn = relearn_.exchange(false);
    if (relearn) ceilings_.clear();
    const bool outdated = held_outdated_.exchange(false);
    for (const TenantTotal& each : changed)
        set_tenant_total(each, outdated);
    if (outdated) {
        ceilings_missing_ = true;
    } else if (std::exchange(ceilings_missing_, false) || relearn) {
        for (const auto& [holder, total] : all_totals_) {
            if (!tenant_totals_.contains(holder)) ceilings_[holder] = 0;
        }
    }
    watches_tenants_ = !tenant_totals_.empty();
    // Idle queues need another round only until they are counted, and within what they may keep.
    for (const auto& [holder, limit] : tenant_totals_) {
        const auto ceiling = ceilings_.find(holder);
        if (ceiling == ceilings_.end() ||
            all_totals_.at(holder).held > std::max(limit, ceiling->second))
            recount_ = true;
    }
}

void TrimRounds::add_tenant_totals(std::span<Holding> holdings) {
    if (!watches_tenants_) return;
    const std::lock_guard lock(mutex_);
    for (Holding& each : holdings) {
        const auto found = each.of_tenant ? tenant_totals_.find(each.holder) : tenant_totals_.end();
        if (found != tenant_totals_.end()) each.tenant_bytes = found->second;
    }
}

bool TrimRounds::begin(std::chrono::milliseconds now, const DiskCeiling::Reading& disk,
                       Basis basis) {
    const std::lock_guard lock(mutex_);
    if (phase_of(step()) != Phase::Idle || now < next_round_) return false;
    const QueueBudgetLimits& limits = budgets_.limits();
    const uint64_t stored = budgets_.used(QueueBudget::Disk);
    if (catching_up_.exchange(false) && basis != Basis::Alone) ceiling_.start_over();
    const uint64_t ceiling = ceiling_.update(disk, stored, now);
    const std::array<std::pair<bool, Round>, 4> kinds{{
        {totals_due(), {QueueBudget::Total}},
        {budgets_.used(QueueBudget::Index) > limits.index,
         {QueueBudget::Index, limits.index, trim_goal(limits.index)}},
        {stored > limits.disk, {QueueBudget::Disk, limits.disk, trim_goal(limits.disk)}},
        {stored > ceiling && budgets_.history_spare() > 0,
         {QueueBudget::Disk, ceiling, ceiling, true}},
    }};
    // The kinds take turns, because a capped queue can keep one budget exceeded indefinitely.
    for (std::size_t tried = 0; tried < kinds.size(); ++tried) {
        const auto& [due, round] = kinds.at(turn_++ % kinds.size());
        if (!due) continue;
        if (round.budget == QueueBudget::Total) {
            recount_ = totals_changed_ = false;
            metered_ = budgets_.metered();
            stored_ = stored;
        }
        round_ = round;
        round_.basis = basis;
        used_ = walked_ = 0;
        step_ += 2;  // to Count
        return true;
    }
    return false;
}

void TrimRounds::count(std::span<const Holding> holdings, std::size_t steps, uint64_t used) {
    const std::lock_guard lock(mutex_);
    for (const Holding& each : holdings) {
        if (round_.budget != QueueBudget::Total) {
            plan_.add(each.holder, round_.cost(each));
            continue;
        }
        if (each.total_bytes != 0) plan_.add(each.account, each.bytes, each.total_bytes);
        if (each.tenant_bytes != 0) plan_.add(each.holder, each.bytes, each.tenant_bytes);
    }
    walked_ += steps;
    used_ += used;
}

std::vector<TrimRounds::Verdict> TrimRounds::judge(std::span<const Holding> holdings) {
    const std::lock_guard lock(mutex_);
    std::vector<Verdict> verdicts;
    for (const Holding& each : holdings) {
        Verdict& verdict = verdicts.emplace_back();
        if (round_.budget != QueueBudget::Total) {
            if (budgets_.used(round_.budget) > round_.goal)
                verdict.allowed = plan_.allowed(each.holder, level_);
            continue;
        }
        verdict.has_room = true;
        judge_total(each.account, verdict);
        if (each.tenant_bytes != 0) judge_total(each.holder, verdict);
    }
    return verdicts;
}

void TrimRounds::judge_total(uint64_t account, Verdict& verdict) const {
    const TrimPlan::Holder* const total = plan_.find(account);
    if (total == nullptr) return;
    if (total->queues.sum() > total->limit - total->limit / 10) verdict.has_room = false;
    const auto learned = ceilings_.find(account);
    // Without a ceiling, the total has changed since this round counted.
    if (learned == ceilings_.end() && tenant_totals_.contains(account)) return;
    const uint64_t ceiling = learned != ceilings_.end() ? learned->second : 0;
    if (total->queues.sum() <= std::max(total->limit, ceiling)) return;
    const uint64_t goal = ceiling > total->limit ? ceiling : trim_goal(total->limit);
    verdict.allowed = std::min(verdict.allowed, total->queues.level(goal));
}

// A proven round may leave out shards, so its sums would lower a ceiling too far.
void TrimRounds::lower_ceilings() {
    if (round_.budget != QueueBudget::Total || round_.basis == Basis::Proven) return;
    if (relearn_.exchange(false)) ceilings_.clear();
    for (const auto& [tenant, limit] : tenant_totals_) {
        const TrimPlan::Holder* const total = plan_.find(tenant);
        // A count with the earlier total, or with none, says nothing about this one.
        if (!ceilings_.contains(tenant) && totals_changed_) continue;
        const uint64_t sum = total != nullptr ? total->queues.sum() : 0;
        uint64_t& ceiling = ceilings_.try_emplace(tenant, sum).first->second;
        ceiling = std::min(ceiling, sum);
    }
}

bool TrimRounds::finish(std::chrono::milliseconds now) {
    const std::lock_guard lock(mutex_);
    if (finished_ + 1 < workers_) {
        ++finished_;
        return true;
    }
    const Phase phase = phase_of(step());
    if (phase == Phase::Cut && !plan_.clear_some(kHoldersFreedPerTurn)) return false;
    finished_ = 0;
    if (phase == Phase::Count) level_ = plan_level();
    if (phase == Phase::Count) lower_ceilings();
    if (phase == Phase::Cut) {
        end_cut(now);
    } else {
        ++step_;
    }
    return true;
}

uint64_t TrimRounds::plan_level() const {
    // The trial may have added up outdated states, so nothing is cut unless the proven sum is above
    // the limit too. A short disk may also be due only to a replica that is catching up.
    if (round_.basis == Basis::Proven &&
        (used_ <= round_.limit || (round_.disk_short && catching_up_)))
        return UINT64_MAX;
    if (used_ <= round_.goal) return UINT64_MAX;
    const uint64_t held = plan_.holders().sum();
    // The holders keep a minimum: if the cause is elsewhere, such as other files, emptying them
    // would not help.
    const uint64_t least =
        round_.disk_short ? (used_ - std::min(used_, held)) / 8 : round_.goal / 4;
    return plan_.holders().level(std::max(held - std::min(held, used_ - round_.goal), least));
}

void TrimRounds::end_cut(std::chrono::milliseconds now) {
    const bool cut = cut_.exchange(false);
    if (round_.basis == Basis::Trial && cut) {
        round_.basis = Basis::Proven;
        used_ = 0;
        step_ += 2;  // to Probe
        return;
    }
    const bool in_vain = unproven_.exchange(false) && !cut;
    next_round_ = now + (in_vain ? kUnprovenPause : kTrimPause) +
                  std::chrono::milliseconds(walked_ / workers_ / kSessionsPerPauseMs);
    ++step_;
}

}  // namespace quorate::cluster
