// What operators see of a cluster, and what they may ask of its nodes: plain values between the
// cluster and whoever serves administrators.
//
// Thread: any; values. Errors: none. Spec: design §6 (Join, drain, leave).
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cluster/link/link.h"
#include "cluster/meta/meta_command.h"
#include "cluster/meta/meta_records.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::cluster {

class MetaState;

// What the cluster wants of this node; each but Left may be taken back.
enum class NodeWish : uint8_t {
    Serve,
    Drain,  // lead nothing, serve nobody, keep the replicas
    Leave,  // as Drain, and its replicas move away
    Left,   // it holds nothing and is none of the cluster any more: the process ends
};

struct NodeSummary {
    NodeId node;
    std::string name;
    std::string address;  // of its links
    NodeState state = NodeState::Active;
    std::string note;  // why it is in that state
    NodeId replaced_by;
    Incarnation running;  // 0: none, or it is unreachable
    uint32_t replicas = 0;
    uint32_t leads = 0;  // groups, as far as the node that answers has heard
    // `meta` records it as running, but the node that answers has no contact with it.
    bool unreachable = false;
    std::string zone{};  // empty: none
};

struct GroupSummary {
    GroupId group;
    std::string name;            // meta, wildcards, shard-N
    NodeId leader;               // 0: nobody is known to lead it
    std::vector<NodeId> voters;  // as it last reported
    std::vector<NodeId> learners;
    std::vector<NodeId> wanted;  // that are to vote; the first should lead
    bool moving = false;         // it is not where it is to be
    uint64_t version = 0;        // of `wanted`: see PlaceGroup
    uint32_t voters_wanted = 0;  // by its target and by the replication factor
    uint32_t voters_running = 0;

    [[nodiscard]] bool has_quorum() const { return voters_running > voters.size() / 2; }
    [[nodiscard]] bool under_replicated() const { return voters_running < voters_wanted; }
};

struct ClusterSummary {
    uint64_t cluster_id = 0;
    NodeId self;  // that answers
    std::string not_ready;
    uint32_t shards = 0;
    uint32_t replication_factor = 0;
    uint32_t feature_level = 0;
    NodeId meta_leader;       // 0: nobody is known to lead it
    uint32_t leaderless = 0;  // groups without a known leader
    uint32_t moving = 0;      // groups that are not where they are to be
    // The node that answers has no lease of `meta`, so members and placement may have changed.
    bool stale = false;
    std::vector<NodeSummary> nodes;
    std::vector<GroupSummary> groups;
};

// Names of the members that are down or unreachable.
[[nodiscard]] std::vector<std::string> unreachable_nodes(const ClusterSummary& summary);

// How many groups the node that answers leads: others hear of it a moment before or after.
inline constexpr link::QuestionKind kLeadsQuestion{7};
[[nodiscard]] std::string encode_leads(uint32_t groups);
[[nodiscard]] Result<uint32_t> decode_leads(std::string_view bytes);

struct NodeOrder {
    enum class Verb : uint8_t { Drain, Undrain, Decommission, Forget };

    Verb verb = Verb::Drain;
    NodeId node;
    std::string note;      // who asks, and why; of Drain and Decommission
    bool force = false;    // of Decommission
    bool dry_run = false;  // it is answered by rehearse()
};

// What `meta` is told. Views into the order.
[[nodiscard]] MetaCommandBody command_of(const NodeOrder& order);
// What `meta` would answer; the order is carried out on a copy.
[[nodiscard]] Result<MetaCode> rehearse(MetaState meta, const NodeOrder& order);

// What `meta` records, corrected by what the node that answers observes: without a majority `meta`
// cannot record that a node is down. `reaches` is null for a node that runs alone. `self`,
// `not_ready`, `stale` and the planned moves in `moving` are left to the caller.
[[nodiscard]] ClusterSummary summarize(
    const MetaState& meta, const std::function<NodeId(GroupId)>& leader_of,
    const std::function<bool(NodeId, Incarnation)>& reaches = {});

}  // namespace quorate::cluster
