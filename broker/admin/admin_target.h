// What the admin API needs of the cluster, as four interfaces. broker/server implements them.
//
// Thread: any that may wait; a change blocks until `meta` has answered. Owner: the broker; the
// interfaces outlive every copy of an AdminTarget. Errors: those of the cluster.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/admin/connector_target.h"
#include "broker/admin/node_asker.h"
#include "broker/admin_types/acl_target.h"
#include "broker/admin_types/security.h"
#include "broker/admin_types/test_message.h"
#include "broker/tenants/tenant_report.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/result.h"

namespace grpc {
class Status;
}

namespace quorate::broker {

class Rebalancer;

// The --owner that has applied a record; empty: none.
[[nodiscard]] std::string owner_of(const cluster::BrokerRecords& records, cluster::RecordKind kind,
                                   std::string_view name);
// These two read the conditions of a request.
[[nodiscard]] cluster::IfRevision if_revision_of(const auto& request) {
    return request.has_if_revision() ? cluster::IfRevision(request.if_revision()) : std::nullopt;
}
[[nodiscard]] IfRevisions if_revisions_of(const auto& request, const std::string& name) {
    return request.has_if_revision() ? IfRevisions{{name, request.if_revision()}} : IfRevisions();
}

// The nodes and the Raft groups.
class MembershipTarget {
  public:
    virtual ~MembershipTarget() = default;

    [[nodiscard]] virtual Result<cluster::ClusterSummary> summary() const = 0;
    // It asks no other node, so it never waits.
    [[nodiscard]] virtual Result<cluster::ClusterSummary> local_summary() const = 0;
    [[nodiscard]] virtual bool standalone() const = 0;
    // Whether the cluster's feature level allows it.
    [[nodiscard]] virtual bool has(cluster::Feature feature) const = 0;
    // See Cluster::why_needed.
    [[nodiscard]] virtual std::string why_needed(NodeId node) const = 0;
    [[nodiscard]] virtual Result<cluster::MetaCode> order(const cluster::NodeOrder& order) = 0;
    [[nodiscard]] virtual Result<cluster::MetaCode> place(const cluster::PlaceGroup& group) = 0;
    [[nodiscard]] virtual Rebalancer& rebalancer() = 0;
};

// What `meta` stores: users, ACL lists, tenants, queues, connectors, bans and tokens.
class DefinitionTarget {
  public:
    using Code = Result<cluster::MetaCode>;

    virtual ~DefinitionTarget() = default;

    // These three read this node's replica, which may be stale.
    [[nodiscard]] virtual std::shared_ptr<const cluster::MetaUsers> users() const = 0;
    [[nodiscard]] virtual cluster::MetaRules rules() const = 0;
    [[nodiscard]] virtual cluster::BrokerRecords records() const = 0;
    [[nodiscard]] std::string owner_of(cluster::RecordKind kind, std::string_view name) const {
        return broker::owner_of(records(), kind, name);
    }
    [[nodiscard]] virtual ConnectorTarget& connectors() = 0;

    // See Cluster::change.
    [[nodiscard]] virtual Result<cluster::NewRevisions> change(const cluster::ChangePlan& plan,
                                                               cluster::ChangeMode mode) = 0;
    // The same for a call. `revisions` may be null.
    [[nodiscard]] grpc::Status write(bool dry_run,
                                     const std::function<grpc::Status(cluster::ChangeList&)>& plan,
                                     cluster::NewRevisions* revisions = nullptr);
    // Only has `meta` decide the condition, if there is one.
    [[nodiscard]] grpc::Status require(bool dry_run, cluster::RecordKind table,
                                       std::string_view key, cluster::IfRevision if_revision);
    // Writes a ban or a token.
    [[nodiscard]] virtual Code change_record(const UserOrder& order) = 0;

    // auth.cluster_users, which the next three require. See UserEditor.
    [[nodiscard]] virtual bool has_cluster_users() const = 0;
    [[nodiscard]] virtual Result<uint64_t> put_user(const UserForm& form) = 0;
    [[nodiscard]] virtual Result<uint64_t> set_password(const PasswordChange& change) = 0;
    [[nodiscard]] virtual Status change_users(UserBatch& batch) = 0;

    // It sets StageChanges::bytes_max. The stage of a dry run stays in this node's memory, until
    // take_dry_stage() returns it, with whatever others there are.
    [[nodiscard]] virtual Result<cluster::MetaAnswer> stage(cluster::StageChanges command,
                                                            bool dry_run) = 0;
    [[nodiscard]] virtual cluster::Staging take_dry_stage(uint64_t stage) = 0;
    [[nodiscard]] virtual Result<cluster::MetaAnswer> switch_stage(
        const cluster::SwitchStage& command) = 0;
};

// How this node judges logins and topics. It stores nothing; see AclStore for the details.
class AccessTarget {
  public:
    using Lines = std::vector<std::string>;

    virtual ~AccessTarget() = default;

    [[nodiscard]] virtual Result<CheckedRules> check_rules(const std::string& name,
                                                           const std::string& text) const = 0;
    [[nodiscard]] virtual Lines joined_warnings(const RulesChanges& changes) const = 0;
    // publish TOPIC or subscribe FILTER, then NAME=VALUE.
    [[nodiscard]] virtual Result<RulesVerdict> test_rules(const Lines& words) const = 0;
    [[nodiscard]] virtual TenantRules tenant_rules(std::string_view tenant) const = 0;
    // These two name what a change opens by taking a `deny` away. An empty text removes its list,
    // and `open` says that no ACL is left.
    [[nodiscard]] virtual Lines opened_by_lists(const RulesChanges& lists, bool open) const = 0;
    [[nodiscard]] virtual Lines opened_by_groups(const std::vector<GroupChange>& changes) const = 0;
    [[nodiscard]] virtual bool acl_left_open() const = 0;
    // Whether the tombstone of a name refuses it on some node: see LineTombstones::is_in_force().
    [[nodiscard]] virtual bool tombstone_in_force(std::string_view name,
                                                  std::string_view tombstone) const = 0;
};

// Messages, and what the shards hold.
class DataTarget {
  public:
    using Sink = std::function<bool(std::string_view)>;  // false: no more

    virtual ~DataTarget() = default;

    // Waits for the acknowledgement, or until `cancelled` is true. Errors: InvalidArgument and
    // LimitExceeded for a refusal; Unavailable when the outcome is not known.
    [[nodiscard]] virtual Result<TestMessageAck> publish(
        TestMessage message, const std::function<bool()>& cancelled) = 0;
    // See NodeLook::read_history.
    [[nodiscard]] virtual cluster::HistoryPage read_history(
        const cluster::HistoryQuery& query, std::chrono::milliseconds within) const = 0;
    [[nodiscard]] virtual Status backup(const Sink& sink) = 0;
    // Never null.
    [[nodiscard]] virtual std::shared_ptr<const TenantReport> tenant_report() const = 0;
};

struct AdminTarget {
    MembershipTarget& membership;
    DefinitionTarget& definitions;
    const AccessTarget& access;
    DataTarget& data;
    NodeDoor nodes{};
    cluster::ShardLayout layout{};
    std::chrono::milliseconds console_history{0};  // console.history
};

}  // namespace quorate::broker
