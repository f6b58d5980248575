#include "cluster/worker/flow/queue_supervisor.h"

#include <algorithm>

#include "cluster/worker/flow/queue_budgets.h"
#include "cluster/worker/services/worker_services.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::milliseconds kGroupWatchFor{60'000};
// A paced publisher's next PUBLISH comes one hold later, plus this allowance for the network.
constexpr std::chrono::milliseconds kPublisherHoldSlack{1'000};

std::chrono::milliseconds millis_of(ClusterTime time) {
    return std::chrono::milliseconds(static_cast<int64_t>(time.value()));
}

// An SQL rule cannot slow its own publishers. So it is held only while its own queue is far from
// any limit. After that it runs freely, and the slow subscriber is evicted instead (G17).
uint16_t rule_hold_max(const QueueStatus& rule, const QueueBudgets* budgets) {
    const QueueBudgetLimits node = budgets != nullptr ? budgets->limits() : QueueBudgetLimits();
    const bool has_room =
        rule.bytes < std::min(rule.limits.bytes_max, node.disk / 2) / 4 &&
        rule.messages <
            std::min<uint64_t>(rule.limits.messages_max, node.index / 2 / QueueUsage::kIndexBytes) /
                4;
    return has_room ? 1000 : 0;
}

LogMessage text_of(LimitAction::Kind kind) {
    switch (kind) {
        case LimitAction::Kind::Dropped:
            return {"messages_dropped", "messages dropped: a queue limit was reached"};
        case LimitAction::Kind::Refused:
            return {"messages_refused", "messages refused: a queue limit was reached"};
        case LimitAction::Kind::Evicted:
            return {"slow_subscriber_disconnected",
                    "slow subscriber disconnected: its queue is full"};
        case LimitAction::Kind::Reordered:
            return {"retained_order_abandoned",
                    "live messages sent before retained messages: a limit was reached"};
        case LimitAction::Kind::LettersDropped:
            return {"dead_letters_dropped", "oldest dead letters dropped: a limit was reached"};
        case LimitAction::Kind::HistoryTrimmed:
            return {"history_trimmed", "oldest messages of a history deleted: disk space is short"};
        case LimitAction::Kind::TimelineKept:
            return {"timeline_limit",
                    "a return to a snapshot would go unnoticed: the connector holds messages of "
                    "too many starts"};
        case LimitAction::Kind::Discarded:  // see note()
        case LimitAction::Kind::Capped:
            break;
    }
    return {"queue_capped", "queue accepts no more messages: the node's queue budget is exceeded"};
}

}  // namespace

std::string_view option_of(QueueLimit limit) {
    switch (limit) {
        case QueueLimit::Messages:
            return "mqtt.max_queued_messages";
        case QueueLimit::Bytes:
            return "mqtt.max_queued_bytes";
        case QueueLimit::DiskBudget:
            return "limits.queue_disk_bytes";
        case QueueLimit::IndexBudget:
            return "limits.queue_index_bytes";
        case QueueLimit::Cap:
            return "limits.queue_disk_bytes or limits.queue_index_bytes";
        case QueueLimit::Outbox:
            return "mqtt.max_outbox_messages";
        case QueueLimit::Promotion:
            return "QoS 0 messages that wait to be stored for a connector (not configurable)";
        case QueueLimit::ReplayStall:
            return "10 s without a retained message (not configurable)";
        case QueueLimit::DeadLetters:
            return "dead_letter_queue of the connector, or the limits of the declared queue";
        case QueueLimit::Reserve:
            return "the reserve of a full queue for wills and client events";
        case QueueLimit::HeldTopic:
            return "the limits of a full queue that takes these topics";
        case QueueLimit::HistoryBudget:
            return "limits.queue_disk_bytes or storage.disk_high_water";
        case QueueLimit::RepeatFilter:
            return "the repeat filter of QoS 2 messages and wills (not configurable)";
        case QueueLimit::Timelines:
            return "1,024 timelines (not configurable)";
        case QueueLimit::Total:
            return "max_total_queued_bytes in mqtt.queue_rules";
        case QueueLimit::Qos0:
            break;
    }
    return "mqtt.max_qos0_queue";
}

std::string_view option_of(QueueBudget budget) {
    if (budget == QueueBudget::Total) return option_of(QueueLimit::Total);
    return option_of(budget == QueueBudget::Disk ? QueueLimit::DiskBudget
                                                 : QueueLimit::IndexBudget);
}

bool QueueSupervisor::budget_pressure() const {
    return services_.budgets() != nullptr && services_.budgets()->pressure().has_value();
}

std::string_view QueueSupervisor::pacing_option(const QueuePacer& pacer) const {
    const QueueBudgets* budgets = services_.budgets();
    auto budget = budgets != nullptr ? budgets->pressure() : std::nullopt;
    if (!budget && budgets != nullptr) budget = budgets->spread_pressure();
    if (pacer.cause() == QueuePacer::Cause::Budget && budget) return option_of(*budget);
    return option_of(pacer.cause() == QueuePacer::Cause::Bytes ? QueueLimit::Bytes
                                                               : QueueLimit::Messages);
}

void QueueSupervisor::applied(const ShardState& state, Actions& actions, ClusterTime time) {
    now_ = millis_of(time);
    ++batch_;
    for (const LongQueue& queue : actions.long_queues) {
        Watch& watch = sessions_[queue.session];
        if (std::exchange(watch.batch, batch_) != batch_) observe(state, queue.session, watch);
        if (queue.bytes == 0 || !watch.pacer.charge({queue.publisher, queue.bytes})) continue;
        if (watch.hold_ms == 0 || queue.answer >= actions.answers.size()) continue;
        if (auto* result = std::get_if<EnqueueResult>(&actions.answers[queue.answer].result))
            result->hold_ms = std::max(result->hold_ms, watch.hold_ms);
    }
    for (const LimitAction& action : actions.limited)
        note(state, action, time);
    if (publishers_.empty()) return;
    // A message that enters the outbox is answered before it reaches any queue, so it gets the hold
    // that an earlier message of its publisher met (see pace_publisher()).
    for (Answer& answer : actions.answers) {
        auto* put = std::get_if<OutboxPutResult>(&answer.result);
        const auto held = put != nullptr ? publishers_.find(put->publisher) : publishers_.end();
        if (held == publishers_.end()) continue;
        put->hold_ms = held->second.hold_ms;
        if (const auto rule = state.queue_status(put->rule))
            put->hold_ms = std::min(put->hold_ms, rule_hold_max(*rule, services_.budgets()));
    }
}

bool QueueSupervisor::observe(const ShardState& state, SessionId session, Watch& watch) {
    const bool held_before = std::exchange(watch.hold_ms, uint16_t{0}) != 0;
    const auto queue = state.queue_status(session);
    if (!queue || !queue->is_long || !queue->connection) return false;
    if (std::exchange(watch.epoch, queue->epoch) != queue->epoch) watch.pacer = {};
    if (queue->limits.policy != QueuePolicy::Pace) return true;
    watch.pacer.observe(now_, {{queue->messages, queue->bytes},
                               {queue->limits.messages_max, queue->limits.bytes_max},
                               queue->acknowledged,
                               budget_pressure()});
    watch.hold_ms = watch.pacer.hold_ms(delay_max_);
    const bool notice_due = !watch.noticed_at || now_ - *watch.noticed_at >= BacklogNotice::kRepeat;
    if (watch.pacer.above_threshold() && notice_due &&
        services_.mode().reachable(queue->connection->incarnation)) {
        watch.noticed_at = now_;
        services_.outbound().at(*queue->connection).backlogs.push_back({*queue->connection});
    }
    const auto view = watch.hold_ms != 0 && !held_before ? state.session(session) : std::nullopt;
    if (view) {
        log_.note(now_, {{"publishers_paced", "publishers are paced: the subscriber is slow"},
                         view->client_id,
                         pacing_option(watch.pacer)});
    }
    return true;
}

uint16_t QueueSupervisor::pace_group(std::string_view group, QueuePacer::Sample sample,
                                     ClusterTime time, const QueuePacer::Arrival& arrival) {
    now_ = millis_of(time);
    auto found = groups_.find(group);
    if (found == groups_.end()) found = groups_.emplace(group, Watch{}).first;
    Watch& watch = found->second;
    sample.budget_pressure = sample.budget_pressure || budget_pressure();
    if (const QueueBudgets* budgets = services_.budgets()) {
        constexpr uint64_t kEntry = QueueUsage::kGroupIndexBytes + QueueUsage::kBodyIndexBytes;
        sample.limit.messages = std::min(sample.limit.messages, budgets->limits().index / kEntry);
        sample.limit.bytes = std::min(sample.limit.bytes, budgets->limits().disk);
    }
    watch.pacer.observe(now_, sample);
    watch.observed_at = now_;
    const bool held_before = std::exchange(watch.hold_ms, watch.pacer.hold_ms(delay_max_)) != 0;
    if (watch.hold_ms != 0 && !held_before) {
        log_.note(now_, {{"shared_group_publishers_paced",
                          "publishers are paced: the shared group is slow"},
                         "$share/" + found->first,
                         pacing_option(watch.pacer)});
    }
    return watch.pacer.charge(arrival) ? watch.hold_ms : uint16_t{0};
}

void QueueSupervisor::pace_publisher(uint64_t publisher, uint16_t hold_ms, ClusterTime time) {
    publishers_[publisher] = {
        hold_ms, millis_of(time) + std::chrono::milliseconds(hold_ms) + kPublisherHoldSlack};
}

// A full queue drops with every message, so only the first event between two ticks costs a lookup.
void QueueSupervisor::note(const ShardState& state, const LimitAction& action, ClusterTime time) {
    now_ = millis_of(time);
    if (action.kind == LimitAction::Kind::Discarded)
        return log_.note(now_, discard_event(action.name, action.reason, action.count));
    const auto [entry, first] =
        unlogged_.try_emplace({action.session, action.name, action.kind, action.limit});
    entry->second.count += action.count;
    if (!first) return;
    const auto view = action.name.empty() ? state.session(action.session) : std::nullopt;
    entry->second.client = view ? view->client_id : action.name;
    write_log(entry->first, entry->second);
    entry->second.count = 0;
}

void QueueSupervisor::note_spread(ShardId home, std::string_view group, std::size_t members) const {
    events_.info({"shared_group_spread", "busy shared group spread over the shards of its members"},
                 {{"subscription", share_filter_of(group)},
                  {"shard", home.value()},
                  {"members", members},
                  {"option", "shared.spread_rate"}});
}

void QueueSupervisor::write_log(const LimitKey& key, const Unlogged& event) {
    if (event.count == 0) return;
    log_.note(now_, {text_of(std::get<LimitAction::Kind>(key)), event.client,
                     option_of(std::get<QueueLimit>(key)), event.count});
}

void QueueSupervisor::tick(const ShardState& state, ClusterTime time) {
    now_ = millis_of(time);
    for (auto at = sessions_.begin(); at != sessions_.end();)
        at = observe(state, at->first, at->second) ? std::next(at) : sessions_.erase(at);
    for (auto& [name, watch] : groups_) {
        if (now_ - watch.observed_at > QueuePacer::kProgressTimeout) watch.hold_ms = 0;
    }
    std::erase_if(groups_, [this](const auto& entry) {
        return now_ - entry.second.observed_at > kGroupWatchFor;
    });
    std::erase_if(publishers_, [this](const auto& entry) { return entry.second.until < now_; });
    for (const auto& [key, event] : std::exchange(unlogged_, {}))
        write_log(key, event);
    log_.tick(now_);
}

bool QueueSupervisor::active() const {
    return !sessions_.empty() || !groups_.empty() || !publishers_.empty() || !unlogged_.empty() ||
           !log_.idle();
}

void QueueSupervisor::clear() {
    for (const auto& [key, event] : std::exchange(unlogged_, {}))
        write_log(key, event);
    // Ends the open episodes, so that their counts are logged.
    log_.tick(now_ + LimitLog::kEpisode);
    sessions_.clear();
    groups_.clear();
    publishers_.clear();
}

uint16_t QueueSupervisor::hold_ms(SessionId session) const {
    const auto found = sessions_.find(session);
    return found == sessions_.end() ? uint16_t{0} : found->second.hold_ms;
}

uint64_t QueueSupervisor::pacing_queues() const {
    const auto holds = [](const auto& entry) { return entry.second.hold_ms != 0; };
    return static_cast<uint64_t>(std::ranges::count_if(sessions_, holds) +
                                 std::ranges::count_if(groups_, holds));
}

}  // namespace quorate::cluster
