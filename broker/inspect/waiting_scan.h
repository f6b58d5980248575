// Counts what waits in the shards that this node leads: jobs, the messages of other shared groups,
// and delayed messages.
//
// Thread: read() on the shard's worker, the rest on the main thread, and never two at a time.
// Owner: the BacklogWatch. Errors: none. Cost: two messages are read of each queue that has jobs.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "broker/admin/overview/waiting_problems.h"
#include "cluster/runtime/cluster.h"
#include "cluster/runtime/node_look.h"

namespace quorate::broker {

class WaitingScan {
  public:
    // Returns false if no shard needs to be read. `now` is monotonic.
    [[nodiscard]] bool begin(const cluster::Cluster& cluster, std::chrono::seconds now);
    // Takes any shard, led here or not.
    void read(const cluster::ShardRunner& shard);
    [[nodiscard]] WaitingFigures finish(const cluster::ClusterCounts& counts);

  private:
    // Only jobs carry a time, so other ages are counted from the scan that first saw the message.
    template <typename Key>
    struct Seen {
        Key key;
        std::chrono::seconds at;
    };
    struct Sightings {
        std::map<std::pair<ShardId, std::string>, Seen<MessageNumber>> newest_in_group;
        std::map<ShardId, Seen<cluster::DelayedKey>> first_due;
    };

    [[nodiscard]] const cluster::QueueRecord* queue_named(std::string_view group) const;
    [[nodiscard]] JobFigures& figures_of(std::string_view share_name);
    void read_group(const cluster::ShardRunner& shard, const std::string& group);
    [[nodiscard]] std::chrono::seconds age_of(const cluster::ShardRunner& shard,
                                              const std::string& group,
                                              const cluster::ShardState::GroupQueue& queue);
    void read_durable_workers(const cluster::ShardState& state);
    void read_delayed(const cluster::ShardRunner& shard);

    std::chrono::seconds now_{0};
    cluster::QueueTable::Shared queues_;  // null: none is declared
    WaitingFigures found_;
    Sightings seen_;
    Sightings seen_before_;
};

// Returns Prometheus text.
[[nodiscard]] std::string waiting_metrics(const WaitingFigures& figures);

}  // namespace quorate::broker
