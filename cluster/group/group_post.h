// Raft messages of all groups of this node, over its links.
//
//   worker ─ send() ─► link ─► … ─► link thread of the other node ─ arrived() ─► its workers ─►
//   step
//
// The heartbeats of all groups of a worker to one node are one item (heartbeats.h), all else an
// item each; what has gathered for a node leaves together, by flush() at the latest. A batch
// that arrives is handed to each worker it concerns once, and decoded there.
//
// Whatever does not fit is dropped, which Raft bears: an item that its link refuses, a batch whose
// worker is behind. Snapshots, and appends that need fragments, go in the bulk class, so that they
// hold up nobody's heartbeat.
//
// A message counts only when the node it came from has the replica that it says it is from; of
// other bytes nothing is stepped, and they are counted.
//
// Requires: groups are pinned where GroupHost pins them by default.
//
// Thread: send: workers; arrived: the link's; connect, disconnect: whoever starts and stops. Owner:
// the program; outlives links and workers that know it. Errors: none.
// Spec: R-8 (replica ids), R-9 (Raft: dropped when full); Raft §3.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/group/grace_period.h"
#include "cluster/group/group.h"
#include "cluster/link/link.h"
#include "proto/base/environment.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

class GroupHost;
class Worker;

class GroupPost final : public MessageSink {
  public:
    // The first byte of an item of the consensus and bulk classes says what it is.
    static constexpr char kRaftMessage = 1;
    // A command of more does not fit an item of a link.
    static constexpr std::size_t kLargestEntry = link::kItemBytesMax - (std::size_t{64} << 10U);
    // The same in fragments, behind the smaller entries of its append.
    static constexpr std::size_t kLargestFragmented =
        link::kLargeItemBytesMax - (std::size_t{3} << 20U);

    using Nodes = std::function<std::vector<NodeId>()>;

    // `whose` says on which node a replica is.
    explicit GroupPost(NodeId (*whose)(ReplicaId)) : node_of_(whose) {}

    // The nodes that hear of grace periods, asked on any thread. Before another thread uses it.
    void set_running(Nodes running) { running_ = std::move(running); }
    // Messages pass from now on. Requires: `links` and `host` live until disconnect().
    void connect(link::LinkHost& links, GroupHost& host);
    void disconnect();

    void send(GroupId group, raft::Message message) override;
    [[nodiscard]] NodeId node_of(ReplicaId replica) const override { return node_of_(replica); }
    void send_beats(NodeId to, const Beats& beats) override;
    void flush() override;
    void expect_pause(std::size_t bytes) override;
    [[nodiscard]] std::chrono::nanoseconds grace_until() const override {
        return grace_suspended_.load(std::memory_order_relaxed) ? std::chrono::nanoseconds()
                                                                : grace_.until();
    }
    // While a node seems to have failed, so that large messages cannot delay its fail-over.
    void suspend_grace(bool suspended) {
        grace_suspended_.store(suspended, std::memory_order_relaxed);
    }

    // An item of a link begins with kRaftMessage. Hands the batch to the workers it is for; those
    // skip what is not theirs.
    void arrived(NodeId from, const link::ReceivedBatch& batch);
    // The same of a reassembled item.
    void arrived_large(NodeId from, std::string item);
    // Another node has announced work on a message of this size.
    void pause_announced(std::size_t bytes) { (void)grace_.extend(clock_.now(), bytes); }

    [[nodiscard]] uint64_t refused() const { return refused_.load(std::memory_order_relaxed); }
    [[nodiscard]] uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

  private:
    void offer(const link::Target& to, const std::string& item);
    void send_large(GroupId group, raft::Message message);
    void step(WorkerId worker, NodeId from, const link::ReceivedBatch& batch);
    void step_beats(Worker& worker, NodeId from, std::string_view bytes);
    void step_encoded(Worker& worker, NodeId from, GroupId group, std::string_view bytes);
    void step_one(Worker& worker, NodeId from, GroupId group, const raft::Message& message);
    void refuse() { refused_.fetch_add(1, std::memory_order_relaxed); }

    NodeId (*node_of_)(ReplicaId);
    Nodes running_ = [] { return std::vector<NodeId>(); };
    SystemClock clock_;
    GracePeriod grace_;
    std::atomic<bool> grace_suspended_{false};
    std::atomic<link::LinkHost*> links_{nullptr};
    std::atomic<GroupHost*> host_{nullptr};
    std::atomic<uint64_t> refused_{0};  // items that were no message of that node
    std::atomic<uint64_t> dropped_{0};  // offers refused, batches that a worker had no room for
};

}  // namespace quorate::cluster
