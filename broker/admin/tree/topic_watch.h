// Shards.TopicWatch: runs a tail on every node, and tells the last values that come of them.
//
// Thread: one of gRPC's, for as long as the watch lasts. Errors: LimitExceeded when a node has too
// many tails; nodes that do not answer are named in the replies.
#pragma once

#include <functional>

#include "broker/admin/admin_target.h"

namespace quorate::v1 {
class TopicWatchReply;
class TopicWatchRequest;
}  // namespace quorate::v1

namespace quorate::broker {

// `sink` returns false to end it.
[[nodiscard]] Status watch_topics(const AdminTarget& target, const v1::TopicWatchRequest& request,
                                  const std::function<bool(const v1::TopicWatchReply&)>& sink);

}  // namespace quorate::broker
