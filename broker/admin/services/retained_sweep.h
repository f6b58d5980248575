// One call of Shards.RetainedDeleteMatching: it walks the shards in order, a step at a time, and
// adds up what their leaders have removed. A shard that fails is named, and the others go on.
//
// Thread: one of gRPC's, which waits. Errors: InvalidArgument for the filter or the cursor, before
// anything is removed. Bounded: one step is under way at a time; see cluster::RetainedStep.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::v1 {
class RemoveMatchingReply;
class RemoveMatchingRequest;
}  // namespace quorate::v1

namespace quorate::broker {

struct RetainedSweep {
    static constexpr int kExamplesMax = 5;

    uint32_t shards = 0;
    // One step in a shard, which may be repeated only if it is a dry run.
    std::function<Result<v1::RemoveMatchingReply>(ShardId, const v1::RemoveMatchingRequest&)> ask;
    // Asked after each step. False: the reply says where to go on.
    std::function<bool()> go_on;
};

[[nodiscard]] Status sweep_retained(const RetainedSweep& sweep,
                                    const v1::RemoveMatchingRequest& request,
                                    v1::RemoveMatchingReply& reply);
// For the audit log.
[[nodiscard]] std::string sweep_outcome(const v1::RemoveMatchingReply& reply);

}  // namespace quorate::broker
