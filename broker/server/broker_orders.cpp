// What administrators ask of the broker itself: facts, reloads, options, bans, tokens.
#include <algorithm>
#include <csignal>
#include <utility>

#include <unistd.h>

#include "broker/security/access_file.h"
#include "broker/security/cluster_bans.h"
#include "broker/security/cluster_tokens.h"
#include "broker/server/broker.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kOrderWithin{4};  // less than other nodes wait for an answer
constexpr std::size_t kOrdersMax = 8;            // that wait for the main thread

std::string why_unreachable(const cluster::Cluster& of, NodeId node) {
    const auto summary = of.summary();
    if (!summary.ok()) return "";
    const auto found = std::ranges::find(summary->nodes, node, &cluster::NodeSummary::node);
    if (found == summary->nodes.end() || found->running != Incarnation()) return "";
    return found->name + " is unreachable";
}

}  // namespace

template <typename T>
Result<T> Broker::on_main(std::function<Result<T>()> work) {
    auto task = std::make_unique<std::packaged_task<Result<T>()>>(std::move(work));
    std::future<Result<T>> done = task->get_future();
    {
        const std::lock_guard lock(orders_mutex_);
        if (orders_.size() == kOrdersMax || status_.draining.load() || fenced()) {
            return Error{ErrorCode::Unavailable, "it is busy with other changes, or stops"};
        }
        orders_.emplace_back([task = std::move(task)] { (*task)(); });
    }
    ::kill(::getpid(), SIGUSR1);
    if (done.wait_for(kOrderWithin) == std::future_status::ready) return done.get();
    return Error{ErrorCode::Unavailable, "it is not done yet; see its log"};
}

AdminTarget Broker::admin_target() {
    AdminTarget target;
    target.layout = cluster_->layout();
    target.summary = [this] { return cluster_->asked_summary(); };
    target.order = [this](const cluster::NodeOrder& order) { return cluster_->order(order); };
    target.place = [this](const cluster::PlaceGroup& group) { return cluster_->place(group); };
    target.users = [this] {
        cluster::MetaUsers users = *cluster_->users();
        std::erase_if(users, [](const auto& each) { return !is_user(each.first); });
        return users;
    };
    target.bans = [this] { return bans_among(*cluster_->users()); };
    target.change_ban = [this](const std::string& client_id, auto until) {
        const UserOrder order = ban_order(client_id, until);
        return cluster_->change_user(order.name, order.text);
    };
    target.tokens = [this] { return tokens_among(*cluster_->users()); };
    target.change_token = [this](const IssuedToken& token) {
        const UserOrder order = token_order(token);
        return cluster_->change_user(order.name, order.text);
    };
    target.health = health_probes();
    target.metrics = &metrics_;
    if (config_.auth.cluster_users) {
        target.change_user = [this](const UserOrder& order) { return change_user(order); };
    }
    target.rules = [this] {
        const auto rules = cluster_->rules();
        return rules == nullptr ? cluster::MetaRules() : *rules;
    };
    target.change_rules = [this](const RulesOrder& order) { return change_rules(order); };
    target.test_rules = [this](const std::vector<std::string>& words) { return test_rules(words); };
    target.backup = [this](const AdminTarget::Sink& sink) {
        return cluster_->backup(build_.version, sink);
    };
    target.nodes = {[this] { return cluster_->running(); },
                    [this](NodeId node, std::string question, cluster::BrokerReply reply) {
                        cluster_->ask_broker(node, std::move(question), std::move(reply));
                    },
                    [this](NodeId node) { return why_unreachable(*cluster_, node); }};
    if (audit_ != nullptr) target.audit = [this](const AdminAct& act) { note_admin(act); };
    return target;
}

OwnFacts Broker::own_facts() {
    OwnFacts out;
    out.version = build_.version;
    out.revision = build_.revision;
    out.data_dir = config_.node.data_dir;
    out.started = started_;
    for (const auto& group : listener_groups_)
        out.listeners.push_back(group.get());
    out.not_ready = [this] { return readiness().reason; };
    out.disk_full = [this] { return cluster_->host().disk_state() != storage::DiskState::Ample; };
    out.clients = [this] { return clients(); };
    out.certificates = [this] { return certificates(); };
    out.reload = [this](ReloadScope scope) {
        return on_main<ReloadOutcome>([this, scope] {
            return scope == ReloadScope::Everything ? reload() : reload_certificates_alone();
        });
    };
    out.set_options = [this](const OptionOrder& order) {
        return on_main<std::vector<OptionChange>>([this, order] { return set_options(order); });
    };
    out.rules_with = [this](const std::string& name, const std::string& text) {
        // style-exempt(shared_ptr): see OwnFacts.
        return on_main<std::shared_ptr<const AccessRules>>([this, name, text] {
            cluster::MetaRules lists = *cluster_rules_;
            lists.erase(name);
            if (!text.empty()) lists.emplace(name, text);
            return join_access_rules(file_rules_, lists, listener_urls_);
        });
    };
    out.snapshot = [this] { return cluster_->host().flush_now(); };
    out.logger = &logger_;
    if (audit_ != nullptr) {
        const AuditOptions audit = audit_options(config_);
        out.audit_file = audit.files.file;
        out.clients_audit_file = audit.client_files.file;
    }
    return out;
}

std::vector<CertificateFacts> Broker::certificates() const {
    std::vector<CertificateFacts> out;
    for (const auto& [use, file] : watched_certificates_)
        add_certificate(use, file, out);
    for (std::size_t i = 0; i < tls_.size(); ++i) {
        if (tls_[i] != nullptr) add_certificates(listener_groups_[i]->text(), *tls_[i]->get(), out);
    }
    return out;
}

HealthProbes Broker::health_probes() const {
    return {[this] { return serving_.load(); }, [this] { return alive(); },
            [this] { return readiness().ready; }};
}

Status Broker::open_health() {
    HostPort listen = config_.metrics.grpc_health;
    if (listen.empty()) return {};
    if (listen.host == "localhost") listen.host = "127.0.0.1";
    health_ = std::make_unique<HealthServer>(health_probes());
    return health_->open(listen.text());
}

void Broker::follow_orders() {
    std::vector<Task> asked;
    {
        const std::lock_guard lock(orders_mutex_);
        asked.swap(orders_);
    }
    for (Task& each : asked)
        each();
}

Result<std::vector<OptionChange>> Broker::set_options(const OptionOrder& order) {
    auto changes = held_.carry_out(order, config_);
    if (!changes.ok() || order.dry_run) return changes;
    for (const OptionChange& each : *changes) {
        log_.info("option changed", {{"option", each.option}, {"at", "quoratectl"}});
        note_act("set", each.option + "=" + each.after, "done");
    }
    apply_limits();
    if (loops_are_through()) return changes;
    return Error{ErrorCode::Unavailable, "a loop that stands still has not taken it yet"};
}

ReloadOutcome Broker::reload_certificates_alone() {
    ReloadOutcome outcome;
    const bool good = reload_certificates(config_, outcome);
    apply_limits();  // who is revoked now has to go
    own_metrics_.add<Metric::ConfigReload>(good ? ResultLabel::Ok : ResultLabel::Failed);
    note_act("reload", "certificates", good ? "done" : "done in part; see the log");
    return outcome;
}

bool Broker::use_cluster_bans() {
    const auto users = whole_cluster_users();
    if (users == nullptr) return false;
    ClusterBans fresh = bans_among(*users);
    if (fresh == cluster_bans_) return false;
    cluster_bans_ = std::move(fresh);
    join_bans();
    return true;
}

void Broker::join_bans() {
    bans_ = auth_.bans;
    if (cluster_bans_.empty()) return;
    BanList all = bans_ != nullptr ? *bans_ : BanList();
    for (const auto& [client_id, until] : cluster_bans_)
        all.add_client(client_id, until);
    bans_ = std::make_shared<const BanList>(std::move(all));
}

}  // namespace quorate::broker
