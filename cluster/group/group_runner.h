// All groups of one worker, and what one turn does with them, without a thread: the worker runs it
// on its own, a simulation in virtual time.
//
// A turn: ticks that are due; for every touched group what it wants to append, all in ONE request
// to the log, and their heartbeats, all in ONE message per node; what is committed and durable, all
// in ONE state batch; then the machines' callbacks.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "cluster/group/append_scheduler.h"
#include "cluster/group/group.h"
#include "proto/base/cadence.h"
#include "proto/base/environment.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"
#include "storage/log_writer.h"

namespace quorate::cluster {

struct TurnFigures {
    std::size_t entries_written = 0;
    std::size_t entries_applied = 0;
    std::size_t commands_applied = 0;
    std::chrono::nanoseconds apply{};
};

// What the groups of one worker did, for the metrics. Pending ones and roles fall as well.
struct GroupCounters {
    uint64_t elections_won = 0;
    uint64_t elections_lost = 0;
    uint64_t leader_changes = 0;                    // another replica is known to lead than before
    uint64_t proposals_failed = 0;                  // commands refused, or lost with the leadership
    uint64_t proposals_pending = 0;                 // commands proposed and not yet applied
    uint64_t appends_refused = 0;                   // of leaders, by a disk that is full
    uint64_t state_checks = 0;                      // states found to be the majority's
    uint64_t states_differ = 0;                     // and to be others, or without a majority
    std::array<uint64_t, 4> roles{};                // groups by raft::Role
    std::vector<std::chrono::nanoseconds> commits;  // of this turn: from proposal to commit
};

struct GroupRunnerOptions {
    std::chrono::milliseconds tick{100};
    WorkerId worker;
    uint16_t workers = 1;  // of the node
    // Posts `log_done` back to this runner: called from wherever the sink completes a request.
    std::function<void()> post_log_done;
    // A state batch that could not be written: the process must stop. Default: fatal.
    std::function<void(const Error&)> on_failure;
    // New commands wait up to so long for the commit of the previous ones, and then share one.
    std::chrono::nanoseconds linger{0};
    // While it is set, they wait for its next time instead. Outlives the runner.
    Cadence* cadence = nullptr;
};

// *Thread*: one at a time. *Owner*: a Worker or a simulation. Stores, sink and clock outlive it.
class GroupRunner {
  public:
    GroupRunner(GroupContext context, storage::LogSink& sink, GroupRunnerOptions options);
    ~GroupRunner();
    GroupRunner(const GroupRunner&) = delete;
    GroupRunner& operator=(const GroupRunner&) = delete;

    // Opens the group. AlreadyExists for a second one of the same id, Unavailable while one is
    // being removed.
    [[nodiscard]] Result<Group*> add(const GroupOptions& options, StateMachine& machine);
    // Null when not here. Pointers stay valid until the group is removed, or the runner gone.
    [[nodiscard]] Group* find(GroupId id);
    // This copy takes no part from now on, whether it is open or only on the disk: its machine is
    // unloaded, and then everything of it is removed, its promises included. `done` runs when that
    // is on stable storage; until then it cannot be added again, and a crash leaves either the copy
    // as it was, or none. Not from within a callback of the group.
    // *Errors*: Unavailable while it is being removed already.
    [[nodiscard]] Status remove(GroupId id, std::function<void()> done);
    template <typename Visit>
    void for_each(Visit&& visit) {
        for (auto& [id, group] : groups_)
            visit(*group);
    }

    // One turn. True when there is more to do at once.
    bool turn();
    // The oldest request under way is durable.
    void log_done();
    // A flush of the state store that began after `synced` was read from the group has finished.
    void state_synced(GroupId id, LogIndex synced);
    // Heartbeats arrived; those of the groups here are the caller's to `step`.
    void heard(NodeId from, const Beats& beats) {
        if (heartbeats_) heartbeats_->heard(from, beats);
    }

    // Runs `task` once, with the next tick of the groups and before it. Periodic work thus shares
    // their wake-up, and what it sends shares their write.
    void at_next_tick(std::function<void()> task) { tick_tasks_.push_back(std::move(task)); }

    // When a turn is due although nothing happens; nothing while no group needs ticks.
    [[nodiscard]] std::optional<std::chrono::nanoseconds> next_tick() const;
    // Something was proposed or stepped since the last turn.
    [[nodiscard]] bool touched() const { return !touched_.empty(); }
    [[nodiscard]] std::size_t requests_in_flight() const { return requests_.size(); }
    [[nodiscard]] const TurnFigures& figures() const { return figures_; }
    [[nodiscard]] const GroupCounters& counters() const { return counters_; }

  private:
    void run_ticks();
    void widen_rounds();
    void end_deferrals();
    [[nodiscard]] bool holds_proposals();
    void write_log(bool hold);
    void begin_linger();
    [[nodiscard]] bool any_needs_ticks() const;
    void apply();
    void remove_state(GroupId id);

    struct Request {
        std::vector<Group*> writers;   // whose appends it carries
        std::vector<GroupId> removed;  // and of which nothing is left in the log
        bool proposes = false;         // new commands are among it
    };
    struct NarrowRound {
        GroupId group;
        raft::ReadId round;
        std::chrono::nanoseconds until{};
    };
    struct Removal {
        std::unique_ptr<Group> group;  // null: was not open
        std::function<void()> done;
    };

    std::optional<Heartbeats> heartbeats_;  // none: nobody to talk to
    std::optional<AppendScheduler> appends_;
    GroupContext context_;  // names them
    storage::LogSink& sink_;
    GroupRunnerOptions options_;
    std::map<GroupId, std::unique_ptr<Group>> groups_;
    std::chrono::nanoseconds next_tick_{};
    std::vector<std::function<void()>> tick_tasks_;
    std::vector<Group*> touched_;            // to be looked at in the next turn
    std::vector<Group*> turn_;               // of this turn
    std::vector<Group*> held_;               // with commands that wait until the disk is done
    std::map<GroupId, LogIndex> cuts_;       // synced, to be cut in the next turn
    std::deque<Request> requests_;           // under way,
    std::size_t proposing_ = 0;              // and how many of them propose
    std::map<GroupId, Removal> removals_;    // until nothing is left of them
    std::vector<GroupId> to_remove_;         // with the next write
    std::deque<NarrowRound> narrow_rounds_;  // of the last milliseconds, the oldest first
    std::optional<std::chrono::nanoseconds> deferred_until_;  // the earliest of all groups
    std::vector<std::pair<GroupId, LogIndex>> uncommitted_;   // of the last request that proposed
    std::chrono::nanoseconds linger_until_{};
    bool in_cadence_ = false;  // only the time ends the wait
    storage::StateBatch state_batch_;
    TurnFigures figures_;
    GroupCounters counters_;
};

}  // namespace quorate::cluster
