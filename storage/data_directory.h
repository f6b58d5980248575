// What a data directory says of itself without being locked or opened; see rocks_engine.h.
//
// Thread: any, also while a process uses the directory. Errors: Corrupt (damaged, or of a newer
// version), Io.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proto/base/result.h"
#include "proto/base/unique_fd.h"

namespace quorate::storage {

// The cluster ID in FORMAT, which is empty until it is set. Nothing: the directory has no data yet.
[[nodiscard]] Result<std::optional<std::string>> read_cluster_id(const std::string& data_dir);

// Why no start opens a directory that has the file RESTORING and no group.
[[nodiscard]] Error interrupted_restore(const std::string& data_dir);

// The path of a store's file with the highest number. Empty: there is none.
[[nodiscard]] std::string newest_file(const std::string& directory, std::string_view extension);
// The file SECRET; empty if it is missing or damaged.
[[nodiscard]] std::string read_wal_secret(const std::string& data_dir);

// Keeps other processes out while it is open. Locked: one is there.
[[nodiscard]] Result<UniqueFd> lock_directory(const std::string& data_dir);

// These two empty a data directory, also if the process ends in between. Audit logs stay.
// Requires: this process holds its lock, and its stores are closed.
[[nodiscard]] Status begin_discard(const std::string& data_dir);
// Does nothing unless a discard has begun. It takes the lock, or answers Locked.
[[nodiscard]] Status finish_discard(const std::string& data_dir);

}  // namespace quorate::storage
