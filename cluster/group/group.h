// One Raft group on this node: its RaftNode, its log and state on disk, its state machine.
// Long, because a group has one header for all who use it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/group/command_batch.h"
#include "cluster/group/group_ids.h"
#include "cluster/group/heartbeats.h"
#include "cluster/group/snapshot_stream.h"
#include "cluster/group/state_machine.h"
#include "cluster/group/term_starts.h"
#include "cluster/raft/raft_node.h"
#include "proto/base/environment.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"
#include "storage/disk_watch.h"
#include "storage/log_store.h"
#include "storage/log_writer.h"
#include "storage/state_store.h"

namespace quorate {
class Log;
class MetricsShard;
}  // namespace quorate

namespace quorate::cluster {

class AppendScheduler;
struct GroupCounters;

// Whether a command leaves more state behind than before. Those that free pass when the disk is
// nearly full, or nothing could ever be freed.
enum class Growth : uint8_t { Grows, Frees };

// Flushes the state store away from the worker, which must not wait for it.
class StateFlusher {
  public:
    virtual ~StateFlusher() = default;
    // Runs `done` on the group's worker when everything written before this call is on stable
    // storage. A flush that fails ends the process.
    virtual void flush(std::function<void()> done) = 0;
    // Runs `work` away from the worker, and then `done` on it. The group may be gone by then.
    virtual void offload(const std::function<void()>& work, std::function<void()> done) {
        work();
        flush(std::move(done));
    }
};

struct GroupOptions {
    // Of the tables that every node has leases on: a lease is to outlast the change to another
    // leader, or nobody could act until there is one.
    static constexpr uint32_t kTableElectionTicks = 6;

    // Takes the place of what differs from group to group.
    void set_group(GroupId group) {
        id = group;
        tell_commits = followers_are_read(group);
        narrow_rounds = !followers_are_read(group);
        late_appends = !followers_are_read(group);
        if (!followers_are_read(group)) return;
        election_ticks = kTableElectionTicks;
        quiesce_rounds = 0;  // asked for leases all the time
    }

    GroupId id;
    // Both for a group that is not on this disk yet. A configuration that does not name `self`
    // makes a newcomer, which learns from the group who takes part.
    ReplicaId self{1};
    raft::Configuration configuration{{ReplicaId{1}}};
    std::size_t entry_bytes = std::size_t{1} << 20;           // commands of one entry, about
    std::size_t in_flight_bytes_max = std::size_t{64} << 20;  // proposed and not yet applied
    std::size_t in_flight_commands_max = std::size_t{1} << 18;
    uint32_t election_ticks = 10;
    uint32_t heartbeat_ticks = 2;
    uint32_t priority = raft::kNormalPriority;
    // See RaftOptions; 0 where somebody else decides who leads (GroupSteward).
    uint32_t hand_over_rounds = 10;
    // See RaftOptions. No group sleeps whose sink does not know the nodes of replicas.
    uint32_t quiesce_rounds = 3;
    bool tell_commits = true;  // both: see RaftOptions
    bool narrow_rounds = false;
    bool late_appends = false;  // see AppendScheduler
    // See RaftOptions; a node of a cluster sets kColdStartTicks.
    static constexpr uint32_t kColdStartTicks = 20;
    uint32_t cold_start_ticks = 0;
    // A longer log is cut although a replica still needs it: it then gets a snapshot. A large
    // state adds a quarter of its size.
    uint64_t log_bytes_max = uint64_t{256} << 20;
    std::size_t log_memory_bytes = std::size_t{1} << 20;  // see RaftOptions
    raft::SnapshotLimits snapshot;
    // Entries between two checks that all replicas hold the same state (R4).
    uint32_t state_check_every = 4096;
    uint64_t seed = 1;
};

// What a group needs from the node. All outlive it.
struct GroupContext {
    storage::LogStore& log;
    storage::StateStore& state;
    const Clock& clock;
    storage::DiskWatch* disk = nullptr;  // null: never full
    MessageSink* messages = nullptr;     // null: requires a single voter
    StateFlusher* flusher = nullptr;     // null: the worker waits
    const Log* logger = nullptr;         // null: silent
    bool log_torn = false;               // at this start: see raft::LogStart
    // A replica has become Diverged. On its worker; may be empty.
    std::function<void(GroupId, const std::string& why)> diverged{};
    // The runner's own.
    Heartbeats* heartbeats = nullptr;
    AppendScheduler* appends = nullptr;
    MetricsShard* metrics = nullptr;  // of its worker, for what is rare; null: nobody counts
};

// What a leader knows of another replica.
struct GroupFollower {
    ReplicaId replica;
    LogIndex match;
    bool recently_active = false;  // heard since the check-quorum before the last
    uint32_t priority = raft::kNormalPriority;
    bool keeps_up = true;  // a commit that needed it would not have to wait for seconds
};

// What to report of a group; readable from any thread.
enum class GroupHealth : uint8_t {
    Sound,
    Amnesic,    // the disk holds less than was promised: takes no part, must be rebuilt
    Failed,     // a damaged log, or a damaged state that no snapshot can replace: see the log
    Removed,    // by its runner, which alone still has it
    Diverged,   // its committed entries conflict with its leader's: it is never rebuilt
    Stateless,  // only its state is damaged: it votes and stores entries until it has a snapshot
};

// Whether such a replica votes and acknowledges entries.
[[nodiscard]] constexpr bool takes_part(GroupHealth health) {
    return health == GroupHealth::Sound || health == GroupHealth::Stateless;
}

// *Thread*: its worker; `disk`, `synced_candidate`, `health` and `log_bytes` from any.
// *Owner*: the GroupRunner. The runner drives it through `collect`, `persisted` and
// `apply_committed`; everybody else proposes and asks.
class Group {
  public:
    // Reads log and state, loads the machine and, when it is the only voter, campaigns at once.
    // Fails only with Io. A log that is damaged or forgot something makes a group that is not
    // Sound: it exists, answers Unavailable and takes no part.
    [[nodiscard]] static Result<std::unique_ptr<Group>> open(const GroupOptions& options,
                                                             const GroupContext& context,
                                                             StateMachine& machine);
    // For `open`.
    Group(const GroupOptions& options, const GroupContext& context, StateMachine& machine);
    ~Group();
    Group(const Group&) = delete;
    Group& operator=(const Group&) = delete;

    // Adds a command to the entry that is being gathered. It leaves with the turn's end, or when
    // the disk is done with what is under way. Success promises nothing but an attempt: the answer
    // is its apply, here or at another leader.
    // *Errors*: NotLeader; LimitExceeded (in flight, or disk full); Unavailable (not Sound);
    // InvalidArgument (no link takes so much). Above the in-flight limit a command passes alone.
    [[nodiscard]] Status propose(std::string_view command, Growth growth = Growth::Grows);
    // The same for a command that nobody waits for. It starts no entry for up to `max_delay`, and
    // leaves earlier in the entry of the next command of `propose`, ahead of that command.
    [[nodiscard]] Status propose_deferred(std::string_view command,
                                          std::chrono::nanoseconds max_delay);
    // Deferred commands leave with this turn.
    void end_deferral();

    [[nodiscard]] GroupId id() const { return options_.id; }
    // Who this copy is, also when it is not Sound; 0 when no record tells.
    [[nodiscard]] ReplicaId self() const { return meta_.replica; }
    // Of the disk that the logs lie on. Cheap.
    [[nodiscard]] storage::DiskState disk() const {
        return context_.disk == nullptr ? storage::DiskState::Ample
                                        : context_.disk->state(context_.clock.now());
    }
    // The same, as if an entry of so many bytes had been accepted.
    [[nodiscard]] storage::DiskState disk(std::size_t bytes) const {
        return context_.disk == nullptr ? storage::DiskState::Ample
                                        : context_.disk->state(context_.clock.now(), bytes);
    }
    // Null: the disk is never full.
    [[nodiscard]] const storage::DiskWatch* disk_watch() const { return context_.disk; }
    // The machine's. From any thread.
    [[nodiscard]] uint64_t stored_bytes() const { return machine_.stored_bytes(); }
    [[nodiscard]] uint64_t purged() const { return machine_.purged(); }
    [[nodiscard]] uint64_t trimmed_bytes() const { return machine_.trimmed_bytes(); }
    // Announces work on a large record, as MessageSink::expect_pause. It may outlive the group.
    [[nodiscard]] std::function<void(std::size_t)> pause_notifier() const;
    // Leads, and its own first entry of the term is applied. As a leader that has not heard of its
    // successor goes on to lead, one that was deposed by `step` does until its next turn: what it
    // proposes until then is lost, and no read is confirmed.
    [[nodiscard]] bool leading() const { return leading_; }
    // 0 for a group that is not Sound.
    [[nodiscard]] Term term() const;
    // 0 when unknown.
    [[nodiscard]] ReplicaId leader() const;
    [[nodiscard]] LogIndex applied() const { return applied_.index; }
    // Hashes of all that was written to the state, the same on every replica (R4): up to the last
    // applied entry, and up to the last one at which replicas compare by themselves.
    [[nodiscard]] StateDigest digest() const { return {applied_.index, digest_}; }
    [[nodiscard]] const StateDigest& checkpoint() const { return checkpoint_; }
    // The time of the last applied entry; a leader's clock runs ahead of it (what reads compare
    // expiry with), everybody else's stands still.
    [[nodiscard]] ClusterTime time() const;
    // What the other voters last told this replica when it stood for election, advanced to now.
    [[nodiscard]] std::vector<raft::VoterClock> voter_clocks() const;
    // What the machine reads. Holds everything applied up to the end of the last turn.
    [[nodiscard]] storage::StateStore& state() { return *state_; }
    [[nodiscard]] std::size_t in_flight_bytes() const { return in_flight_bytes_; }

    // The core's own, with its errors; Unavailable when not Sound.
    [[nodiscard]] Result<EntryId> change(const raft::Configuration& target);
    [[nodiscard]] Status transfer(ReplicaId to);
    // The same once the machine has prepared for it; see StateMachine::prepare_transfer.
    [[nodiscard]] Status plan_transfer(ReplicaId to);
    void set_known(std::vector<ReplicaId> replicas);
    void set_priority(uint32_t priority);
    // It is idle, and needs neither messages nor ticks until something happens.
    [[nodiscard]] bool quiescent() const { return raft_ && raft_->quiescent(); }
    // The configuration in force: the newest in the log, committed or not; empty when not Sound.
    [[nodiscard]] raft::Configuration configuration() const;
    // All that the log knows, the newest last; empty when not Sound. Until the log moves.
    [[nodiscard]] std::span<const raft::ConfigurationEntry> configurations() const;
    // Where in the log the newest is; 0 for the founding one.
    [[nodiscard]] LogIndex configuration_index() const;
    [[nodiscard]] bool transferring() const { return raft_ && raft_->transferring(); }
    // 0 when not Sound.
    [[nodiscard]] LogIndex committed() const;
    [[nodiscard]] LogIndex last_index() const {
        return raft_ ? raft_->log().last().index : LogIndex();
    }
    // The entry that opened the term. Requires: leading().
    [[nodiscard]] LogIndex term_start() const { return raft_->term_start(); }
    // Sorted; empty unless it leads.
    [[nodiscard]] std::vector<GroupFollower> followers() const;
    // The configuration in force if it could begin a read in `term` right now, else null. Until the
    // log moves.
    [[nodiscard]] const raft::Configuration* configuration_led(Term term) const;
    // Calls `done` once: with true when a quorum has confirmed this leader since the call and the
    // machine holds everything that was committed then; with false when leadership ended before.
    // Not called within this call. *Errors*: as RaftNode::read_index; Unavailable when not Sound.
    [[nodiscard]] Status read(std::function<void(bool)> done);

    // A replica that is not Sound begins anew as a newcomer: what it had on this disk is void.
    // `done` runs when that is over: it is Sound, or has failed or been removed meanwhile. Until
    // then it has neither name. Requires: `self` was never used before, and the configuration does
    // not name it.
    // *Errors*: InvalidArgument for what cannot be so, or a group that is Sound; Unavailable while
    // it begins anew already. Then `done` is dropped.
    [[nodiscard]] Status rejoin(ReplicaId self, const raft::Configuration& configuration,
                                std::function<void()> done = {});

    // Its name has been declared void by who hands out names, for what it lost in an earlier life:
    // it takes no further part under it. Not from within a call of the machine.
    void renounce() {
        if (takes_part(health()))
            fail(GroupHealth::Amnesic, "the cluster has revoked this replica ID");
    }

    // The machine has found what it reads of its state damaged: this replica serves nothing until
    // it has another state. Not from within a call of the machine.
    void state_damaged(const std::string& why) {
        if (health() == GroupHealth::Sound) lose_state({ErrorCode::Corrupt, why});
    }

    // On a disk that is full to the stop what would be appended is not taken, as if it had been
    // lost on its way: leaders send it again, and the store never comes to fail.
    void step(const raft::Message& message);
    // Stands for election without waiting for the timeout.
    void campaign();
    [[nodiscard]] GroupHealth health() const { return health_.load(std::memory_order_acquire); }
    [[nodiscard]] const std::string& failure() const { return failure_; }  // worker's thread
    // Bytes of entries since the last cut.
    [[nodiscard]] uint64_t log_bytes() const { return log_bytes_.load(std::memory_order_relaxed); }
    // For the metrics, of a leader; 0 of others. Entries that the follower furthest behind lacks.
    [[nodiscard]] uint64_t lag() const { return lag_.load(std::memory_order_relaxed); }
    // Some voter has been silent or behind for five election timeouts.
    [[nodiscard]] bool has_stalled_voter() const {
        return stalled_.load(std::memory_order_relaxed);
    }
    // Entries applied beyond what a majority of the voters is known to hold: none, by construction.
    [[nodiscard]] uint64_t unreplicated() const {
        return unreplicated_.load(std::memory_order_relaxed);
    }
    // When the oldest entry that is not committed was proposed. 0: there is none.
    [[nodiscard]] std::chrono::nanoseconds uncommitted_since() const {
        return uncommitted_since_.load(std::memory_order_relaxed);
    }
    // What the state store held at the end of the last turn: read before a flush, it may be cut
    // away after that flush.
    [[nodiscard]] LogIndex synced_candidate() const {
        return LogIndex(state_written_.load(std::memory_order_acquire));
    }

  private:
    friend class GroupRunner;
    class Reader;

    // What ties the state to the log: how far it is applied.
    struct AppliedRecord {
        EntryId id;
        ClusterTime time;
        uint64_t digest = 0;
        StateDigest checkpoint;
        TermStarts terms;
    };

    [[nodiscard]] Status recover();
    [[nodiscard]] Status recover_from(const storage::GroupLog& log);
    [[nodiscard]] static Result<AppliedRecord> read_applied(const storage::StateStore& state);
    void take_applied(const AppliedRecord& record);
    [[nodiscard]] Result<AppliedRecord> find_state(EntryId base) const;
    [[nodiscard]] Status start_raft(const raft::HardState& hard_state, const raft::LogStart& start);
    // Without other replicas to send a snapshot, a damaged state stops this one.
    [[nodiscard]] bool allows_stateless() const { return context_.messages != nullptr; }
    void lose_state(const Error& cause);
    void load_again();
    void become_sound();
    void begin_anew(Generation before);
    void write_applied(storage::StateBatch& batch) const;
    // Ends all that needs the state, and unless the replica is Stateless all else too.
    void fail(GroupHealth health, const std::string& why);

    // The rest is the runner's: once per turn and group.
    void set_touched(std::vector<Group*>* touched) { touched_list_ = touched; }
    void set_counters(GroupCounters* counters);
    // Takes no part any more; nobody but those it has asked to call it back may know it still.
    void retire();
    void touch();
    void tick();
    // Its followers hear of it, also if it slept. Requires: it leads.
    void wake();
    [[nodiscard]] bool needs_ticks() const;
    // As RaftNode's.
    [[nodiscard]] raft::ReadId narrow_round() const;
    void widen_round();
    // Seals the gathered commands (unless `hold`) and takes Ready: fills `batch`, sends, keeps what
    // waits for the disk. True when `batch` now holds a write of this group.
    // A follower of a shard takes committed entries only within `follower_bytes`, and lowers it.
    bool collect(storage::LogBatch& batch, bool hold, std::size_t& follower_bytes);
    // Deferred commands do not count.
    [[nodiscard]] bool has_pending() const {
        return !deferred_until_ && (!pending_.empty() || !sealed_.empty());
    }
    // The oldest write of this group is durable.
    void persisted();
    [[nodiscard]] bool has_committed() const { return !committed_.empty(); }
    // Applies what is committed and durable, as changes in `batch`.
    void apply_committed(storage::StateBatch& batch);
    // The batch was written.
    void after_apply();
    // A flush that began after `synced` was read is on disk: cuts the log below it.
    void cut(LogIndex synced, storage::LogBatch& batch);

    // group_snapshot.cpp
    void read_chunk(const raft::SnapshotRequest& request);
    void keep_part(const raft::SnapshotPart& part);
    void stage(Generation generation);
    void abandon_staged();
    void restore();
    void flush_state(std::function<void()> then);
    void watch_incoming();
    void drop_incoming();
    void void_generation(Generation generation);

    // group_clocks.cpp
    void tell_clock(raft::RequestVoteReply& vote) const;
    void hear_clock(const raft::Message& message, const raft::VoterClock& clock);

    // Tells the machine when that has changed; see StateMachine::on_following.
    void show_following();
    void take_reads(const raft::Ready& ready);
    void answer_reads();
    void drop_reads();
    void leave_full_disk();
    [[nodiscard]] bool in_grace_period() const;
    [[nodiscard]] bool refuse_append(const raft::Message& message);
    void seal_pending();
    void send(std::vector<raft::Message>& messages);
    [[nodiscard]] bool schedules_appends() const;
    void update_role();
    void count_role();
    void note_commits(std::chrono::nanoseconds now);
    [[nodiscard]] Status refuse(ErrorCode code, const char* why);
    void drop_proposals();
    void note_oldest();
    void measure();
    [[nodiscard]] LogIndex needed_by_followers() const;
    [[nodiscard]] bool holds_too_much_log(LogIndex synced) const;
    void claim_appended(const raft::Message& message, LogIndex last_before);
    void report(const raft::Ready::Violation& violation) const;
    void apply_entries(storage::StateBatch& batch);
    void store_applied();
    void count_log_bytes(const std::vector<raft::Entry>& entries);
    [[nodiscard]] Status apply_entry(const raft::Entry& entry, storage::StateBatch& batch);
    // group_check.cpp
    void note_written(const raft::Entry& entry, const storage::StateBatch& batch,
                      storage::StateBatch::Mark since);
    void tell_state();
    void hear_state(const raft::Message& message, const StateDigest& state);
    [[nodiscard]] std::optional<StateDigest> agreed_state() const;
    [[nodiscard]] bool check_due() const;
    void settle_check();
    [[nodiscard]] bool in_doubt() const;
    [[nodiscard]] Status check_state(const StateDigest& agreed);

    struct InFlight {
        LogIndex index;
        std::size_t bytes = 0;
        uint32_t commands = 0;
        std::chrono::nanoseconds proposed{};
    };
    struct Waiting {
        raft::PersistNumber number;
        std::vector<raft::Message> messages;
    };

    // A snapshot on its way to another replica, and one from another.
    struct Source {
        raft::SnapshotMeta snapshot;
        std::unique_ptr<SnapshotReader> reader;
    };
    struct Staged {
        std::unique_ptr<storage::StateView> view;
        std::unique_ptr<StagedState> state;  // null: the machine loads it itself
        std::atomic<Group*> group{nullptr};  // null: nobody waits for it
    };

    struct Incoming {
        raft::SnapshotMeta snapshot;
        Generation generation;
        std::unique_ptr<SnapshotWriter> writer;
        std::chrono::nanoseconds began{};
        bool whole = false;  // it waits for the flush and the load only
        // style-exempt(shared_ptr): the thread that reads it may outlive the group.
        std::shared_ptr<Staged> staged{};
    };

    struct HeardClock {
        raft::VoterClock clock;
        std::chrono::nanoseconds at{};
    };

    struct LogSpan {
        LogIndex last;
        uint64_t bytes = 0;
    };

    const GroupOptions options_;
    const GroupContext context_;
    StateMachine& machine_;
    storage::GroupMeta meta_;
    bool meta_unwritten_ = false;
    bool beginning_anew_ = false;
    LogIndex old_reached_;  // what an earlier name or state had applied in this process
    std::unique_ptr<storage::StateView> state_;
    std::unique_ptr<Reader> reader_;
    std::unique_ptr<raft::RaftNode> raft_;  // null: not Sound since the start
    std::vector<Group*>* touched_list_ = nullptr;
    bool touched_ = false;
    GroupCounters* counters_ = nullptr;  // of the runner; null: nobody counts
    raft::Role counted_role_ = raft::Role::Follower;
    ReplicaId counted_leader_;
    bool counted_transfer_ = false;  // one is under way
    std::optional<std::pair<raft::ReadId, std::chrono::nanoseconds>> timed_read_;  // and since when

    CommandBatch pending_;
    std::deque<CommandBatch> sealed_;                         // full ones of this turn
    std::optional<std::chrono::nanoseconds> deferred_until_;  // while all of pending_ may wait
    std::deque<InFlight> in_flight_;
    std::size_t in_flight_bytes_ = 0;
    std::size_t in_flight_commands_ = 0;
    std::deque<Waiting> waiting_;         // for the disk
    std::vector<raft::Entry> committed_;  // of this turn
    // What entries up to an index have changed, until the log holds them; within Raft's window.
    std::deque<std::pair<LogIndex, storage::StateBatch>> unstored_;
    std::map<raft::TransferId, Source> sources_;
    std::optional<Incoming> incoming_;
    Generation last_generation_;  // ever written under in this process
    // Replaced by a snapshot, and void once the write that names its successor is durable. A second
    // snapshot may arrive before that.
    std::vector<Generation> replaced_;
    std::deque<std::pair<raft::PersistNumber, Generation>> to_be_void_;
    std::map<raft::ReadId, std::function<void(bool)>> reads_;
    std::deque<raft::ReadState> confirmed_reads_;  // wait until they are applied
    uint32_t snapshot_patience_ = 0;               // ticks until a snapshot is taken again
    uint32_t disk_patience_ = 0;                   // ticks until leadership is offered again
    uint32_t grace_ticks_ = 0;
    std::optional<raft::ReadBackoff> reload_;  // while only failed reads keep it Stateless
    bool disk_full_ = false;
    storage::DiskClaim unapplied_{context_.disk};
    uint32_t priority_;

    bool leading_ = false;
    Term led_term_;
    Term following_;  // as the machine was told
    EntryId applied_;
    TermStarts terms_;
    uint64_t digest_ = 0;                            // of everything that was written up to there
    StateDigest checkpoint_;                         // the last one
    LogIndex check_proposed_;                        // of the checkpoint, by this leader
    std::pair<Term, LogIndex> state_told_;           // to which leader, up to which checkpoint
    std::map<ReplicaId, StateDigest> states_heard_;  // the last of each other one, by this leader
    std::map<ReplicaId, HeardClock> clocks_heard_;   // the last of each other voter
    ClusterTime time_;                               // of the last applied entry
    std::chrono::nanoseconds time_seen_{0};          // when that was applied here, by the own clock
    ClusterTime lead_stamp_;                         // the last one given, while leading
    ClusterTime lead_base_;                          // of the state when leading began,
    std::chrono::nanoseconds lead_since_{};          // and when that was
    std::size_t commands_applied_ = 0;               // in this turn
    std::deque<LogSpan> log_spans_;                  // of the log, coarse

    std::string failure_;
    std::atomic<GroupHealth> health_{GroupHealth::Sound};
    std::atomic<uint64_t> log_bytes_{0};
    std::atomic<uint64_t> lag_{0};
    std::atomic<bool> stalled_{false};
    std::atomic<uint64_t> unreplicated_{0};
    std::atomic<std::chrono::nanoseconds> uncommitted_since_{std::chrono::nanoseconds(0)};
    std::atomic<uint64_t> state_written_{0};
};

}  // namespace quorate::cluster
