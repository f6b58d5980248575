// Disconnects the clients of a node that is drained, decommissioned or stopped. Thread: the main
// one.
#pragma once

#include <chrono>
#include <functional>

#include "broker/server/loop_group.h"

namespace quorate::broker {

class Drainer {
  public:
    static constexpr std::chrono::milliseconds kAwayStep{100};

    Drainer(NodeContext& node, cluster::Cluster& cluster, const LoopGroup& loops)
        : node_(node), cluster_(cluster), loops_(loops) {}

    // Drained, decommissioned, or taken back: what the cluster says of this node.
    void follow_wish();
    // Clients are being sent away: follow_wish() wants to be called each kAwayStep.
    [[nodiscard]] bool sends_away() const {
        return wish_ != cluster::NodeWish::Serve && loops_.clients() > 0;
    }
    // The node has left its cluster for good: nothing remains but to stop.
    [[nodiscard]] bool left() const { return wish_ == cluster::NodeWish::Left; }
    // Stops listening and tells every client; then waits until all are gone or the time is over,
    // or until no more of them go and some Raft group has no quorum.
    // `interrupted` is asked now and then; true ends the wait. `meanwhile` is called as often.
    void drain(const std::function<bool()>& interrupted, const std::function<void()>& meanwhile);

  private:
    [[nodiscard]] mqtt::ReasonCode farewell(cluster::NodeWish wish) const;
    [[nodiscard]] bool lacks_quorum() const;
    // Some of the clients, so that all are told by `until`.
    void send_some_away(mqtt::ReasonCode reason, const char* text, std::chrono::nanoseconds until);

    NodeContext& node_;
    cluster::Cluster& cluster_;
    const LoopGroup& loops_;
    cluster::NodeWish wish_ = cluster::NodeWish::Serve;  // as last followed
    std::chrono::nanoseconds away_until_{0};             // all clients are told by then
    std::chrono::nanoseconds away_at_{0};                // the next of them, not before
};

}  // namespace quorate::broker
