// Finds and asks the leaders of shards, for one request.
//
// Thread: one of gRPC's, which waits. Errors: NotLeader or Unavailable, after some seconds in all.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "broker/admin/admin_target.h"

namespace quorate::broker {

class Leaders {
  public:
    explicit Leaders(const AdminTarget& target) : target_(target), nodes_(target.nodes) {}

    // Repeats what is answered NotLeader; with `harmless` also what may have been done.
    Result<std::string> ask(const v1::NodeQuestion& question, bool harmless);
    Result<std::string> ask(NodeId node, const v1::NodeQuestion& question) const;
    // The first pages of a list, by shard, as far as one question to each node brings them: a
    // question takes a connection and a round of the quorum.
    std::map<ShardId, std::string> first_pages(const v1::NodeQuestion& question);

  private:
    using Clock = std::chrono::steady_clock;

    NodeId leader_of(ShardId shard);

    const AdminTarget& target_;
    const NodeAsker nodes_;
    std::vector<cluster::GroupSummary> groups_;
    std::map<NodeId, Error> failed_;
    Clock::duration waited_{0};
};

}  // namespace quorate::broker
