// What the leader of a connector's shard says of its dead letters, and does with them.
//
// Thread: the inspector's; it waits for the worker. Errors: as ShardLook. Bounded: a page has at
// most 500 dead letters, and reads about 4 MiB.
#pragma once

#include <string>

#include "cluster/runtime/node_look.h"

namespace quorate::v1 {
class DeadLetterQuestion;
}

namespace quorate::broker {

// A v1::DeadLetterPart. A partition without a session has nothing.
[[nodiscard]] Result<std::string> answer_of_dead_letters(const cluster::ShardLook& look,
                                                         const v1::DeadLetterQuestion& question);

}  // namespace quorate::broker
