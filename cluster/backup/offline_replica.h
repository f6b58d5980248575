// A replica in a data directory that is only read: its state machine, and its state with the tail
// of its log applied in memory.
//
// Thread: one. Errors: Corrupt and Io of the stores and the state machines.
// Bounded: the indexes of one group and the changes of its log's tail.
#pragma once

#include <memory>
#include <optional>

#include "cluster/group/state_machine.h"
#include "cluster/meta/meta_state.h"
#include "cluster/shard/shard_state.h"
#include "cluster/shard/wildcard_state.h"
#include "storage/log_store.h"

namespace quorate::cluster {

// The state machine of any group, without anything that acts on what it decides.
class OfflineMachine final : public StateMachine {
  public:
    OfflineMachine(GroupId group, const ShardLayout& layout, const ShardOptions& options);

    [[nodiscard]] Status load(storage::StateStore& store, LogIndex applied,
                              ClusterTime time) override;
    [[nodiscard]] Status apply(const CommandEntry& entry, storage::StateBatch& batch) override;
    void applied(LogIndex /*index*/) override {}
    void on_leader(Term /*term*/) override {}
    void on_follower(Term /*term*/) override {}

    // Each requires a group of that kind, and load().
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
    EntryId last;    // whose effects the state holds
    Status stopped;  // why that is not the one that was asked for
};

// Applies the entries after `applied` and up to `to`. If one cannot be applied, `state` holds those
// before it, and the machine must be loaded again. Requires: it was loaded from `state`, whose keys
// have no prefix.
struct LogTail {
    const storage::LogStore& log;
    GroupId group;
    EntryId applied;
    LogIndex to;
};
[[nodiscard]] Replayed replay_tail(const LogTail& tail, StateMachine& machine,
                                   storage::StateStore& state);

}  // namespace quorate::cluster
