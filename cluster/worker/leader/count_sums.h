// Sums over shards, for metrics and $SYS.
//
// Pure. Thread: any.
#pragma once

#include "cluster/shard/shard_state.h"

namespace quorate::cluster {

// What a worker reports of itself and its shards.
struct WorkerCounts {
    ShardCounts shards;
    ShardCounters counters;
    uint32_t leading = 0;
    uint32_t groups = 0;
    uint64_t cut_off = 0;
    uint64_t not_retained = 0;
    uint64_t not_retained_disk = 0;
    uint64_t not_retained_qos0 = 0;
    uint64_t disk_refusals = 0;
    bool healthy = false;
};

void add(ShardCounts& sum, const ShardCounts& part);
// What `part` has counted since it was `since`.
void add(ShardCounters& sum, const ShardCounters& part, const ShardCounters& since = {});

}  // namespace quorate::cluster
