// A cluster for the admin API that has no records, and fails whoever changes or asks it anything.
#pragma once

#include <optional>

#include "broker/admin/admin_target.h"
#include "proto/base/assert.h"

namespace quorate::broker {

class FakeTarget final : MembershipTarget, DefinitionTarget, AccessTarget, DataTarget {
  public:
    [[nodiscard]] AdminTarget target() { return {*this, *this, *this, *this, nodes}; }

    NodeDoor nodes;
    std::optional<cluster::ClusterSummary> cluster_summary;
    bool has_features = true;

  private:
    class NoConnectors final : public ConnectorTarget {
        using Entries = std::vector<ConnectorEntry>;
        using Text = std::string_view;

        Entries all() const override { return {}; }
        std::optional<ConnectorEntry> find(const std::string&) const override { return {}; }
        std::optional<ConnectorVersion> version_of(const std::string&) const override { return {}; }
        std::string owner_of(Text) const override { return ""; }
        bool is_reserved(Text) const override { return false; }
        std::string queue_of(const std::string& name, uint32_t) const override { return name; }
        Lines placement(const ConnectorEntry&) const override { return {}; }
        Result<Entries> parse(Text, Text, GatewayPoints) const override { return reached(); }
        Result<ConnectorTrial> try_message(Text, const std::string&,
                                           const mqtt::Message&) const override {
            return reached();
        }
        Result<ConnectorsPut> put(Text, Text, const ConnectorWrite&) override { return reached(); }
        Result<std::unique_ptr<ConnectorSwitch>> prepare(const ConnectorOrder&) override {
            return reached();
        }
        Result<uint64_t> set_paused(const std::string&, bool, const ConnectorWrite&) override {
            return reached();
        }
        Result<uint64_t> begin_removal(const std::string&, const ConnectorWrite&) override {
            return reached();
        }
    };

    static Error reached() { return {ErrorCode::Corrupt, "reached the cluster"}; }

    Result<cluster::ClusterSummary> summary() const override { return local_summary(); }
    Result<cluster::ClusterSummary> local_summary() const override {
        if (cluster_summary) return *cluster_summary;
        return reached();
    }
    bool standalone() const override { return false; }
    bool has(cluster::Feature) const override { return has_features; }
    std::string why_needed(NodeId) const override { return ""; }
    Code order(const cluster::NodeOrder&) override { return reached(); }
    Code place(const cluster::PlaceGroup&) override { return reached(); }
    Rebalancer& rebalancer() override { QUORATE_FATAL("the fake has no rebalancer"); }

    std::shared_ptr<const cluster::MetaUsers> users() const override {
        return std::make_shared<const cluster::MetaUsers>();
    }
    cluster::MetaRules rules() const override { return {}; }
    cluster::BrokerRecords records() const override { return cluster::BrokerRecords::none(); }
    ConnectorTarget& connectors() override { return connectors_; }
    Result<cluster::NewRevisions> change(const cluster::ChangePlan&, cluster::ChangeMode) override {
        return reached();
    }
    Result<uint64_t> put_user(const UserForm&) override { return reached(); }
    Result<uint64_t> set_password(const PasswordChange&) override { return reached(); }
    Status change_users(UserBatch&) override { return reached(); }
    Result<cluster::MetaAnswer> stage(cluster::StageChanges, bool) override { return reached(); }
    cluster::Staging take_dry_stage(uint64_t) override { return {}; }
    Result<cluster::MetaAnswer> switch_stage(const cluster::SwitchStage&) override {
        return reached();
    }
    Code change_record(const UserOrder&) override { return reached(); }
    bool has_cluster_users() const override { return true; }

    Result<CheckedRules> check_rules(const std::string&, const std::string&) const override {
        return reached();
    }
    Lines joined_warnings(const RulesChanges&) const override { return {}; }
    Result<RulesVerdict> test_rules(const Lines&) const override { return reached(); }
    TenantRules tenant_rules(std::string_view) const override { return {}; }
    Lines opened_by_lists(const RulesChanges&, bool) const override { return {}; }
    Lines opened_by_groups(const std::vector<GroupChange>&) const override { return {}; }
    bool acl_left_open() const override { return false; }
    bool tombstone_in_force(std::string_view, std::string_view) const override { return true; }

    Result<TestMessageAck> publish(TestMessage, const std::function<bool()>&) override {
        return reached();
    }
    cluster::HistoryPage read_history(const cluster::HistoryQuery&,
                                      std::chrono::milliseconds) const override {
        return {};
    }
    Status backup(const Sink&) override { return reached(); }
    std::shared_ptr<const TenantReport> tenant_report() const override {
        return std::make_shared<const TenantReport>();
    }

    NoConnectors connectors_;
};

}  // namespace quorate::broker
