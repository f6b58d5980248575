// Gathers the metrics of all nodes for the statistics below `$SYS/`, while a client of this
// node subscribes to them. New subscribers get the values from their loop's SysTopicHandler. Every
// mqtt.sys_interval, the lowest node that has a subscriber publishes them for the whole cluster, at
// QoS 0 and not stored. So nothing is written to disk, and no node's failure needs an election.
//
// Thread: the main thread, unless a method says otherwise; it never waits for another node.
// Owner: the metrics collector. Errors: a node that does not answer is left out of the sums.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <string>

#include "broker/metrics/broker_topics.h"
#include "broker/server/loop_group.h"
#include "broker/server/node_context.h"

namespace quorate::broker {

class SysPublisher {
  public:
    SysPublisher(NodeContext& node, const LoopGroup& loops, cluster::Cluster& cluster)
        : node_(node), loops_(loops), cluster_(cluster) {}

    // A loop has a new subscriber and no recent values. Thread: any.
    void want_values();
    // About once a second, and soon after SIGUSR1. `enabled`: the options allow `$SYS` topics.
    void supervise(bool enabled);
    // Data of feature level 5 or lower has the last values as retained messages. Clears those of
    // the shards that are led here, if that is due. Requires: the node is ready.
    void clear_stored_values();
    [[nodiscard]] bool has_values_to_clear() const { return clearings_left_ > 0; }

  private:
    struct Round;

    // Several, since leaders move after a start.
    static constexpr int kClearings = 3;

    void add_node_topics(const std::map<NodeId, const NodeSamples*>& answers, SysValues& values);
    void begin_round(bool periodic);
    void finish_round(const Round& round);
    void give_to_loops(const std::shared_ptr<const SysValues>& values);
    void publish(std::shared_ptr<const SysValues> values, bool stored);

    NodeContext& node_;
    const LoopGroup& loops_;
    cluster::Cluster& cluster_;
    std::atomic<bool> wanted_{false};
    std::shared_ptr<Round> round_;  // under way; shared with the replies
    std::chrono::nanoseconds interval_began_{0};
    std::map<std::string, SysValues> last_heard_;  // by name, of the nodes that `meta` lists
    int clearings_left_ = kClearings;
    std::chrono::nanoseconds next_clearing_{0};
};

}  // namespace quorate::broker
