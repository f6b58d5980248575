// The administration service: quorate.v1.Admin over gRPC.
//
// Any node answers; what only the leader of `meta` decides is passed on by the cluster. Who may ask
// what: admin_access.h. What changes something stands in the log, with who did it.
//
// Thread: open and stop: the broker's; requests run on gRPC's threads, kThreads at most, which they
// may block for some seconds. Owner: the broker; stopped before the cluster is.
// Errors: open() says what the operator has to change: InvalidArgument, Unavailable (in use).
// Bounded: kThreads requests at a time plus the console's share, kRequestBytesMax each.
// Spec: design §6 (Join, drain, leave); interfaces (admin).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/admin/admin_access.h"
#include "broker/admin/connector_target.h"
#include "broker/admin/console_channel.h"
#include "broker/admin/node_asker.h"
#include "broker/admin/services/call_meter.h"
#include "broker/admin/services/health_service.h"
#include "broker/admin_types/acl_target.h"
#include "broker/admin_types/security.h"
#include "broker/admin_types/test_message.h"
#include "broker/tenants/tenant_report.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/log.h"
#include "proto/base/result.h"

namespace quorate::broker {

class Rebalancer;

// Plain PEM files. gRPC reads them every second, and uses them unchecked.
struct AdminTls {
    std::string cert;  // PEM, the chain with the leaf first
    std::string key;   // PEM
    std::string ca;    // PEM; empty: administrators show no certificate
    bool require_client = false;
};

struct AdminOptions {
    std::string listen;  // a numeric address and a port; empty: only the socket
    std::string socket;  // path of a Unix socket; empty: none
    std::optional<AdminTls> tls;
    std::string tokens_file;  // empty: none
    ConsoleShare console{};
    std::optional<std::string> socket_of_node{};  // opens an AdminSocket with this node's name
    bool has_logins = false;  // then loopback is not open to every account of the machine
};

// What the service Overview needs besides the nodes' answers.
struct OverviewTarget {
    // Unlike AdminTarget::summary it asks no other node, so it never waits.
    std::function<Result<cluster::ClusterSummary>()> summary;
    bool standalone = false;
    std::chrono::milliseconds history{0};   // console.history
    std::function<bool()> acl_left_open{};  // see AclStore::left_open(); may be null
};

// What it needs of the cluster.
struct AdminTarget {
    using Sink = std::function<bool(std::string_view)>;  // false: no more

    std::function<Result<cluster::ClusterSummary>()> summary;
    // Whether the cluster's feature level allows it.
    std::function<bool(cluster::Feature)> has = [](cluster::Feature) { return true; };
    std::function<std::string(NodeId)> why_needed;  // see Cluster::why_needed
    std::function<Result<cluster::MetaCode>(const cluster::NodeOrder&)> order;
    std::function<Result<cluster::MetaCode>(const cluster::PlaceGroup&)> place;
    std::function<ClusterBans()> bans;
    // Without a time it is taken back.
    std::function<Result<cluster::MetaCode>(const Banned&,
                                            std::optional<std::chrono::milliseconds>)>
        change_ban;
    std::function<std::shared_ptr<const cluster::MetaUsers>()> users;
    // Whether the tombstone of a name refuses it on some node: see LineTombstones::is_in_force().
    std::function<bool(std::string_view name, std::string_view tombstone)> tombstone_in_force =
        [](std::string_view, std::string_view) { return true; };
    // These two write what `meta` keeps beside the users, unchecked: see Cluster::change_users.
    std::function<Result<cluster::MetaCode>(std::vector<cluster::TextChange>)> change_records;
    std::function<Result<cluster::MetaCode>(const cluster::ReplaceUser&)> replace_record;
    // Null: this node does not ask them.
    std::function<Result<cluster::MetaCode>(const UserOrder&)> change_user;
    std::function<Result<cluster::MetaCode>(const UserForm&)> put_user;            // null likewise
    std::function<Result<cluster::MetaCode>(const PasswordChange&)> set_password;  // likewise
    std::function<Result<cluster::MetaCode>(UserBatch&)> change_users;             // likewise
    std::function<cluster::MetaRules()> rules;
    // The --owner that has applied a record; empty: none.
    std::function<std::string(cluster::RecordKind, std::string_view name)> owner_of =
        [](cluster::RecordKind, std::string_view) { return std::string(); };
    std::function<cluster::BrokerRecords()> records;
    std::function<uint64_t(cluster::RecordKind, std::string_view text)> fingerprint;
    // It sets StageChanges::bytes_max.
    std::function<Result<cluster::MetaCode>(cluster::StageChanges)> stage;
    std::function<Result<cluster::MetaCode>(const cluster::SwitchStage&)> switch_stage;
    std::function<Result<CheckedRules>(const std::string& name, const std::string& text)>
        check_rules;
    std::function<Result<cluster::MetaCode>(const RulesChanges&, bool dry_run)> change_rules;
    // See AclStore::joined_warnings; may be null.
    std::function<std::vector<std::string>(const RulesChanges&)> joined_warnings;
    // publish TOPIC or subscribe FILTER, then NAME=VALUE.
    std::function<Result<RulesVerdict>(const std::vector<std::string>&)> test_rules;
    AclTarget acl{};
    std::function<Status(const Sink&)> backup;
    PublishTestMessage publish;
    IssuedTokens tokens;
    // Without a hash it is revoked.
    std::function<Result<cluster::MetaCode>(const IssuedToken&)> change_token;
    std::unique_ptr<ConnectorTarget> connectors;  // null: their service is not offered
    // As NodeLook::read_history.
    std::function<cluster::HistoryPage(const cluster::HistoryQuery&, std::chrono::milliseconds)>
        read_history;
    // Never null.
    std::function<std::shared_ptr<const TenantReport>()> tenant_report = [] {
        return std::make_shared<const TenantReport>();
    };
    OverviewTarget overview;
    HealthProbes health;
    CallMeter* calls = nullptr;  // null: nobody reads the counts
    NodeDoor nodes;
    Rebalancer* rebalancer = nullptr;  // outlives the service
    cluster::ShardLayout layout{};
    std::function<void(const AdminAct&)> audit;  // null: nobody wants to know
    JwtLogin jwt{};                              // null: no JWT is accepted
};

class AdminServer {
    struct Passkey {};  // only open() makes one
    class Impl;

  public:
    static constexpr int kThreads = 160;
    static constexpr int kRequestBytesMax = 2 << 20;  // the ACL lists of one change

    AdminServer(Passkey, std::unique_ptr<Impl> impl);
    [[nodiscard]] static Result<std::unique_ptr<AdminServer>> open(const AdminOptions& options,
                                                                   AdminTarget target,
                                                                   const Log& log);
    ~AdminServer();
    AdminServer(const AdminServer&) = delete;
    AdminServer& operator=(const AdminServer&) = delete;

    [[nodiscard]] uint16_t port() const;
    // The file may have changed: its tokens count from now on, or those of before when it cannot be
    // used. Requires: it was opened with one.
    [[nodiscard]] Status read_tokens(const std::string& file);
    // After a reload: see AdminOptions::has_logins.
    void set_has_logins(bool has);
    // For the web console, which releases it before stop().
    [[nodiscard]] ConsoleChannel console_channel();
    // For an admin token or a JWT. Never blocks. Thread: any, like note().
    [[nodiscard]] AdminLogin log_in(std::string_view token) const;
    // Logs and audits what is not a call, such as a login to the console.
    void note(const AdminAct& act) const;
    // Those under way are answered, within a second.
    void stop();

  private:
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::broker
