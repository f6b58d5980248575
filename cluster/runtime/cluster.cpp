// Long, because it is the one place that builds all groups and starts and stops them in order.
#include "cluster/runtime/cluster.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "cluster/backup/backup_maker.h"
#include "cluster/backup/import.h"
#include "cluster/backup/restore.h"
#include "cluster/backup/salvage.h"
#include "cluster/exchange/exchange.h"
#include "cluster/group/group_ids.h"
#include "cluster/group/space_reclaimer.h"
#include "cluster/node/names.h"
#include "cluster/port/local_port.h"
#include "cluster/port/node_loop_port.h"
#include "cluster/routes/directory.h"
#include "cluster/runtime/cluster_nodes.h"
#include "cluster/runtime/cluster_survey.h"
#include "cluster/runtime/damage_watch.h"
#include "cluster/runtime/node_look.h"
#include "cluster/runtime/refusal_log.h"
#include "cluster/runtime/standalone_node.h"
#include "cluster/runtime/start_check.h"
#include "cluster/runtime/start_repair.h"
#include "cluster/runtime/start_survey.h"
#include "cluster/worker/budget_enforcer.h"
#include "cluster/worker/history/history_thread.h"
#include "cluster/worker/leader/count_sums.h"
#include "cluster/worker/leader/shard_runner.h"
#include "cluster/worker/worker_router.h"
#include "proto/base/log_names.h"
#include "storage/damage/repair.h"
#include "storage/data_directory.h"

namespace quorate::cluster {
namespace {

// How often workers report their counts.
constexpr std::chrono::milliseconds kReportEvery{1000};
constexpr std::chrono::seconds kReplaceLimit{2};
constexpr std::chrono::seconds kSwitchLimit{30};
constexpr std::chrono::seconds kOneSeedLimit{30};

// Below Feature::Revisions the leader may be of an older release, so this node makes the checks.
Result<MetaAnswer> answer_to(const ChangeList& list, ChangeMode mode, Membership& nodes) {
    if (list.changes().empty()) return MetaAnswer();
    const bool counted = allows(list.read().level, Feature::Revisions);
    if (mode == ChangeMode::DryRun || !counted) {
        MetaAnswer rehearsed = MetaState::rehearse(list.read(), list.changes());
        if (mode == ChangeMode::DryRun || rehearsed.code != MetaCode::Applied) return rehearsed;
    }
    const MetaCommandBody command =
        counted ? ChangeDefinitions{list.changes()} : list.older_command();
    return mode == ChangeMode::Brief ? nodes.ask(command, kReplaceLimit) : nodes.ask(command);
}

}  // namespace

class Cluster::Impl {
  public:
    Impl(ClusterOptions given, const Log& to) : options(std::move(given)), log(to) {}

    Result<SurveyedDisk> survey();
    Status open();
    void make_threads();
    Status make_groups();
    [[nodiscard]] StateMachine* machine(GroupId group);
    void group_here(GroupId id, Group* group);
    [[nodiscard]] std::string not_ready() const;
    [[nodiscard]] std::string not_serving() const;
    [[nodiscard]] bool shards_hold_data() const;
    [[nodiscard]] std::string impairment() const;
    [[nodiscard]] ClusterSurvey ask_replicas() const;
    void hook_turns();
    void on_each_worker(const std::function<void(WorkerId)>& work);
    void hold_shards(WorkerId worker, bool held);
    Status start();
    void stop();
    void report(WorkerId worker);
    void log_unread_drops();

    ClusterOptions options;
    Log log;
    Cadence cadence;
    std::unique_ptr<QueueBudgets> budgets;
    QueueDefinitions queues;
    std::unique_ptr<UserTally> users;  // null: nobody asks
    std::unique_ptr<Membership> nodes;
    std::unique_ptr<GroupHost> host;
    std::unique_ptr<DamageWatch> damage;
    std::unique_ptr<Exchange> exchange;
    std::unique_ptr<Directory> directory;
    std::vector<std::unique_ptr<WorkerRouter>> routers;
    std::vector<std::unique_ptr<BudgetEnforcer>> enforcers;  // by worker
    std::unique_ptr<WildcardsRunnerBase> wildcards;
    std::vector<std::unique_ptr<ShardRunner>> shards;
    std::unique_ptr<StateCuts> cuts;
    HistoryThread history_thread;
    std::unique_ptr<NodeLook> look;
    BrokerAnswer brokers;
    Incarnation incarnation;
    bool running = false;
    std::once_flag diverged;
    std::atomic<int64_t> retained{0};  // topics with a retained message, over all shards,
    std::vector<std::atomic<uint64_t>> retained_in;  // and by shard
    std::atomic<int64_t> sessions{0};                // over all shards

    uint64_t unread_drops_logged = 0;  // both: the first worker's
    std::chrono::nanoseconds unread_drops_quiet_until{0};
    mutable std::mutex mutex;
    RefusalLog refusals;                // guarded by mutex
    std::vector<WorkerCounts> reports;  // by worker; guarded by mutex
};

bool Cluster::Impl::shards_hold_data() const {
    const std::lock_guard lock(mutex);
    return std::ranges::any_of(reports, holds_client_data, &WorkerCounts::shards);
}

Result<SurveyedDisk> Cluster::Impl::survey() {
    Status done = storage::finish_discard(options.host.storage.data_dir);
    if (done.ok()) done = storage::finish_repair(options.host.storage.data_dir);
    if (!done.ok()) return done.error();
    if (!options.repair) {
        Result<SurveyedDisk> disk = survey_data_directory(options);
        if (disk.ok() || !storage::needs_repair(options.host.storage.data_dir, disk.error()) ||
            !check_data_directory(options).ok())
            return disk;
        options.repair.emplace();
    }
    const Status repaired = repair_data_directory(options, *options.repair, log.as("storage"));
    if (!repaired.ok()) return repaired.error();
    return survey_data_directory(options);
}

std::string Cluster::Impl::impairment() const {
    return host->disk_state() != storage::DiskState::Ample ? "its disk is full"
                                                           : nodes->impairment();
}

ClusterSurvey Cluster::Impl::ask_replicas() const {
    return survey_cluster(*nodes, {node_of(incarnation), look->replicas(),
                                   damage->scrubber().state().damaged_groups, impairment()});
}

Status Cluster::Impl::open() {
    auto disk = survey();
    if (!disk.ok()) return disk.error();
    if (options.node.clustered) {
        auto clustered = std::make_unique<ClusterNodes>(
            options, log, disk->stake, disk->member_seed, [this] { return shards_hold_data(); });
        options.host.messages = &clustered->messages();
        nodes = std::move(clustered);
    } else {
        nodes = std::make_unique<StandaloneNode>(options, log, [this] { return not_ready(); });
    }
    options.host.cadence = &cadence;
    options.host.repaired = options.repair.has_value();
    options.host.diverged = [this](GroupId group, const std::string& why) {
        std::call_once(diverged, [&] {
            const std::string text = mark_diverged(options.host.storage.data_dir,
                                                   group_display_name(group) + ": " + why);
            if (options.node.cannot_rejoin) options.node.cannot_rejoin(text);
        });
    };
    if (Status may = options.may_start ? options.may_start() : Status(); !may.ok()) return may;
    const bool has_data = disk->found.has_value();
    if (!has_data) unmark_diverged(options.host.storage.data_dir);
    host = GroupHost::hold(options.host, std::move(disk->found).value_or(FoundDisk()));
    // A new node keeps its part in the bootstrap there.
    if (Status made = has_data ? Status() : host->open_stores(); !made.ok()) return made;
    const auto layout = nodes->enter(
        *host, [this](GroupId group) { return machine(group); },
        [this](GroupId id, Group* group) { group_here(id, group); });
    if (!layout.ok()) return layout.error();
    options.layout = *layout;
    damage = std::make_unique<DamageWatch>(
        options, *host, *nodes, [this] { return ask_replicas(); }, log.as("storage"));
    nodes->use_grants(damage->grants());
    make_threads();
    if (Status status = make_groups(); !status.ok()) return status;
    hook_turns();
    cuts = std::make_unique<StateCuts>(
        *host, [this](WorkerId worker, bool held) { hold_shards(worker, held); });
    nodes->answer_backups(*cuts);
    look = std::make_unique<NodeLook>(*host, shards, options.layout);
    return {};
}

void Cluster::Impl::make_threads() {
    const auto workers = static_cast<uint16_t>(host->workers());
    exchange = std::make_unique<Exchange>(options.loops, workers, options.unread_bytes_max);
    FanOutLimits fan_out;
    fan_out.body_cache_bytes = options.unread_bytes_max / 2;
    exchange->set_fan_out(fan_out);
    directory = std::make_unique<Directory>(exchange->ports());
    exchange->set_workers([this](WorkerId worker, std::unique_ptr<WorkerParcel> parcel) {
        WorkerRouter* const router = routers[worker.value()].get();
        // Two changes of thread would cost more than all the work for a small group.
        const bool light = router->context().others == nullptr &&
                           exchange->is_loop(parcel->from.port) && parcel->is_light_group_traffic();
        if (light && host->worker(worker).borrow([&] { return router->receive_on_loop(*parcel); }))
            return;
        host->worker(worker).post_reserved(
            [router, held = std::move(parcel)] { router->receive(*held); });
    });
    reports.resize(workers);
    retained_in = std::vector<std::atomic<uint64_t>>(options.layout.shards);
    if (options.count_users || options.retained_user_max != 0) {
        users = std::make_unique<UserTally>(options.layout.shards);
        options.shard.users = users.get();
    }
    QueueBudgetLimits limits{options.queue_disk_bytes, options.queue_index_bytes};
    limits.group_memory = options.group_memory_bytes;
    limits.cache = options.tail_cache_bytes;
    limits.qos0 = options.qos0_bytes;
    limits.delayed = options.delayed_max;
    limits.delayed_rate = options.delayed_rate;
    if (limits.disk == 0)
        limits.disk = storage::disk_use(options.host.storage.data_dir).bytes_total / 2;
    if (limits.disk == 0) limits.disk = UINT64_MAX;  // the file system does not say
    budgets = std::make_unique<QueueBudgets>(limits, workers);
    static const SystemClock kClock;
    for (uint16_t w = 0; w < workers; ++w) {
        routers.push_back(std::make_unique<WorkerRouter>(WorkerRouter::Context{
            *exchange,
            *directory,
            options.layout,
            WorkerId(w),
            &retained,
            retained_in,
            options.retained_max,
            users.get(),
            options.retained_user_max != 0 ? options.retained_user_max : UINT64_MAX,
            &sessions,
            nodes->others(),
            options.may_publish_will ? &options.may_publish_will : nullptr,
            &log,
            options.host.metrics,
            options.node.feature_level,
            budgets.get(),
            options.rewrite_will ? &options.rewrite_will : nullptr,
            &kClock,
            options.shared_spread_rate != 0 ? std::optional(options.shared_strategy) : std::nullopt,
            options.sightings,
            options.trace_will ? &options.trace_will : nullptr,
            options.shard.tenants,
            &queues,
            options.awaits_right ? &options.awaits_right : nullptr}));
        enforcers.push_back(std::make_unique<BudgetEnforcer>(*routers.back(), *budgets));
    }
}

// Every machine is made, also of groups that have no copy here yet.
Status Cluster::Impl::make_groups() {
    const auto router_of = [&](GroupId group) -> WorkerRouter& {
        return *routers[exchange->worker_of(group).value()];
    };
    wildcards = nodes->make_wildcards(router_of(kWildcardsGroup), log.as("wildcards"));
    router_of(kWildcardsGroup).add_runner(kWildcardsGroup, *wildcards);
    SharedLeaderOptions shared;
    shared.strategy = options.shared_strategy;
    shared.handover_delay_ms = options.shared_handover_delay_ms;
    shared.spread_rate = options.shared_spread_rate;
    shared.member_window = options.shared_member_window;
    shared.waiting_max = options.shard.group_messages_max;
    for (uint32_t s = 0; s < options.layout.shards; ++s) {
        WorkerRouter& router = router_of(group_of(ShardId(s)));
        shards.push_back(std::make_unique<ShardRunner>(ShardId(s), options.shard, shared, router,
                                                       log.as("shard")));
        shards.back()->set_worker(&host->worker(router.id()));
        router.add_runner(group_of(ShardId(s)), *shards.back());
        enforcers[router.id().value()]->add_shard(*shards.back());
    }
    return nodes->add_groups();
}

StateMachine* Cluster::Impl::machine(GroupId group) {
    if (group == kWildcardsGroup) return wildcards.get();
    const auto shard = shard_of_group(group);
    return shard && shard->value() < shards.size() ? shards[shard->value()].get() : nullptr;
}

void Cluster::Impl::group_here(GroupId id, Group* group) {
    if (auto* runner = dynamic_cast<GroupRunnerBase*>(machine(id))) runner->set_group(group);
}

void Cluster::Impl::hook_turns() {
    for (uint16_t w = 0; w < exchange->workers(); ++w) {
        Worker& worker = host->worker(WorkerId(w));
        routers[w]->strategy().serve_histories(worker, history_thread);
        worker.on_turn_end([this, w, router = routers[w].get(), &worker] {
            if (enforcers[w]->has_work() && router->incarnation() != Incarnation()) {
                const auto wake = enforcers[w]->enforce(
                    std::chrono::duration_cast<std::chrono::milliseconds>(SystemClock().now()));
                if (wake == BudgetEnforcer::Wake::ThisWorker) worker.post_reserved([] {});
                for (uint16_t each = 0;
                     wake == BudgetEnforcer::Wake::AllWorkers && each < exchange->workers(); ++each)
                    host->worker(WorkerId(each)).post_reserved([] {});
            }
            // What was proposed after the groups had run needs another turn.
            if (router->end_turn()) worker.post_reserved([] {});
        });
    }
}

Status Cluster::Impl::start() {
    host->disk_watch().set_starting(true);
    Status loaded = host->start();
    running = loaded.ok();
    if (damage->found_at_start()) return Error{ErrorCode::Corrupt, "the data directory is damaged"};
    if (!running) return loaded;
    const auto allotted = nodes->join(*exchange, *directory);
    if (!allotted.ok()) return allotted.error();
    incarnation = *allotted;
    on_each_worker([this](WorkerId w) { routers[w.value()]->set_incarnation(incarnation); });
    // A shard that does not serve yet answers nothing, and a standalone node sends nothing twice.
    // So no shard hands over its outbox until those of all workers serve.
    on_each_worker([this](WorkerId w) {
        hold_shards(w, true);
        routers[w.value()]->start_serving();
    });
    on_each_worker([this](WorkerId w) {
        hold_shards(w, false);
        report(w);
    });
    if (options.node.clustered) damage->grants().start(incarnation);
    host->engine().keep_reserve();
    refill_reserve(host->engine(), options.host.disk_marks);
    host->disk_watch().set_starting(false);
    host->disk_watch().check();
    return {};
}

void Cluster::Impl::hold_shards(WorkerId worker, bool held) {
    for (const auto& shard : shards) {
        if (shard->services().id() == worker) shard->hold(held);
    }
}

void Cluster::Impl::on_each_worker(const std::function<void(WorkerId)>& work) {
    std::vector<std::future<void>> done;
    for (uint16_t w = 0; w < exchange->workers(); ++w) {
        auto finished = std::make_unique<std::promise<void>>();
        done.push_back(finished->get_future());
        host->worker(WorkerId(w)).post_reserved([&work, w, finished = std::move(finished)] {
            work(WorkerId(w));
            finished->set_value();
        });
    }
    for (auto& each : done)
        each.get();
}

// These messages are dropped before they are matched, so no client can be named.
void Cluster::Impl::log_unread_drops() {
    const std::chrono::nanoseconds now = SystemClock().now();
    const uint64_t dropped = exchange->dropped();
    if (dropped == unread_drops_logged || now < unread_drops_quiet_until) return;
    unread_drops_quiet_until = now + LimitLog::kEpisode;
    log.warn({"qos0_dropped_overload",
              "QoS 0 messages dropped: a thread or a link of the broker is overloaded"},
             {{"count", dropped - std::exchange(unread_drops_logged, dropped)}});
}

void Cluster::Impl::report(WorkerId worker) {
    if (worker == WorkerId(0)) log_unread_drops();
    WorkerCounts made;
    made.healthy = true;
    made.cut_off = routers[worker.value()]->owner().cut_off();
    made.not_retained = routers[worker.value()]->owner().not_retained();
    made.not_retained_disk = routers[worker.value()]->owner().not_retained_disk();
    made.not_retained_qos0 = routers[worker.value()]->owner().not_retained_qos0();
    made.disk_refusals = routers[worker.value()]->disk_refusals();
    made.cut_off += routers[worker.value()]->strategy().refused();
    const auto count_group = [&](GroupRunnerBase& runner) {
        ++made.groups;
        if (runner.leading()) ++made.leading;
        made.healthy = made.healthy && nodes->healthy(runner);
    };
    routers[worker.value()]->for_each_runner(count_group);
    for (auto& shard : shards) {
        if (&shard->services() != routers[worker.value()].get()) continue;
        add(made.counters, shard->counted());
        if (!shard->serving()) continue;
        ShardCounts counts = shard->state().counts(shard->time());
        counts.pacing_queues = shard->supervisor().pacing_queues();
        if (counts.sessions > counts.attached) shard->stamp_time();
        add(made.shards, counts);
        const KeptQos0& kept = shard->kept_qos0();
        made.shards.queued_messages += kept.messages();
        made.shards.queued_bytes += kept.bytes();
    }
    {
        const std::lock_guard lock(mutex);
        refusals.note(log, SystemClock().now(), reports[worker.value()], made);
        refusals.note_cut_off(log, SystemClock().now(), worker,
                              routers[worker.value()]->owner().cut_off());
        reports[worker.value()] = made;
    }
    Worker& thread = host->worker(worker);
    // Until every group serves, readiness waits for it: look again soon.
    const auto next = made.healthy ? kReportEvery : std::chrono::milliseconds(10);
    const auto timer = thread.call_later(next, [this, worker] { report(worker); });
    if (!timer.ok()) {
        log.error({"statistics_timer_failed",
                   "cannot schedule the statistics timer: too many timers; shard metrics stop "
                   "updating until the node restarts"},
                  {{"worker", worker.value()}});
    }
}

void Cluster::Impl::stop() {
    if (running) host->give_up_reads();
    if (exchange) exchange->note_loops_stopped();
    if (damage) damage->grants().stop();
    if (running) nodes->leave();
    if (nodes) nodes->stop();
    if (!std::exchange(running, false)) return;
    cuts->stop();
    history_thread.stop();
    host->stop();
    directory->stop();
}

Cluster::Cluster(Passkey, std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Cluster::~Cluster() {
    stop();
}

Result<std::unique_ptr<Cluster>> Cluster::open(ClusterOptions options, const Log& log) {
    log.names().set_group_namer(group_display_name);
    auto impl = std::make_unique<Impl>(options, log);
    auto made = std::make_unique<Cluster>(Passkey{}, std::move(impl));  // it stops what was begun
    const Status status = made->impl_->open();
    if (status.ok()) return made;
    // RocksDB has the last word on a store that the survey has passed.
    if (const std::string& directory = options.host.storage.data_dir;
        !made->impl_->options.repair && made->impl_->host != nullptr &&
        status.error().message.starts_with(directory + "/") &&
        storage::needs_repair(directory, status.error())) {
        made.reset();
        options.repair.emplace();
        return open(std::move(options), log);
    }
    const std::string seed =
        made->impl_->nodes != nullptr ? made->impl_->nodes->seed_to_join() : "";
    if (seed.empty()) return status.error();
    log.info({"unused_directory_reset",
              "this node has run alone and holds no data; joining the cluster of a seed"},
             {{"seed", seed}});
    if (Status begun = storage::begin_discard(options.host.storage.data_dir); !begun.ok())
        return begun.error();
    made.reset();
    // At first only through this seed: the others may be sole members that have yet to yield.
    ClusterOptions joining = options;
    joining.node.seeds = {seed};
    const auto deadline = SystemClock().now() + kOneSeedLimit;
    std::atomic<bool> interrupted{false};
    joining.node.waiting = [&](const std::string& what) {
        if (options.node.waiting && !options.node.waiting(what)) interrupted = true;
        return !interrupted && SystemClock().now() < deadline;
    };
    auto joined = open(std::move(joining), log);
    if (joined.ok()) (*joined)->impl_->options.node.waiting = options.node.waiting;
    if (joined.ok() || interrupted || SystemClock().now() < deadline) return joined;
    return open(std::move(options), log);
}

Status Cluster::start() {
    return impl_->start();
}

bool Cluster::wait_until_serving(std::chrono::milliseconds limit) {
    const SystemClock clock;
    const auto deadline = clock.now() + limit;
    // A full disk does not fail a start: the node reports it, and waits for space.
    while (!impl_->not_serving().empty() || !impl_->nodes->all_shards_led(impl_->options.layout)) {
        if (clock.now() > deadline) return false;
        std::this_thread::sleep_for(std::chrono::milliseconds(2));
    }
    return true;
}

void Cluster::hand_over() {
    if (impl_->running) impl_->nodes->hand_over();
}

void Cluster::give_up_reads() {
    if (impl_->running) impl_->host->give_up_reads();
}

void Cluster::stop() {
    impl_->stop();
}

NodeWish Cluster::wish() const {
    return impl_->nodes->wish();
}

Result<ClusterSummary> Cluster::summary() const {
    return impl_->nodes->summary();
}

Result<ClusterSummary> Cluster::asked_summary() const {
    return impl_->nodes->asked_summary();
}

Result<MetaCode> Cluster::order(const NodeOrder& order) {
    if (order.dry_run) return rehearse(*impl_->nodes->meta().view().state, order);
    return impl_->nodes->order(order);
}

Result<MetaCode> Cluster::place(const PlaceGroup& group) {
    return impl_->nodes->change(group);
}

void Cluster::answer_brokers(BrokerAnswer answer) {
    impl_->brokers = std::move(answer);
    impl_->nodes->answer_brokers(impl_->brokers);
}

void Cluster::ask_broker(NodeId node, std::string question, BrokerReply reply) {
    if (node == node_of(impl_->incarnation)) {
        return impl_->brokers(std::move(question), std::move(reply));
    }
    impl_->nodes->ask_broker(node, std::move(question), std::move(reply));
}

std::vector<NodeId> Cluster::running() const {
    return impl_->nodes->running();
}

const NodeLook& Cluster::look() const {
    return *impl_->look;
}

Status Cluster::backup(const std::string& version,
                       const std::function<bool(std::string_view)>& sink) {
    const NodeId self = node_of(impl_->incarnation);
    BackupMaker maker(
        {[this] { return running(); },
         [this, self](NodeId node, const CutRequest& request, StateCuts::Reply reply) {
             if (node == self) return impl_->cuts->ask(request, std::move(reply));
             impl_->nodes->ask_backup(node, request, std::move(reply));
         }});
    const MetaView meta = impl_->nodes->meta().view();
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(now).count();
    return maker.make(
        {meta.state->cluster_id(), impl_->options.layout.shards,
         impl_->options.layout.topic_hash_levels, static_cast<uint64_t>(seconds), version},
        sink);
}

Status restore_backup(const ClusterOptions& options, const std::string& file,
                      const RestoreConnectors& restore_connectors,
                      const std::function<bool(std::string_view)>& keep_record) {
    const auto wall_ms = static_cast<uint64_t>(SystemClock().wall() / std::chrono::milliseconds(1));
    return restore(
        {options.host.storage, options.layout, options.shard, std::max<uint64_t>(options.seed, 1),
         options.node.name, wall_ms, options.node.feature_level, restore_connectors, keep_record},
        file);
}

Status salvage_backup(const ClusterOptions& options, std::vector<std::string> others,
                      const std::string& version, const SalvageSink& sink) {
    others.insert(others.begin(), options.host.storage.data_dir);
    return salvage({std::move(others), options.shard, version}, sink);
}

Status import_state(const ClusterOptions& options, const ImportData& data,
                    const ImportProgress& progress) {
    return import_data(
        {options.host.storage, options.layout, options.shard, std::max<uint64_t>(options.seed, 1),
         options.node.name, 0, options.node.feature_level},
        data, progress);
}

// style-exempt(shared_ptr): see there.
std::shared_ptr<const MetaUsers> Cluster::users() const {
    return impl_->nodes->meta().newest_view().state->users();
}

// style-exempt(shared_ptr): see there.
std::shared_ptr<const MetaRules> Cluster::rules() const {
    return records().rules;
}

BrokerRecords Cluster::records() const {
    const MetaView view = impl_->nodes->meta().newest_view();
    const NodeId self = node_of(impl_->incarnation);
    const MetaNode* node = view.state->node(self);
    const bool started =
        node != nullptr && impl_->incarnation < make_incarnation(self, node->next_incarnation);
    BrokerRecords out = view.state->records();
    if (!started) out.rules = nullptr;
    return out;
}

// style-exempt(shared_ptr): see users().
std::shared_ptr<const MetaTexts> Cluster::connectors() const {
    return impl_->nodes->meta().newest_view().state->connectors();
}

// style-exempt(shared_ptr): see users().
void Cluster::obey(std::shared_ptr<const MetaUsers> users, std::shared_ptr<const MetaRules> rules,
                   std::shared_ptr<const MetaTexts> connectors) {  // style-exempt(shared_ptr): same
    MetaRunner& meta = impl_->nodes->meta();
    impl_->host->worker_of(kMetaGroup)
        .post_reserved([&meta, users = std::move(users), rules = std::move(rules),
                        connectors = std::move(connectors)]() mutable {
            meta.obey(std::move(users), std::move(rules), std::move(connectors));
        });
}

Result<MetaCode> Cluster::change_user(const std::string& name,
                                      const std::optional<std::string>& text) {
    return impl_->nodes->change(text ? MetaCommandBody(PutUser{name, *text})
                                     : MetaCommandBody(RemoveUser{name}));
}

Result<NewRevisions> Cluster::change(const ChangePlan& plan, ChangeMode mode) {
    constexpr int kAttempts = 40;
    // Enough for this node's replica to get the change that has come between.
    constexpr std::chrono::milliseconds kPause{25};
    for (int attempt = 1;; ++attempt) {
        ChangeList list(impl_->nodes->meta().newest_view().state->records());
        const Status planned = plan(list);
        if (!planned.ok()) list.keep_conditions();
        const Result<MetaAnswer> answer = answer_to(list, mode, *impl_->nodes);
        if (!answer.ok()) return answer.error();
        const Status made = refusal_in(*answer);
        if (made.ok() && !planned.ok()) return planned.error();
        if (made.ok()) return list.revisions_after(*answer);
        if (made.error().code != ErrorCode::Unavailable || attempt == kAttempts)
            return made.error();
        std::this_thread::sleep_for(kPause);
    }
}

bool Cluster::has(Feature feature) const {
    return allows(impl_->nodes->meta().newest_view().state->cluster().feature_level, feature);
}

Result<MetaCode> Cluster::change_users_briefly(std::vector<TextChange> changes) {
    return impl_->nodes->change(ChangeUsers{std::move(changes)}, kReplaceLimit);
}

Result<MetaAnswer> Cluster::stage(const StageChanges& command) {
    return impl_->nodes->ask(command);
}

Result<MetaAnswer> Cluster::switch_stage(const SwitchStage& command) {
    return impl_->nodes->ask(command, kSwitchLimit);
}

std::unique_ptr<LoopPort> Cluster::make_port(
    LoopId loop, LoopSink& sink, std::function<void(std::optional<LoopId> sender)> tell) {
    impl_->exchange->set_loop(loop, std::move(tell));
    PortBase::Context context{*impl_->exchange,       *impl_->directory,
                              impl_->options.layout,  loop,
                              impl_->incarnation,     impl_->host->workers(),
                              LoopCredit{},           impl_->retained_in,
                              impl_->nodes->others(), impl_->options.publish_timeout};
    context.feature_level = impl_->options.node.feature_level;
    context.credit.bytes_max = impl_->options.publish_bytes_max;
    context.credit.loop_bytes_max = impl_->options.unread_bytes_max;
    if (context.others == nullptr) return std::make_unique<LocalPort>(context, sink);
    return std::make_unique<NodeLoopPort>(context, sink);
}

Incarnation Cluster::incarnation() const {
    return impl_->incarnation;
}

const ShardLayout& Cluster::layout() const {
    return impl_->options.layout;
}

QueueTable::Shared Cluster::queues() const {
    return impl_->queues.get().table;
}

ClusterCounts Cluster::counts() const {
    ClusterCounts counts;
    const std::lock_guard lock(impl_->mutex);
    for (const WorkerCounts& report : impl_->reports) {
        add(counts.shards, report.shards);
        add(counts.counters, report.counters);
        counts.groups += report.groups;
        counts.groups_leading += report.leading;
        counts.publishes_cut_off += report.cut_off;
        counts.not_retained += report.not_retained;
        counts.not_retained_qos0 += report.not_retained_qos0;
        counts.disk_refusals += report.disk_refusals;
    }
    counts.disk_headroom = impl_->host->disk_watch().headroom();
    counts.disk_reserve = impl_->host->engine().reserve_bytes();
    counts.queue_disk_used = impl_->budgets->used(QueueBudget::Disk);
    counts.queue_disk_limit = impl_->budgets->limits().disk;
    counts.queue_index_used = impl_->budgets->used(QueueBudget::Index);
    counts.queue_index_limit = impl_->budgets->limits().index;
    counts.delayed_fill = impl_->budgets->delayed_fill();
    counts.filters = impl_->directory->filters();
    for (uint16_t loop = 0; loop < impl_->exchange->loops(); ++loop) {
        counts.loop_parcels += impl_->exchange->mailbox(LoopId(loop)).size();
    }
    counts.unread_bytes = impl_->exchange->unread();
    counts.unread_dropped = impl_->exchange->dropped();
    counts.leader_change_dropped = impl_->exchange->lost();
    counts.link_dropped = impl_->nodes->dropped();
    counts.link_strange = impl_->nodes->refused();
    return counts;
}

std::vector<link::LinkState> Cluster::links() const {
    return impl_->nodes->link_states();
}

void Cluster::set_tenant_totals(const std::vector<TenantTotal>& changed) {
    impl_->budgets->rounds().set_tenant_totals(changed);
}

const UserTally* Cluster::tally() const {
    return impl_->users.get();
}

const std::atomic<int64_t>& Cluster::retained() const {
    return impl_->retained;
}

const std::atomic<int64_t>& Cluster::sessions() const {
    return impl_->sessions;
}

std::string Cluster::Impl::not_ready() const {
    // Before that clients come to empty their queues, which is what frees the disk.
    if (host->disk_state() == storage::DiskState::Stop) return "the disk is full";
    const std::string reason = not_serving();
    return reason.empty() ? nodes->still_replacing() : reason;
}

std::string Cluster::Impl::not_serving() const {
    {
        const std::lock_guard lock(mutex);
        for (const WorkerCounts& report : reports) {
            if (!report.healthy) return "a Raft group has no leader on this node";
        }
    }
    return nodes->not_ready();
}

std::string Cluster::not_ready() const {
    return impl_->not_ready();
}

std::vector<GroupReport> Cluster::reports() {
    return impl_->host->reports();
}

const std::string& Cluster::disk_name() const {
    return impl_->host->engine().cluster_id();
}

bool Cluster::disk_full() const {
    return impl_->host->disk_state() != storage::DiskState::Ample;
}

storage::DiskState Cluster::disk_state() const {
    return impl_->host->disk_watch().last_state();
}

void Cluster::set_client_events(bool clients, bool online) {
    for (const auto& shard : impl_->shards) {
        impl_->host->worker(shard->services().id())
            .post_reserved([runner = shard.get(), clients, online] {
                runner->set_client_events(clients, online);
            });
    }
}

// style-exempt(shared_ptr): see QueueTable::Shared
void Cluster::set_queues(std::shared_ptr<const QueueTable> table, uint64_t rules_version) {
    const uint64_t cluster = impl_->nodes->meta().newest_view().state->cluster_id();
    if (!impl_->queues.set({std::move(table), cluster, rules_version})) return;
    for (const auto& shard : impl_->shards) {
        impl_->host->worker(shard->services().id()).post_reserved([runner = shard.get()] {
            runner->queues_changed();
        });
    }
}

void Cluster::set_disk_marks(storage::DiskMarks marks) {
    impl_->host->set_disk_marks(marks);
}

Cadence& Cluster::cadence() {
    return impl_->cadence;
}

std::optional<RepairOrder> Cluster::repair_due() {
    DamageWatch& damage = *impl_->damage;
    const bool started = impl_->incarnation != Incarnation();
    const bool due = started ? damage.repair_due(SystemClock().now()) : damage.awaits_repair();
    impl_->nodes->set_damaged(damage.awaits_repair());
    return due ? std::optional(damage.order()) : std::nullopt;
}

std::string Cluster::why_needed(NodeId node) const {
    const MetaView meta = impl_->nodes->meta().view();
    ClusterSurvey survey = impl_->ask_replicas();
    // The others have nothing to take over from a node that is down.
    if (const MetaNode* known = meta.state->node(node); known != nullptr && !known->up())
        survey.impaired.clear();
    for (const auto& [id, group] : meta.state->groups()) {
        if (const std::string why = cluster::why_needed(node, id, group, survey); !why.empty())
            return group_display_name(id) + " " + why;
    }
    return {};
}

DamageWatch& Cluster::damage() const {
    return *impl_->damage;
}

DiskVerdict Cluster::disk_verdict() const {
    return impl_->nodes->disk_verdict();
}

std::string Cluster::impairment() const {
    return impl_->impairment();
}

Status Cluster::flush_now() {
    return impl_->host->flush_now();
}

}  // namespace quorate::cluster
