#include "broker/server/broker.h"

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <utility>

#include <unistd.h>

#include <fmt/format.h>

#include "broker/admin/status_page.h"
#include "broker/security/access_file.h"
#include "broker/server/settings.h"
#include "cluster/link/transport.h"
#include "proto/base/assert.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kServeLimit{60};
constexpr std::chrono::seconds kOthersLimit{5};  // about an election with all that follows
constexpr std::chrono::seconds kRejoinLimit{1};
constexpr std::chrono::milliseconds kInterruptLook{50};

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

}  // namespace

Broker::Broker(CarryOver carried, ConfigSources sources, Logger& logger, BuildInfo build,
               ServerSeams seams)
    : config_(std::move(carried.config)),
      among_others_(config_.cluster.clustered()),
      sources_(std::move(sources)),
      logger_(logger),
      log_(logger, "broker"),
      storage_log_(logger, "storage"),
      build_(std::move(build)),
      seams_(std::move(seams)),
      own_metrics_(metrics_.make_shard()),
      figures_(metrics_, node_name(config_), among_others_),
      will_rights_(log_.as("mqtt")),
      auth_seed_(carried.auth_seed),
      listener_urls_(listener_urls(config_)),
      held_(std::move(carried.held)),
      rejoins_(carried.rejoins),
      carried_(std::move(carried.state)) {
    note_limits();
}

Broker::~Broker() {
    stop();
}

std::optional<Broker::Failure> Broker::open(const std::function<bool()>& interrupted) {
    started_ = clock_.now();
    tickets_rotated_ = started_;
    if (rejoins_ == 0) log_starting();
    take_carried_state();
    link::silence_grpc();  // also without links: for administration and content rules
    if (among_others_) watched_certificates_.emplace_back("cluster", config_.cluster.tls.cert);
    watched_certificates_.emplace_back("admin", config_.admin.tls.cert);
    const uint16_t loops = loop_count(config_);
    // A node that waits for others says so; a start that needs nobody is over too soon to be asked.
    if (among_others_) {
        if (auto failure = open_http()) return failure;
    }
    if (auto failure = open_cluster(interrupted)) return failure;
    status_.sessions = &cluster_->sessions();
    status_.users = cluster_->tally();
    if (auto failure = open_audit()) return failure;
    if (auto failure = open_spans()) return failure;
    if (auto failure = open_access()) return failure;
    if (auto failure = carried_ ? std::nullopt : open_content()) return failure;
    if (auto failure = carried_ ? std::nullopt : open_queue_rules()) return failure;
    if (auto failure = open_auth()) return failure;
    const FrontEndOptions options = loop_options();
    for (uint16_t i = 0; i < loops; ++i) {
        loops_.push_back(std::make_unique<Loop>(LoopId(i), clock_, event_loop_options(config_)));
    }
    for (auto& made : loops_) {
        EventLoop& loop = made->loop;
        made->front_end = std::make_unique<FrontEnd>(loop, options, status_, metrics_.make_shard(),
                                                     log_.as("mqtt"), system_seed());
        made->front_end->set_port(cluster_->make_port(
            loop.id(), *made->front_end, [this, &loop](std::optional<LoopId> sender) {
                if (sender) {
                    loop.mail(loops_[sender->value()]->loop);
                } else {
                    loop.mail();
                }
            }));
        made->front_end->set_rules(rules_, rules_version_);
        loop.set_hooks(made->front_end.get());
        if (made != loops_.front()) loop.set_host(loops_.front()->loop);
        spread_.add(*made->front_end);
    }
    follow_wish();  // a drained node serves nobody after a restart either
    if (auto failure = open_listeners()) return failure;
    note_will_rights();
    if (!among_others_) {
        if (auto failure = open_http()) return failure;
    }
    open_inspector();
    if (auto failure = open_admin()) return failure;
    sys_topics_ = std::make_unique<SysTopics>(
        metrics_, *cluster_, build_.version,
        among_others_ ? "$SYS/brokers/" + node_name(config_) : "$SYS/broker");
    for (auto& made : loops_) {
        made->thread = std::thread([&loop = made->loop, number = made->loop.id().value()] {
            const std::string name = fmt::format("loop-{}", number);
            ::pthread_setname_np(::pthread_self(), name.c_str());
            loop.run();
        });
    }
    follow_rights();  // from now on the cluster waits for it
    serving_.store(true);
    opened_ = true;
    for (const std::string& url : listeners())
        log_.info("listening", {{"url", url}});
    log_.info("ready", {{"after_ms", milliseconds_since(started_)}});
    return std::nullopt;
}

void Broker::take_carried_state() {
    own_metrics_.add<Metric::NodeRejoins>(rejoins_);
    if (!carried_) return;
    auth_ = carried_->auth;
    token_keys_ = carried_->token_keys;
    file_rules_ = carried_->file_rules;
    content_ = carried_->content;
    queue_rules_ = carried_->queue_rules;
    for (std::size_t i = 0; i < carried_->stale_files.size(); ++i)
        own_metrics_.set<Metric::SecurityFileStale>(SecurityFile(i), carried_->stale_files[i]);
    file_rules_stale_ = metrics_.value<Metric::SecurityFileStale>(SecurityFile::Acl) != 0;
}

CarryOver Broker::carry_over() {
    follow_orders();  // or the stop would wait for their callers to give up
    const uint16_t metrics_port = http_ != nullptr ? http_->port() : uint16_t{0};
    stop();
    CarryOver out(config_);
    out.held = held_;
    out.auth_seed = auth_seed_;
    out.rejoins = rejoins_ + 1;
    if (!opened_) {
        for (std::size_t i = 0; carried_ && i < tls_.size(); ++i)
            carried_->listeners[i].tls = std::move(tls_[i]);
        out.state = std::move(carried_);
        return out;
    }
    CarriedState& state = out.state.emplace(CarriedState{
        auth_, token_keys_, file_rules_, content_, queue_rules_, {}, {}, metrics_port});
    for (std::size_t i = 0; i < LabelInfo<SecurityFile>::values.size(); ++i)
        state.stale_files.push_back(metrics_.value(Metric::SecurityFileStale, i));
    for (std::size_t i = 0; i < listener_groups_.size(); ++i) {
        const ListenerGroup& group = *listener_groups_[i];
        state.listeners.push_back({group.port(), group.enabled(), std::move(tls_[i])});
    }
    return out;
}

// Others act as if this incarnation were gone, and refuse whatever it still does.
void Broker::on_fenced(const link::Fencing& fencing) {
    const bool asked = status_.draining.load();
    if (fencing.superseded || asked) {
        log_.error("this node is fenced and stops", {{"why", fencing.why}, {"asked", asked}});
        logger_.flush();
        std::_Exit(asked ? 0 : 1);
    }
    log_.warn("this node is fenced: it closes its connections and rejoins the cluster",
              {{"why", fencing.why}});
    fenced_.store(true);
    ::kill(::getpid(), SIGUSR1);
}

std::optional<Broker::Failure> Broker::open_cluster(const std::function<bool()>& interrupted) {
    cluster::ClusterOptions options = cluster_options(config_, loop_count(config_));
    options.host.clock = &clock_;
    options.host.metrics = &metrics_;
    options.host.log = &storage_log_;
    options.host.storage.on_compaction = std::bind_front(&NodeFigures::note_compaction, &figures_);
    options.host.on_failure = [this](const Error& error) {
        logger_.flush();
        QUORATE_FATAL(error.message.c_str());
    };
    std::atomic<bool> stopped = false;  // asked on another thread
    options.node.waiting = [&](const std::string& waits_for) {
        note_waiting(waits_for);
        if (!stopped && interrupted()) stopped = true;
        return !stopped;
    };
    options.publish_timeout = config_.mqtt.publish_timeout;
    options.may_publish_will = [this](const auto& will) { return will_rights_.judge(will); };
    options.rights_changed = [this] { wake_for_rights(); };
    options.node.logger = &logger_;
    options.node.fenced = [this](const link::Fencing& fencing) { on_fenced(fencing); };
    options.node.rejoins = rejoins_ > 0;
    if (seams_.adjust_cluster) seams_.adjust_cluster(options);
    auto opened = cluster::Cluster::open(std::move(options), log_.as("cluster"));
    Status status = opened.ok() ? Status() : opened.error();
    if (opened.ok()) {
        cluster_ = std::move(opened).value();
        status = cluster_->start();
    }
    if (stopped) return Failure{0, "stopped before it was ready"};
    if (!status.ok()) return Failure{exit_code_of(status.error()), status.error().message};
    return wait_for_groups(interrupted);
}

std::optional<Broker::Failure> Broker::wait_for_groups(const std::function<bool()>& interrupted) {
    const auto others_limit = rejoins_ > 0 ? kRejoinLimit : kOthersLimit;
    const auto deadline = clock_.now() + (among_others_ ? others_limit : kServeLimit);
    for (;;) {
        if (fenced()) return Failure{1, "fenced before it was ready"};
        if (interrupted()) return Failure{0, "stopped before it was ready"};
        const bool serves = cluster_->wait_until_serving(kInterruptLook);
        // Without them everybody might do everything.
        cluster_rules_ = cluster_->rules();
        if (cluster_rules_ == nullptr) {
            note_waiting("the access rules of the cluster");
            std::this_thread::sleep_for(kInterruptLook);
            continue;
        }
        if (serves) return std::nullopt;
        note_waiting(cluster_->not_ready());
        if (clock_.now() < deadline) continue;
        // Others may be away for long: clients are told so one by one.
        if (among_others_) return std::nullopt;
        std::string text = "not every group serves:";
        for (const cluster::GroupReport& report : cluster_->reports()) {
            if (report.health == cluster::GroupHealth::Sound) continue;
            text += fmt::format(" group {}: {};", report.id.value(), report.failure);
        }
        return Failure{3, text};
    }
}

void Broker::note_waiting(const std::string& waits_for) {
    const std::lock_guard lock(waits_mutex_);
    waits_for_ = waits_for;
}

std::optional<Broker::Failure> Broker::open_listeners() {
    uint16_t index = 0;
    for (const ListenerConfig& listener : config_.listeners) {
        CarriedListener* before = carried_ ? &carried_->listeners[index] : nullptr;
        ListenerOptions options = listener_options(config_, listener, index++);
        options.unauthenticated = &status_.unauthenticated;
        if (before != nullptr) {
            options.address.port = before->port;
            tls_.push_back(std::move(before->tls));
            options.tls = tls_.back().get();
        } else if (listener.url.secure()) {
            auto context = TlsContext::create(tls_options(listener.tls));
            if (!context.ok()) return Failure{2, context.error().message};
            tls_.push_back(std::make_unique<TlsContextSlot>(std::move(context).value()));
            options.tls = tls_.back().get();
        } else {
            tls_.push_back(nullptr);
        }
        auto group = ListenerGroup::open(std::move(options), loops_.size());
        if (!group.ok()) return Failure{1, group.error().message};
        listener_groups_.push_back(std::move(group).value());
        if (before != nullptr) listener_groups_.back()->set_enabled(before->enabled);
        AcceptRouter* router = listener.url.transport == Transport::Unix ? &spread_ : nullptr;
        for (std::size_t i = 0; i < loops_.size(); ++i) {
            auto made = std::make_unique<Listener>(loops_[i]->loop, *listener_groups_.back(), i,
                                                   *loops_[i]->front_end, router);
            made->on_limit(std::bind_front(&FrontEnd::log_limit, loops_[i]->front_end.get()));
            if (Status status = made->start(); !status.ok()) {
                return Failure{1, status.error().message};
            }
            loops_[i]->front_end->add_listener(std::move(made));
        }
    }
    return std::nullopt;
}

std::optional<Broker::Failure> Broker::open_http() {
    metrics_text_ =
        std::make_unique<MetricsText>(metrics_, logger_, build_, config_.node.data_dir,
                                      [this](MetricsShard& shard) { refresh_metrics(shard); });
    if (Status opened = open_health(); !opened.ok()) return Failure{1, opened.error().message};
    if (config_.metrics.listen.empty()) return std::nullopt;
    ListenerOptions options;
    options.address.kind = TransportKind::Http;
    options.address.host =
        config_.metrics.listen.host == "localhost" ? "127.0.0.1" : config_.metrics.listen.host;
    options.address.port = carried_ ? carried_->metrics_port : config_.metrics.listen.port;
    options.connections_max = config_.metrics.max_connections;
    // Of the reserve: or clients that take all the others have the node ended as not alive.
    options.reserved_descriptors = config_.limits.fd_reserve / 2;
    HttpEndpointOptions endpoint;
    endpoint.header_bytes_max = config_.limits.http_header.value;
    endpoint.metrics_text = [this] { return metrics_page(); };
    endpoint.groups_text = [this] {
        return serving_.load() ? figures_.groups_page(*cluster_) : std::string();
    };
    endpoint.readiness = [this] { return readiness(); };
    endpoint.alive = [this] { return alive(); };
    endpoint.status_html = status_html();
    endpoint.status_json = [this, name = config_.node.name] { return what_is(name); };
    auto opened = HttpServer::open(options, std::move(endpoint), metrics_.make_shard(), clock_);
    if (!opened.ok()) return Failure{1, opened.error().message};
    http_ = std::move(opened).value();
    return std::nullopt;
}

std::optional<Broker::Failure> Broker::open_admin() {
    const AdminConfig& admin = config_.admin;
    if (admin.listen.empty() && admin.socket.empty()) return std::nullopt;
    AdminOptions options;
    if (!admin.listen.empty()) {
        const bool by_name = admin.listen.host == "localhost";
        options.listen = (by_name ? HostPort{"127.0.0.1", admin.listen.port} : admin.listen).text();
    }
    options.socket = admin.socket;
    options.tokens_file = admin.tokens_file;
    if (!admin.tls.cert.empty()) {
        options.tls = AdminTls{admin.tls.cert, admin.tls.key, admin.tls.ca,
                               admin.tls.verify_client == VerifyClient::Require};
    }
    auto opened = AdminServer::open(options, admin_target(), log_.as("admin"));
    if (opened.ok()) {
        admin_ = std::move(opened).value();
        return std::nullopt;
    }
    // Several nodes of one machine that say nothing of it have the same one.
    const bool by_default = admin.listen.text() == AdminConfig().listen.text();
    if (!by_default || opened.error().code != ErrorCode::Unavailable) {
        return Failure{1, opened.error().message};
    }
    log_.warn("this node cannot be administrated", {{"why", opened.error().message}});
    return std::nullopt;
}

std::vector<std::string> Broker::listeners() const {
    std::vector<std::string> urls;
    for (const auto& group : listener_groups_)
        urls.push_back(group->text());
    if (http_ != nullptr) {
        urls.push_back(
            fmt::format("http://{}:{}/metrics", config_.metrics.listen.host, http_->port()));
    }
    return urls;
}

void Broker::stop() {
    if (stopped_) return;
    stopped_ = true;
    serving_.store(false);
    if (http_ != nullptr) http_->stop();
    health_.reset();
    if (admin_ != nullptr) admin_->stop();
    if (inspector_ != nullptr) inspector_->stop();
    if (passwords_ != nullptr) passwords_->stop();
    if (rehashes_ != nullptr) rehashes_->stop();
    if (hook_ != nullptr) hook_->stop();
    for (auto& made : loops_) {
        if (!made->thread.joinable()) continue;
        made->loop.stop();
        made->thread.join();
    }
    if (cluster_ != nullptr) cluster_->stop();
    if (spans_ != nullptr) spans_->stop();
    note_act("stop", node_name(config_), fenced() ? "fenced" : "done");
    if (audit_ != nullptr) audit_->stop();
    if (!loops_.empty() && !fenced())
        log_.info("stopped", {{"uptime_ms", milliseconds_since(started_)}});
    loops_.clear();
}

}  // namespace quorate::broker
