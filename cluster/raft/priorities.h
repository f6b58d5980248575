// Priorities with a meaning of their own. See RaftNode::set_priority.
#pragma once

#include <cstdint>

namespace quorate::raft {

// Of a replica on a full disk. A node that leaves has 0, and so has a full one of an older release.
inline constexpr uint32_t kFullDiskPriority = 1;

}  // namespace quorate::raft
