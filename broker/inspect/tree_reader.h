// This node's part of the topic tree: one level of the retained topics of the shards that it leads,
// and some of their messages. Both answer with a TreePart.
//
// Thread: the inspector's; shards are read on their workers. Errors: none; the answer lists the
// shards that a quorum has confirmed and that could be read.
// Bounded: as LevelPage; 3 MiB of payloads.
#pragma once

#include <string>

#include "cluster/runtime/cluster.h"

namespace quorate::v1 {
class RetainedValuesQuestion;
class TopicLevelQuestion;
}  // namespace quorate::v1

namespace quorate::broker {

// Below spBv1.0/, the levels of the birth certificates are merged in.
[[nodiscard]] std::string topic_level(const cluster::Cluster& cluster,
                                      const v1::TopicLevelQuestion& question);
[[nodiscard]] std::string retained_values(const cluster::Cluster& cluster,
                                          const v1::RetainedValuesQuestion& question);

}  // namespace quorate::broker
