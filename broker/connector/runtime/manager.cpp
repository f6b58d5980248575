#include "broker/connector/runtime/manager.h"

#include <algorithm>

#include "broker/connector/api/library_memory.h"
#include "broker/connector/kinds/kinds.h"
#include "broker/connector/runtime/partition_runner.h"
#include "broker/connector/runtime/placement.h"
#include "cluster/runtime/node_look.h"
#include "proto/base/environment.h"
#include "proto/base/hash.h"

namespace quorate::broker::connector {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kPlacementPeriod{100};
constexpr std::chrono::seconds kQueuePeriod{1};
// A new runner waits so long for the last acknowledgements of the one that it replaces.
constexpr std::chrono::seconds kStopPatience{2};

std::shared_ptr<const mqtt::FilterTree<bool>> origin_filters_of(const StoredConnectors& all) {
    auto filters = std::make_shared<mqtt::FilterTree<bool>>();
    for (const auto& [name, stored] : all) {
        // What this node cannot read may run on another one.
        if (!stored.definition) {
            filters->get_or_insert("#") = true;
            continue;
        }
        const SessionPlan plan = stored.definition->driver->plan();
        if (!plan.needs_origin && !plan.decodes_sparkplug &&
            !stored.definition->settings.where.needs_origin())
            continue;
        for (const Subscription& each : plan.subscriptions) {
            bool& decoded = filters->get_or_insert(each.filter);
            decoded = decoded || plan.decodes_sparkplug;
        }
    }
    return filters->empty() ? nullptr : filters;
}

bool is_pinned(const Record& record) {
    return record.pinned(static_cast<uint64_t>(SystemClock().wall().count()));
}

void log_definition_warnings(const Log& log, const StoredConnector& stored) {
    if (!stored.definition) return;
    for (const std::string& warning : stored.definition->warnings) {
        log.warn({"connector_definition_warning", "a connector's definition may be wrong"},
                 {{"connector", stored.definition->settings.name}, {"detail", warning}});
    }
}

std::vector<std::string> dead_letter_topics_of(const StoredConnectors& all) {
    std::vector<std::string> topics;
    for (const auto& [name, stored] : all) {
        if (stored.definition && !stored.definition->is_history())
            topics.push_back(stored.definition->settings.dead_letter);
    }
    std::ranges::sort(topics);
    return topics;
}

QueueStatus history_status(const std::string& name, const cluster::SessionView& session) {
    const cluster::HistoryStatus& history = *session.history;
    const auto now_ms = static_cast<uint64_t>(SystemClock().wall().count());
    QueueStatus out;
    out.name = name;
    out.messages_max = session.queue_limits.messages_max;
    out.bytes_max = session.queue_limits.bytes_max;
    out.attached = session.connection.has_value();
    out.history = history;
    if (history.messages > 0 && now_ms > history.oldest_ms)
        out.history_oldest_s = (now_ms - history.oldest_ms) / 1000;
    return out;
}

bool any_decodes_sparkplug(const StoredConnectors& all) {
    return std::ranges::any_of(all, [](const auto& each) {
        const auto& definition = each.second.definition;
        return !definition || definition->driver->plan().decodes_sparkplug;
    });
}

bool any_queues_qos0(const StoredConnectors& all) {
    return std::ranges::any_of(all, [](const auto& each) {
        const auto& definition = each.second.definition;
        // One that needs origins is in origin_filters(), so other topics need not pay for it.
        return !definition ||
               (definition->settings.persist_qos0 && !definition->driver->plan().needs_origin);
    });
}

}  // namespace

Manager::Manager(Parts parts)
    : parts_(std::move(parts)),
      secrets_(parts_.secrets_directory),
      store_(parts_.cluster, parts_.probe),
      writer_(store_, parts_.node, parts_.log),
      followed_(std::make_shared<StoredConnectors>()),
      connectors_(followed_) {
    LibraryMemory::set_budget(parts_.memory_bytes);
}

Manager::~Manager() {
    stop();
}

bool Manager::follow(const std::shared_ptr<const cluster::MetaTexts>& records) {
    writer_.restart();
    start_thread();
    if (std::exchange(records_, records) == records)
        return histories_ != nullptr && histories_->cluster.empty() && follow_histories();
    const bool queued_qos0 = queues_qos0();
    const auto before =
        std::exchange(followed_, std::make_shared<StoredConnectors>(store_.read(*records)));
    for (const auto& [name, stored] : *followed_) {
        const auto known = before->find(name);
        if (known == before->end() || known->second.record.text != stored.record.text)
            log_definition_warnings(parts_.log, stored);
        if (stored.definition) continue;
        parts_.log.error({"connector_unreadable", "this node cannot run a connector"},
                         {{"connector", name}, {"error", stored.error}});
    }
    const auto topics = std::exchange(dead_letter_topics_, dead_letter_topics_of(*followed_));
    const bool new_histories = follow_histories();
    decodes_sparkplug_ = any_decodes_sparkplug(*followed_);
    queues_qos0_ = any_queues_qos0(*followed_);
    return std::exchange(origin_filters_, origin_filters_of(*followed_)) != origin_filters_ ||
           topics != dead_letter_topics_ || queued_qos0 != queues_qos0() || new_histories;
}

bool Manager::follow_histories() {
    HistoryDirectory directory;
    for (const auto& [name, stored] : *followed_) {
        if (!stored.definition || stored.record.state == Record::State::Removing) continue;
        if (const HistoryReaders* readers = stored.definition->driver->history_readers())
            directory.by_name[name] = {client_id_of(name, 0), *readers};
    }
    if (directory.by_name.empty()) return std::exchange(histories_, nullptr) != nullptr;
    if (histories_ != nullptr) directory.cluster = histories_->cluster;
    if (directory.cluster.empty()) {
        // It is 0 while a renewed copy of `meta` catches up, and follow() then asks again.
        const Result<cluster::ClusterSummary> summary = parts_.cluster.summary();
        if (summary.ok() && summary->cluster_id != 0)
            directory.cluster = cluster::link_cluster_id(summary->cluster_id);
    }
    if (histories_ != nullptr && *histories_ == directory) return false;
    histories_ = std::make_shared<const HistoryDirectory>(std::move(directory));
    return true;
}

// Only the main thread writes what this reads.
void Manager::start_thread() {
    if (thread_.running() || stopping_ || connectors_->empty()) return;
    if (quarantine_ == nullptr)
        quarantine_ = std::make_unique<Quarantine>(parts_.data_dir, *connectors_);
    if (const Status started = thread_.try_start({}, [this] { return run_round(); }); !started) {
        parts_.log.error({"connector_thread_failed", "cannot start a thread for connectors"},
                         {{"error", started.error().message}});
    }
}

void Manager::watch_crashes() {
    const auto is_placed_here = [this](const std::string& name) {
        const std::lock_guard lock(mutex_);
        return std::ranges::any_of(slots_, [&](const auto& slot) {
            return slot.first.first == name && slot.second.runner != nullptr;
        });
    };
    for (const Quarantine::Report& report :
         quarantine_->tick(parts_.memory_short(), is_placed_here)) {
        parts_.log.error({"connector_crashed", "a connector has crashed this node"},
                         {{"connector", report.crash.connector}, {"quarantined", report.repeated}});
        writer_.change([this, report] {
            Status noted = store_.note_crash(report.crash.connector, parts_.node,
                                             report.crash.at_ms, report.repeated);
            if (noted.ok()) quarantine_->reported(report.crash);
            return noted;
        });
    }
}

std::string Manager::hold_of(const std::string& name, const StoredConnector& stored) const {
    const Record& record = stored.record;
    if (record.state != Record::State::Active || !stored.definition ||
        stored.definition->is_history())
        return {};
    if (held_.load()) return "node.hold_connectors is set on node " + parts_.node;
    if (is_pinned(record) && record.crashed_node != parts_.node)
        return "it has crashed node " + record.crashed_node +
               ", and waits up to five minutes for that node; `connector resume` starts it here";
    return quarantine_->hold(name);
}

void Manager::run_them() {
    const std::lock_guard lock(mutex_);
    if (stopping_ || std::exchange(connectors_, followed_) == followed_) return;
    if (!thread_.running() && connectors_->empty()) return;
    reconciled_ = false;
    start_thread();
    thread_.wake();
}

Status Manager::load_file(const DefinitionSource& source) {
    std::vector<Definition> definitions;
    if (!source.bytes.empty()) {
        auto read = read_definitions(source, all_kinds());
        if (!read.ok()) return read.error();
        definitions = std::move(read).value();
    }
    if (!definitions.empty() || !parts_.cluster.connectors()->empty() || writer_.busy())
        writer_.put_from_file(std::move(definitions));
    return {};
}

bool Manager::settled() const {
    if (writer_.busy() || parts_.cluster.connectors() != records_) return false;
    const std::lock_guard lock(mutex_);
    return connectors_ == followed_ && reconciled_ &&
           std::ranges::all_of(slots_, [](const auto& each) {
               return each.second.runner == nullptr || each.second.runner->subscribed();
           });
}

void Manager::stop() {
    writer_.stop();
    std::vector<std::unique_ptr<PartitionRunner>> runners;
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
        for (auto& [key, slot] : slots_)
            retire(slot);
        runners.swap(retired_);
    }
    thread_.stop();
}

PeriodicThread::Pause Manager::run_round() {
    watch_crashes();
    const Members now = members();
    std::optional<std::vector<QueueStatus>> queues;
    if (SteadyClock::now() >= queues_due_) {
        queues = read_queues();
        queues_due_ = SteadyClock::now() + kQueuePeriod;
    }
    const bool keeps = parts_.cluster.has(cluster::Feature::KeptMessages);
    std::unique_lock lock(mutex_);
    keeps_ = keeps_ || keeps;
    find_cycles(lock);
    if (stopping_) return PeriodicThread::kUntilWoken;
    if (queues) watch_queues(std::move(*queues));
    reconcile(now);
    if (!connectors_->empty() || !retired_.empty()) return kPlacementPeriod;
    watch_queues({});
    return PeriodicThread::kUntilWoken;
}

// Before placement, so the rule that closes a loop never runs.
void Manager::find_cycles(std::unique_lock<std::mutex>& lock) {
    while (!stopping_ && searched_ != connectors_) {
        const std::shared_ptr<const StoredConnectors> all = searched_ = connectors_;
        lock.unlock();
        std::map<std::string, std::string> cycles = looping_rules(*all);
        lock.lock();
        cycles_ = std::move(cycles);
    }
}

Manager::Members Manager::members() const {
    Members out;
    const Result<cluster::ClusterSummary> summary = parts_.cluster.summary();
    if (!summary.ok()) return out;
    out.cluster = cluster::link_cluster_id(summary->cluster_id);
    // By what `meta` records and not by what this node can reach, so that all nodes agree.
    for (const cluster::NodeSummary& node : summary->nodes) {
        const bool up = node.running != Incarnation() || node.unreachable;
        if (up && node.state == cluster::NodeState::Active) out.serving.push_back(node.name);
    }
    return out;
}

void Manager::reconcile(const Members& members) {
    std::erase_if(retired_, [](const auto& runner) { return runner->finished(); });
    for (auto at = slots_.begin(); at != slots_.end();) {
        const auto found = connectors_->find(at->first.first);
        if (found != connectors_->end() && at->first.second < found->second.record.partitions) {
            ++at;
            continue;
        }
        retire(at->second);
        at = slots_.erase(at);
    }
    for (const auto& [name, stored] : *connectors_) {
        place(name, stored, members);
        if (stored.record.state == Record::State::Removing) finish_removal(name, stored.record);
    }
    finish_prunes();
    reconciled_ = true;
}

// The node that has answered the apply does this at once, but it may have failed.
void Manager::finish_prunes() {
    const auto now_ms = static_cast<uint64_t>(SystemClock().wall().count());
    const auto earlier = std::exchange(prunes_, {});
    for (const auto& [name, stored] : *connectors_) {
        const uint64_t since_ms = stored.record.pruned_at_ms;
        if (since_ms == 0 || now_ms < since_ms + Record::kHoldMaxMs) continue;
        prunes_.emplace(name, since_ms);
        if (earlier.contains({name, since_ms})) continue;
        writer_.change([this, pruned = name] {
            Status done = store_.finish_prune(pruned);
            if (done.ok() || done.error().code != ErrorCode::LimitExceeded) return done;
            parts_.log.warn({"connector_not_pruned", "a pruned connector holds messages and stays"},
                            {{"connector", pruned}});
            return Status();
        });
    }
}

void Manager::place(const std::string& name, const StoredConnector& stored,
                    const Members& members) {
    // Any one node ends all sessions of a removed connector, so it knows when that is done.
    const bool removing = stored.record.state == Record::State::Removing;
    Placed placed{name, removing ? 1 : stored.record.partitions};
    std::string affinity;
    if (!removing && stored.definition) {
        affinity = stored.definition->driver->affinity();
        placed.affinity = affinity;
        placed.allowed = stored.definition->settings.nodes;
        const std::string& crashed = stored.record.crashed_node;
        if (is_pinned(stored.record) && placed.allows(crashed) &&
            std::ranges::count(members.serving, crashed) > 0)
            placed.allowed = {&crashed, 1};
    }
    const bool may_run = (removing || stored.definition) &&
                         std::ranges::count(members.serving, parts_.node) > 0 &&
                         placed.allows(parts_.node);
    const std::vector<std::string_view> nodes = preferred_nodes(placed, members.serving);
    for (uint32_t partition = 0; partition < stored.record.partitions; ++partition) {
        const bool preferred = nodes[removing ? 0 : partition] == parts_.node;
        const Claim claim = preferred ? Claim::Preferred : Claim::MayRun;
        run_or_stop({name, partition}, stored, members, may_run ? claim : Claim::None);
    }
}

void Manager::run_or_stop(const Key& key, const StoredConnector& stored, const Members& members,
                          Claim claim) {
    const bool preferred = claim == Claim::Preferred;
    if (!preferred && !slots_.contains(key)) return;
    Slot& slot = slots_[key];
    const auto looping = cycles_.find(key.first);
    const std::string cycle = looping != cycles_.end() ? looping->second : std::string();
    const std::string hold = hold_of(key.first, stored);
    if (PartitionRunner* runner = slot.runner.get()) {
        runner->set_preferred(preferred);
        const bool outdated = claim == Claim::None || runner->record() != stored.record ||
                              runner->cycle() != cycle || runner->hold() != hold ||
                              runner->keeps() != keeps_;
        if (outdated && !runner->stopping()) {
            runner->stop();
            slot.stop_deadline = SteadyClock::now() + kStopPatience;
        }
        const bool overdue = runner->stopping() && SteadyClock::now() > slot.stop_deadline;
        if (!outdated && runner->removed()) return;
        if (!runner->finished() && !overdue) return;
        retire(slot);
    }
    if (!preferred) slot.retry_at = {};
    if (!preferred || SteadyClock::now() < slot.retry_at) return;
    if (slot.reporter == nullptr)
        slot.reporter = std::make_shared<StatusReporter>(key.first, key.second, parts_.log);
    if (std::exchange(slot.retry_at, {}) == SteadyClock::time_point())
        slot.reporter->set_state(RunState::Starting);
    try {
        slot.runner = std::make_unique<PartitionRunner>(PartitionRunner::Job{
            key.first, key.second, stored, members.cluster,
            parts_.loops[(hash64(key.first) + key.second) % parts_.loops.size()], &secrets_,
            &parts_.cluster, slot.reporter, cycle, hold, memory_, keeps_});
    } catch (const std::exception& error) {
        slot.reporter->failed(std::string("cannot start a thread: ") + error.what());
        slot.retry_at = SteadyClock::now() + kStopPatience;
    }
}

void Manager::skip(const std::string& name, uint32_t partition, const SkipRequest& request) const {
    const std::lock_guard lock(mutex_);
    const auto found = slots_.find({name, partition});
    if (found != slots_.end() && found->second.runner != nullptr)
        found->second.runner->skip(request);
}

void Manager::retire(Slot& slot) {
    if (slot.runner == nullptr) return;
    slot.runner->stop();
    retired_.push_back(std::move(slot.runner));
}

void Manager::finish_removal(const std::string& name, const Record& record) {
    for (uint32_t partition = 0; partition < record.partitions; ++partition) {
        const auto found = slots_.find({name, partition});
        const PartitionRunner* runner =
            found != slots_.end() ? found->second.runner.get() : nullptr;
        if (runner == nullptr || !runner->removed() || runner->record() != record) return;
    }
    writer_.finish_removal(name, record.revision);
}

std::vector<RunStatus> Manager::runs() const {
    std::vector<RunStatus> out;
    for (const auto& [key, slot] : slots_) {
        RunStatus& run = out.emplace_back(slot.reporter->status());
        if (slot.runner == nullptr || slot.runner->finished()) {
            if (slot.retry_at == SteadyClock::time_point()) run.state = RunState::Elsewhere;
            continue;
        }
        run.revision = slot.runner->record().revision;
        run.subscribed = slot.runner->subscribed();
    }
    return out;
}

std::vector<QueueStatus> Manager::read_queues() const {
    std::map<std::string, Key> keys;
    std::vector<std::string> client_ids;
    {
        const std::lock_guard lock(mutex_);
        for (const auto& [name, stored] : *connectors_) {
            for (uint32_t partition = 0; partition < stored.record.partitions; ++partition)
                keys[client_ids.emplace_back(client_id_of(name, partition))] = {name, partition};
        }
    }
    std::vector<QueueStatus> out;
    if (client_ids.empty()) return out;
    for (const cluster::SessionLook& look : parts_.cluster.look().sessions(client_ids, false)) {
        const cluster::SessionView& session = look.session;
        const Key& key = keys[session.client_id];
        if (session.history) {
            out.push_back(history_status(key.first, session));
            continue;
        }
        out.push_back({key.first, key.second, session.queued, session.queued_bytes,
                       session.queue_limits.messages_max, session.queue_limits.bytes_max,
                       session.dropped, static_cast<uint64_t>(look.oldest.count()),
                       session.connection.has_value(), session.dead_letters.messages,
                       session.dead_letters.bytes, session.dead_letters.dropped,
                       session.receive_maximum, session.acknowledged});
    }
    return out;
}

void Manager::watch_queues(std::vector<QueueStatus> queues) {
    const auto now =
        std::chrono::duration_cast<std::chrono::seconds>(SteadyClock::now().time_since_epoch());
    std::map<Key, SaturationWatch> watches;
    for (QueueStatus& queue : queues) {
        if (!queue.attached) continue;
        const Key key{queue.name, queue.partition};
        SaturationWatch& watch = watches[key] = std::move(watches_[key]);
        watch.add({now, queue.messages, queue.window, queue.acknowledged, queue.dropped});
        queue.saturated_s = static_cast<uint64_t>(watch.saturated().count());
    }
    watches_ = std::move(watches);
    queues_ = std::move(queues);
}

LocalStatus Manager::status() const {
    std::vector<QueueStatus> queues = read_queues();
    const std::lock_guard lock(mutex_);
    for (QueueStatus& queue : queues) {
        const auto watch = watches_.find({queue.name, queue.partition});
        if (watch != watches_.end())
            queue.saturated_s = static_cast<uint64_t>(watch->second.saturated().count());
    }
    return {runs(), std::move(queues)};
}

std::string Manager::metrics_page() const {
    const std::lock_guard lock(mutex_);
    LocalStatus local{runs(), queues_, {}, memory_->used(), memory_->limit()};
    for (const auto& [name, stored] : *connectors_)
        local.partitions[name] = stored.record.partitions;
    return metrics_text(local);
}

}  // namespace quorate::broker::connector
