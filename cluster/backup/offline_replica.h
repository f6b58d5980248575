// Reads a replica from a data directory without changing it: loads its state machine, and applies
// the tail of its log to its state in memory.
//
// Thread: a single one. Errors: Corrupt and Io, from the stores and the state machines.
// Bounded: memory holds the indexes of one group and the changes made by its log's tail.
#pragma once

#include <memory>
#include <optional>

#include "cluster/group/state_machine.h"
#include "cluster/meta/meta_state.h"
#include "cluster/shard/shard_state.h"
#include "cluster/shard/wildcard_state.h"
#include "storage/log_store.h"

namespace quorate::cluster {

// Runs the state machine of any kind of group, and discards the actions that it returns.
class OfflineMachine final : public StateMachine {
  public:
    OfflineMachine(GroupId group, const ShardLayout& layout, const ShardOptions& options);

    [[nodiscard]] Status load(storage::StateStore& store, LogIndex applied,
                              ClusterTime time) override;
    [[nodiscard]] Status apply(const CommandEntry& entry, storage::StateBatch& batch) override;
    void applied(LogIndex /*index*/) override {}
    void on_leader(Term /*term*/) override {}
    void on_follower(Term /*term*/) override {}

    // Requires: the group is of that kind, and load() has been called.
    [[nodiscard]] const MetaState& meta() const { return meta_; }
    [[nodiscard]] ShardState& shard() { return *shard_; }

  private:
    [[nodiscard]] Status apply_command(ClusterTime time, std::string_view command,
                                       storage::StateBatch& batch);

    const GroupId group_;
    const ShardLayout layout_;
    ShardOptions options_;
    MetaState meta_;
    WildcardState wildcards_{1};
    std::optional<ShardState> shard_;
    Actions actions_;
};

struct Replayed {
    EntryId last;    // the last entry whose effects the state holds
    Status stopped;  // the error that ended the replay early, if any
};

// Names the log entries after `applied`, up to and including `to`.
struct LogTail {
    const storage::LogStore& log;
    GroupId group;
    EntryId applied;
    LogIndex to;
};
// Applies the tail. If an entry cannot be applied, `state` holds those before it, and `machine`
// must be loaded again. Requires: `machine` was loaded from `state`, whose keys have no prefix.
[[nodiscard]] Replayed replay_tail(const LogTail& tail, StateMachine& machine,
                                   storage::StateStore& state);

}  // namespace quorate::cluster
