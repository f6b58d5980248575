// Defines the leadership priorities that have a special meaning. See RaftNode::set_priority.
#pragma once

#include <cstdint>

namespace quorate::raft {

// Marks a replica on a full disk. A leaving node has 0, and so has a full one of an older release.
inline constexpr uint32_t kFullDiskPriority = 1;
// Marks a replica without a state. It asks the leader for a snapshot, and is given no leadership.
inline constexpr uint32_t kStatelessPriority = 2;
// Marks a replica whose disk is much slower than the others'. In groups whose followers are read
// (RaftOptions::tell_commits), it applies committed entries before its own log holds them.
inline constexpr uint32_t kSlowDiskPriority = 81;

}  // namespace quorate::raft
