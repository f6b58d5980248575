// The broker: builds everything from a configuration, by constructor, and runs it.
//
//   open -> (ready) -> run -> drain -> stop
//                        \-> fenced -> stop -> carry_over, for the next Broker of this process
//
// Thread: the program's main thread. Owner: main. Errors: open() answers what main turns into an
// exit code: Locked, Corrupt and NotFound of the data directory (3), everything else (1).
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "broker/admin/admin_server.h"
#include "broker/admin/metrics_text.h"
#include "broker/auth/key_url.h"
#include "broker/config/config.h"
#include "broker/config/yaml_loader.h"
#include "broker/frontend/accept_spread.h"
#include "broker/frontend/front_end.h"
#include "broker/inspect/inspector.h"
#include "broker/metrics/http_server.h"
#include "broker/metrics/node_figures.h"
#include "broker/metrics/sys_topics.h"
#include "broker/net/event_loop.h"
#include "broker/net/listener.h"
#include "broker/security/will_rights.h"
#include "broker/server/carry_over.h"
#include "broker/server/server.h"
#include "broker/server/settings.h"
#include "broker/server/watchdog.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/environment.h"
#include "proto/base/log.h"
#include "proto/base/metrics.h"
#include "proto/base/result.h"

namespace quorate::broker {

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

    // About once a second from the main thread, and at each SIGUSR1, which the process sends
    // itself: overload, watchdog, suppressed log lines, what the cluster says of this node and its
    // clients.
    void supervise();
    // Clients are being sent away: supervise() wants to be called each kAwayStep.
    [[nodiscard]] bool sends_away() const;
    // The node has left its cluster for good: nothing remains but to stop.
    [[nodiscard]] bool left() const { return wish_ == cluster::NodeWish::Left; }
    // The cluster has ended this incarnation: nothing remains but to stop, and to rejoin.
    [[nodiscard]] bool fenced() const { return fenced_.load(); }
    // Stops. Once.
    [[nodiscard]] CarryOver carry_over();
    static constexpr std::chrono::milliseconds kAwayStep{100};
    // SIGHUP: certificates, and every option that may change while running; all or nothing, but for
    // certificates that cannot be used.
    ReloadOutcome reload();
    // Stops listening and tells every client; then waits until all are gone or the time is over.
    // `interrupted` is asked now and then; true ends the wait.
    void drain(const std::function<bool()>& interrupted);
    void stop();

  private:
    // One front-end thread.
    struct Loop {
        Loop(LoopId id, const Clock& clock, const EventLoopOptions& options)
            : loop(id, clock, options) {}

        EventLoop loop;
        std::unique_ptr<FrontEnd> front_end;
        std::thread thread;
    };

    [[nodiscard]] std::optional<Failure> open_cluster(const std::function<bool()>& interrupted);
    [[nodiscard]] std::optional<Failure> wait_for_groups(const std::function<bool()>& interrupted);
    // Thread: one of the cluster.
    void on_fenced(const link::Fencing& fencing);
    void take_carried_state();
    // What the start waits for, for readiness. Thread: any.
    void note_waiting(const std::string& waits_for);
    [[nodiscard]] std::optional<Failure> open_auth();
    [[nodiscard]] std::optional<Failure> open_listeners();
    [[nodiscard]] std::optional<Failure> open_http();
    void open_inspector();
    [[nodiscard]] std::optional<Failure> open_admin();
    void log_starting() const;
    [[nodiscard]] int64_t milliseconds_since(std::chrono::nanoseconds then) const;
    // Drained, decommissioned, or taken back: what the cluster says of this node.
    void follow_wish();
    [[nodiscard]] mqtt::ReasonCode farewell(cluster::NodeWish wish) const;
    // Some of the clients, so that all are told by `until`.
    void send_some_away(mqtt::ReasonCode reason, const char* text, std::chrono::nanoseconds until);
    [[nodiscard]] std::size_t clients() const;
    void publish_sys_topics();
    void rotate_ticket_keys();
    // Of config_, what other threads of the broker read.
    void note_limits();
    // False when some could not be read: then `config` says what is in use.
    bool reload_certificates(Config& config, ReloadOutcome& outcome);
    // The same for the files of authentication.
    [[nodiscard]] bool reload_auth(Config& config);
    // Those that `meta` has now; false: they are in use already.
    bool use_cluster_users();
    [[nodiscard]] std::shared_ptr<const cluster::MetaUsers> whole_cluster_users() const;
    // Keys of tokens behind a URL: fetched from now on, by another thread.
    void watch_token_keys(const Config& config);
    // Those that came last; false: they are in use already, or there is no such URL.
    bool use_token_keys();
    // Asked by an administrator. Thread: one of the administration service.
    [[nodiscard]] Result<cluster::MetaCode> change_user(const UserOrder& order);
    // Gives a user of the cluster a hash of today. Thread: that of rehashes_.
    void rehash(const std::string& user, std::string_view password) const;
    // Threads that check passwords, once there are some to check.
    void start_passwords(const Config& config);
    // Of config_, with what the loops share.
    [[nodiscard]] FrontEndOptions loop_options() const;
    void apply_limits();
    [[nodiscard]] std::optional<Failure> open_access();
    // The same of the file with access rules.
    [[nodiscard]] bool reload_access(Config& config);
    // Takes the lists that `meta` has now, if they are others.
    void follow_cluster_rules();
    // The same for all that the cluster says of users and their rights, and tells it when every
    // loop goes by it.
    void follow_rights();
    // Has the main thread do so at once. Thread: any.
    void wake_for_rights();
    // Whether each loop has done all that it was posted, within some seconds.
    [[nodiscard]] bool loops_are_through();
    // What wills that are due are judged by.
    void note_will_rights();
    // Those of the file and of the cluster as they were read last. False: the old ones stay.
    bool renew_rules();
    // The same of the tokens of administrators.
    [[nodiscard]] bool reload_admin();
    // Of the files of authentication.
    [[nodiscard]] AuthSecrets auth_secrets() const;
    // Content rules, of their file.
    [[nodiscard]] std::optional<Failure> open_content();
    [[nodiscard]] bool reload_content(Config& config);
    // Queue rules, of their file.
    [[nodiscard]] std::optional<Failure> open_queue_rules();
    [[nodiscard]] bool reload_queue_rules(Config& config);
    [[nodiscard]] std::optional<Failure> open_audit();
    [[nodiscard]] std::optional<Failure> open_spans();
    // What this node itself does; nothing without an audit log. Thread: any.
    void note_act(const char* act, std::string on, std::string result) const;
    // A line for each option that config_ has otherwise, with both values.
    void note_options(const Config& before) const;
    // Thread: one of the administration service.
    void note_admin(const AdminAct& act) const;
    // On all loops; false when some do not have them yet.
    [[nodiscard]] bool use_rules(std::shared_ptr<const AccessRules> rules);
    // Asked by administrators. Thread: one of the administration service.
    [[nodiscard]] Result<cluster::MetaCode> change_rules(const RulesOrder& order);
    [[nodiscard]] Result<RulesVerdict> test_rules(const std::vector<std::string>& words) const;
    [[nodiscard]] Readiness readiness() const;
    // For status.json. Thread: that of the endpoint, so nothing of config_.
    [[nodiscard]] std::string what_is(const std::string& name) const;
    [[nodiscard]] bool alive() const;
    // The last turn of a loop that has not turned for limits.loop_stall.
    [[nodiscard]] std::optional<std::chrono::nanoseconds> overdue_turn() const;
    void refresh_metrics(MetricsShard& shard);
    void refresh_drain(MetricsShard& shard) const;
    // The text of /metrics. Thread: any.
    [[nodiscard]] std::string metrics_page();
    void watch_memory();
    [[nodiscard]] AdminTarget admin_target();
    [[nodiscard]] OwnFacts own_facts();
    // Those that it shows now. Thread: any, once the listeners are open.
    [[nodiscard]] std::vector<CertificateFacts> certificates() const;
    // Waits for the main thread, which does it in follow_orders(). Thread: the inspector's.
    template <typename T>
    [[nodiscard]] Result<T> on_main(std::function<Result<T>()> work);
    void follow_orders();
    [[nodiscard]] Result<std::vector<OptionChange>> set_options(const OptionOrder& order);
    [[nodiscard]] HealthProbes health_probes() const;
    [[nodiscard]] Status open_health();
    [[nodiscard]] ReloadOutcome reload_certificates_alone();
    // Those that `meta` has now; false: they are in use already.
    bool use_cluster_bans();
    void join_bans();

    Config config_;            // of the main thread, once the loops run
    const bool among_others_;  // a node of a cluster; no reload changes that
    ConfigSources sources_;
    Logger& logger_;
    Log log_;
    const Log storage_log_;  // the stores keep its address
    BuildInfo build_;
    const ServerSeams seams_;
    SystemClock clock_;
    Metrics metrics_;
    MetricsShard& own_metrics_;  // of the main thread
    NodeFigures figures_;
    NodeStatus status_;
    std::atomic<uint64_t> memory_limit_{0};
    std::atomic<std::chrono::milliseconds> loop_stall_{std::chrono::milliseconds(0)};
    AcceptSpread spread_;
    WillRights will_rights_;  // the cluster asks it
    std::atomic<bool> rights_changed_{false};
    std::unique_ptr<cluster::Cluster> cluster_;
    std::vector<std::unique_ptr<TlsContextSlot>> tls_;
    std::vector<std::unique_ptr<ListenerGroup>> listener_groups_;
    std::unique_ptr<AuditLog> audit_;                // null: none is kept
    std::unique_ptr<AuthHook> hook_;                 // null: no chain asks it
    std::unique_ptr<SpanExporter> spans_;            // null: nobody is told of traces
    std::shared_ptr<const ContentRules> content_;    // null: none
    std::shared_ptr<const QueueRules> queue_rules_;  // null: none
    const uint64_t auth_seed_;
    AuthFiles auth_;
    ClusterBans cluster_bans_;
    std::shared_ptr<const BanList> bans_;  // of both; null: none
    // style-exempt(shared_ptr): what Cluster::users() gave last.
    std::shared_ptr<const cluster::MetaUsers> cluster_users_;
    std::unique_ptr<KeyUrl> key_url_;              // null: keys of tokens were never behind a URL
    std::shared_ptr<const TokenKeys> token_keys_;  // of key_url_, in use
    std::string key_url_failure_;                  // as it was last told
    std::unique_ptr<WorkPool> passwords_;          // null: no password was ever to be checked
    std::unique_ptr<WorkPool> rehashes_;           // apart, since it waits for `meta`; may be null
    std::vector<std::unique_ptr<Loop>> loops_;
    const std::vector<std::string> listener_urls_;   // as access rules name them
    std::shared_ptr<const AccessRules> file_rules_;  // null: auth.acl names no file
    bool file_rules_stale_ = false;                  // the file was not usable when last read
    // style-exempt(shared_ptr): what Cluster::rules() gave last.
    std::shared_ptr<const cluster::MetaRules> cluster_rules_;
    // What Cluster::obey() was told last.
    std::shared_ptr<const cluster::MetaUsers> obeyed_users_;
    std::shared_ptr<const cluster::MetaRules> obeyed_rules_;
    mutable std::mutex rules_mutex_;
    std::shared_ptr<const AccessRules> rules_;  // both; null: none. Written under rules_mutex_
    uint64_t rules_version_ = 1;                // of them
    std::unique_ptr<SysTopics> sys_topics_;
    std::unique_ptr<MetricsText> metrics_text_;
    std::unique_ptr<HttpServer> http_;
    // Use and file of those that gRPC reads again by itself.
    std::vector<std::pair<std::string, std::string>> watched_certificates_;
    std::mutex orders_mutex_;
    std::vector<Task> orders_;  // guarded by it
    HeldOptions held_;
    const uint64_t rejoins_;
    std::optional<CarriedState> carried_;  // used in place of the files
    StallDetector stalls_;
    std::atomic<bool> fenced_{false};
    bool opened_ = false;
    std::unique_ptr<HealthServer> health_;  // null: it has no port of its own
    std::unique_ptr<Inspector> inspector_;
    std::unique_ptr<AdminServer> admin_;
    std::vector<ListenerCounts> reported_listeners_;  // as reported_
    cluster::ShardCounters reported_;                 // by the thread that scrapes
    uint64_t reported_unread_dropped_ = 0;            // as reported_
    uint64_t reported_link_dropped_ = 0;              // the same
    uint64_t reported_leader_change_ = 0;             // the same
    uint64_t reported_link_strange_ = 0;
    uint64_t reported_cut_off_ = 0;  // the same
    uint64_t not_retained_ = 0;      // the same
    uint64_t disk_refusals_ = 0;     // the same
    uint64_t reported_wills_denied_ = 0;
    std::chrono::nanoseconds started_{0};
    std::chrono::nanoseconds sys_published_{0};
    std::chrono::nanoseconds tickets_rotated_{0};
    std::atomic<bool> serving_{false};
    mutable std::mutex waits_mutex_;
    std::string waits_for_;                              // guarded by waits_mutex_
    bool was_ready_ = false;                             // when the $SYS topics were last published
    cluster::NodeWish wish_ = cluster::NodeWish::Serve;  // as last followed
    std::chrono::nanoseconds away_until_{0};             // all clients are told by then
    std::chrono::nanoseconds away_at_{0};                // the next of them, not before
    bool stopped_ = false;
};

}  // namespace quorate::broker
