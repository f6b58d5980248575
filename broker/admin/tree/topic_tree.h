// One page of Shards.TopicTree: the names from all shards first, then the values of those alone.
//
// Thread: one of gRPC's, which waits. Errors: none; shards that did not answer are named.
// Bounded: a page ends early when its payloads or its decoded values are large.
#pragma once

#include <optional>
#include <string>

#include "broker/admin/admin_target.h"

namespace quorate::v1 {
class TopicTreeReply;
class TopicTreeRequest;
}  // namespace quorate::v1

namespace quorate::broker {

// Lists the names behind `after`. Returns the name to go on after; none: that was all.
[[nodiscard]] std::optional<std::string> list_topic_level(const AdminTarget& target,
                                                          const v1::TopicTreeRequest& request,
                                                          const std::optional<std::string>& after,
                                                          v1::TopicTreeReply& reply);

}  // namespace quorate::broker
