#include "broker/server/broker.h"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include <unistd.h>

#include <fmt/format.h>

#include "broker/admin/status_page.h"
#include "broker/metrics/memory_watch.h"
#include "broker/metrics/tenant_metrics.h"
#include "broker/server/admin_target.h"
#include "broker/server/connector_admin.h"
#include "broker/server/link_diagnosis.h"
#include "broker/server/start_checks.h"
#include "cluster/link/transport.h"
#include "cluster/runtime/start_check.h"
#include "proto/base/assert.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kInterruptLook{50};
constexpr std::chrono::milliseconds kConnectorsLook{5};
constexpr std::chrono::seconds kConnectorsWait{5};
constexpr std::chrono::seconds kRemindEvery{10};
constexpr std::chrono::seconds kFoundingLimit{30};  // how long a new cluster may balance
constexpr std::chrono::milliseconds kReadPauseMin{200};
constexpr std::chrono::seconds kReadPauseMax{4};
constexpr const char* kInterrupted = "start-up was interrupted by a signal";

[[noreturn]] void exit_unjoined(NodeContext& node, const std::string& why) {
    node.log.error({"node_cannot_rejoin", "this node cannot rejoin its cluster; exiting"},
                   {{"why", why}});
    node.logger.flush();
    fmt::print(stderr, "quorate: {}\n", cluster::refusal_text({ErrorCode::Corrupt, why}));
    std::_Exit(3);
}

int exit_code_of(const Error& error) {
    switch (error.code) {
        case ErrorCode::Locked:
        case ErrorCode::Corrupt:
        case ErrorCode::NotFound:
        case ErrorCode::Io:
            return 3;
        case ErrorCode::InvalidArgument:
        case ErrorCode::AlreadyExists:
        case ErrorCode::LimitExceeded:
        case ErrorCode::NotAuthorized:
        case ErrorCode::NotLeader:
        case ErrorCode::Stale:
        case ErrorCode::Unavailable:
            return 1;
    }
    return 1;
}

std::optional<Broker::Failure> failure_of(int exit_code, const Status& status) {
    if (status.ok()) return std::nullopt;
    return Broker::Failure{exit_code, status.error().message};
}

std::optional<std::string> with_death_time(NodeStatus& status, mqtt::MessageView will,
                                           std::chrono::microseconds wall) {
    const auto tenants = status.tenants.has_tenants() ? status.tenants.tenants() : nullptr;
    if (tenants != nullptr) will.topic = tenants->own_topic(will.topic);
    return status.death_times.replace(will, wall);
}

HostPort to_bind(const HostPort& listen) {
    return listen.host == "localhost" ? HostPort{"127.0.0.1", listen.port} : listen;
}

}  // namespace

Broker::Broker(CarryOver carried, ConfigSources sources, Logger& logger, BuildInfo build,
               ServerSeams seams)
    : carried_(std::move(carried)),
      sources_(std::move(sources)),
      seams_(std::move(seams)),
      node_(carried_.config, carried_.plan, std::move(build), logger, carried_.rejoins) {}

Broker::~Broker() {
    stop();
}

std::optional<Broker::Failure> Broker::open(const std::function<bool()>& interrupted) {
    if (node_.rejoins == 0 && !carried_.unreadable_since) log_starting();
    const CarriedState* const carried = carried_.state ? &*carried_.state : nullptr;
    for (std::size_t i = 0; carried != nullptr && i < carried->stale_files.size(); ++i)
        node_.own_metrics.set<Metric::SecurityFileStale>(SecurityFile(i), carried->stale_files[i]);
    link::silence_grpc();  // also without links: for administration and content rules
    // A node that waits for others says so; a start that needs nobody is over too soon to be asked.
    const bool http_first = node_.deployment.waits_for_peers;
    if (auto failure = failure_of(1, http_first ? open_http() : Status())) return failure;
    if (auto failure = failure_of(1, carried_.certificates->open(node_.config))) return failure;
    // Early, so that its keys are fetched while the cluster opens.
    if (auto failure = failure_of(2, open_admin_jwt())) return failure;
    if (auto failure = open_cluster(interrupted)) return failure;
    node_.status.sessions = &cluster_->sessions();
    node_.status.users = cluster_->tally();
    node_.status.disk_full = [this] { return cluster_->disk_state() != storage::DiskState::Ample; };
    node_.status.disk_stopped = [this] {
        return cluster_->disk_state() == storage::DiskState::Stop;
    };
    if (auto failure = failure_of(2, open_security(carried))) return failure;
    if (auto failure = failure_of(2, open_spans())) return failure;
    open_connectors();
    reconfigurer_.emplace(
        node_,
        Reconfigurer::Parts{*cluster_, loops_, listeners_, *credentials_, *acl_, messages_,
                            will_rights_, audit_, spans_.get(), admin_, sources_, carried_.held,
                            carried_.watch, *connectors_, carried_.admin_jwt.get()});
    loops_.open(*cluster_, reconfigurer_->loop_options(), *acl_);
    drainer_.emplace(node_, *cluster_, loops_);
    drainer_->follow_wish();  // a drained node serves nobody after a restart either
    if (auto failure = failure_of(2, listeners_.load_certificates(carried))) return failure;
    if (auto failure = failure_of(1, listeners_.open(loops_, carried))) return failure;
    reconfigurer_->note_will_rights();
    collector_.open(*cluster_, *credentials_);
    if (auto failure = failure_of(1, http_first ? Status() : open_http())) return failure;
    // The baseline, or changes before the first supervise() would never be logged.
    if (const auto summary = cluster_->summary(); summary.ok())
        raft_summary_.observe(*summary, node_.clock.now(), node_.log.as("cluster"));
    open_tenants();
    open_inspector();
    open_admin_target();
    if (auto failure = failure_of(1, open_admin())) return failure;
    if (auto failure = failure_of(1, open_console())) return failure;
    loops_.start();
    reconfigurer_->follow_rights();  // from now on the cluster waits for it
    // A node that rejoins has stored its file before, and another one may have a newer file.
    if (carried == nullptr) {
        if (auto failure = failure_of(2, reconfigurer_->load_connectors(node_.config)))
            return failure;
        if (!node_.config.connectors.text.empty()) await_connectors(interrupted);
    }
    health_.set_serving(cluster_.get());
    event_warnings_.supervise(acl_->rules().get());
    for (const std::string& url : listeners())
        node_.log.info({"listener_opened", "listening"}, {{"url", url}});
    node_.log.info({"server_ready", "ready"}, {{"after_ms", uptime_ms()}});
    return std::nullopt;
}

void Broker::open_connectors() {
    // A standalone node keeps its first name in `meta`, whatever its host is called later.
    std::string name = node_name(node_.config);
    if (const auto summary = cluster_->summary(); summary.ok()) {
        const auto self =
            std::ranges::find(summary->nodes, summary->self, &cluster::NodeSummary::node);
        if (self != summary->nodes.end()) name = self->name;
    }
    connectors_.emplace(connector::Manager::Parts{
        *cluster_, loops_.front_ends(), name,
        std::filesystem::path(sources_.file).parent_path().string(), node_.log.as("connector"),
        make_subscription_probe(*cluster_), node_.config.node.data_dir, node_.plan.connector_bytes,
        [limit = memory_high_water(node_.config)] { return resident_bytes() > limit; }});
    connectors_->hold_all(node_.config.node.hold_connectors);
    (void)connectors_->follow(cluster_->connectors());
}

void Broker::await_connectors(const std::function<bool()>& interrupted) {
    const auto deadline = node_.clock.now() + kConnectorsWait;
    while (!connectors_->settled() && node_.clock.now() < deadline && !interrupted()) {
        std::this_thread::sleep_for(kConnectorsLook);
        reconfigurer_->follow_rights();
    }
}

std::string Broker::metrics_page() {
    const bool serving = health_.serving() != nullptr;
    if (!serving) return collector_.metrics_page();
    return collector_.metrics_page() + connectors_->metrics_page() +
           tenant_metrics(*usage_exchange_->report()) + backlogs_.latest().metrics_text();
}

void Broker::log_starting() const {
    const auto options = std::ranges::count_if(sources_.environment, [](const std::string& each) {
        return each.starts_with("QUORATE_") && each.find("__") < each.find('=');
    });
    node_.log.info({"server_starting", "starting"},
                   {{"version", node_.build.version},
                    {"revision", node_.build.revision},
                    {"pid", ::getpid()},
                    {"data_dir", node_.config.node.data_dir},
                    {"config_file", sources_.file},
                    {"config_environment", options},
                    {"config_sets", sources_.sets.size()},
                    {"memory_high_water", node_.memory_limit.load()},
                    {"sync", node_.config.storage.sync.interval ? "interval" : "always"},
                    {"loops", node_.plan.loops},
                    {"workers", node_.plan.workers},
                    {"write_buffer", node_.plan.write_buffer_bytes}});
    const uint64_t own = node_.plan.buffer_bytes();
    if (own > node_.memory_limit.load() / 10 * 7) {
        node_.log.warn({"memory_limit_low",
                        "the node's own buffers can exceed 70% of limits.memory_high_water and "
                        "pause publishers; raise the limit or lower storage.write_buffer"},
                       {{"own_bytes", own}, {"memory_high_water", node_.memory_limit.load()}});
    }
}

void Broker::log_cluster_changes() {
    if (!node_.deployment.has_peers) return;
    const auto summary = cluster_->summary();
    if (!summary.ok()) return;
    const Log log = node_.log.as("cluster");
    carried_.quorum.observe(*summary, node_.clock.now(), log);
    raft_summary_.observe(*summary, node_.clock.now(), log);
}

int64_t Broker::uptime_ms() const {
    return (node_.clock.now() - node_.started) / std::chrono::milliseconds(1);
}

void Broker::restart_if_damaged() {
    carried_.repair = cluster_->repair_due();
    if (!carried_.repair) return;
    storage_log_.warn({"storage_repairing", "closing all connections to repair the data directory"},
                      {});
    if (node_.clock.now() - node_.started > std::chrono::hours(1)) carried_.repairs_in_a_row = 0;
    ++carried_.repairs_in_a_row;
    node_.fenced.store(true);
}

// The pause is as long as the errors have lasted, so it doubles.
Broker::Failure Broker::pause_after_read_error(const Error& error,
                                               const std::function<bool()>& interrupted) {
    const auto now = node_.clock.now();
    carried_.unreadable_since = carried_.unreadable_since.value_or(now);
    const auto lasted = now - *carried_.unreadable_since;
    const bool lasts = lasted >= storage::kLastingReadError;
    const auto pause = std::clamp<std::chrono::nanoseconds>(lasted, kReadPauseMin,
                                                            lasts ? kRemindEvery : kReadPauseMax);
    storage_log_.error(
        {"storage_unreadable",
         "cannot read the data directory; the start is tried again. If the disk does "
         "not recover, see docs/disaster-recovery.md"},
        {{"error", error.message}, {"for_s", lasted / std::chrono::seconds(1)}});
    health_.note_waiting("waiting until the data directory can be read: " + error.message);
    if (cluster_) cluster_->stop();
    while (node_.clock.now() < now + pause) {
        if (interrupted()) return {0, kInterrupted};
        std::this_thread::sleep_for(kInterruptLook);
    }
    if (lasts) carried_.repair = {true};
    node_.fenced.store(true);
    return {3, error.message};
}

void Broker::supervise() {
    health_.supervise();
    collector_.supervise();
    monitor_->sample();
    log_cluster_changes();
    offline_queues_.supervise(*cluster_, node_.clock.now(),
                              node_.config.mqtt.offline_queue_warning);
    backlogs_.supervise(*cluster_, connectors_->followed(), node_.clock.now());
    listeners_.rotate_ticket_keys();
    reconfigurer_->follow_certificates();
    reconfigurer_->follow_files();
    const bool keys_stale = carried_.admin_jwt != nullptr && carried_.admin_jwt->stale();
    node_.own_metrics.set<Metric::SecurityFileStale>(SecurityFile::AdminKeys, keys_stale ? 1 : 0);
    drainer_->follow_wish();
    supervise_rebalance();
    reconfigurer_->follow_rights();
    reconfigurer_->follow_orders();
    tenant_marker_->supervise(credentials_->tenants().get());
    tenant_remover_->supervise(credentials_->tenants().get());
    event_warnings_.supervise(acl_->rules().get());
    node_.logger.report_suppressed();
    restart_if_damaged();
}

void Broker::supervise_rebalance() {
    const ClusterConfig& options = node_.config.cluster;
    const bool automatic = options.rebalance_after != kNever && node_.deployment.has_peers;
    rebalancer_->supervise(automatic ? std::optional(options.rebalance_after) : std::nullopt,
                           options.rebalance_rate);
    node_.status.moved.expire(node_.clock.now());
}

void Broker::drain(const std::function<bool()>& interrupted) {
    rebalancer_->stop("its coordinator is shutting down");
    drainer_->drain(interrupted, [this] {
        // Others wait for it, see Cluster::obey().
        if (rights_changed_.exchange(false)) reconfigurer_->follow_rights();
    });
}

CarryOver Broker::carry_over() {
    if (reconfigurer_) reconfigurer_->follow_orders();  // or the stop would wait for their callers
    const uint16_t metrics_port = http_ != nullptr ? http_->port() : uint16_t{0};
    const uint16_t console_port = console_address().port;
    const bool opened = health_.serving() != nullptr;
    stop();
    carried_.config = node_.config;
    if (!carried_.unreadable_since) ++carried_.rejoins;
    if (opened) {
        carried_.state = CarriedState{credentials_->credentials(), acl_->file(), messages_, {},
                                      listeners_.carry_over(),     metrics_port};
        carried_.state->console = {console_port, true, listeners_.console_tls()};
        for (std::size_t i = 0; i < LabelInfo<SecurityFile>::values.size(); ++i)
            carried_.state->stale_files.push_back(
                node_.metrics.value(Metric::SecurityFileStale, i));
    }
    return std::move(carried_);
}

void Broker::wake_for_rights() {
    rights_changed_.store(true);
    ::kill(::getpid(), SIGUSR1);
}

// Others act as if this incarnation were gone, and refuse whatever it still does.
void Broker::on_fenced(const link::Fencing& fencing) {
    const bool asked = node_.status.draining.load();
    if (fencing.superseded || asked) {
        node_.log.error({"node_fenced_exiting", "this node is fenced; exiting"},
                        {{"why", fencing.why}, {"asked", asked}});
        node_.logger.flush();
        std::_Exit(asked ? 0 : 1);
    }
    node_.log.warn(
        {"node_fenced", "this node is fenced; closing its connections and rejoining the cluster"},
        {{"why", fencing.why}});
    node_.fenced.store(true);
    ::kill(::getpid(), SIGUSR1);
}

std::optional<Broker::Failure> Broker::open_cluster(const std::function<bool()>& interrupted) {
    constexpr uint32_t kRepairsInARowMax = 10;
    if (carried_.repairs_in_a_row > kRepairsInARowMax)
        return Failure{
            3, cluster::refusal_text({ErrorCode::Corrupt,
                                      "the data directory is damaged again after each repair; "
                                      "check the disk and the memory of this machine"})};
    cluster::ClusterOptions options = cluster_options(node_.config, node_.plan);
    options.repair = std::exchange(carried_.repair, std::nullopt);
    options.repaired = [this] { ++carried_.repairs; };
    options.host.clock = &node_.clock;
    options.host.metrics = &node_.metrics;
    options.host.log = &storage_log_;
    options.host.storage.on_compaction =
        std::bind_front(&NodeFigures::note_compaction, &node_.figures);
    options.host.on_failure = [this](const Error& error) {
        node_.logger.flush();
        QUORATE_FATAL(error.message.c_str());
    };
    std::atomic<bool> stopped = false;  // asked on another thread
    options.node.waiting = [&](const std::string& waits_for) {
        health_.note_waiting(waits_for);
        if (!stopped && interrupted()) stopped = true;
        return !stopped;
    };
    options.publish_timeout = node_.config.mqtt.publish_timeout;
    options.may_publish_will = [this](const auto& will) { return will_rights_.judge(will); };
    options.awaits_right = std::bind_front(&WillRights::awaits_right, &will_rights_);
    options.trace_will = [this](const auto& will) { return will_rights_.trace(will); };
    options.sightings = &node_.status.traces;
    node_.status.death_times.enable(node_.config.sparkplug.replace_death_time);
    options.rewrite_will = std::bind_front(with_death_time, std::ref(node_.status));
    options.shard.tenants = &node_.status.tenants;
    options.rights_changed = [this] { wake_for_rights(); };
    if (const auto& files = carried_.certificates->link_files())
        options.node.tls = {files->cert, files->key, files->ca};
    options.node.logger = &node_.logger;
    options.node.fenced = [this](const link::Fencing& fencing) { on_fenced(fencing); };
    options.node.cannot_rejoin = [this](const std::string& why) { exit_unjoined(node_, why); };
    if (node_.rejoins == 0)
        options.may_start = [this] {
            return check_addresses(node_.config, http_ || health_server_);
        };
    options.node.free_memory = [this] {
        return free_bytes(resident_bytes(), node_.memory_limit.load());
    };
    options.node.rejoins = node_.rejoins > 0;
    if (seams_.adjust_cluster) seams_.adjust_cluster(options);
    auto opened = cluster::Cluster::open(std::move(options), node_.log.as("cluster"));
    Status status = opened.ok() ? Status() : opened.error();
    if (opened.ok()) {
        cluster_ = std::move(opened).value();
        status = cluster_->start();
        if (!status.ok()) restart_if_damaged();
    }
    node_.own_metrics.add<Metric::Repairs>(carried_.repairs);
    if (stopped) return Failure{0, kInterrupted};
    if (!status.ok() && !fenced() && storage::is_read_error(status.error()))
        return pause_after_read_error(status.error(), interrupted);
    carried_.unreadable_since.reset();
    if (!status.ok() && status.error().code == ErrorCode::Io) {
        if (auto failure = failure_of(3, check_writable(node_.config.node.data_dir)))
            return failure;
    }
    if (!status.ok())
        return Failure{exit_code_of(status.error()), cluster::refusal_text(status.error())};
    acl_.emplace(node_.config, *cluster_, node_.own_metrics, node_.log);
    return wait_for_groups(interrupted);
}

std::optional<Broker::Failure> Broker::wait_for_groups(const std::function<bool()>& interrupted) {
    const auto deadline = node_.clock.now() + node_.deployment.serve_limit;
    const Incarnation self = cluster_->incarnation();
    const bool first_start = self == make_incarnation(node_of(self), 1);
    auto remind_at = node_.clock.now() + kRemindEvery;
    for (;;) {
        if (fenced()) return Failure{1, "this node was fenced during start-up"};
        if (interrupted()) return Failure{0, kInterrupted};
        const bool serves = cluster_->wait_until_serving(kInterruptLook);
        // Without them everybody might do everything.
        acl_->take_cluster_rules(cluster_->records());
        if (acl_->cluster_rules() == nullptr) {
            health_.note_waiting("waiting for the cluster's ACL rules");
            if (node_.clock.now() >= remind_at) {
                remind_at += kRemindEvery;
                node_.log.info({"startup_waiting", "startup is waiting"},
                               {{"for", "its replica of the meta group to catch up"}});
            }
            std::this_thread::sleep_for(kInterruptLook);
            continue;
        }
        if (serves) return std::nullopt;
        const std::string reason = cluster_->not_ready();
        health_.note_waiting(reason);
        if (node_.clock.now() < deadline) continue;
        // A new cluster takes no clients while it balances its shards.
        const bool balances = first_start && !reason.empty() && !reason.starts_with("replacing");
        if (balances && node_.clock.now() < deadline + kFoundingLimit) continue;
        // Others may be away for long: clients are told so one by one.
        if (node_.deployment.waits_for_peers) return std::nullopt;
        std::string text = "start-up failed because not all Raft groups are available:";
        for (const cluster::GroupReport& report : cluster_->reports()) {
            if (report.health == cluster::GroupHealth::Sound) continue;
            text += fmt::format(" group {}: {};", report.id.value(), report.failure);
        }
        return Failure{3, text};
    }
}

Status Broker::open_security(const CarriedState* carried) {
    if (node_.config.audit.enabled) {
        if (Status opened = audit_.open(audit_options(node_.config), node_.log.as("audit"));
            !opened.ok())
            return opened;
        audit_.note_act("start", node_name(node_.config), "version " + node_.build.version);
    }
    if (Status opened = acl_->open(carried != nullptr ? &carried->acl : nullptr); !opened.ok())
        return opened;
    if (carried != nullptr) {
        messages_ = carried->messages;
    } else if (Status opened = messages_.open(node_.config); !opened.ok()) {
        return opened;
    }
    credentials_.emplace(CredentialStore::Parts{
        node_.config, *cluster_, audit_, node_.own_metrics, node_.log, carried_.auth_seed,
        node_.plan.password_workers, node_.plan.acl_cache_bytes, [this] { wake_for_rights(); },
        node_.memory_limit});
    return credentials_->open(carried != nullptr ? &carried->credentials : nullptr);
}

Status Broker::open_spans() {
    const TracingConfig& from = node_.config.tracing;
    if (from.target.empty()) return {};
    auto opened = SpanExporter::open(
        {{from.target, from.ca, from.cert, from.key}, node_name(node_.config), node_.build.version},
        node_.log.as("tracing"));
    if (!opened.ok()) return Error{opened.error().code, "tracing: " + opened.error().message};
    spans_ = std::move(opened).value();
    return {};
}

Status Broker::open_http() {
    if (const HostPort& listen = node_.config.metrics.grpc_health; !listen.empty()) {
        health_server_ = std::make_unique<HealthServer>(health_.health_probes());
        if (Status opened = health_server_->open(to_bind(listen).text()); !opened.ok())
            return opened;
    }
    if (node_.config.metrics.listen.empty()) return {};
    ListenerOptions options;
    options.address.kind = TransportKind::Http;
    options.address.host = to_bind(node_.config.metrics.listen).host;
    options.address.port =
        carried_.state ? carried_.state->metrics_port : node_.config.metrics.listen.port;
    options.connections_max = node_.config.metrics.max_connections;
    // Of the reserve: or clients that take all the others have the node ended as not alive.
    options.reserved_descriptors = node_.config.limits.fd_reserve / 2;
    HttpEndpointOptions endpoint;
    endpoint.header_bytes_max = node_.config.limits.http_header.value;
    endpoint.metrics_text = [this] { return metrics_page(); };
    endpoint.groups_text = [this] { return collector_.groups_page(); };
    endpoint.readiness = [this] { return health_.readiness(); };
    endpoint.alive = [this] { return health_.alive(); };
    endpoint.status_html = status_html();
    endpoint.status_json = [this, name = node_.config.node.name] { return health_.what_is(name); };
    auto opened =
        HttpServer::open(options, std::move(endpoint), node_.metrics.make_shard(), node_.clock);
    if (!opened.ok()) return opened.error();
    http_ = std::move(opened).value();
    return {};
}

void Broker::open_tenants() {
    node_.status.tenants.follow(credentials_->tenants());
    usage_exchange_.emplace(*cluster_, node_.status.tenants, node_door(*cluster_)).start();
}

void Broker::open_admin_target() {
    admin_target_ = std::make_unique<NodeAdminTarget>(
        node_, NodeAdminTarget::Parts{*cluster_, *acl_, credentials_->lines(),
                                      make_connector_target(*cluster_, *connectors_), *rebalancer_,
                                      *usage_exchange_, *loops_.front_ends().front()});
    tenant_marker_.emplace(admin_target_->target(), node_.log.as("admin"));
    tenant_remover_.emplace(admin_target_->target(), node_.log.as("admin"));
}

void Broker::open_inspector() {
    OwnFacts own;
    own.version = node_.build.version;
    own.revision = node_.build.revision;
    own.data_dir = node_.config.node.data_dir;
    own.started = node_.started;
    for (const auto& group : listeners_.groups())
        own.listeners.push_back(group.get());
    own.not_ready = [this] { return health_.readiness().reason; };
    own.disk_full = [this] { return cluster_->disk_full(); };
    own.clients = [this] { return loops_.clients(); };
    own.certificates = [this] { return listeners_.certificates(); };
    reconfigurer_->add_orders(own);
    own.snapshot = [this] { return cluster_->flush_now(); };
    own.logger = &node_.logger;
    if (audit_.log() != nullptr) {
        const AuditOptions audit = audit_options(node_.config);
        own.audit_file = audit.files.file;
        own.clients_audit_file = audit.client_files.file;
    }
    monitor_.emplace(NodeMonitor::Parts{
        *cluster_, node_.metrics, node_.status, [this] { collector_.refresh(); }, carried_.history,
        offline_queues_, backlogs_, *usage_exchange_, node_.own_metrics});
    rebalancer_.emplace(
        node_door(*cluster_), [this] { return cluster_->summary(); }, node_.clock, node_.log);
    rebalancer_->supervise(std::nullopt, node_.config.cluster.rebalance_rate);
    owner_survey_.emplace(node_door(*cluster_), [this] { return cluster_->summary(); });
    node_.status.ask_about_owner = std::bind_front(&OwnerSurvey::ask, &*owner_survey_);
    client_ids_ = std::make_shared<ClientIdLookup>(*cluster_);
    node_.status.ask_about_client_id = std::bind_front(&ClientIdLookup::ask, client_ids_.get());
    inspector_ = std::make_unique<Inspector>(
        Inspector::Parts{*cluster_, loops_.front_ends(), listener_urls(node_.config), node_.status,
                         node_.metrics, [this] { return metrics_page(); },
                         fmt::format("quorate {} {} {}\n", node_.build.version,
                                     node_.build.revision, node_.build.compiler),
                         std::move(own), *connectors_, *monitor_, *rebalancer_, *usage_exchange_});
    cluster_->answer_brokers(std::bind_front(&Inspector::ask, inspector_.get()));
}

Status Broker::open_admin_jwt() {
    if (node_.config.admin.jwt.keys.empty() || carried_.admin_jwt != nullptr) return {};
    carried_.admin_jwt = std::make_unique<AdminJwt>(node_.config.admin, node_.log.as("admin"));
    return carried_.admin_jwt->reload(node_.config);
}

Status Broker::open_admin() {
    const AdminConfig& admin = node_.config.admin;
    const bool for_console = !node_.config.console.listen.empty();
    if (admin.listen.empty() && admin.socket.empty() && !for_console) return {};
    AdminOptions options;
    if (!admin.listen.empty()) options.listen = to_bind(admin.listen).text();
    if (admin.auto_socket()) {
        options.socket_of_node = node_name(node_.config);
    } else {
        options.socket = admin.socket;
    }
    options.has_logins = may_have_logins(node_.config, *cluster_);
    options.tokens_file = admin.tokens_file;
    if (const auto& files = carried_.certificates->admin_files()) {
        options.tls = AdminTls{files->cert, files->key, files->ca,
                               admin.tls.verify_client == VerifyClient::Require};
    }
    if (for_console)
        options.console = console::ConsoleServer::admin_share(node_.config.console.max_streams);
    if (AdminJwt* const jwt = carried_.admin_jwt.get())
        options.jwt = std::bind_front(&AdminJwt::log_in, jwt);
    if (audit_.log() != nullptr)
        options.audit = [this](const AdminAct& act) { audit_.note_admin(act); };
    options.calls = &node_.admin_calls;
    options.health = health_.health_probes();
    Status opened = start_admin(options);
    // Several nodes of one machine that say nothing of it have the same one.
    const bool by_default = admin.listen.text() == AdminConfig().listen.text();
    if (opened.ok() || !by_default || opened.error().code != ErrorCode::Unavailable) return opened;
    node_.log.warn(
        {"admin_api_disabled",
         "the admin port is closed because its default address is in use; set admin.listen"},
        {{"why", opened.error().message}});
    options.listen.clear();
    return for_console || !admin.socket.empty() ? start_admin(options) : Status();
}

Status Broker::start_admin(const AdminOptions& options) {
    AdminTarget target = admin_target_->target();
    if (const auto& files = carried_.certificates->link_files()) {
        target.nodes.certificate_fault = std::bind_front(
            &LinkDiagnosis::explain, std::make_shared<LinkDiagnosis>(*cluster_, *files));
    }
    auto opened = AdminServer::open(options, std::move(target), node_.log.as("admin"));
    if (!opened.ok()) return opened.error();
    admin_ = std::move(opened).value();
    return {};
}

Status Broker::open_console() {
    const ConsoleConfig& from = node_.config.console;
    if (from.listen.empty()) return {};
    console::ConsoleOptions options;
    options.host = to_bind(from.listen).host;
    options.port = carried_.state ? carried_.state->console.port : from.listen.port;
    options.hosts = from.hosts;
    options.proxies = trusted_proxies(from.trusted_proxies, from.forwarded_header);
    options.tls = listeners_.console_tls().get();
    options.idle_timeout = from.idle_timeout;
    options.streams_max = from.max_streams;
    options.rest = from.rest;
    options.jwt_header = from.jwt_header;
    // Reachable when clients have taken all descriptors, but never at the cost of the probes.
    options.reserved_descriptors = node_.config.limits.fd_reserve / 4 * 3;
    auto opened =
        console::ConsoleServer::open(options, *admin_, node_.metrics.make_shard(), node_.clock);
    if (!opened.ok())
        return Error{opened.error().code, "console.listen: " + opened.error().message};
    console_ = std::move(opened).value();
    node_.log.info({"console_opened", "serving the web console"},
                   {{"url", fmt::format("{}://{}/", options.tls != nullptr ? "https" : "http",
                                        console_address().text())}});
    return {};
}

HostPort Broker::console_address() const {
    if (console_ == nullptr) return {};
    return {node_.config.console.listen.host, console_->port()};
}

std::vector<std::string> Broker::listeners() const {
    std::vector<std::string> urls;
    for (const auto& group : listeners_.groups())
        urls.push_back(group->text());
    if (http_ != nullptr) {
        urls.push_back(
            fmt::format("http://{}:{}/metrics", node_.config.metrics.listen.host, http_->port()));
    }
    return urls;
}

void Broker::stop() {
    if (std::exchange(stopped_, true)) return;
    const bool served = health_.serving() != nullptr;
    health_.set_serving(nullptr);
    if (cluster_ != nullptr) cluster_->give_up_reads();
    if (http_ != nullptr) http_->stop();
    health_server_.reset();
    if (connectors_) connectors_->store().stop_waiting();
    console_.reset();
    if (admin_ != nullptr) admin_->stop();
    if (rebalancer_) rebalancer_->close();
    if (owner_survey_) owner_survey_->stop();
    if (client_ids_ != nullptr) client_ids_->stop();
    if (tenant_marker_) tenant_marker_->stop();
    if (tenant_remover_) tenant_remover_->stop();
    if (usage_exchange_) usage_exchange_->stop();
    if (inspector_ != nullptr) inspector_->stop();
    if (credentials_) credentials_->stop();
    if (connectors_) connectors_->stop();
    // Their last acknowledgements leave at the end of the turn that the first call sees.
    if (served && !fenced() && !cluster_->connectors()->empty() && loops_.loops_are_through())
        (void)loops_.loops_are_through();
    node_.status.log_topics.follow(nullptr, {});
    loops_.stop();
    if (cluster_ != nullptr) cluster_->stop();
    if (spans_ != nullptr) spans_->stop();
    audit_.note_act("stop", node_name(node_.config), fenced() ? "fenced" : "done");
    if (audit_.log() != nullptr) audit_.log()->stop();
    if (!loops_.front_ends().empty() && !fenced())
        node_.log.info({"server_stopped", "stopped"}, {{"uptime_ms", uptime_ms()}});
    loops_.close();
}

}  // namespace quorate::broker
