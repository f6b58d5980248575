// A shard's state machine without a Raft group: commands are applied at once and written in
// batches.
//
// Thread: a single one. Errors: the first refusal or failed write is kept for status(), and later
// commands are ignored.
#pragma once

#include <string>

#include "cluster/shard/shard_state.h"
#include "storage/state_store.h"

namespace quorate::cluster {

// The incarnation in whose name an import applies its commands.
inline constexpr Incarnation kImporter = make_incarnation(NodeId(1), 1);
// The cluster time during an import. It is not 0, because a deadline of 0 means never.
inline constexpr ClusterTime kImportTime{1};

// Adds the record that makes `batch` part of a state at log index 1, and writes it. The index is
// above 0 so that a joining replica gets a snapshot instead of replaying the log.
[[nodiscard]] Status write_imported(storage::StateView& store, storage::StateBatch& batch);

class OfflineShard {
  public:
    // Requires: `store` is empty.
    OfflineShard(const ShardState::Identity& identity, const ShardOptions& options,
                 storage::StateView store);

    // Returns the command's result, which is valid until the next call. It is empty after an error.
    const CommandResult& apply(const CommandBody& body);
    // Writes the changes that are still in the batch.
    [[nodiscard]] Status flush();

    [[nodiscard]] ShardState& state() { return state_; }
    [[nodiscard]] const Status& status() const { return status_; }

  private:
    storage::StateView store_;
    ShardState state_;
    storage::StateBatch batch_;
    Actions actions_;
    CommandNumber last_attach_;
    std::string command_;
    Status status_;
};

}  // namespace quorate::cluster
