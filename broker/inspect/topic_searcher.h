// This node's part of Messages.TopicSearch: the first matches in the shards that it leads.
//
// Thread: the inspector's; shards are read on their workers, a slice at a time.
// Errors: InvalidArgument for the search text; the answer lists the shards that could be read.
// Bounded: as TopicSearchPage; after half a second of scanning, the page ends early.
#pragma once

#include <string>

#include "cluster/runtime/cluster.h"

namespace quorate::v1 {
class TopicSearchQuestion;
}

namespace quorate::broker {

// Answers with a TopicSearchPart. `after` and `next` are topics here, not cursors.
[[nodiscard]] Result<std::string> search_topics(const cluster::Cluster& cluster,
                                                const v1::TopicSearchQuestion& question);

}  // namespace quorate::broker
