// What the shards that this node leads know of sessions and of those who get a topic's messages.
//
// Thread: any but workers, loops and the link thread; each call waits for the workers, which answer
// between their turns. Owner: the Cluster. Requires: the host runs.
// Errors: none unless a method says so; of what is not led here nothing is said.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/group/group_host.h"
#include "cluster/meta/replica_id.h"
#include "cluster/routes/directory_table.h"
#include "cluster/shard/shard_state.h"
#include "cluster/topics/destination.h"
#include "cluster/worker/leader/shard_look.h"
#include "cluster/worker/leader/shard_runner.h"
#include "proto/base/ids.h"
#include "proto/mqtt/types.h"

namespace quorate::cluster {

struct SessionLook {
    SessionView session;
    std::vector<HeldSubscription> subscriptions;  // of a durable one, when they were asked for
    std::chrono::seconds away{0};
    uint16_t hold_ms = 0;            // of its publishers; 0: its queue does not pace
    std::chrono::seconds oldest{0};  // age of the oldest queued message; 0 without one
};

// Without subscriptions. Thread: the shard's worker.
[[nodiscard]] SessionLook look_at_session(const ShardRunner& shard, const SessionView& session);

// A durable session that gets a topic's messages, by one of its filters.
struct TopicSubscriber {
    std::string client_id;
    std::string filter;
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    Incarnation connected;  // start of the node that it is connected to; 0: it is away
};

// A shared group whose filter matches.
struct TopicGroup {
    std::string name;  // "name/filter"
    uint32_t members = 0;
    uint64_t queued = 0;
    bool is_part = false;  // of a spread group whose home is another shard
};

// Of its owner alone: where it sends the topic's messages, and what is retained.
struct TopicOwner {
    Destinations destinations;
    std::optional<uint64_t> retained_bytes;  // of the payload; none: nothing is retained
};

struct TopicLook {
    ShardId shard;                    // of the topic
    std::optional<TopicOwner> owner;  // none: the topic's shard is led elsewhere
    std::vector<TopicSubscriber> subscribers;
    uint64_t subscribers_more = 0;  // beyond kSubscribersMax of a worker's shards
    std::vector<TopicGroup> groups;
};

// A copy of a group on this node.
struct ReplicaLook {
    GroupId group;
    const char* role = "stopped";  // or leader, follower, learner
    bool sound = false;
    bool stateless = false;  // a voter of GroupHealth::Stateless
    std::string failure;
    Term term;
    LogIndex committed;
    StateDigest applied;
    StateDigest checkpoint;
    uint64_t lag = 0;  // of a leader: committed entries that some follower lacks
    uint64_t log_bytes = 0;
    std::vector<NodeId> stalled;  // of a leader: those of voters that do not keep up
    bool long_stalled = false;    // see Group::has_stalled_voter
};

class NodeLook {
  public:
    static constexpr std::size_t kSubscribersMax = 1000;

    NodeLook(GroupHost& host, const std::vector<std::unique_ptr<ShardRunner>>& shards,
             const ShardLayout& layout)
        : host_(host), shards_(shards), layout_(layout) {}

    // Those of the clients that have a session in a shard led here. `unled` gets the IDs of other
    // shards, unless it is null.
    [[nodiscard]] std::vector<SessionLook> sessions(
        const std::vector<std::string>& client_ids, bool with_subscriptions,
        std::vector<std::string>* unled = nullptr) const;
    // The node that leads the client's shard, or 0 if none is known. Nothing: this node is
    // standalone. It never waits.
    [[nodiscard]] std::optional<NodeId> leader_of(std::string_view client_id) const;
    [[nodiscard]] TopicLook topic(const std::string& name) const;
    // One page, wherever the history is led. It asks again until `within` has passed, and then
    // answers Unavailable.
    [[nodiscard]] HistoryPage read_history(const HistoryQuery& query,
                                           std::chrono::milliseconds within) const;
    // Requires: the layout has it.
    [[nodiscard]] ShardLook shard(ShardId id) const;
    // Led here or not.
    [[nodiscard]] std::vector<ReplicaLook> replicas() const;
    // Begins to hand the group to its voter on that node. Errors: NotLeader; as Group::transfer.
    [[nodiscard]] Status hand_over(GroupId id, NodeId to) const;

    // Has every replica count the retained messages of the tenants that have come or gone.
    void follow_tenants() const;

    [[nodiscard]] uint32_t workers() const { return host_.workers(); }
    // Calls `read` on the worker with its replicas, and does not wait for that. False: the worker's
    // mailbox is full.
    using ReadReplicas = std::function<void(const std::vector<const Group*>&)>;
    [[nodiscard]] bool post(WorkerId worker, ReadReplicas read) const;
    // The same with one shard, led here or not. Workers may call it too.
    [[nodiscard]] bool post_to_shard(ShardId id,
                                     std::function<void(const ShardRunner&)> read) const;

  private:
    // One attempt, which ends early if the shard's leader changes.
    [[nodiscard]] HistoryPage ask_history(const HistoryQuery& query,
                                          std::chrono::steady_clock::time_point until) const;
    // Those that are open. Thread: that worker's.
    [[nodiscard]] std::vector<Group*> groups_of(WorkerId worker) const;
    // On each worker, one after the other.
    void on_workers(const std::function<void(WorkerId)>& read) const;
    // Each that is open, on its worker.
    void on_groups(const std::function<void(Group&)>& visit) const;
    void read_topic(const ShardRunner& shard, const std::string& name, TopicLook& out) const;

    GroupHost& host_;
    const std::vector<std::unique_ptr<ShardRunner>>& shards_;
    const ShardLayout& layout_;
    mutable std::atomic<uint64_t> history_tokens_{0};
};

}  // namespace quorate::cluster
