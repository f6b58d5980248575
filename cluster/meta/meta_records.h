// What `meta` remembers, as values, and how each is stored: the cluster, a node, a group, and what
// the brokers keep here.
//
// One record for the cluster and one for each node, group, user, list of rules and connector, so
// that a command writes little however large the cluster is. *Thread*: any; values. *Errors*: a
// reader fails on bytes that are not what was written. *Spec*: R-0, "Raft members are replica ids".
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cluster/meta/features.h"
#include "cluster/meta/user_table.h"
#include "cluster/raft/configuration.h"
#include "cluster/topics/destination.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

struct MetaCluster {
    uint64_t id = 0;  // 0: not formed
    ShardLayout layout;
    uint32_t replication_factor = 3;
    NodeId next_node{1};
    uint32_t feature_level = kFirstFeatureLevel;
    Incarnation restarting{};  // the last start of a node that was allowed to end for a repair
    bool raised = false;       // by RaiseLevel, so no release before 0.7.0 can follow the log
};

// 16 hex digits: the form that links, certificates and messages use.
[[nodiscard]] std::string link_cluster_id(uint64_t cluster_id);

//     Active ◄──undrain──► Draining        leads nothing, keeps its replicas
//        │ ▲                  │
//        ▼ └──undrain──┐      ▼
//      decommission ──► Leaving            replicas move away; also a node that was replaced,
//                          │               for which there is no way back
//                          ▼ holds nothing
//                        Gone              never starts again
enum class NodeState : uint8_t { Active, Draining, Leaving, Gone };
[[nodiscard]] const char* to_string(NodeState state);

struct MetaNode {
    std::string name;
    std::string address;  // host:port of its links, as of its last start
    NodeState state = NodeState::Active;
    std::string note;      // why it is in this state
    NodeId replaced_by;    // 0: nobody has taken its name
    Incarnation running;   // 0: none
    Incarnation first_up;  // lower ones are down
    uint32_t next_incarnation = 1;
    uint32_t next_replica = 1;
    uint64_t join_token = 0;  // of the last commands, to answer them again
    uint64_t start_token = 0;
    uint32_t feature_level = kFirstFeatureLevel;  // as of its last start
    std::string zone;                             // empty: none was reported

    [[nodiscard]] bool up() const { return running.value() != 0; }
    // It may be given replicas, and keeps those it has.
    [[nodiscard]] bool stays() const {
        return state == NodeState::Active || state == NodeState::Draining;
    }
};

struct MetaGroup {
    uint64_t version = 1;  // of the target; rises with each
    // The target. No two on one node.
    std::vector<ReplicaId> voters;    // the preferred leader first
    std::vector<ReplicaId> learners;  // sorted
    // The last configuration a leader reported as committed, and where in the group's log; the
    // founding one at index 0. Whoever ever voted since is in it, or was in an earlier report.
    LogIndex configured_index;
    raft::Configuration configured;
    // Ids that lost what they had promised, and with each all lower ones of its node.
    std::vector<ReplicaId> voided;
    // Voters with a grant to be discarded. They count as lost until they are whole or replaced.
    std::vector<ReplicaId> repairing{};

    // What it is to be configured as.
    [[nodiscard]] raft::Configuration target() const;
    // 0: none.
    [[nodiscard]] ReplicaId target_on(NodeId node) const;
    // The highest that is configured there and not void; 0: none.
    [[nodiscard]] ReplicaId configured_on(NodeId node) const;
    // The configured voter there, also if it is void; 0: none.
    [[nodiscard]] ReplicaId voter_on(NodeId node) const;
    [[nodiscard]] bool repairs_on(NodeId node) const;
    // It is as it is to be.
    [[nodiscard]] bool settled() const { return configured == target(); }
};

// Limits that the brokers check before they ask.
inline constexpr std::size_t kMetaTextMax = 1024;
inline constexpr std::size_t kUsersMax = 2'000'000;
// Of bans and tokens; below Feature::Fleets, together with the users.
inline constexpr std::size_t kOtherNamesMax = 10'000;
inline constexpr std::size_t kFewUsers = 100;  // may be put at once while a disk is full
inline constexpr std::size_t kAclListsMax = 64;
inline constexpr std::size_t kAclListBytesMax = 256U << 10;

// Names, and what the brokers keep of each.
using MetaTexts = std::map<std::string, std::string, std::less<>>;
using MetaUsers = UserTable;
using MetaRules = MetaTexts;  // lists of access rules

void write_record(RecordWriter& out, const MetaCluster& cluster);
void write_record(RecordWriter& out, const MetaNode& node);
void write_record(RecordWriter& out, const MetaGroup& group);
// False, and the value of no use, for other bytes.
[[nodiscard]] bool read_record(RecordReader& in, MetaCluster& cluster);
[[nodiscard]] bool read_record(RecordReader& in, MetaNode& node);
[[nodiscard]] bool read_record(RecordReader& in, MetaGroup& group);

}  // namespace quorate::cluster
