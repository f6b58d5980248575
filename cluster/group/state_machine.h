// What a group replicates: the one interface between Raft and everything that is decided by
// commands (shards, wildcards, meta).
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>

#include "cluster/group/command_batch.h"
#include "cluster/raft/messages.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"
#include "storage/state_store.h"

namespace quorate::cluster {

// From so many stored bytes on, a snapshot costs enough to keep more log instead.
inline constexpr uint64_t kLargeStateBytes = uint64_t{256} << 20U;

// A committed entry. `time` never falls from one entry of a group to the next.
struct CommandEntry {
    EntryId id;
    ClusterTime time;
    CommandReader commands;  // a copy is cheap; views live until `applied` of this entry returns
};

// StateMachine::load in two steps, so that no worker waits for a large state.
class StagedState {
  public:
    virtual ~StagedState() = default;
    // *Thread*: any. The machine goes on with its old state meanwhile.
    virtual void read(const storage::StateStore& store) = 0;
    // With the same store. It is not called if the snapshot has become needless.
    [[nodiscard]] virtual Status install(storage::StateStore& store) = 0;
};

// *Thread*: the group's worker; every call, in this order: `load`, then `apply`... `applied` per
// turn, with `on_leader` and `on_follower` in between. `load` again, with another store, when a
// snapshot has replaced the state of a follower: nothing of before may be left.
// *Owner*: whoever built it; it outlives the host.
// *Errors*: an error of `load` or `apply` stops this replica of the group, for ever in this
// process, and is reported. `apply` answers Corrupt for what no leader could have proposed.
class StateMachine {
  public:
    virtual ~StateMachine() = default;

    // Builds what it keeps in memory from `store`, which holds exactly the effects of entries up to
    // `applied` (0: nothing yet). Keys are this group's own and begin with the family byte. The
    // store stays valid until the host stops; the machine may keep the reference for later reads.
    [[nodiscard]] virtual Status load(storage::StateStore& store, LogIndex applied,
                                      ClusterTime time) = 0;
    // For a snapshot. Null: `load` is quick enough.
    [[nodiscard]] virtual std::unique_ptr<StagedState> stage() { return nullptr; }

    // Deterministic: what it does depends on state and entry alone. Writes what must outlive a
    // restart into `batch`, reads nothing from the store (earlier entries of this turn are not
    // there yet). Nothing may leave before `applied`.
    [[nodiscard]] virtual Status apply(const CommandEntry& entry, storage::StateBatch& batch) = 0;

    // Once per turn, after the batch was written: now what was decided may be told to others.
    virtual void applied(LogIndex index) = 0;

    // This replica leads, and its own first entry of `term` is applied: it may propose,
    // answer reads, and drive what the state says is owed.
    virtual void on_leader(Term term) = 0;
    // It led in an earlier term and does not any more. Commands it proposed may still be applied.
    virtual void on_follower(Term term) = 0;
    // This replica follows a leader of `term`, or none (0). Told before any message of a later term
    // leaves, and when the replica stops.
    virtual void on_following(ReplicaId /*self*/, Term /*term*/) {}

    // Whether the entries that this leader proposes now are to carry its wall time.
    [[nodiscard]] virtual bool wants_wall_time() const { return false; }

    // What this replica tells a candidate with each answer to it. `now` is the cluster time from
    // which it would lead itself. See Group::voter_clocks.
    [[nodiscard]] virtual std::optional<raft::VoterClock> voter_clock(ClusterTime /*now*/) const {
        return std::nullopt;
    }

    // A planned transfer of leadership is wanted. True: the machine prepares for it and then calls
    // Group::transfer itself.
    [[nodiscard]] virtual bool prepare_transfer(ReplicaId /*to*/) { return false; }

    // The replica was removed from this node: the store that `load` gave and the group are about to
    // go. Another may be loaded later.
    virtual void unloaded() {}

    // Bytes of the messages in its state. When they fall, their disk space is reclaimed.
    // *Thread*: any.
    [[nodiscard]] uint64_t stored_bytes() const {
        return std::atomic_ref(stored_bytes_).load(std::memory_order_relaxed);
    }

    // It changes when an operator has removed messages, and waits for their space. *Thread*: any.
    [[nodiscard]] uint64_t purged() const {
        return std::atomic_ref(purged_).load(std::memory_order_relaxed);
    }

    // Counts the bytes that histories have deleted. A full one deletes as much as it records, so
    // stored_bytes() does not show them. It may begin again at a `load`. *Thread*: any.
    [[nodiscard]] uint64_t trimmed_bytes() const {
        return std::atomic_ref(trimmed_bytes_).load(std::memory_order_relaxed);
    }

  protected:
    void set_trimmed_bytes(uint64_t bytes) {
        std::atomic_ref(trimmed_bytes_).store(bytes, std::memory_order_relaxed);
    }
    void set_stored_bytes(uint64_t bytes) {
        std::atomic_ref(stored_bytes_).store(bytes, std::memory_order_relaxed);
    }
    void set_purged(uint64_t messages) {
        std::atomic_ref(purged_).store(messages, std::memory_order_relaxed);
    }

  private:
    alignas(8) mutable uint64_t stored_bytes_ = 0;  // no std::atomic: machines may be copied
    alignas(8) mutable uint64_t purged_ = 0;
    alignas(8) mutable uint64_t trimmed_bytes_ = 0;
};

}  // namespace quorate::cluster
