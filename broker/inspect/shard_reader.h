// This node's part of the service quorate.v1.Shards: pages of what its shards and loops hold, and
// what is removed from shards.
//
// Thread: the inspector's; pages are filled on the worker or loop. Errors: as ShardLook;
// InvalidArgument for a topic, filter or place that is none. Bounded: a page has 500 entries and
// about 512 KiB at most, of no more sessions or topics than that, so it may be empty and not the
// last.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "broker/frontend/front_end.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/result.h"

namespace quorate::v1 {
class ListRequest;
class ShardQuestion;
}  // namespace quorate::v1

namespace quorate::broker {

[[nodiscard]] Result<std::string> answer_of_shard(const cluster::Cluster& cluster,
                                                  const v1::ShardQuestion& question);
// FirstPages of a list.
[[nodiscard]] std::string first_pages(const cluster::Cluster& cluster,
                                      const v1::ShardQuestion& question);
// Of sessions that end with their connection.
[[nodiscard]] Result<std::string> subscriptions_on_loops(const std::vector<FrontEnd*>& loops,
                                                         NodeId self,
                                                         const v1::ListRequest& request,
                                                         std::chrono::milliseconds within);

}  // namespace quorate::broker
