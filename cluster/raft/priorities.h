// Priorities with a meaning of their own. See RaftNode::set_priority.
#pragma once

#include <cstdint>

namespace quorate::raft {

// Of a replica on a full disk. A node that leaves has 0, and so has a full one of an older release.
inline constexpr uint32_t kFullDiskPriority = 1;
// Of a replica without a state. It asks the leader for a snapshot, and is given no leadership.
inline constexpr uint32_t kStatelessPriority = 2;
// Of a replica whose disk is much slower than the others'. Where followers are read, it applies
// committed entries before its own log holds them.
inline constexpr uint32_t kSlowDiskPriority = 81;

}  // namespace quorate::raft
