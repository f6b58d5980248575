// What every node must agree on: the cluster's id and settings, its nodes and their incarnations,
// and for every group where it is to be and where it was last seen to be.
//
// A node is known by the id it got when it joined; each start of it gets a new incarnation, and
// each copy of a group a new replica id. Numbers are never handed out twice, so a request for one
// is named by a token that its asker chose at random: the same token is answered with the same
// number. An incarnation that is down, and every earlier one of the node, stays down.
//
// How it is driven: a leader's planner (cluster/control) proposes PlaceGroup; each group's leader
// moves its group there and proposes Configured; nodes make and remove copies as both say.
//
// Thread: the worker of the `meta` group. Owner: the StateMachine around it.
// Errors: apply() fails for bytes that are no command and changes nothing; refusals are answers.
// Spec: rules, "Raft members are replica ids", "Voters"; design §6 (Join, drain, leave).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "cluster/meta/broker_records.h"
#include "cluster/meta/meta_command.h"
#include "cluster/meta/meta_records.h"
#include "cluster/meta/revisions.h"
#include "cluster/meta/staging.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::storage {
class StateBatch;
class StateStore;
}  // namespace quorate::storage

namespace quorate::cluster {

class MetaState {
  public:
    static constexpr std::size_t kNodesMax = 1024;  // those that are gone included
    static constexpr std::size_t kGroupsMax = 1024;
    static constexpr std::size_t kTextMax =
        kMetaTextMax;  // of a name, an address, a zone or a note
    static constexpr std::size_t kRuleListsMax = kAclListsMax;
    static constexpr std::size_t kRuleBytesMax = kAclListBytesMax;  // of a list
    static constexpr std::size_t kConnectorsMax = 256;
    static constexpr std::size_t kConnectorBytesMax = 1792U << 10;  // of a record
    static constexpr std::size_t kConnectorBytesMaxBelowLevel16 = 256U << 10;
    static constexpr std::size_t kVotersMax = 9;  // of a group, and so of the replication factor

    Result<MetaAnswer> apply(std::string_view command, storage::StateBatch& batch);
    // Forgets what it held before. Corrupt, with text for the operator, for damaged records, for
    // records that contradict each other, and for those of an earlier version.
    [[nodiscard]] Status load(const storage::StateStore& store);

    // 0: no cluster yet.
    [[nodiscard]] uint64_t cluster_id() const { return cluster_.id; }
    [[nodiscard]] const MetaCluster& cluster() const { return cluster_; }
    [[nodiscard]] const std::map<NodeId, MetaNode>& nodes() const { return nodes_; }
    [[nodiscard]] const std::map<GroupId, MetaGroup>& groups() const { return groups_; }
    // Another object after each change. Never null.
    // style-exempt(shared_ptr): copies of this state share it, since most commands leave it alone.
    [[nodiscard]] const std::shared_ptr<const MetaUsers>& users() const { return records_.users; }
    // style-exempt(shared_ptr): the same.
    [[nodiscard]] const std::shared_ptr<const MetaRules>& rules() const { return records_.rules; }
    // style-exempt(shared_ptr): the same.
    [[nodiscard]] const std::shared_ptr<const MetaTexts>& connectors() const {
        return records_.connectors;
    }
    // style-exempt(shared_ptr): the same.
    [[nodiscard]] const std::shared_ptr<const Staging>& staging() const { return records_.staging; }
    [[nodiscard]] BrokerRecords records() const;
    // The level has come at which an empty ChangeDefinitions is to begin the counting of revisions.
    [[nodiscard]] bool awaits_revisions() const { return has(Feature::Revisions) && !counts(); }
    // Answers as `meta` would if it had these records, by the same code. Below Feature::Revisions
    // it also makes the checks that `meta` does not make yet.
    [[nodiscard]] static MetaAnswer rehearse(BrokerRecords records,
                                             std::span<const RecordChange> changes);
    // Null: unknown.
    [[nodiscard]] const MetaNode* node(NodeId id) const;
    [[nodiscard]] const MetaGroup* group(GroupId id) const;
    // Returns the nodes of each shard's voters, by shard.
    [[nodiscard]] std::vector<std::vector<NodeId>> voter_nodes() const;
    // The member that has this name and was not replaced; 0: none.
    [[nodiscard]] NodeId node_named(std::string_view name) const;
    // Never known, or known to be down.
    [[nodiscard]] bool down(Incarnation incarnation) const;
    // The target or the configuration of a group names a replica of this node.
    [[nodiscard]] bool holds(NodeId id) const;
    // How many replicas the replication factor asks of a shard with the members that stay.
    [[nodiscard]] std::size_t shard_replicas() const;
    // How many more of the members that stay last started at kFeatureFloor than below it.
    [[nodiscard]] int lead_at_floor() const;
    [[nodiscard]] uint64_t digest() const;
    // Fails with the first way in which the state contradicts itself. It walks the whole state, so
    // it is for tests.
    [[nodiscard]] Status check_invariants() const;

  private:
    // What the command under way has changed, to be written.
    struct Changed {
        bool cluster = false;
        std::set<NodeId> nodes;
        std::set<GroupId> groups;
        std::vector<std::string> users;
        std::set<std::string> rules;
        std::set<std::string> connectors;
        std::set<std::string> uncounted;  // see RecordChange::same_revision
    };
    // What load() gathers.
    struct Texts {
        MetaUsers users;
        MetaRules rules;
        MetaTexts connectors;
        Staging staging;
        Revisions revisions;
    };
    // A replica each for these nodes: the one that the group has there, or a new one.
    struct Allotment {
        std::vector<ReplicaId> voters;
        std::vector<ReplicaId> learners;
        std::vector<NodeId> fresh;  // nodes that give out their next number
    };

    [[nodiscard]] bool has(Feature feature) const {
        return allows(cluster_.feature_level, feature);
    }
    [[nodiscard]] bool counts() const { return records_.revisions->started(); }
    // To change it: it will be written.
    [[nodiscard]] MetaNode* change_node(NodeId id);
    [[nodiscard]] MetaGroup* change_group(GroupId id);
    [[nodiscard]] MetaCode allot(const MetaGroup& group, const PlaceGroup& place,
                                 Allotment& out) const;
    [[nodiscard]] static bool could_be(const FormCluster& body);
    [[nodiscard]] bool others_stay(NodeId id) const;
    [[nodiscard]] bool others_serve(NodeId id) const;
    // Without it groups would have fewer copies than now, or copies would have no node that runs.
    [[nodiscard]] bool too_few_without(NodeId id) const;
    void end_incarnations(NodeId id, MetaNode& node);
    void raise_feature_level();

    // meta_nodes.cpp
    void on(const FormCluster& body, MetaAnswer& answer);
    void on(const SetReplication& body, MetaAnswer& answer);
    void on(const JoinNode& body, MetaAnswer& answer);
    void on(const StartNode& body, MetaAnswer& answer);
    void on(const RenameNode& body, MetaAnswer& answer);
    void on(const SetZone& body, MetaAnswer& answer);
    void on(const RaiseLevel& body, MetaAnswer& answer);
    void on(const DrainNode& body, MetaAnswer& answer);
    void on(const UndrainNode& body, MetaAnswer& answer);
    void on(const DecommissionNode& body, MetaAnswer& answer);
    void on(const NodeGone& body, MetaAnswer& answer);
    void on(const ForgetNode& body, MetaAnswer& answer);
    void on(const IncarnationDown& body, MetaAnswer& answer);
    // meta_users.cpp
    void on(const PutUser& body, MetaAnswer& answer);
    void on(const ReplaceUser& body, MetaAnswer& answer);
    void on(const RemoveUser& body, MetaAnswer& answer);
    void on(const PutRules& body, MetaAnswer& answer);
    void on(const RemoveRules& body, MetaAnswer& answer);
    void on(const ChangeUsers& body, MetaAnswer& answer);
    void on(const ChangeRules& body, MetaAnswer& answer);
    void on(const ChangeConnector& body, MetaAnswer& answer);
    // These write what they change in the stages and revisions themselves.
    void on(const ChangeDefinitions& body, MetaAnswer& answer, storage::StateBatch& batch);
    void on(const StageChanges& body, MetaAnswer& answer, storage::StateBatch& batch);
    void on(const SwitchStage& body, MetaAnswer& answer, storage::StateBatch& batch);
    void on(const DropStage& body, MetaAnswer& answer, storage::StateBatch& batch);
    [[nodiscard]] MetaRefusal change_records(std::span<const RecordChange> changes);
    [[nodiscard]] MetaRefusal change_users(std::span<const TextChange> changes);
    // Makes those of the changes that are of this kind, which is ACL lists or connectors.
    [[nodiscard]] MetaRefusal change_texts(DefinitionId id, std::span<const RecordChange> changes);
    void count_revisions(const BrokerRecords& before, storage::StateBatch& batch);
    // meta_groups.cpp
    void on(const PlaceGroup& body, MetaAnswer& answer);
    void on(const ReplaceReplica& body, MetaAnswer& answer);
    void on(const Configured& body, MetaAnswer& answer);
    void on(const GrantRepair& body, MetaAnswer& answer);
    void on(const EndRepair& body, MetaAnswer& answer);
    [[nodiscard]] MetaCode judge(const GrantRepair& body) const;

    void write(storage::StateBatch& batch) const;
    [[nodiscard]] Status take(std::string_view key, std::string_view value, Texts& texts);
    [[nodiscard]] bool consistent() const;

    MetaCluster cluster_;
    std::map<NodeId, MetaNode> nodes_;
    std::map<GroupId, MetaGroup> groups_;
    BrokerRecords records_ = BrokerRecords::none();  // without the level
    Changed changed_;
};

}  // namespace quorate::cluster
