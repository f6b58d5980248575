// Reads the three kinds of queue for administrators: those of durable sessions and of shared groups
// in a shard, and those of other sessions on a loop.
//
// Errors: NotFound for a session or a group, and those of read_queue_page().
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "proto/base/result.h"

namespace quorate::v1 {
class QueuePart;
class QueueQuestion;
}  // namespace quorate::v1

namespace quorate::cluster {
class ShardRunner;
}

namespace quorate::broker {

class FrontEnd;

// Thread: the shard's worker.
[[nodiscard]] Status read_shard_queue(const cluster::ShardRunner& shard,
                                      const v1::QueueQuestion& question, v1::QueuePart& out);
// Thread: one that may wait.
[[nodiscard]] Result<v1::QueuePart> read_memory_queue(const std::vector<FrontEnd*>& loops,
                                                      const v1::QueueQuestion& question,
                                                      std::chrono::milliseconds within);

}  // namespace quorate::broker
