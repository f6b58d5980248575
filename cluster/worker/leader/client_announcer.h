// The leader's side of client events. It finds the connections that have not been announced,
// proposes one command at a time for them, and logs when the shard skips events.
//
// Nothing is stored: a new leader begins at the first session.
//
// Thread: the shard's worker. Owner: the ShardRunner. Errors: none. Spec: G12, R-14.
#pragma once

#include <cstdint>
#include <optional>

#include "cluster/shard/shard_state.h"
#include "proto/base/log.h"

namespace quorate::cluster {

class ClientAnnouncer {
  public:
    // Marks its commands. Picks of shared groups count from 1, and admin commands use UINT64_MAX.
    static constexpr uint64_t kToken = UINT64_MAX - 1;

    ClientAnnouncer(ShardId shard, const Log& log) : shard_(shard), log_(log) {}

    // Call it at the beginning of a term.
    void start(const ShardState& state);
    [[nodiscard]] bool has_work(const ShardState& state) const {
        return !proposed_ && state.owes_announcements();
    }
    // Searches a bounded number of sessions. If any is unannounced, returns the command to propose
    // under kToken. Requires: has_work().
    [[nodiscard]] std::optional<AnnounceClients> next(const ShardState& state);
    // Returns whether the last call of next() stopped before the last session.
    [[nodiscard]] bool in_mid_search() const { return after_ != SessionId(); }
    void answered() { proposed_ = false; }
    void log_skipped(const ShardState& state);

  private:
    ShardId shard_;
    Log log_;
    SessionId after_;
    bool proposed_ = false;
    uint64_t skipped_logged_ = 0;
    ClusterTime quiet_until_;
};

}  // namespace quorate::cluster
