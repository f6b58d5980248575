#include "broker/server/reconfigurer.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <future>
#include <utility>

#include <unistd.h>

#include "broker/config/reload.h"
#include "broker/security/reload_opens.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kOrderWithin{4};  // less than other nodes wait for an answer
constexpr std::size_t kOrdersMax = 64;           // that wait for the main thread
constexpr LogMessage kOptionChanged{"option_changed", "option changed"};

// Declared queues offer their denied jobs again when this changes. Nothing tells when the auth hook
// has changed its mind, so that is assumed whenever its answers have run out.
uint64_t rights_version(const Config& config, uint64_t acl_version) {
    if (!config.auth.hook.checks_access()) return acl_version;
    const auto period = 2 * std::max<std::chrono::milliseconds>(config.auth.hook.acl_remember,
                                                                std::chrono::seconds(2));
    return acl_version +
           static_cast<uint64_t>(std::chrono::steady_clock::now().time_since_epoch() / period);
}

}  // namespace

template <typename T>
Result<T> Reconfigurer::on_main(std::function<Result<T>()> work) {
    auto task = std::make_unique<std::packaged_task<Result<T>()>>(std::move(work));
    std::future<Result<T>> done = task->get_future();
    {
        const std::lock_guard lock(mutex_);
        if (orders_.size() == kOrdersMax || node_.status.draining.load() || node_.fenced.load()) {
            return Error{ErrorCode::Unavailable,
                         "the node is busy with other changes or is shutting down; try again"};
        }
        orders_.emplace_back([task = std::move(task)] { (*task)(); });
    }
    ::kill(::getpid(), SIGUSR1);
    if (done.wait_for(kOrderWithin) == std::future_status::ready) return done.get();
    return Error{ErrorCode::Unavailable,
                 "the change has not completed yet; check the node's log for its result"};
}

void Reconfigurer::add_orders(OwnFacts& facts) {
    facts.reload = [this](ReloadScope scope) {
        auto outcome = on_main<ReloadOutcome>([this, scope] {
            return scope == ReloadScope::Everything ? reload() : reload_certificates_alone();
        });
        parts_.listeners.await_reload();
        return outcome;
    };
    facts.set_options = [this](const OptionOrder& order) {
        return on_main<std::vector<OptionChange>>([this, order] { return set_options(order); });
    };
    facts.rules_with = [this](const RulesChanges& changes, bool open) {
        return on_main<TriedRules>(
            [this, changes, open] { return parts_.acl.rules_with(changes, open); });
    };
    facts.rule_findings = [this] { return parts_.acl.findings(); };
    facts.config = [this] {
        const std::lock_guard lock(mutex_);
        return snapshot_;
    };
}

// The stores were opened one after the other, and an apply may have come between.
Reconfigurer::Reconfigurer(NodeContext& node, const Parts& parts)
    : node_(node), parts_(parts), snapshot_{node.config, parts.held} {
    AffectedClients nobody_yet;
    take_rights(parts_.cluster.records(), nobody_yet);
}

void Reconfigurer::follow_orders() {
    std::vector<Task> asked;
    {
        const std::lock_guard lock(mutex_);
        asked.swap(orders_);
    }
    for (Task& each : asked)
        each();
}

Result<std::vector<OptionChange>> Reconfigurer::set_options(const OptionOrder& order) {
    auto changes = parts_.held.carry_out(order, node_.config);
    if (!changes.ok() || order.dry_run) return changes;
    for (const OptionChange& each : *changes) {
        node_.log.info(kOptionChanged, {{"option", each.option}, {"at", "quoratectl"}});
        parts_.audit.note_act("set", each.option + "=" + each.after, "done");
    }
    apply_limits(AffectedClients());  // No option that decides on a login can be set.
    if (parts_.loops.loops_are_through()) return changes;
    return Error{ErrorCode::Unavailable,
                 "the option is set, but a stalled event loop has not applied it yet"};
}

ReloadOutcome Reconfigurer::reload_certificates_alone() {
    ReloadOutcome outcome;
    const bool good = parts_.listeners.reload_certificates(node_.config, outcome);
    apply_limits();  // who is revoked now has to go
    node_.own_metrics.add<Metric::ConfigReload>(good ? ResultLabel::Ok : ResultLabel::Failed);
    parts_.audit.note_act("reload", "certificates", good ? "done" : "done in part; see the log");
    return outcome;
}

void Reconfigurer::follow_certificates() {
    if (!parts_.listeners.count_reloads()) return;
    apply_limits();  // who is revoked now has to go
    parts_.audit.note_act("reload", "certificates", "done");
}

void Reconfigurer::follow_files() {
    if (node_.config.node.watch_files && parts_.watch.reload_due(node_.clock.now())) reload();
}

ReloadOutcome Reconfigurer::reload() {
    // The file first: a rotated log is opened anew whatever the configuration says.
    node_.logger.reopen();
    ConfigPlaces places;
    std::vector<std::string> warnings;
    parts_.watch.begin_load(parts_.sources.file);
    auto loaded = load_config(parts_.sources, &places, &warnings);
    if (loaded.ok()) parts_.watch.follow(*loaded);
    for (const std::string& each : warnings)
        node_.log.warn({"config_warning", "configuration warning"}, {{"detail", each}});
    if (loaded.ok()) loaded = parts_.held.over(*loaded, node_.config);
    if (!loaded.ok()) {
        node_.own_metrics.add<Metric::ConfigReload>(ResultLabel::Failed);
        node_.log.error({"config_reload_failed",
                         "configuration reload failed; keeping the previous configuration"},
                        {{"error", loaded.error().message}});
        parts_.audit.note_act("reload", "", "refused: the configuration cannot be used");
        parts_.watch.failed(node_.clock.now());
        return {{}, {loaded.error().message}};
    }
    Reload merged = merge_reload(node_.config, *loaded, places);
    ReloadOutcome outcome = reload_files(merged.config);
    if (!outcome.problems.empty()) parts_.watch.failed(node_.clock.now());
    if (merged.config.connectors == node_.config.connectors)
        std::erase_if(merged.applied, [](const auto& each) { return each.option == "connectors"; });
    for (const ReloadChange& change : merged.refused) {
        outcome.problems.push_back(change.option + " cannot be changed without a restart");
        node_.log.warn({"option_needs_restart",
                        "option cannot be changed without a restart; keeping the previous value"},
                       {{"option", change.option}, {"at", change.place}});
    }
    for (const ReloadChange& change : merged.applied)
        node_.log.info(kOptionChanged, {{"option", change.option}, {"at", change.place}});
    const Config before = std::exchange(node_.config, std::move(merged.config));
    follow_logins();
    apply_limits();
    const bool complete = outcome.problems.empty();
    node_.own_metrics.add<Metric::ConfigReload>(complete ? ResultLabel::Ok : ResultLabel::Failed);
    std::string changed;
    for (const ReloadChange& change : merged.applied) {
        changed += (changed.empty() ? "" : ", ") + change.option;
        outcome.changed.push_back(change.option);
    }
    parts_.audit.note_options(before, node_.config);
    parts_.audit.note_act("reload", changed, complete ? "done" : "done in part; see the log");
    node_.log.info({"config_reloaded", "configuration reloaded"},
                   {{"complete", complete},
                    {"changed", merged.applied.size()},
                    {"refused", merged.refused.size()}});
    return outcome;
}

ReloadOutcome Reconfigurer::reload_files(Config& config) {
    ReloadOutcome outcome;
    const auto note = [&outcome](bool good, const std::string& what) {
        if (!good) outcome.problems.push_back("failed to reload " + what + "; see the node's log");
    };
    parts_.listeners.reload_certificates(config, outcome);
    const auto rules_before = parts_.acl.rules();
    const auto users_before = parts_.credentials.credentials().files.chain;
    parts_.acl.reload_file(config);
    note(use_rules() && !parts_.acl.file().stale, "the ACL rules");
    note(parts_.credentials.reload_auth(config), "the users, JWT keys or bans");
    outcome.opens = opened_by_reload(
        config, {rules_before.get(), users_before.get()},
        {parts_.acl.rules().get(), parts_.credentials.credentials().files.chain.get()});
    for (const std::string& each : outcome.opens)
        node_.log.warn({"reload_opens", "the reload opens what was denied"}, {{"opens", each}});
    note(reload_admin(), "the admin tokens");
    note(parts_.admin_jwt == nullptr || parts_.admin_jwt->reload(config).ok(), "admin.jwt.keys");
    const bool content = parts_.messages.reload_content(config, node_.config, node_.log);
    node_.own_metrics.set<Metric::SecurityFileStale>(SecurityFile::Content, content ? 0 : 1);
    note(content, "the content rules");
    note(parts_.messages.reload_queue_rules(config, node_.config, node_.log), "the queue rules");
    if (const Status loaded = load_connectors(config); !loaded.ok()) {
        outcome.problems.push_back(loaded.error().message);
        node_.log.error(
            {"connectors_reload_failed", "connector reload failed; keeping the previous ones"},
            {{"error", loaded.error().message}});
        config.connectors = node_.config.connectors;
    }
    return outcome;
}

void Reconfigurer::follow_logins() const {
    if (parts_.admin != nullptr)
        parts_.admin->set_has_logins(may_have_logins(node_.config, parts_.cluster));
}

bool Reconfigurer::reload_admin() {
    if (parts_.admin == nullptr || node_.config.admin.tokens_file.empty()) return true;
    const Status read = parts_.admin->read_tokens(node_.config.admin.tokens_file);
    node_.own_metrics.set<Metric::SecurityFileStale>(SecurityFile::AdminTokens, read.ok() ? 0 : 1);
    if (read.ok()) return true;
    node_.log.error(
        {"admin_tokens_reload_failed", "admin token reload failed; keeping the previous tokens"},
        {{"error", read.error().message}});
    return false;
}

// Whoever reads that the configuration is reloaded may rely on the new rules (G9).
bool Reconfigurer::use_rules() {
    const uint64_t before = parts_.acl.version();
    if (!parts_.acl.renew_rules()) return false;
    if (parts_.acl.version() == before) return true;
    parts_.loops.post([rules = parts_.acl.rules(), version = parts_.acl.version()](FrontEnd& loop) {
        loop.set_rules(rules, version);
    });
    note_will_rights();
    return loops_have_rules();
}

bool Reconfigurer::loops_have_rules() {
    if (parts_.loops.loops_are_through()) {
        if (parts_.credentials.tenants() != nullptr) parts_.loops.await_grants();
        return true;
    }
    node_.log.error(
        {"acl_apply_delayed", "a stalled event loop has not applied the new ACL rules yet"});
    return false;
}

bool Reconfigurer::take_rights(const cluster::BrokerRecords& records, AffectedClients& logins) {
    const bool new_origins = parts_.connectors.follow(records.connectors);
    const bool new_users = parts_.credentials.refresh(records, logins);
    const bool new_rules = parts_.acl.take_cluster_rules(records) && parts_.acl.renew_rules();
    const bool new_marks = parts_.acl.follow_tenants(parts_.credentials.tenants());
    return new_origins || new_users || new_rules || new_marks;
}

// What changes while this goes on is seen by the next call: it has woken the main thread again.
void Reconfigurer::follow_rights() {
    const cluster::BrokerRecords records = parts_.cluster.records();
    const auto& users = records.users;
    const auto& rules = records.rules;
    const auto& connectors = records.connectors;
    const uint64_t version = parts_.acl.version();
    if (AffectedClients logins; take_rights(records, logins)) tell_loops(logins);
    follow_logins();
    parts_.credentials.resume_clients();
    if (node_.config.auth.hook.checks_access()) {
        parts_.cluster.set_queues(parts_.credentials.queues(),
                                  rights_version(node_.config, parts_.acl.version()));
    }
    if (parts_.acl.version() != version && loops_have_rules()) {
        node_.log.info({"cluster_acl_changed", "cluster ACL rules changed"},
                       {{"lists", parts_.acl.cluster_rules()->size()}});
    }
    const bool obeyed =
        users == obeyed_users_ && rules == obeyed_rules_ && connectors == obeyed_connectors_;
    if (rules == nullptr || obeyed) return;
    if (!parts_.loops.loops_are_through()) return;
    obeyed_users_ = users;
    obeyed_rules_ = rules;
    obeyed_connectors_ = connectors;
    parts_.connectors.run_them();
    parts_.cluster.obey(users, rules, connectors);
}

Status Reconfigurer::load_connectors(const Config& config) {
    return parts_.connectors.load_file(
        {config.connectors.text, config.connectors.file, true, config.connectors.places});
}

void Reconfigurer::note_will_rights() {
    const CredentialState& auth = parts_.credentials.credentials();
    WillRights::Known known{parts_.acl.rules(), parts_.credentials.bans(), auth.files.chain,
                            parts_.audit.log(), parts_.listeners.tls_contexts()};
    std::erase(known.tls, nullptr);
    known.among_others = node_.deployment.has_peers;
    known.awaits_keys = KeyUrl::is_url(node_.config.auth.jwt.keys) && auth.token_keys == nullptr;
    known.events_reserved = node_.config.events.any();
    known.tenants = parts_.credentials.tenants();
    known.suspend_for = node_.config.auth.suspend_for;
    parts_.wills.set(std::move(known));
    parts_.cluster.set_queues(parts_.credentials.queues(),
                              rights_version(node_.config, parts_.acl.version()));
    parts_.acl.follow_users(auth.files.chain, parts_.messages.queues);
}

FrontEndOptions Reconfigurer::loop_options() const {
    FrontEndOptions options = front_end_options(node_.config, node_.plan);
    options.stamps = true;
    options.origin_filters = parts_.connectors.origin_filters();
    if (parts_.connectors.queues_qos0()) options.origins_at_qos0 = true;
    options.dead_letter_topics = parts_.connectors.dead_letter_topics();
    options.histories = parts_.connectors.histories();
    options.sparkplug_decoded = parts_.connectors.decodes_sparkplug();
    options.auth = parts_.credentials.credentials().files.chain;
    options.bans = parts_.credentials.bans();
    options.tenants = parts_.credentials.tenants();
    if (const auto& queues = parts_.credentials.queues();
        queues != nullptr && !queues->all().empty())
        options.queues = queues;
    for (const ScramHash hash : kScramHashes) {
        if (options.auth != nullptr && options.auth->offers(hash))
            options.limits.auth_methods.emplace_back(scram_method(hash));
    }
    options.passwords = parts_.credentials.passwords();
    options.rehash = parts_.credentials.rehasher();
    options.audit = parts_.audit.log();
    options.hook = parts_.credentials.hook();
    options.key_url = parts_.credentials.key_url();
    options.content = parts_.messages.content;
    options.queue_rules = parts_.messages.queues;
    options.retained = {&parts_.cluster.retained(), node_.config.mqtt.retained_max,
                        node_.status.users, node_.config.mqtt.retained_max_per_user};
    options.traces.exporter = parts_.spans;
    options.listener_urls = listener_urls(node_.config);
    options.tls = parts_.listeners.tls_contexts();
    return options;
}

void Reconfigurer::apply_limits(const AffectedClients& logins) {
    node_.note_limits();
    {
        const std::lock_guard lock(mutex_);
        snapshot_ = {node_.config, parts_.held};
    }
    parts_.cluster.set_disk_marks(disk_marks(node_.config));
    node_.logger.set_level(log_options(node_.config.log).level);
    const auto& listeners = parts_.listeners.groups();
    for (std::size_t i = 0; i < listeners.size(); ++i) {
        listeners[i]->set_connections_max(node_.config.listeners[i].max_connections);
        listeners[i]->set_allow_from(node_.config.listeners[i].allow_from);
    }
    tell_loops(logins);
    parts_.acl.follow_options();
    parts_.connectors.hold_all(node_.config.node.hold_connectors);
    parts_.cluster.set_client_events(node_.config.events.clients, node_.config.events.online);
}

void Reconfigurer::tell_loops(const AffectedClients& logins) {
    node_.status.tenants.follow(parts_.credentials.tenants());
    // No client may meet the new rules with its old groups, or the other way round.
    parts_.loops.post([options = loop_options(), rules = parts_.acl.rules(),
                       version = parts_.acl.version(), logins,
                       ruled = parts_.acl.take_affected()](FrontEnd& loop) {
        loop.reconfigure(options, logins);
        if (loop.rules_version() != version) loop.set_rules(rules, version, ruled);
    });
    note_will_rights();
}

}  // namespace quorate::broker
