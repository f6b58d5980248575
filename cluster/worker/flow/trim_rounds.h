// Takes the workers of a node through the rounds that enforce its budgets. No worker cuts before
// all have counted, since the largest account may be in another worker's shards.
//
//   Idle ──something is short──► Count ──all workers──► Cut ──all workers──► Idle
//                                  ▲                     │
//                                  └─────── Probe ◄──────┘ a trial would have cut
//
// In a cluster a round begins as a *trial*, which drops nothing. If it would have dropped
// something, it is repeated over the replicas that prove to be current (see ReplicaProbe). So a
// budget that stays exceeded with nothing to cut costs no log entries.
//
// Thread: any worker. Owner: QueueBudgets. Errors: none. Spec: G17.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <span>
#include <vector>

#include "cluster/shard/command.h"
#include "cluster/shard/holding.h"
#include "cluster/topics/usage_tracker.h"
#include "cluster/worker/flow/disk_ceiling.h"
#include "cluster/worker/flow/trim_plan.h"

namespace quorate::cluster {

class QueueBudgets;

class TrimRounds {
  public:
    enum class Phase : uint8_t { Idle, Probe, Count, Cut };
    // Says which replicas a round counts, and whether it cuts.
    enum class Basis : uint8_t {
        Alone,   // counts all and cuts: a standalone node cannot be behind
        Trial,   // counts all and cuts nothing
        Proven,  // counts and cuts only the replicas that are current
    };
    struct Round {
        QueueBudget budget = QueueBudget::Disk;
        // A use above `limit` is cut down to `goal`. A round for QueueBudget::Total has neither.
        uint64_t limit = 0;
        uint64_t goal = 0;
        // The disk itself is nearly full. Only histories are cut then, because the refusal of
        // publishes already keeps all queues from growing.
        bool disk_short = false;
        Basis basis = Basis::Alone;

        [[nodiscard]] uint64_t cost(const Holding& holding) const;
    };
    struct Verdict {
        uint64_t allowed = UINT64_MAX;  // how much of its cost the holding may keep
        bool has_room = false;          // in a round for totals: a tenth of its total is free
    };

    TrimRounds(const QueueBudgets& budgets, std::size_t workers)
        : budgets_(budgets), workers_(workers) {}

    // Returns a counter that rises with each phase. phase_of() derives the phase from it.
    [[nodiscard]] uint64_t step() const { return step_.load(); }
    [[nodiscard]] static Phase phase_of(uint64_t step) { return static_cast<Phase>(step % 4); }
    // Returns false if no round is under way and begin() would start none.
    [[nodiscard]] bool has_work() const;
    // Begins a round if one is due, and returns true if it did. Requires: `basis` is not Proven.
    [[nodiscard]] bool begin(std::chrono::milliseconds now, const DiskCeiling::Reading& disk,
                             Basis basis);
    // Notes that a replica is behind or has just loaded a state, which alone may fill the disk.
    void catching_up() { catching_up_ = relearn_ = held_outdated_ = true; }
    // Requests another round for totals, even if no queue grows.
    void recount() { recount_ = true; }
    // Takes the tenants whose totals or queues have changed since the last call, which comes about
    // once a second. While any tenant holds over half of its total, every change of the queues is
    // followed by a round. A tenant that is found above a new or lower total keeps what it has, and
    // may only shrink.
    void set_tenant_totals(const std::vector<TenantTotal>& changed);

    // A worker may call the methods below only while it has not finished the present phase.
    [[nodiscard]] const Round& round() const { return round_; }
    // Sets Holding::tenant_bytes, which count() and judge() need in a round of totals.
    void add_tenant_totals(std::span<Holding> holdings);
    // Adds holdings to the plan. `used` is the use of a shard whose walk ends with them, else 0.
    void count(std::span<const Holding> holdings, std::size_t steps, uint64_t used);
    [[nodiscard]] std::vector<Verdict> judge(std::span<const Holding> holdings);
    // Notes that the worker has sent a cut, or has withheld one in a trial.
    void note_cut() { cut_ = true; }
    // Notes that a replica which holds messages has not proved to be current.
    void note_unproven() { unproven_ = true; }
    // Ends the phase for the calling worker. Returns false if the worker must call it again,
    // because the last one to finish frees the plan in steps.
    [[nodiscard]] bool finish(std::chrono::milliseconds now);

  private:
    [[nodiscard]] bool totals_due() const;
    void set_tenant_total(const TenantTotal& now, bool outdated);
    void judge_total(uint64_t account, Verdict& verdict) const;
    [[nodiscard]] uint64_t plan_level() const;
    void lower_ceilings();
    void end_cut(std::chrono::milliseconds now);

    const QueueBudgets& budgets_;
    const std::size_t workers_;
    std::atomic<uint64_t> step_{0};
    std::atomic<uint64_t> metered_{0};  // QueueBudgets::metered() at the last round for totals
    std::atomic<uint64_t> stored_{0};   // the use of the disk budget at that round
    std::atomic<bool> watches_tenants_{false};
    std::atomic<bool> recount_{false};
    std::atomic<bool> catching_up_{false};
    std::atomic<bool> relearn_{false};        // the ceilings, since the node holds other states
    std::atomic<bool> held_outdated_{false};  // the same for the next set_tenant_totals()
    std::atomic<bool> cut_{false};
    std::atomic<bool> unproven_{false};
    std::mutex mutex_;  // guards the rest
    Round round_;
    std::map<uint64_t, TenantTotal> all_totals_;
    std::map<uint64_t, uint64_t> tenant_totals_;  // of those that hold over half of theirs
    // The least that each tenant has held since its total was set. It counts if it is above that.
    std::map<uint64_t, uint64_t> ceilings_;
    bool ceilings_missing_ = false;  // of tenants that have room
    bool totals_changed_ = false;    // since the last round for totals began
    TrimPlan plan_;
    DiskCeiling ceiling_;
    std::size_t turn_ = 0;  // rotates through the kinds of round
    std::size_t finished_ = 0;
    std::size_t walked_ = 0;
    uint64_t used_ = 0;
    uint64_t level_ = 0;
    std::chrono::milliseconds next_round_{0};
};

}  // namespace quorate::cluster
