// Adds the parts of spread groups to the rows that their homes list, for one request.
//
// Thread: one of gRPC's, which waits. Errors: a shard that does not answer is named in the page,
// whose rows lack its parts. Memory: one row for each part in the shards that were needed.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include <quorate/v1/shards.pb.h>

#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::broker {

class SpreadQueues {
  public:
    // One page of requests::ListGroupParts.
    using Ask = std::function<Result<v1::SharedQueueListReply>(ShardId, const std::string& after)>;

    explicit SpreadQueues(Ask ask) : ask_(std::move(ask)) {}

    // Completes a page of requests::ListGroupHomes, and removes the rows below `queued_min`.
    void complete(v1::SharedQueueListReply& page, uint64_t queued_min);

  private:
    using Parts = std::map<std::string, v1::SharedQueue>;  // by group

    [[nodiscard]] Result<Parts> fetch(ShardId shard) const;
    // Asks a shard once. Null: it has not answered.
    [[nodiscard]] const Parts* parts_in(ShardId shard, v1::SharedQueueListReply& page);

    Ask ask_;
    std::map<ShardId, Result<Parts>> fetched_;
};

}  // namespace quorate::broker
