#include "broker/inspect/backlog_watch.h"

#include <array>
#include <utility>

#include "broker/connector/definition/partition_limits.h"
#include "broker/connector/runtime/placement.h"
#include "broker/metrics/families.h"
#include "proto/base/hash.h"
#include "proto/mqtt/mount.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kBacklogScanEvery{2};

// By Backlog::Kind.
constexpr std::array<std::string_view, 4> kBacklogKindLabels{"queue", "queue_dead_letters",
                                                             "connector", "connector_dead_letters"};

bool keeps_messages(const cluster::ShardState& state) {
    return state.limits().has(cluster::ShardRules::KeptMessages);
}

// A spread queue refuses only when its home is full, so its parts are left out.
void add_declared(const cluster::ShardState& state, std::vector<Backlog>& out) {
    for (const auto& [group, settings] : state.declared_queues()) {
        std::string_view name = std::string_view(group).substr(0, group.find('/'));
        if (settings.dead_letters) name.remove_suffix(cluster::kDeadLetterSuffix.size());
        const cluster::ShardState::GroupQueue queue = state.group_queue(group);
        out.push_back(
            {.kind = settings.dead_letters ? Backlog::Kind::QueueDeadLetters : Backlog::Kind::Queue,
             .name = std::string(name.substr(name.rfind(':') + 1)),
             .tenant = std::string(mqtt::tenant_of_share_name(name)),
             .messages = queue.messages,
             .bytes = queue.bytes,
             .messages_max = queue.limits.messages_max,
             .bytes_max = queue.limits.bytes_max,
             .drops = !queue.never_drops,
             .capped = queue.cap != 0 && queue.messages + queue.held >= queue.cap,
             .keeps_old_policy = queue.declared->keeps_old_policy});
    }
}

void add_partition(const cluster::ShardState& state, const std::string& client_id, Backlog letters,
                   std::vector<Backlog>& out) {
    const auto session = state.session(client_id);
    const auto status = session ? state.queue_status(session->id) : std::nullopt;
    if (!status || session->history) return;
    out.push_back({.kind = Backlog::Kind::Connector,
                   .name = letters.name,
                   .partition = letters.partition,
                   .partitions = letters.partitions,
                   .messages = status->messages,
                   .bytes = status->bytes,
                   .messages_max = status->limits.messages_max,
                   .bytes_max = status->limits.bytes_max,
                   .drops = status->limits.policy != cluster::QueuePolicy::Reject,
                   .capped = status->capped && status->messages > 0,
                   .keeps_old_policy = session->queue_limits.keeps_old_policy()});
    if (letters.bytes_max == 0) return;  // This node cannot read the definition.
    letters.messages = session->dead_letters.messages;
    letters.bytes = session->dead_letters.bytes;
    letters.drops = out.back().drops || !keeps_messages(state);
    out.push_back(std::move(letters));
}

}  // namespace

std::string BacklogReport::metrics_text() const {
    Families out;
    out.begin("quorate_queue_budget_full_in_seconds",
              "Time until a queue budget is used up at its present growth; absent without growth.");
    for (const auto& [budget, time] : budgets_full_in)
        out.add({{"budget", budget}}, static_cast<double>(time.count()));
    if (backlogs.empty()) return out.take() + waiting_metrics(waiting);
    using Value = std::optional<double>;
    const auto family = [&](std::string_view name, std::string_view help, const auto& value_of) {
        out.begin(name, help);
        for (const Backlog& each : backlogs) {
            const Value value = value_of(each);
            if (!value) continue;
            out.add({{"kind", kBacklogKindLabels.at(static_cast<std::size_t>(each.kind))},
                     {"name", each.name},
                     {"tenant", each.tenant},
                     {"partition", each.of_connector() ? std::to_string(each.partition) : ""}},
                    *value);
        }
    };
    family("quorate_backlog_limit_messages", "A backlog's limit in messages.",
           [](const Backlog& each) { return static_cast<double>(each.messages_max); });
    family("quorate_backlog_limit_bytes", "A backlog's limit in bytes.",
           [](const Backlog& each) { return static_cast<double>(each.bytes_max); });
    family("quorate_backlog_fill_ratio", "Used share of the limit to which a backlog is closer.",
           [](const Backlog& each) { return each.share(); });
    family("quorate_backlog_full_in_seconds",
           "Time until a backlog reaches a limit at its present growth; absent without growth.",
           [](const Backlog& each) {
               return each.full_in ? Value(static_cast<double>(each.full_in->count())) : Value();
           });
    family("quorate_backlog_refusing", "1 while a backlog takes no more messages; else absent.",
           [](const Backlog& each) { return each.refuses() ? Value(1) : Value(); });
    family("quorate_backlog_old_policy",
           "1 while a queue keeps the policy that it had before an upgrade; else absent.",
           [](const Backlog& each) { return each.keeps_old_policy ? Value(1) : Value(); });
    return out.take() + waiting_metrics(waiting);
}

void BacklogWatch::supervise(const cluster::Cluster& cluster,
                             const connector::StoredConnectors* connectors,
                             std::chrono::nanoseconds now) {
    {
        const std::lock_guard lock(mutex_);
        if (scanning_) return;
    }
    if (scan_.cluster != nullptr && scan_.left.empty()) {
        const cluster::ClusterCounts counts = cluster.counts();
        BacklogReport report = forecast(counts);
        report.waiting = waiting_.finish(counts);
        report.findings = judge_.judge(scan_.began, report.waiting);
        const std::lock_guard lock(mutex_);
        latest_ = std::move(report);
    }
    scan_.cluster = nullptr;
    const auto second = std::chrono::floor<std::chrono::seconds>(now);
    if (second - scan_.began < kBacklogScanEvery) return;
    scan_ = {&cluster, second, {}, {}};
    plan(connectors);
    {
        const std::lock_guard lock(mutex_);
        scanning_ = true;
    }
    post_next();
}

BacklogReport BacklogWatch::latest() const {
    const std::lock_guard lock(mutex_);
    return latest_;
}

std::chrono::seconds BacklogWatch::oldest_in_groups() const {
    const std::lock_guard lock(mutex_);
    return latest_.waiting.oldest_in_groups;
}

void BacklogWatch::plan(const connector::StoredConnectors* connectors) {
    const uint32_t shards = scan_.cluster->layout().shards;
    if (waiting_.begin(*scan_.cluster, scan_.began)) {
        for (uint32_t shard = 0; shard < shards; ++shard)
            scan_.left.try_emplace(ShardId(shard));
    }
    if (connectors == nullptr) return;
    const bool keeps = scan_.cluster->has(cluster::Feature::KeptMessages);
    for (const auto& [name, stored] : *connectors) {
        Backlog letters{.kind = Backlog::Kind::ConnectorDeadLetters,
                        .name = name,
                        .partitions = stored.record.partitions};
        if (stored.definition) {
            const connector::DeadLetterLimits share =
                connector::partition_limits(stored.definition->settings, 0, keeps).dead_letters;
            letters.messages_max = share.messages;
            letters.bytes_max = share.bytes;
        }
        for (; letters.partition < letters.partitions; ++letters.partition) {
            const std::string client_id = connector::client_id_of(name, letters.partition);
            scan_.left[shard_of(client_id, shards)].push_back({client_id, letters});
        }
    }
}

void BacklogWatch::post_next() {
    const auto visit = [this](const cluster::ShardRunner& shard) { read(shard); };
    if (!scan_.left.empty() &&
        scan_.cluster->look().post_to_shard(scan_.left.begin()->first, visit))
        return;
    const std::lock_guard lock(mutex_);
    scanning_ = false;
}

void BacklogWatch::read(const cluster::ShardRunner& shard) {
    waiting_.read(shard);
    if (shard.serving()) {
        add_declared(shard.state(), scan_.found);
        for (const Partition& each : scan_.left.begin()->second)
            add_partition(shard.state(), each.client_id, each.letters, scan_.found);
    }
    scan_.left.erase(scan_.left.begin());
    post_next();
}

BacklogReport BacklogWatch::forecast(const cluster::ClusterCounts& counts) {
    BacklogReport report;
    std::map<Key, Forecasts> present;
    for (Backlog& each : scan_.found) {
        const Key key{each.kind, each.name, each.tenant, each.partition};
        Forecasts& own = present[key] = std::move(forecasts_[key]);
        own.messages.record(scan_.began, each.messages);
        own.bytes.record(scan_.began, each.bytes);
        const auto by_count = own.messages.full_in(each.messages_max);
        const auto by_size = own.bytes.full_in(each.bytes_max);
        if (each.share() < 1 && !each.refuses())
            each.full_in = by_count && (!by_size || *by_count < *by_size) ? by_count : by_size;
        const bool is_queue =
            each.kind == Backlog::Kind::Queue || each.kind == Backlog::Kind::Connector;
        if (is_queue || each.messages > 0 || each.keeps_old_policy)
            report.backlogs.push_back(std::move(each));
    }
    forecasts_ = std::move(present);
    // The budget `memory` is for clean sessions, whose queues come and go within seconds.
    for (const auto& [name, used, limit] :
         {std::tuple("disk", counts.queue_disk_used, counts.queue_disk_limit),
          std::tuple("index", counts.queue_index_used, counts.queue_index_limit)}) {
        FillForecast& own = budgets_[name];
        own.record(scan_.began, used);
        if (const auto time = own.full_in(limit)) report.budgets_full_in.emplace(name, *time);
    }
    return report;
}

}  // namespace quorate::broker
