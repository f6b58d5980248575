// Holds the histories of one shard, keyed by the session that each belongs to.
//
// Pure. Thread: the shard's worker. Owner: ShardState. Errors: load() returns Corrupt with the key.
// Spec: G13, R-16.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "cluster/history/history_log.h"
#include "proto/base/result.h"

namespace quorate::storage {
class StateStore;
}

namespace quorate::cluster {

class Histories {
  public:
    // Returns null if the session is not a history.
    [[nodiscard]] HistoryLog* find(SessionId session);
    [[nodiscard]] const HistoryLog* find(SessionId session) const;
    [[nodiscard]] const std::map<SessionId, HistoryLog>& all() const { return logs_; }
    // Creates an empty log if the session has none. Call HistoryLog::set_limits() on a new log.
    [[nodiscard]] HistoryLog& open(SessionId session);
    void erase(SessionId session, storage::StateBatch& batch);

    // Sets the wall time of the Raft entry that is being applied. It holds until end_entry().
    void set_wall_time(std::optional<uint64_t> wall_ms) { entry_wall_ms_ = wall_ms; }
    // Returns the time for a new message: the entry's wall time, or without one the log's latest.
    [[nodiscard]] uint64_t wall_time(const HistoryLog& log) const;

    void expire(ClusterTime now, storage::StateBatch& batch);
    [[nodiscard]] std::optional<ClusterTime> next_expiry() const;
    void end_entry(storage::StateBatch& batch);

    // Returns the bytes deleted since load(), including those of histories that were erased.
    [[nodiscard]] uint64_t deleted_bytes() const;
    [[nodiscard]] uint64_t digest() const;
    // Loads the heads and the segment records, but neither the messages nor their index.
    [[nodiscard]] Status load(const storage::StateStore& store);

  private:
    [[nodiscard]] bool load_record(std::string_view key, std::string_view value);

    std::map<SessionId, HistoryLog> logs_;
    std::optional<uint64_t> entry_wall_ms_;
    uint64_t ended_bytes_ = 0;
};

}  // namespace quorate::cluster
