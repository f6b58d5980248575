// Carries out, for one group on this node, what the reconciler says is next while this node leads
// it: changes of members, hand-overs, reports to `meta`, the end of leases. While it does not lead,
// it only sees to it that the replica listens to those that `meta` names.
//
//   tick() ─► view of the group ─► next_step(meta, view) ─► Group::change | Group::transfer
//                                                           | report | TableLease::stop
//
// It remembers nothing that matters: only since when followers keep up, what it has reported within
// the last second, and that a hand-over has just been tried.
//
// Every replica tells its leader by its priority how fit its node is to lead (control/fitness.h);
// until the first `tick` it is doubtful, since a node that starts has no leases yet.
//
// While its node founds a cluster, the preferred replica of a shard campaigns first. If another one
// wins, that one hands over without the usual delays, because readiness waits for it.
//
// How it is driven: `tick` each 100 ms or so, and after applied entries of the group or of `meta`,
// with the newest state of `meta` that this thread has, and the entry it is as of. `judge` before
// it, with what the node knows of itself.
//
// Thread: the group's worker. Owner: whoever owns the group's machine; `set_group(nullptr)` before
// the group goes. Errors: what the group refuses is tried again with a later tick.
// Spec: R-8 (move), R-10 (who leaves), Raft §3.10, §4.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/control/catch_up.h"
#include "cluster/control/fitness.h"
#include "cluster/control/group_reconciler.h"
#include "cluster/group/group.h"
#include "cluster/meta/meta_state.h"
#include "cluster/steward/table_lease.h"
#include "proto/base/environment.h"
#include "proto/base/ids.h"
#include "proto/base/log.h"

namespace quorate::cluster {

class GroupSteward {
  public:
    // A command for `meta`; may be lost.
    using Report = std::function<void(const MetaCommandBody& command)>;

    struct Options {
        std::chrono::milliseconds report_again{1000};
        // A hand-over that came to nothing is not tried again at once: while one is under way the
        // group takes no proposals.
        std::chrono::milliseconds transfer_again{5000};
        std::chrono::milliseconds unfit_again{1500};  // for a leader that cannot go on
        // A node that was unfit is in doubt for so long, or leaders would run to and fro where all
        // nodes are late now and then.
        std::chrono::milliseconds doubtful{5000};
        // A new leader is not asked to lead elsewhere before.
        std::chrono::milliseconds fresh{3000};
        // A successor would begin a broadcast again, so a transfer waits this long for its end.
        std::chrono::milliseconds broadcast_wait{60'000};
        // Messages and log of a group that is small: see Planner.
        uint64_t small_bytes_max = uint64_t{4} << 20U;
    };

    // `lease`: of a table's group; null for others. Clock and lease outlive this.
    GroupSteward(GroupId group, const Clock& clock, const Log& log, Report report,
                 TableLease* lease, const Options& options);
    GroupSteward(GroupId group, const Clock& clock, const Log& log, Report report,
                 TableLease* lease = nullptr);

    // Null: not here any more.
    void set_group(Group* group);
    // These take part too, as other nodes say, whose `meta` is further; empty: nobody any more.
    void introduce(std::vector<ReplicaId> replicas);
    // Asked before a transfer: whether the leader is distributing a broadcast.
    void set_broadcast_probe(std::function<bool()> probe) { broadcasts_ = std::move(probe); }
    void judge(const NodeCondition& condition) { condition_ = condition; }
    void tick(const MetaState& meta, LogIndex as_of);
    // This replica leads, and another one that is not leaving could take over.
    [[nodiscard]] bool awaits_successor() const;
    // As of the last tick. False where this node has no voter to tell by. Thread: any.
    [[nodiscard]] bool is_small() const { return small_.load(std::memory_order_relaxed); }

  private:
    void learn(const MetaState& meta);
    void take_fitness();
    void measure(const MetaState& meta);
    void campaign_if_preferred(const MetaState& meta);
    [[nodiscard]] bool accepts(const GroupFollower& follower) const;
    [[nodiscard]] LedGroupView view() const;
    [[nodiscard]] bool waits_for_broadcast();
    void carry_out(const NothingToDo& step);
    void carry_out(const ChangeConfiguration& step);
    void carry_out(const TransferLeadership& step);
    void carry_out(const ReportConfigured& step);
    void carry_out(const StopLeases& step);

    const GroupId id_;
    const Clock& clock_;
    const Log log_;
    const Report report_;
    TableLease* const lease_;
    const Options options_;
    Group* group_ = nullptr;
    std::vector<ReplicaId> introduced_;
    std::function<bool()> broadcasts_;
    NodeCondition condition_;
    Fitness fitness_ = Fitness::Doubtful;
    uint32_t priority_ = priority_of(fitness_);
    std::chrono::nanoseconds doubtful_until_{};
    bool campaigned_ = false;
    std::atomic<bool> small_{false};
    std::optional<LogIndex> learnt_;  // as of which state of `meta`

    Term term_;  // that `catch_up_` is of
    std::chrono::nanoseconds led_since_{};
    CatchUp catch_up_;
    std::optional<LogIndex> reported_;
    std::chrono::nanoseconds report_due_{};
    std::chrono::nanoseconds transfer_due_{};
    std::optional<std::chrono::nanoseconds> transfer_wanted_since_;
};

}  // namespace quorate::cluster
