#include "broker/inspect/waiting_scan.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "broker/metrics/families.h"
#include "proto/mqtt/mount.h"

namespace quorate::broker {
namespace {

std::string_view share_name_in(std::string_view group) {
    return group.substr(0, group.find('/'));
}

std::chrono::seconds whole_seconds_since(uint64_t then_ms, uint64_t now_ms) {
    return std::chrono::seconds(static_cast<int64_t>((now_ms - std::min(now_ms, then_ms)) / 1000));
}

void add_job_metrics(const WaitingFigures& figures, Families& out) {
    out.begin("quorate_declared_queue_messages",
              "Jobs of a declared queue by state, in the shards that this node leads.");
    for (const auto& [key, queue] : figures.queues) {
        for (const auto& [state, jobs] :
             {std::pair("waiting", queue.waiting), std::pair("open", queue.open),
              std::pair("retrying", queue.retrying), std::pair("dead", queue.dead)}) {
            out.add({{"queue", queue.name}, {"tenant", queue.tenant}, {"state", state}},
                    static_cast<double>(jobs));
        }
    }
    using Value = std::optional<uint64_t>;
    const auto family = [&](std::string_view name, std::string_view help, const auto& value_of) {
        out.begin(name, help);
        for (const auto& [key, queue] : figures.queues) {
            if (const Value value = std::invoke(value_of, queue))
                out.add({{"queue", queue.name}, {"tenant", queue.tenant}},
                        static_cast<double>(*value));
        }
    };
    family("quorate_declared_queue_oldest_age_seconds",
           "Age of the oldest job that waits for a worker or a retry. Take the maximum over nodes.",
           [](const JobFigures& each) { return static_cast<uint64_t>(each.oldest.count()); });
    family("quorate_declared_queue_max_age_seconds",
           "Age at which a queue's jobs expire; absent without one.", [](const JobFigures& each) {
               const auto age = static_cast<uint64_t>(each.max_age.count());
               return age != 0 ? Value(age) : Value();
           });
    family("quorate_declared_queue_workers",
           "Connected workers of a declared queue. Only the leader of its home reports them.",
           &JobFigures::workers);
    family("quorate_declared_queue_stray_workers",
           "Connected clients with a queue's share name but another filter, who get none of its "
           "jobs.",
           &JobFigures::stray_workers);
    family("quorate_declared_queue_expired_total", "Jobs of a declared queue that have expired.",
           &JobFigures::expired);
}

}  // namespace

bool WaitingScan::begin(const cluster::Cluster& cluster, std::chrono::seconds now) {
    now_ = now;
    found_ = {};
    seen_ = {};
    queues_ = cluster.queues();
    if (queues_ != nullptr && queues_->all().empty()) queues_ = nullptr;
    const cluster::ShardCounts counts = cluster.counts().shards;
    return queues_ != nullptr || counts.group_messages > 0 || counts.delayed > 0;
}

void WaitingScan::read(const cluster::ShardRunner& shard) {
    // A former leader goes on reporting its count, since a counter must not fall.
    for (const auto& [share_name, jobs] : shard.expired_jobs())
        figures_of(share_name).expired += jobs;
    if (!shard.serving()) return;
    for (const std::string& group : shard.state().groups())
        read_group(shard, group);
    if (queues_ != nullptr) read_durable_workers(shard.state());
    read_delayed(shard);
}

WaitingFigures WaitingScan::finish(const cluster::ClusterCounts& counts) {
    seen_before_ = std::exchange(seen_, {});
    found_.commands_open = counts.shards.device_commands_open;
    found_.commands_ended = counts.counters.device_commands_delivered +
                            counts.counters.device_commands_expired +
                            counts.counters.device_commands_dropped;
    found_.delayed_fill = counts.delayed_fill;
    return std::exchange(found_, {});
}

const cluster::QueueRecord* WaitingScan::queue_named(std::string_view group) const {
    return queues_ != nullptr ? queues_->find(share_name_in(group)) : nullptr;
}

JobFigures& WaitingScan::figures_of(std::string_view share_name) {
    const auto [entry, added] = found_.queues.try_emplace(std::string(share_name));
    if (added) {
        entry->second.name = share_name.substr(share_name.rfind(':') + 1);
        entry->second.tenant = mqtt::tenant_of_share_name(share_name);
    }
    return entry->second;
}

void WaitingScan::read_group(const cluster::ShardRunner& shard, const std::string& group) {
    const cluster::ShardState::GroupQueue queue = shard.state().group_queue(group);
    std::string_view share_name = share_name_in(group);
    if (queue.declared != nullptr && queue.declared->dead_letters) {
        share_name.remove_suffix(cluster::kDeadLetterSuffix.size());
        figures_of(share_name).dead += queue.messages;
        return;
    }
    const std::chrono::seconds age = age_of(shard, group, queue);
    found_.oldest_in_groups = std::max(found_.oldest_in_groups, age);
    const bool is_home = queue.role != cluster::GroupRole::Part;
    if (queue.declared != nullptr) {
        JobFigures& own = figures_of(share_name);
        own.waiting += queue.messages - queue.retrying;
        own.retrying += queue.retrying;
        own.open += queue.held;
        own.oldest = std::max(own.oldest, age);
        own.max_age = std::chrono::seconds(queue.declared->age_s);
        if (is_home) own.workers = own.workers.value_or(0) + shard.shared().connected(group);
        return;
    }
    const cluster::QueueRecord* const namesake = is_home ? queue_named(group) : nullptr;
    if (namesake == nullptr || namesake->group() == group) return;
    if (const uint64_t workers = shard.shared().connected(group); workers > 0) {
        JobFigures& own = figures_of(share_name);
        own.stray_workers += workers;
        own.stray_filter = group.substr(share_name.size() + 1);
    }
}

std::chrono::seconds WaitingScan::age_of(const cluster::ShardRunner& shard,
                                         const std::string& group,
                                         const cluster::ShardState::GroupQueue& queue) {
    if (queue.messages == 0) return {};
    if (queue.declared != nullptr) {
        if (const auto queued_at_ms = shard.state().oldest_job_ms(group, shard.time()))
            return whole_seconds_since(*queued_at_ms, shard.shared().wall_ms());
    }
    // While a message that an earlier scan saw is left, the oldest one is at least that old.
    const std::pair key(shard.shard(), group);
    Seen<MessageNumber> newest{queue.last, now_};
    const auto before = seen_before_.newest_in_group.find(key);
    if (before != seen_before_.newest_in_group.end() && queue.first <= before->second.key)
        newest = before->second;
    seen_.newest_in_group.emplace(key, newest);
    return now_ - newest.at;
}

// A durable worker keeps its open jobs in its session, which may be in any shard.
void WaitingScan::read_durable_workers(const cluster::ShardState& state) {
    for (const SessionId member : state.active_members()) {
        for (const std::string_view filter : state.shared_filters(member)) {
            const std::string_view group = cluster::shared_group_of(filter).value_or("");
            const cluster::QueueRecord* const queue = queue_named(group);
            if (queue != nullptr && queue->group() == group)
                figures_of(queue->name).open += state.shared_messages(member, filter);
        }
    }
}

void WaitingScan::read_delayed(const cluster::ShardRunner& shard) {
    const auto due = shard.state().next_delayed();
    if (!due || *due > shard.time()) return;
    found_.delayed_denied += shard.delayed_denied();
    found_.delayed_overdue =
        std::max(found_.delayed_overdue, whole_seconds_since(due->value(), shard.time().value()));
    Seen<cluster::DelayedKey> first{shard.state().delayed().all().begin()->key, now_};
    const auto before = seen_before_.first_due.find(shard.shard());
    if (before != seen_before_.first_due.end() && before->second.key == first.key)
        first = before->second;
    seen_.first_due.emplace(shard.shard(), first);
    found_.delayed_stuck = std::max(found_.delayed_stuck, now_ - first.at);
}

std::string waiting_metrics(const WaitingFigures& figures) {
    Families out;
    out.begin("quorate_delayed_messages_fill_ratio",
              "Used share of this node's room for delayed messages.");
    out.add({}, figures.delayed_fill);
    out.begin("quorate_delayed_messages_overdue_seconds",
              "Time since the earliest delayed message that still waits was due.");
    out.add({}, static_cast<double>(figures.delayed_overdue.count()));
    out.begin("quorate_delayed_messages_denied",
              "Delayed messages that are due, and wait because an ACL rule denies them.");
    out.add({}, static_cast<double>(figures.delayed_denied));
    if (!figures.queues.empty()) add_job_metrics(figures, out);
    return out.take();
}

}  // namespace quorate::broker
