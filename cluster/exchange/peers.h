// What this node knows of the starts of all nodes, its own included: which of each runs, which are
// down, and how often a link to it has begun. It also has a hint of where the shards' voters are.
//
// Told by `meta`, as it is applied here, and by the links. Threads look at changes() once a turn; a
// change means that something has to be sent again, or will never be answered.
//
// Thread: any; news are rare and take a lock, as does all(). Owner: the Cluster. Errors: none.
// Bounded: one entry a node of `meta`. Spec: rules R-0 (incarnations), R-3, R-5 (resend).
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "cluster/meta/features.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

struct Peer {
    Incarnation running;                   // 0: none
    Incarnation first_up;                  // lower ones are down, for ever
    uint64_t links = 0;                    // begun so far, in both directions
    std::chrono::nanoseconds known_at{0};  // when `running` was learnt
    bool operator==(const Peer&) const = default;
};

using PeerMap = std::map<NodeId, Peer>;

// Known to be down; one that `meta` has not told of yet is not.
[[nodiscard]] inline bool is_down(const PeerMap& peers, Incarnation incarnation) {
    const auto found = peers.find(node_of(incarnation));
    return found != peers.end() && incarnation < found->second.first_up;
}

class Peers {
  public:
    void learn(NodeId node, Incarnation running, Incarnation first_up,
               std::chrono::nanoseconds now = {}) {
        const std::lock_guard lock(mutex_);
        Peer& peer = peers_[node];
        if (peer.running == running && peer.first_up == first_up) return;
        peer.running = running;
        peer.first_up = first_up;
        peer.known_at = now;
        changes_.fetch_add(1, std::memory_order_release);
    }
    // What was under way on an earlier one may be lost.
    void link_began(NodeId node) {
        const std::lock_guard lock(mutex_);
        ++peers_[node].links;
        changes_.fetch_add(1, std::memory_order_release);
    }
    // A replay of `meta` may pass lower levels than the floor, at which nothing is served.
    void learn_feature_level(uint32_t level) {
        level = std::max(level, kFeatureFloor);
        // A new level counts as a change, so that the leaders of idle shards begin its rules too.
        if (level_.exchange(level, std::memory_order_relaxed) != level)
            changes_.fetch_add(1, std::memory_order_release);
    }
    // Takes the nodes of each shard's voters. Nothing is sent again for that, so it is no change.
    void learn_replicas(std::vector<std::vector<NodeId>> by_shard) {
        const std::lock_guard lock(mutex_);
        replicas_ = std::move(by_shard);
    }
    [[nodiscard]] std::vector<std::vector<NodeId>> replicas() const {
        const std::lock_guard lock(mutex_);
        return replicas_;
    }
    [[nodiscard]] bool all_have(Feature feature) const {
        return allows(level_.load(std::memory_order_relaxed), feature);
    }
    [[nodiscard]] bool down(Incarnation incarnation) const {
        const std::lock_guard lock(mutex_);
        return is_down(peers_, incarnation);
    }
    [[nodiscard]] uint64_t changes() const { return changes_.load(std::memory_order_acquire); }
    [[nodiscard]] PeerMap all() const {
        const std::lock_guard lock(mutex_);
        return peers_;
    }

  private:
    mutable std::mutex mutex_;
    PeerMap peers_;                              // guarded by mutex_
    std::vector<std::vector<NodeId>> replicas_;  // guarded by mutex_
    std::atomic<uint64_t> changes_{0};
    std::atomic<uint32_t> level_{kFeatureFloor};
};

}  // namespace quorate::cluster
