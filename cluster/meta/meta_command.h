// What `meta` is told, and what it answers: the commands of group `meta` and their stored form.
//
// *Thread*: any; values. *Errors*: bytes that are no command are Corrupt; what a command asks and
// may not have is an answer with a MetaCode. *Spec*: design §6 (Join, drain, leave); rules
// "Bootstrap", "Raft members are replica ids", "Voters".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "cluster/meta/features.h"
#include "cluster/meta/user_table.h"
#include "cluster/raft/configuration.h"
#include "cluster/topics/destination.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::cluster {

struct FoundingNode {
    std::string_view name;     // unique in the set, not empty
    std::string_view address;  // host:port of its links
};
struct FoundingGroup {
    GroupId group;
    std::vector<NodeId> voters;  // the preferred leader first
    std::vector<NodeId> learners;
};

// The first command of a cluster: who it begins with, in order (NodeId 1 to n), and where each of
// its groups is. Every founder proposes the same; a second one changes nothing.
struct FormCluster {
    uint64_t cluster_id = 0;  // not 0
    ShardLayout layout;
    uint32_t replication_factor = 3;
    std::vector<FoundingNode> nodes;
    std::vector<FoundingGroup> groups;  // `meta`, `wildcards` and every shard
};
struct SetReplication {
    uint32_t factor = 3;
};
// Asked by a node with an empty disk. A name of a node that is down is taken over: the node of
// before is on its way out from then on.
struct JoinNode {
    std::string_view name;
    std::string_view address;
};
// Asked by a node at each start, before it serves; ends its earlier incarnations.
struct StartNode {
    NodeId node;
    std::string_view address;
    uint32_t feature_level = kFeatureLevel;
};
// Asked by a node whose configured name is not the recorded one. Requires Feature::RenameNode.
struct RenameNode {
    NodeId node;
    std::string_view name;  // not empty, and no other member's
};
// Asked by a node whose configured zone is not the recorded one. Requires Feature::Zones.
struct SetZone {
    NodeId node;
    std::string_view zone;  // not empty
};
// Raises an older cluster to kFeatureFloor without waiting for its missing members, once half of
// all have started at that level. Releases before 0.7.0 cannot read it: see LevelGate.
struct RaiseLevel {};
// `note`, of these three: who asked, when and why, for whoever looks at the node later.
// Leads nothing and serves nobody; keeps its replicas. One node has to go on serving.
struct DrainNode {
    NodeId node;
    std::string_view note;
};
// Takes back DrainNode, or a DecommissionNode that is not finished.
struct UndrainNode {
    NodeId node;
};
// Its replicas move away; then NodeGone. `force`: also when groups would have fewer copies, or
// too few nodes run that could hold them.
struct DecommissionNode {
    NodeId node;
    std::string_view note;
    bool force = false;
};
// Of a node on its way out that holds nothing any more: it never starts again.
struct NodeGone {
    NodeId node;
};
// Removes the record. Only of a node that neither runs nor holds a replica.
struct ForgetNode {
    NodeId node;
};
struct IncarnationDown {
    Incarnation incarnation;
};
// Where a group is to be. A node that has a copy keeps its id, others get a new one.
struct PlaceGroup {
    GroupId group;
    uint64_t version = 0;        // of the target this one replaces
    std::vector<NodeId> voters;  // the preferred leader first
    std::vector<NodeId> learners;
};
// A copy that lost what it had promised gets a new id; asked by its node.
struct ReplaceReplica {
    GroupId group;
    ReplicaId replica;
};
// Lets a node discard its replicas of these groups, or none of them. Whoever asks has found the
// groups safe without that node (control/safety.h), and `meta` sees to it that no other grant has
// come since. Both commands require Feature::RepairGrants.
struct GrantRepair {
    struct Group {
        GroupId group;
        uint64_t version = 0;  // that the check has seen
    };
    NodeId node;
    std::vector<Group> groups;
    // This start of the node is going to end for the repair, as one node at a time may; 0: none is.
    Incarnation restarts{};
    Incarnation last_restart{};  // MetaCluster::restarting, as the check has seen it
};
// The node's replicas of these groups are whole, and it needs no restart.
struct EndRepair {
    NodeId node;
    std::vector<GroupId> groups;
};
// From a group's leader: this configuration is committed at `index` of the group's log.
struct Configured {
    GroupId group;
    LogIndex index;
    raft::Configuration configuration;
};

// From Feature::Revisions on, ChangeDefinitions writes the definitions, and the next eight commands
// serve only what lies beside them, such as bans.
//
// A user of the brokers, new or changed. What `text` says of him is theirs alone.
struct PutUser {
    std::string_view name;  // not empty
    std::string_view text;
};
// The same, unless he was changed or removed since he was read: Stale.
struct ReplaceUser {
    std::string_view name;
    std::string_view text;
    uint64_t was = 0;  // hash64 of the text that was read
};
struct RemoveUser {
    std::string_view name;
};
// The same for a list of access rules.
struct PutRules {
    std::string_view name;  // not empty
    std::string_view text;  // not empty
};
struct RemoveRules {
    std::string_view name;
};
// Creates, replaces or removes the record of a connector, unless it has changed since it was read:
// Stale. Requires Feature::Connectors.
struct ChangeConnector {
    std::string_view name;  // not empty
    std::string_view text;  // empty: it is removed
    uint64_t was = 0;       // hash64 of the text that was read; 0: there was none
};

// All of the changes in order, or none. Removing what is absent is no error. Both require
// Feature::Fleets.
struct ChangeUsers {
    std::vector<TextChange> changes;
};
struct ChangeRules {
    std::vector<TextChange> changes;
};

// The values are part of the stored format.
enum class RecordKind : uint8_t { User = 1, Rules, Connector };

// The revision that a definition must have. 0: it must not exist. Unset: there is no condition.
using IfRevision = std::optional<uint64_t>;
inline constexpr uint64_t kAnyRevision = UINT64_MAX;  // it must exist

struct RecordChange {
    RecordKind kind = RecordKind::User;
    std::string_view name;
    std::string_view writer;  // in a stage, the note of who has applied it; empty: it is forgotten
    bool keeps = false;       // the text stays, so only the writer and the condition count
    std::string_view text{};  // empty: it is removed
    // hash64 of the text that was read; 0: there was none; unset: any text is replaced.
    std::optional<uint64_t> was = 0;
    IfRevision if_revision{};
    std::string_view tenants{};  // that an ACL list names, with spaces between
    bool same_revision = false;  // a user's entry means what it did, as after a rehash

    [[nodiscard]] bool needs_revisions() const {
        return !was || if_revision || !tenants.empty() || same_revision;
    }
    [[nodiscard]] TextChange text_change() const {
        return {name, text.empty() ? std::nullopt : std::optional(text)};
    }
};
// Makes all changes in order, or none, as SwitchStage does. Conflict: a condition does not hold.
// Stale: a record is not the one that was read. Requires Feature::Revisions.
struct ChangeDefinitions {
    std::vector<RecordChange> changes;
};
// Adds the next part to a stage, or begins one. Stale: another stage was switched since `base`, or
// this one was dropped. These three commands require Feature::StagedChanges.
struct StageChanges {
    uint64_t stage = 0;  // not 0; lower ones are dropped first to make room
    uint64_t base = 0;
    uint32_t part = 0;
    uint64_t bytes_max = 0;  // of all stages together
    std::vector<RecordChange> changes;
};
// Makes all changes of the stage in order, or none. Stale: a record is not the one that was read.
struct SwitchStage {
    uint64_t stage = 0;
    uint32_t parts = 0;
};
// Leaves a stage alone that has grown since.
struct DropStage {
    uint64_t stage = 0;
    uint32_t parts = 0;
};

// The order is part of the stored format.
using MetaCommandBody =
    std::variant<FormCluster, JoinNode, StartNode, IncarnationDown, ForgetNode, SetReplication,
                 DrainNode, UndrainNode, DecommissionNode, NodeGone, PlaceGroup, ReplaceReplica,
                 Configured, PutUser, RemoveUser, PutRules, RemoveRules, ReplaceUser, RenameNode,
                 ChangeConnector, SetZone, ChangeUsers, ChangeRules, GrantRepair, EndRepair,
                 StageChanges, SwitchStage, DropStage, RaiseLevel, ChangeDefinitions>;

struct MetaCommand {
    uint64_t token = 0;  // not 0; the asker's own, chosen at random
    MetaCommandBody body;
};

void encode_meta_command(std::string& out, uint64_t token, const MetaCommandBody& body);
// Views point into `in`. Corrupt for anything else.
[[nodiscard]] Result<MetaCommand> decode_meta_command(std::string_view in);

void write_staged(RecordWriter& out, const std::vector<RecordChange>& changes);
// Appends to `changes`.
void read_staged(RecordReader& in, std::vector<RecordChange>& changes);

enum class MetaCode : uint8_t {
    Applied,
    NotFormed,      // there is no cluster yet
    Exists,         // another cluster; a name that a running node has; a tenant's name or prefix
    AddressTaken,   // by a running node
    NotFound,       // no such node, group, replica, user, list of rules or connector
    Running,        // the node runs
    Holds,          // the node still holds a replica, or the tenant a user or a queue
    Gone,           // the node was decommissioned or replaced for good
    LastNode,       // no node would be left to move to
    Stale,          // another version was placed, or a later configuration reported, meanwhile
    Invalid,        // what no cluster could be like
    LimitExceeded,  // of how many there may be, or of a text's length
    TooFew,         // without the node there would be fewer copies, or nobody to hold them
    TooOld,         // a node is below the feature level of the cluster, or of what was asked
    Conflict,       // a definition does not have the revision that was expected
};
inline constexpr MetaCode kLastMetaCode = MetaCode::Conflict;
[[nodiscard]] const char* to_string(MetaCode code);

struct MetaRefusal {
    MetaCode code = MetaCode::Applied;
    std::string why{};  // for operators; empty: the code says all

    explicit operator bool() const { return code != MetaCode::Applied; }
};

struct MetaAnswer {
    uint64_t token = 0;
    MetaCode code = MetaCode::Applied;
    uint64_t cluster_id = 0;
    NodeId node;              // of JoinNode
    Incarnation incarnation;  // of StartNode
    ReplicaId replica;        // of ReplaceReplica
    // These two are empty until the revisions are counted, since 0.6.0 cannot read them.
    std::string why{};
    std::vector<uint64_t> revisions{};  // after ChangeDefinitions, for each of its changes

    void take(MetaRefusal refusal) {
        code = refusal.code;
        why = std::move(refusal.why);
    }
};

}  // namespace quorate::cluster
