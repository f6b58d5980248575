// The broker: builds everything from a configuration, by constructor, and runs it.
//
//   open -> (ready) -> run -> drain -> stop
//                        \-> fenced -> stop -> carry_over, for the next Broker of this process
//
// Thread: the program's main thread. Owner: main. Errors: open() answers what main turns into an
// exit code: Locked, Corrupt and NotFound of the data directory (3), everything else (1).
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/admin_server.h"
#include "broker/admin/owner_survey.h"
#include "broker/admin/rebalance/rebalancer.h"
#include "broker/admin/tenant_marks.h"
#include "broker/admin/tenants/tenant_remover.h"
#include "broker/console/console_server.h"
#include "broker/inspect/client_id_lookup.h"
#include "broker/inspect/inspector.h"
#include "broker/inspect/usage_exchange.h"
#include "broker/metrics/http_server.h"
#include "broker/server/drainer.h"
#include "broker/server/event_warnings.h"
#include "broker/server/metrics_collector.h"
#include "broker/server/raft_summary.h"
#include "broker/server/reconfigurer.h"
#include "broker/server/server.h"

namespace quorate::broker {

class NodeAdminTarget;

class Broker {
  public:
    // What a failed start must exit with.
    struct Failure {
        int exit_code = 1;
        std::string text;
    };

    Broker(CarryOver carried, ConfigSources sources, Logger& logger, BuildInfo build,
           ServerSeams seams = {});
    ~Broker();
    Broker(const Broker&) = delete;
    Broker& operator=(const Broker&) = delete;

    // Recovers the data, opens the listeners, starts the loops. Nothing when it serves.
    // `interrupted` is asked while it waits; true ends the start, with exit code 0.
    [[nodiscard]] std::optional<Failure> open(const std::function<bool()>& interrupted);
    // URLs with their real ports, for the ready line.
    [[nodiscard]] std::vector<std::string> listeners() const;
    // With its real port; empty: there is no console.
    [[nodiscard]] HostPort console_address() const;

    // About once a second from the main thread, and at each SIGUSR1, which the process sends
    // itself: overload, watchdog, suppressed log lines, what the cluster says of this node and its
    // clients.
    void supervise();
    // Requires, as do supervise(), reload() and drain(): open() has succeeded.
    [[nodiscard]] const Drainer& drainer() const { return *drainer_; }
    // The cluster has ended this incarnation: nothing remains but to stop, and to rejoin.
    [[nodiscard]] bool fenced() const { return node_.fenced.load(); }
    // Stops. Once.
    [[nodiscard]] CarryOver carry_over();
    void reload() { reconfigurer_->reload(); }
    void drain(const std::function<bool()>& interrupted);
    void stop();

  private:
    [[nodiscard]] std::optional<Failure> open_cluster(const std::function<bool()>& interrupted);
    [[nodiscard]] std::optional<Failure> wait_for_groups(const std::function<bool()>& interrupted);
    [[nodiscard]] Status open_spans();
    [[nodiscard]] Status open_security(const CarriedState* carried);
    [[nodiscard]] Status open_http();
    void open_connectors();
    // So that a message published after the ready line reaches the connectors of the file.
    void await_connectors(const std::function<bool()>& interrupted);
    [[nodiscard]] std::string metrics_page();
    void open_tenants();
    void open_admin_target();
    void open_inspector();
    void supervise_rebalance();
    [[nodiscard]] Status open_admin_jwt();
    [[nodiscard]] Status open_admin();
    [[nodiscard]] Status start_admin(const AdminOptions& options);
    [[nodiscard]] Status open_console();
    void log_starting() const;
    void log_cluster_changes();
    // Ends this incarnation as a fence does, if the stores have to be repaired now.
    void restart_if_damaged();
    // Ends this start as a fence does, after a pause: reads that fail may succeed later.
    [[nodiscard]] Failure pause_after_read_error(const Error& error,
                                                 const std::function<bool()>& interrupted);
    [[nodiscard]] int64_t uptime_ms() const;
    // Thread: one of the cluster.
    void on_fenced(const link::Fencing& fencing);
    // Has the main thread follow the cluster's users and rules at once. Thread: any.
    void wake_for_rights();

    CarryOver carried_;
    const ConfigSources sources_;
    const ServerSeams seams_;
    // The threads of the cluster use what stands before it; what follows it uses the cluster.
    NodeContext node_;
    const Log storage_log_{node_.logger, "storage"};  // the stores keep its address
    WillRights will_rights_{node_.log.as("mqtt"), &node_.status.traces};
    std::atomic<bool> rights_changed_{false};
    LoopGroup loops_{node_};  // emptied by stop()
    NodeHealth health_{node_, loops_};
    OfflineQueueWatch offline_queues_{node_.log.as("mqtt")};
    BacklogWatch backlogs_;
    RaftSummary raft_summary_;
    EventWarnings event_warnings_{node_};
    std::unique_ptr<cluster::Cluster> cluster_;
    ListenerSet listeners_{node_, *carried_.certificates};
    AuditTrail audit_;
    std::unique_ptr<SpanExporter> spans_;  // null: nobody is told of traces
    std::optional<AclStore> acl_;
    std::optional<CredentialStore> credentials_;
    MessageRules messages_;
    MetricsCollector collector_{node_,
                                {health_, loops_, listeners_, audit_, will_rights_, backlogs_}};
    std::optional<connector::Manager> connectors_;
    std::optional<Drainer> drainer_;
    std::optional<Reconfigurer> reconfigurer_;
    std::unique_ptr<HttpServer> http_;
    std::unique_ptr<HealthServer> health_server_;  // null: it has no port of its own
    std::optional<NodeMonitor> monitor_;
    std::optional<Rebalancer> rebalancer_;
    std::optional<OwnerSurvey> owner_survey_;
    std::shared_ptr<ClientIdLookup> client_ids_;
    std::optional<UsageExchange> usage_exchange_;
    std::unique_ptr<NodeAdminTarget> admin_target_;
    std::optional<TenantRemover> tenant_remover_;
    std::optional<TenantMarker> tenant_marker_;
    std::unique_ptr<Inspector> inspector_;
    std::unique_ptr<AdminServer> admin_;
    std::unique_ptr<console::ConsoleServer> console_;
    bool stopped_ = false;
};

}  // namespace quorate::broker
