// The names that log lines give beside the numbers of nodes, Raft groups and shards.
//
// A field is named by its key, if its value is a number: `node` and every key that ends in `_node`,
// `group`, and `shard`. The name follows it as `<key>_name`.
//
// Thread: any. Owner: the Logger, so names outlive a rejoin. Errors: none.
// Bounded: one entry for each node that the cluster has had.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "proto/base/ids.h"
#include "proto/base/log.h"

namespace quorate {

// As quoratectl prints it.
[[nodiscard]] std::string shard_display_name(ShardId shard);

class LogNames {
  public:
    using GroupNamer = std::string (*)(GroupId);

    void set_node(NodeId node, std::string_view name);
    // Groups are numbered by a higher layer.
    void set_group_namer(GroupNamer namer);

    // Empty: the field is not such a number, or its name is not known.
    [[nodiscard]] std::string name_of(const LogField& field) const;

  private:
    mutable std::mutex mutex_;  // guards what follows
    std::map<NodeId, std::string> nodes_;
    GroupNamer group_namer_ = nullptr;
};

}  // namespace quorate
