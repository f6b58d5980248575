// The broker while it runs: overload, reload, drain, what it says of itself.
#include <algorithm>
#include <utility>

#include <unistd.h>

#include <fmt/format.h>

#include "broker/admin/status_page.h"
#include "broker/config/reload.h"
#include "broker/inspect/node_report.h"
#include "broker/metrics/memory_watch.h"
#include "broker/net/pace.h"
#include "broker/server/broker.h"
#include "broker/server/settings.h"
#include "proto/base/assert.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kDrainPoll{5};
// Longer than a ticket lives, shorter than RFC 9325 §4.3 asks for.
constexpr std::chrono::hours kTicketKeyLife{24};
// Clients that are told to go at the same moment, however much time there is.
constexpr std::size_t kAwayAtOnce = 100;

const char* to_string(cluster::NodeWish wish) {
    switch (wish) {
        case cluster::NodeWish::Serve:
            return "serve";
        case cluster::NodeWish::Drain:
            return "drain";
        case cluster::NodeWish::Leave:
            return "leave";
        case cluster::NodeWish::Left:
            return "left";
    }
    return "unknown";
}

}  // namespace

bool Broker::alive() const {
    return !overdue_turn();
}

std::optional<std::chrono::nanoseconds> Broker::overdue_turn() const {
    if (!serving_.load()) return std::nullopt;
    const auto now = clock_.now();
    for (const auto& made : loops_) {
        const auto turn = made->loop.last_turn();
        if (now - turn >= loop_stall_.load()) return turn;
    }
    return std::nullopt;
}

int64_t Broker::milliseconds_since(std::chrono::nanoseconds then) const {
    return std::chrono::duration_cast<std::chrono::milliseconds>(clock_.now() - then).count();
}

void Broker::log_starting() const {
    const auto options = std::ranges::count_if(sources_.environment, [](const std::string& each) {
        return each.starts_with("QUORATE_") && each.find("__") < each.find('=');
    });
    log_.info("starting", {{"version", build_.version},
                           {"revision", build_.revision},
                           {"pid", ::getpid()},
                           {"data_dir", config_.node.data_dir},
                           {"config_file", sources_.file},
                           {"config_environment", options},
                           {"config_sets", sources_.sets.size()},
                           {"memory_high_water", memory_limit_.load()},
                           {"sync", config_.storage.sync.interval ? "interval" : "always"}});
    uint64_t own = 0;
    for (const MemoryBound& bound : memory_bounds(config_))
        own += bound.bytes;
    if (own > memory_limit_.load() / 10 * 7) {
        log_.warn("the node itself may use the memory that publishers need: see limits, storage",
                  {{"own_bytes", own}, {"memory_high_water", memory_limit_.load()}});
    }
}

void Broker::note_limits() {
    figures_.note_config(config_text(config_));
    memory_limit_.store(memory_high_water(config_));
    loop_stall_.store(bounded(config_.limits.loop_stall));
    const Rate& failures = config_.limits.auth_failure_rate;
    status_.auth_failures.set_rate(failures.count, failures.per);
}

void Broker::watch_memory() {
    const uint64_t limit = memory_limit_.load();
    const uint64_t used = resident_bytes();
    const uint8_t level = overload_level(used, limit);
    const uint8_t before = status_.overload.exchange(level);
    if (level != before) {
        log_.warn("memory pressure changed", {{"level", static_cast<unsigned>(level)},
                                              {"used_bytes", used},
                                              {"limit_bytes", limit}});
    }
    constexpr uint8_t kShed = 3;
    if (level < kShed) return;
    const uint64_t share = excess_bytes(used, limit) / loops_.size() + 1;
    for (auto& made : loops_) {
        made->front_end->post([&front_end = *made->front_end, share] { front_end.shed(share); });
    }
}

void Broker::publish_sys_topics() {
    if (config_.mqtt.sys_interval == kNever || !config_.mqtt.retain) return;
    const auto now = clock_.now();
    if (now - sys_published_ < config_.mqtt.sys_interval && sys_published_.count() != 0) return;
    sys_published_ = now;
    // What went to owners that were not there is published again, whether or not it has changed.
    const bool ready = readiness().ready;
    const bool again = !std::exchange(was_ready_, ready) && ready;
    const auto uptime = std::chrono::duration_cast<std::chrono::seconds>(now - started_).count();
    FrontEnd& front_end = *loops_.front()->front_end;
    front_end.post([this, &front_end, uptime, again] {
        if (again) sys_topics_->forget();
        sys_topics_->publish(static_cast<uint64_t>(uptime),
                             [&](std::string_view topic, std::string_view payload) {
                                 mqtt::MessageView message;
                                 message.topic = topic;
                                 message.payload = payload;
                                 message.retain = true;
                                 front_end.publishes().publish_own(message);
                             });
    });
}

void Broker::open_inspector() {
    std::vector<FrontEnd*> front_ends;
    for (const auto& made : loops_)
        front_ends.push_back(made->front_end.get());
    inspector_ = std::make_unique<Inspector>(Inspector::Parts{
        *cluster_, std::move(front_ends), listener_urls_, status_, metrics_,
        [this] { return metrics_page(); },
        fmt::format("quorate {} {} {}\n", build_.version, build_.revision, build_.compiler),
        own_facts()});
    inspector_->note(config_, held_);
    cluster_->answer_brokers([this](std::string question, cluster::BrokerReply reply) {
        inspector_->ask(std::move(question), std::move(reply));
    });
}

void Broker::rotate_ticket_keys() {
    const auto now = clock_.now();
    if (now - tickets_rotated_ < kTicketKeyLife) return;
    tickets_rotated_ = now;
    for (const auto& slot : tls_) {
        if (slot != nullptr) slot->get()->rotate_ticket_keys();
    }
}

void Broker::supervise() {
    if (stalls_.stalled(overdue_turn(), clock_.now()))
        QUORATE_FATAL("a front-end loop stands still: a bug, or a machine without time");
    watch_memory();
    figures_.look(*cluster_, clock_.now());
    if (passwords_ != nullptr) {
        own_metrics_.set<Metric::QueueDepth>(StageLabel::Pool, passwords_->waiting());
    }
    publish_sys_topics();
    rotate_ticket_keys();
    follow_wish();
    follow_rights();
    follow_orders();
    logger_.report_suppressed();
}

Readiness Broker::readiness() const {
    if (!serving_.load()) {
        const std::lock_guard lock(waits_mutex_);
        const std::string phase = rejoins_ > 0 ? "rejoining" : "starting";
        return {false, waits_for_.empty() ? phase : phase + ": " + waits_for_};
    }
    if (status_.draining.load()) return {false, "draining"};
    if (status_.sends_away.load() != 0) return {false, "draining, as an operator asked"};
    if (std::string reason = cluster_->not_ready(); !reason.empty()) {
        return {false, std::move(reason)};
    }
    if (status_.overload.load() >= 2) return {false, "memory above its high-water mark"};
    return {true, {}};
}

std::string Broker::what_is(const std::string& name) const {
    std::optional<cluster::ClusterSummary> summary;
    // Before, its parts are still being made.
    if (serving_.load() && among_others_) {
        if (auto cluster = cluster_->summary(); cluster.ok()) summary = std::move(*cluster);
    }
    return status_json(build_.version, name, readiness(), summary);
}

std::size_t Broker::clients() const {
    std::size_t left = 0;
    for (const auto& made : loops_)
        left += made->front_end->clients();
    return left;
}

mqtt::ReasonCode Broker::farewell(cluster::NodeWish wish) const {
    if (config_.node.server_reference.empty()) return mqtt::ReasonCode::ServerShuttingDown;
    return wish == cluster::NodeWish::Leave ? mqtt::ReasonCode::ServerMoved
                                            : mqtt::ReasonCode::UseAnotherServer;
}

bool Broker::sends_away() const {
    return wish_ != cluster::NodeWish::Serve && clients() > 0;
}

void Broker::follow_wish() {
    const cluster::NodeWish wish = cluster_->wish();
    if (std::exchange(wish_, wish) != wish) {
        log_.info("what the cluster wants of this node",
                  {{"wish", to_string(wish)}, {"clients", clients()}});
        const bool serves = wish == cluster::NodeWish::Serve;
        status_.sends_away.store(serves ? 0 : mqtt::number(farewell(wish)));
        away_until_ = clock_.now() + config_.node.drain_timeout;
    }
    if (wish_ == cluster::NodeWish::Serve) return;
    const char* text =
        wish_ == cluster::NodeWish::Drain ? "this node is drained" : "this node leaves its cluster";
    send_some_away(farewell(wish_), text, away_until_);
}

void Broker::send_some_away(mqtt::ReasonCode reason, const char* text,
                            std::chrono::nanoseconds until) {
    const auto now = clock_.now();
    if (now < away_at_) return;
    away_at_ = now + kAwayStep;
    const std::size_t all = clients();
    if (all == 0) return;  // though a loop may have one by now
    const std::size_t share = paced_share(all, std::max(until - now, std::chrono::nanoseconds(0)),
                                          kAwayStep, kAwayAtOnce);
    for (auto& made : loops_) {
        FrontEnd& front_end = *made->front_end;
        const std::size_t here = front_end.clients();
        if (here == 0) continue;
        const std::size_t part = (share * here + all - 1) / all;
        front_end.post(
            [&front_end, part, reason, text] { front_end.disconnect_some(part, reason, text); });
    }
}

ReloadOutcome Broker::reload() {
    // The file first: a rotated log is opened anew whatever the configuration says.
    logger_.reopen();
    ConfigPlaces places;
    auto loaded = load_config(sources_, &places);
    if (loaded.ok()) loaded = held_.over(*loaded, config_);
    if (!loaded.ok()) {
        own_metrics_.add<Metric::ConfigReload>(ResultLabel::Failed);
        log_.error("the configuration was not reloaded; the old one stays",
                   {{"error", loaded.error().message}});
        note_act("reload", "", "refused: the configuration cannot be used");
        return {{}, {loaded.error().message}};
    }
    Reload merged = merge_reload(config_, *loaded, places);
    ReloadOutcome outcome;
    const auto note = [&outcome](bool good, const char* what) {
        if (!good) outcome.problems.push_back(fmt::format("{} stay; its log says why", what));
    };
    reload_certificates(merged.config, outcome);
    note(reload_access(merged.config), "the old access rules");
    note(reload_auth(merged.config), "the old users, keys or bans");
    note(reload_admin(), "the old tokens of administrators");
    note(reload_content(merged.config), "the old content rules");
    note(reload_queue_rules(merged.config), "the old queue rules");
    for (const ReloadChange& change : merged.refused) {
        outcome.problems.push_back(change.option + " changes with a restart only");
        log_.warn("an option cannot change while the broker runs; the old value stays",
                  {{"option", change.option}, {"at", change.place}});
    }
    for (const ReloadChange& change : merged.applied)
        log_.info("option changed", {{"option", change.option}, {"at", change.place}});
    const Config before = std::exchange(config_, std::move(merged.config));
    apply_limits();
    const bool complete = outcome.problems.empty();
    own_metrics_.add<Metric::ConfigReload>(complete ? ResultLabel::Ok : ResultLabel::Failed);
    std::string changed;
    for (const ReloadChange& change : merged.applied) {
        changed += (changed.empty() ? "" : ", ") + change.option;
        outcome.changed.push_back(change.option);
    }
    note_options(before);
    note_act("reload", changed, complete ? "done" : "done in part; see the log");
    log_.info("configuration reloaded", {{"complete", complete},
                                         {"changed", merged.applied.size()},
                                         {"refused", merged.refused.size()}});
    return outcome;
}

bool Broker::reload_certificates(Config& config, ReloadOutcome& outcome) {
    bool good = true;
    for (std::size_t i = 0; i < tls_.size(); ++i) {
        if (tls_[i] == nullptr) continue;
        ListenerConfig& listener = config.listeners[i];
        if (Status status = tls_[i]->reload(tls_options(listener.tls)); !status.ok()) {
            good = false;
            outcome.problems.push_back(status.error().message);
            listener.tls = config_.listeners[i].tls;
            log_.error("certificates were not reloaded; the old ones stay",
                       {{"listener", listener.url.text()}, {"error", status.error().message}});
        }
    }
    own_metrics_.set<Metric::SecurityFileStale>(SecurityFile::Certificates, good ? 0 : 1);
    return good;
}

bool Broker::reload_admin() {
    if (admin_ == nullptr || config_.admin.tokens_file.empty()) return true;
    const Status read = admin_->read_tokens(config_.admin.tokens_file);
    own_metrics_.set<Metric::SecurityFileStale>(SecurityFile::AdminTokens, read.ok() ? 0 : 1);
    if (read.ok()) return true;
    log_.error("tokens of administrators were not reloaded; the old ones stay",
               {{"error", read.error().message}});
    return false;
}

void Broker::apply_limits() {
    note_limits();
    inspector_->note(config_, held_);
    cluster_->host().set_disk_marks(disk_marks(config_));
    logger_.set_level(log_options(config_.log).level);
    for (std::size_t i = 0; i < listener_groups_.size(); ++i)
        listener_groups_[i]->set_connections_max(config_.listeners[i].max_connections);
    const FrontEndOptions options = loop_options();
    for (auto& made : loops_) {
        made->front_end->post(
            [&front_end = *made->front_end, options] { front_end.reconfigure(options); });
    }
    note_will_rights();
}

void Broker::drain(const std::function<bool()>& interrupted) {
    if (loops_.empty() || stopped_) return;
    status_.draining.store(true);
    if (fenced()) return;
    log_.info("draining",
              {{"clients", clients()}, {"at_most_ms", config_.node.drain_timeout.count()}});
    cluster_->hand_over();
    const mqtt::ReasonCode reason = farewell(wish_);
    // Alone there is nobody whom all of them at once could be too many for.
    const bool paced = config_.cluster.clustered();
    for (auto& made : loops_) {
        FrontEnd& front_end = *made->front_end;
        front_end.post([&front_end, paced, reason] {
            front_end.stop_listening();
            if (!paced) front_end.disconnect_all(reason, "the server stops");
        });
    }
    const auto deadline = clock_.now() + config_.node.drain_timeout;
    const auto all_told = clock_.now() + config_.node.drain_timeout / 2;
    while (clock_.now() < deadline && !interrupted()) {
        if (clients() == 0) return;
        // Others wait for it, see Cluster::obey().
        if (rights_changed_.exchange(false)) follow_rights();
        if (paced) send_some_away(reason, "the server stops", all_told);
        std::this_thread::sleep_for(kDrainPoll);
    }
    log_.warn("stopping with clients that were not done", {{"clients", clients()}});
}

}  // namespace quorate::broker
