// Connects the admin API to the cluster and to the security state of this node.
//
// Thread: any that may wait. Owner: the broker; the parts outlive it.
#pragma once

#include <mutex>

#include "broker/admin/admin_target.h"
#include "broker/inspect/usage_exchange.h"
#include "broker/security/acl_store.h"
#include "broker/security/credential_store.h"
#include "broker/security/user_editor.h"
#include "broker/server/node_context.h"

namespace quorate::broker {

class FrontEnd;

[[nodiscard]] NodeDoor node_door(cluster::Cluster& cluster);

class NodeAdminTarget final : MembershipTarget, DefinitionTarget, AccessTarget, DataTarget {
  public:
    struct Parts {
        cluster::Cluster& cluster;
        AclStore& acl;
        const LineTombstones& tombstones;
        std::unique_ptr<ConnectorTarget> connectors;
        Rebalancer& rebalancer;
        const UsageExchange& usage;
        FrontEnd& loop;  // publishes the test messages
    };

    NodeAdminTarget(NodeContext& node, Parts parts) : node_(node), parts_(std::move(parts)) {}

    [[nodiscard]] AdminTarget target();

  private:
    Result<cluster::ClusterSummary> summary() const override { return cluster_.asked_summary(); }
    Result<cluster::ClusterSummary> local_summary() const override { return cluster_.summary(); }
    bool standalone() const override { return standalone_; }
    bool has(cluster::Feature feature) const override { return cluster_.has(feature); }
    std::string why_needed(NodeId node) const override { return cluster_.why_needed(node); }
    Code order(const cluster::NodeOrder& order) override { return cluster_.order(order); }
    Code place(const cluster::PlaceGroup& group) override { return cluster_.place(group); }
    Rebalancer& rebalancer() override { return parts_.rebalancer; }

    std::shared_ptr<const cluster::MetaUsers> users() const override { return cluster_.users(); }
    cluster::MetaRules rules() const override;
    cluster::BrokerRecords records() const override { return cluster_.records(); }
    ConnectorTarget& connectors() override { return *parts_.connectors; }
    Code change_record(const UserOrder& order) override {
        return cluster_.change_user(order.name, order.text);
    }
    Result<cluster::NewRevisions> change(const cluster::ChangePlan& plan,
                                         cluster::ChangeMode mode) override {
        return cluster_.change(plan, mode);
    }
    bool has_cluster_users() const override { return cluster_users_; }
    Result<uint64_t> put_user(const UserForm& form) override { return editor_.put_user(form); }
    Result<uint64_t> set_password(const PasswordChange& change) override {
        return editor_.set_password(change);
    }
    Status change_users(UserBatch& batch) override;
    Result<cluster::MetaAnswer> stage(cluster::StageChanges command, bool dry_run) override;
    cluster::Staging take_dry_stage(uint64_t stage) override;
    Result<cluster::MetaAnswer> switch_stage(const cluster::SwitchStage& command) override {
        return cluster_.switch_stage(command);
    }

    Result<CheckedRules> check_rules(const std::string& name,
                                     const std::string& text) const override {
        return acl_.check_rules(name, text);
    }
    Lines joined_warnings(const RulesChanges& changes) const override {
        return acl_.joined_warnings(changes);
    }
    Result<RulesVerdict> test_rules(const Lines& words) const override {
        return acl_.test_rules(words);
    }
    TenantRules tenant_rules(std::string_view tenant) const override {
        return acl_.tenant_rules(tenant);
    }
    Lines opened_by_lists(const RulesChanges& lists, bool open) const override {
        return acl_.opened_by_lists(lists, open);
    }
    Lines opened_by_groups(const std::vector<GroupChange>& changes) const override {
        return acl_.opened_by_groups(changes);
    }
    bool acl_left_open() const override { return acl_.left_open(); }
    bool tombstone_in_force(std::string_view name, std::string_view tombstone) const override {
        return parts_.tombstones.is_in_force(name, tombstone);
    }

    Result<TestMessageAck> publish(TestMessage message,
                                   const std::function<bool()>& cancelled) override;
    cluster::HistoryPage read_history(const cluster::HistoryQuery& query,
                                      std::chrono::milliseconds within) const override;
    Status backup(const Sink& sink) override { return cluster_.backup(node_.build.version, sink); }
    std::shared_ptr<const TenantReport> tenant_report() const override {
        return parts_.usage.report();
    }

    NodeContext& node_;
    const Parts parts_;
    cluster::Cluster& cluster_ = parts_.cluster;
    AclStore& acl_ = parts_.acl;
    // Copies, because only the main thread may read the configuration.
    const bool standalone_ = !node_.deployment.has_peers;
    const bool cluster_users_ = node_.config.auth.cluster_users;
    const UserEditor editor_{cluster_, node_.memory_limit, node_.config.auth.rehash_passwords};
    std::mutex dry_mutex_;
    cluster::Staging dry_stages_;
    cluster::StageWatch dry_watch_;
};

}  // namespace quorate::broker
