// What the leader of a shard does for the service Histories: purges, and the steps of a replay.
//
// Thread: the inspector's; it waits for the worker. Errors: as ShardLook. Bounded: by a page.
#pragma once

#include <string>

#include "cluster/runtime/node_look.h"

namespace quorate::v1 {
class ShardQuestion;
}

namespace quorate::broker {

// Requires: the question names a shard of the layout.
[[nodiscard]] Result<std::string> answer_of_history(const cluster::NodeLook& node,
                                                    const v1::ShardQuestion& question);

}  // namespace quorate::broker
