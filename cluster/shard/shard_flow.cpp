// Flow control in the state machine: the limits of queues, eviction, and the commands by which a
// node keeps its budgets (G11).

#include <algorithm>

#include "cluster/mutants.h"
#include "cluster/shard/shard_impl.h"
#include "proto/base/hash.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {
namespace {

// A queue that paces may grow to 1.25 times this, which has to fit SessionQueue::kSpanMax.
constexpr uint32_t kQueueMessagesMax = 12'000'000;
constexpr uint64_t kLongQueueBytes = uint64_t{256} << 10U;
// A full group with connected members spares this many of its oldest messages and drops behind
// them. Otherwise each pick would find its message gone by the time it is applied.
constexpr std::ptrdiff_t kGroupHeadMessages = 32;

uint64_t with_headroom(uint64_t limit) {
    return limit + std::max<uint64_t>(1, limit / 4);
}

bool crowded(const ShardState::GroupQueue& queue) {
    return queue.limits.policy == QueuePolicy::Reject &&
           (queue.messages > queue.limits.messages_max / 2 ||
            queue.bytes > queue.limits.bytes_max / 2 ||
            (queue.cap != 0 && queue.messages > queue.cap / 2));
}

QueueLimit limit_of(QueueBudget budget) {
    if (budget == QueueBudget::Total) return QueueLimit::Total;
    return budget == QueueBudget::Disk ? QueueLimit::DiskBudget : QueueLimit::IndexBudget;
}

// Returns the limit that `messages` and `bytes` exceed, if any.
std::optional<QueueLimit> exceeded(const QueueLimits& limits, uint64_t messages, uint64_t bytes) {
    if (messages > limits.messages_max) return QueueLimit::Messages;
    if (bytes > limits.bytes_max) return QueueLimit::Bytes;
    return std::nullopt;
}

bool is_budget(QueueLimit limit) {
    return limit != QueueLimit::Messages && limit != QueueLimit::Bytes;
}

// Returns the source of a message that was acknowledged before it came here, or null.
const OutboxSource* owed_source(const EnqueueGroup& body) {
    const bool owed = body.source && body.source->stream.target.kind != OutboxTargetKind::Publisher;
    return owed ? &*body.source : nullptr;
}

}  // namespace

QueueLimits ShardState::Impl::limits_of(const Session& session) const {
    QueueLimits limits = session.durable->flow.limits.value_or(
        QueueLimits{options_.queue_messages_max, options_.queue_bytes_max, options_.queue_full});
    if (options_.has(ShardRules::FlowControl))
        limits.messages_max = std::min(limits.messages_max, kQueueMessagesMax);
    return limits;
}

// A group holds the backlog of all its members, so its limit is the largest limit of a member times
// the number of members.
QueueLimits ShardState::Impl::limits_of(const SharedGroup& group) const {
    if (group.declared) {
        // Each part gets an equal share, so all parts together stay within the declared limit. What
        // a part cannot take goes to the home.
        const uint32_t shares = group.is_part() ? identity_.layout.shards : 1;
        const QueueLimits& own = group.declared->limits;
        return {std::max(own.messages_max / shares, 1U), own.bytes_max / shares, own.policy};
    }
    QueueLimits limits{options_.group_messages_max, options_.group_bytes_max, options_.queue_full};
    if (!options_.has(ShardRules::FlowControl)) return limits;
    const uint64_t members = std::clamp<uint64_t>(group.members.size(), 1, UINT16_MAX);
    QueueLimits widened{options_.queue_messages_max, options_.queue_bytes_max, options_.queue_full};
    if (const auto& ruled = group.settings.limits)
        widened = group.all_have_rules ? *ruled : widest(widened, *ruled);
    widened.messages_max = static_cast<uint32_t>(
        std::min<uint64_t>(members * widened.messages_max, kQueueMessagesMax));
    widened.bytes_max *= members;
    const bool has_floor =
        limits.policy != QueuePolicy::Pace && !group.is_part() && !group.all_have_rules;
    return has_floor ? widest(widened, limits) : widened;
}

MemberSettings ShardState::Impl::settings_of(const Session& session) {
    MemberSettings settings{session.identity.empty() ? 0 : hash64(session.identity)};
    if (session.durable && session.durable->flow.limits)
        settings.limits = session.durable->flow.limits.value_or({});
    return settings;
}

bool ShardState::Impl::is_long(const Session& session, const QueueLimits& limits) const {
    const SessionQueue& queue = session.durable->queue;
    if (!session.attached() || session.durable->flow.evicted || hands_back(session)) return false;
    const uint64_t window = session.attachment->receive_maximum;
    return queue.messages() > std::min<uint64_t>(2 * window, limits.messages_max / 4) ||
           queue.bytes() > limits.bytes_max / 4 ||
           (queue.bytes() > kLongQueueBytes &&
            queue.bytes() / queue.messages() > kLongQueueBytes / 16);
}

QueueStatus ShardState::Impl::status_of(const Session& session) const {
    const DurableState& durable = *session.durable;
    QueueStatus status;
    status.session = session.id;
    status.epoch = session.epoch;
    status.limits = limits_of(session);
    status.of_connector = session.client_id.view().starts_with(kConnectorIdPrefix);
    status.messages = durable.queue.messages();
    status.bytes = durable.queue.bytes();
    status.slots = durable.queue.span();
    status.shared = durable.queue.shared();
    status.first_unacked = durable.queue.first_unacked();
    status.next = durable.queue.next();
    status.counts_messages = durable.queue.counts_messages();
    status.evicted = durable.flow.evicted;
    status.outdated = timelines_.outdated(session.id, session.epoch);
    status.capped = durable.flow.cap != 0;
    status.is_long = is_long(session, status.limits);
    if (!session.attachment) return status;
    status.acknowledged = session.attachment->acknowledged;
    status.connection = session.attachment->connection;
    status.receive_maximum = session.attachment->receive_maximum;
    status.window_end = durable.queue.window_end();
    return status;
}

// If a client leaves its oldest message unacknowledged while newer ones are dropped behind it, the
// span of the queue's numbers keeps growing. At this span the newest messages are dropped instead.
uint64_t ShardState::Impl::span_max(const QueueLimits& limits) const {
    return std::min(SessionQueue::kSpanMax,
                    uint64_t{limits.messages_max} * 4 + options_.queue_span_slack);
}

bool ShardState::Impl::never_drops(const SharedGroup& group) const {
    const QueuePolicy policy = limits_of(group).policy;
    return policy == QueuePolicy::Reject || (keeps_messages() && policy == QueuePolicy::Pace &&
                                             group.declared && !group.declared->keeps_old_policy);
}

TopicHold ShardState::Impl::topics_of(const Session& session, std::string_view topic) const {
    const QueueLimits limits = limits_of(session);
    TopicHold hold{.partition = limits.partition, .partitions = limits.partitions};
    bool no_local = true;
    bool needs_grant = true;
    for (const auto& [filter, subscription] : session.durable->subscriptions) {
        if (subscription.share != 0 || subscription.qos == mqtt::QoS::AtMostOnce ||
            (!topic.empty() && !mqtt::filter_matches(filter, topic)))
            continue;
        hold.filters.emplace_back(filter);
        no_local = no_local && subscription.no_local;
        needs_grant = needs_grant && subscription.needs_grant;
    }
    if (needs_grant && !hold.filters.empty()) hold.grant = grants_.of(session.id).stored;
    if (no_local) hold.except_publisher = session.publisher;
    return hold;
}

// Whoever has a source is held back, which bounds what can still come. Wills and events have none,
// so they may exceed the limits only by as much as an outbox holds. A cap stands for a quota or a
// share of a budget, which they may take once more.
bool ShardState::Impl::has_reserve(const GroupQueue& queue, const OutboxSource& source) const {
    if (source.mark != OutboxMark::Sourceless) return true;
    const uint64_t entries = options_.outbox_entries_max;
    const uint64_t most = queue.cap != 0 ? queue.cap + std::min<uint64_t>(queue.cap, entries)
                                         : queue.limits.messages_max + entries;
    return queue.messages < most &&
           queue.bytes < queue.limits.bytes_max + options_.outbox_bytes_max;
}

bool ShardState::Impl::admit(Session& session, const EntryRecord& entry, const Incoming& incoming,
                             EnqueueResult& result) {
    const SessionQueue& queue = session.durable->queue;
    if (queue.span() >= SessionQueue::kSpanMax)
        return make_room(session, entry.bytes, incoming, result);
    // The limits of its group have applied, and the member's window bounds such messages.
    if (keeps_messages() && entry.share != 0 && entry.qos != mqtt::QoS::AtMostOnce) return true;
    if (limits_of(session).policy != QueuePolicy::Reject)
        return make_room(session, entry.bytes, incoming, result);
    // A held message comes without `incoming`. It has been acknowledged: too late to reject it.
    if (incoming.flat.empty()) return true;
    if (!keeps_messages() && takes_output(incoming.view, queue_of(session), session.id, {}))
        return true;
    if (!keeps_messages() || incoming.owed == nullptr)
        return make_room(session, entry.bytes, incoming, result);
    GroupQueue after = queue_of(session);
    if (!has_reserve(after, *incoming.owed)) {
        turn_away(session, QueueLimit::Reserve, incoming, result);
        return false;
    }
    ++after.messages;
    after.bytes += entry.bytes;
    if (after.full() && incoming.owed->mark != OutboxMark::Sourceless) {
        actions_->crowded.push_back({.session = session.id,
                                     .group = {},
                                     .source = incoming.owed->stream.source,
                                     .topics = topics_of(session, incoming.view.topic)});
    }
    return true;
}

void ShardState::Impl::refuse(QueueLimit limit, SessionId session, std::string name) {
    RefusalReason reason = is_budget(limit) ? RefusalReason::QueueBudget : RefusalReason::QueueFull;
    if (limit == QueueLimit::Outbox) reason = RefusalReason::OutboxFull;
    counters_.dropped.refuse(reason, {LimitAction::Kind::Refused, limit, session, std::move(name)},
                             actions_->limited);
}

void ShardState::Impl::turn_away(Session& session, QueueLimit limit, const Incoming& incoming,
                                 EnqueueResult& result) {
    const bool rejects = limits_of(session).policy == QueuePolicy::Reject;
    ++(rejects ? result.rejected : result.dropped_full);
    const bool told =
        incoming.command || (rejects && incoming.owed == nullptr && !incoming.promoted);
    if (!told) return (void)count_drop(session, limit);
    refuse(limit, session.id);
    // Earlier rules have stored a refusal as a drop of the session.
    if (keeps_messages() || !options_.has(ShardRules::FlowControl)) return;
    ++session.durable->flow.dropped;
    sessions_.mark(session, SessionTable::kCursor);
}

bool ShardState::Impl::make_room(Session& session, uint64_t bytes, const Incoming& incoming,
                                 EnqueueResult& result) {
    SessionQueue& queue = session.durable->queue;
    SessionFlow& flow = session.durable->flow;
    QueueLimits limits = limits_of(session);
    const bool paces = limits.policy == QueuePolicy::Pace;
    const auto refuse = [&](QueueLimit limit) {
        turn_away(session, limit, incoming, result);
        return false;
    };

    if (const auto limit = full_with_suspended(session, bytes)) return refuse(*limit);
    // A connected client with `pace` loses nothing: its queue may exceed the limits by a quarter,
    // and beyond that the client is evicted before any message is dropped (G11).
    if (paces && session.attached() && !flow.evicted && !mutated(RuleMutant::DropWithoutEviction)) {
        const bool count_fits = queue.messages() < with_headroom(limits.messages_max) &&
                                queue.span() < span_max(limits);
        const bool bytes_fit =
            queue.messages() == 0 || queue.bytes() + bytes <= with_headroom(limits.bytes_max);
        if (count_fits && bytes_fit) return true;
        evict(session, count_fits ? QueueLimit::Bytes : QueueLimit::Messages);
    }
    if (flow.cap != 0 && queue.messages() <= flow.cap / 2) flow.cap = 0;
    if (flow.cap != 0 && queue.messages() >= flow.cap) return refuse(QueueLimit::Cap);
    if (bytes > limits.bytes_max) return refuse(QueueLimit::Bytes);
    // A lowered limit stops the growth, and deletes no backlog.
    if (keeps_messages() && limits.policy == QueuePolicy::DropOldest) {
        limits.messages_max =
            std::max(limits.messages_max, static_cast<uint32_t>(queue.messages()));
        limits.bytes_max = std::max(limits.bytes_max, queue.bytes());
    }
    // After a limit was lowered the span may exceed its new bound. That must not refuse the newest
    // message before the loop below has dropped the oldest.
    const bool limit_lowered = queue.messages() > limits.messages_max;
    if (queue.span() >= span_max(limits) && !limit_lowered) return refuse(QueueLimit::Messages);

    const uint64_t bytes_before = queue.bytes();
    uint32_t dropped = 0;
    while (const auto limit = exceeded(limits, queue.messages() + 1, queue.bytes() + bytes)) {
        // A queue far above its limit shrinks in steps; it is enough that it does not grow.
        if (paces && dropped >= TrimQueue::kStep && queue.bytes() + bytes <= bytes_before) break;
        if (!paces && limits.policy != QueuePolicy::DropOldest) return refuse(*limit);
        if (!drop_oldest(session, *limit)) return refuse(*limit);
        ++dropped;
        ++result.dropped_full;
    }
    const bool shrinking = paces && dropped > 0 && queue.span() < SessionQueue::kSpanMax;
    return shrinking || queue.span() < span_max(limits) || refuse(QueueLimit::Messages);
}

// The outputs that a rule has committed cannot be refused any more, so a `reject` queue takes them
// beyond its limits and holds the rule back instead. At most one full outbox is under way.
bool ShardState::Impl::takes_output(const mqtt::MessageView& message, const GroupQueue& queue,
                                    SessionId session, std::string_view group) {
    const auto shard = mqtt::rule_shard_of(message);
    if (!shard || *shard >= identity_.layout.shards || queue.limits.policy != QueuePolicy::Reject)
        return false;
    if (crowded(queue))
        actions_->crowded.push_back(
            {session, std::string(group), ShardId(*shard), message.publisher});
    return queue.messages <
               queue.limits.messages_max + options_.outbox_entries_max + Forward::kOutputsMax &&
           queue.bytes < queue.limits.bytes_max + options_.outbox_bytes_max;
}

ShardState::Impl::GroupRoom ShardState::Impl::make_room(SharedGroup& group, uint64_t bytes,
                                                        const EnqueueGroup& body) {
    const QueueLimits limits = limits_of(group);
    // What a hung member holds takes as much of a budget as what waits.
    const uint64_t held =
        group.cap != 0 && keeps_messages() ? outbox_.of_group(group.name).entries : 0;
    if (group.cap != 0 && group.messages.size() + held <= group.cap / 2) {
        group.cap = 0;
        groups_.mark(group);
    }
    const auto full = [&]() -> std::optional<QueueLimit> {
        if (group.cap != 0 && group.messages.size() + held >= group.cap) return QueueLimit::Cap;
        return exceeded(limits, group.messages.size() + 1,
                        group.bytes > 0 ? group.bytes + bytes : 0);
    };
    const auto limit = full();
    if (!limit) return GroupRoom::Made;
    // The topic's owner has another queue to try, so nothing is dropped or counted.
    if (body.for_part) return GroupRoom::Refused;
    LimitAction action{LimitAction::Kind::Dropped, *limit, {}, share_filter_of(group.name)};
    // Below ShardRules::Isolation every group acts as with `pace`.
    const QueuePolicy policy =
        options_.has(ShardRules::Isolation) ? limits.policy : QueuePolicy::Pace;
    if (policy == QueuePolicy::DropNewest) {
        drop(DropReason::QueueMessages, std::move(action));
        return GroupRoom::Dropped;
    }
    const bool may_drop =
        policy == QueuePolicy::DropOldest || (body.drop_oldest && policy == QueuePolicy::Pace &&
                                              !(keeps_messages() && never_drops(group)));
    // The limits fall when a member leaves. The queue then keeps its length instead of shrinking.
    const uint64_t bytes_max = std::max(group.bytes, limits.bytes_max);
    uint32_t dropped = 0;
    for (; may_drop && dropped < TrimQueue::kStep && !group.messages.empty() && full(); ++dropped) {
        if (dropped > 0 && options_.has(ShardRules::Isolation) && group.bytes + bytes <= bytes_max)
            break;
        const auto spared =
            body.drop_oldest ? 0 : std::min(kGroupHeadMessages, std::ssize(group.messages) / 2);
        const MessageNumber oldest = std::next(group.messages.begin(), spared)->first;
        bodies_.release(
            groups_.take(group, oldest, drop(DropReason::QueueMessages, action), *batch_)->body);
    }
    if (dropped > 0) return GroupRoom::Made;
    if (keeps_messages() && policy == QueuePolicy::DropOldest) {
        drop(DropReason::QueueBudget, std::move(action));  // Its members hold all that it may have.
        return GroupRoom::Dropped;
    }
    return overflow(group, *limit, body);
}

ShardState::Impl::GroupRoom ShardState::Impl::overflow(const SharedGroup& group, QueueLimit limit,
                                                       const EnqueueGroup& body) {
    const OutboxSource* const owed = owed_source(body);
    if (owed == nullptr) {
        refuse(limit, {}, share_filter_of(group.name));
        return GroupRoom::Refused;
    }
    if (!keeps_messages() || !has_reserve(queue_of(group), *owed)) {
        drop(DropReason::Refused, {LimitAction::Kind::Dropped,
                                   keeps_messages() ? QueueLimit::Reserve : limit,
                                   {},
                                   share_filter_of(group.name)});
        return GroupRoom::Refused;
    }
    if (owed->mark == OutboxMark::Sourceless) return GroupRoom::Made;
    actions_->crowded.push_back(
        {.session = {},
         .group = group.name,
         .source = owed->stream.source,
         .topics = TopicHold{.filters = {group.name.substr(group.name.find('/') + 1)},
                             .grant = group.grant()}});
    return GroupRoom::Made;
}

void ShardState::Impl::on(const TrimGroup& body) {
    SharedGroup* group = groups_.find(body.group);
    if (group == nullptr || group->cap == 0 || never_drops(*group))
        return answer(AnswerCode::NotFound);
    const LimitAction action{
        LimitAction::Kind::Dropped, QueueLimit::Cap, {}, share_filter_of(group->name)};
    for (uint32_t step = 0; step < TrimQueue::kStep && group->messages.size() > group->cap;
         ++step) {
        const Ending why = drop(DropReason::QueueBudget, action);
        bodies_.release(groups_.take(*group, group->messages.begin()->first, why, *batch_)->body);
    }
    answer(AnswerCode::Applied);
}

bool ShardState::Impl::drop_oldest(Session& session, QueueLimit limit, MessageNumber before) {
    SessionQueue& queue = session.durable->queue;
    const auto oldest = queue.oldest_droppable();
    if (!oldest || *oldest >= before) return false;
    if (belongs_to_group(*queue.find(*oldest))) {
        return_entry(session, *oldest, false);
    } else {
        settle(session, *oldest, count_drop(session, limit));
    }
    holds_.dropped(session.id, *oldest, *batch_);
    queue.advance();
    return true;
}

Ending ShardState::Impl::count_drop(Session& session, QueueLimit limit) {
    if (options_.has(ShardRules::FlowControl)) {
        ++session.durable->flow.dropped;
        sessions_.mark(session, SessionTable::kCursor);
    }
    DropReason reason = is_budget(limit) ? DropReason::QueueBudget : DropReason::QueueMessages;
    if (limit == QueueLimit::Reserve) reason = DropReason::Refused;
    return drop(reason, {LimitAction::Kind::Dropped, limit, session.id, {}, 1});
}

void ShardState::Impl::evict(Session& session, QueueLimit limit) {
    session.durable->flow.evicted = true;
    sessions_.mark(session, SessionTable::kCursor);
    ++counters_.evictions;
    actions_->limited.push_back(
        {LimitAction::Kind::Evicted, limit, session.id, session.client_id, 1});
    actions_->let_go.push_back({session.attachment->connection, session.id, session.epoch, true});
    if (!session.durable->shares.empty()) actions_->presence.push_back(session.id);
    // With 0 steps this only sets the purge timer, which then trims the queue in steps.
    trim_evicted(session, 0);
}

void ShardState::Impl::trim_evicted(Session& session, uint64_t steps) {
    if (!session.durable->flow.evicted) return;
    const SessionQueue& queue = session.durable->queue;
    const QueueLimits limits = limits_of(session);
    while (const auto limit = exceeded(limits, queue.messages(), queue.bytes())) {
        if (steps-- == 0) {
            timers_.set(session.purge_at, ClusterTime(now_.value() + 1), TimerKind::QueuePurge,
                        session.id.value());
            return;
        }
        if (!drop_oldest(session, *limit)) return;
    }
}

void ShardState::Impl::attach_queue(Session& session, const WaitingAttach& asked) {
    DurableState& durable = *session.durable;
    SessionFlow& flow = durable.flow;
    if (asked.queue_limits && asked.queue_limits->history_age_s != 0)
        attach_history(session, *asked.queue_limits);
    if (options_.has(ShardRules::FlowControl)) {
        // A connector with an outdated definition must not turn a history into a queue.
        if (!asked.wakes() && !flow.is_history()) set_queue_limits(session, asked.queue_limits);
        // The returning client needs the headroom above its limit, or it would be evicted again.
        trim_evicted(session, UINT64_MAX);
        flow.evicted = false;
        flow.cap = 0;
        flow.offline_since = ClusterTime();
        flow.reported = flow.dropped - flow.confirmed;
        durable.queue.count_messages();
    }
    durable.queue.attach(asked.receive_maximum);
    connected_messages_ += durable.queue.messages();
    connected_bytes_ += durable.queue.bytes();
    sessions_.mark(session, SessionTable::kCursor);
}

void ShardState::Impl::detach_queue(Session& session,
                                    std::optional<MessageNumber> highest_written) {
    SessionQueue& queue = session.durable->queue;
    connected_messages_ -= queue.messages();
    connected_bytes_ -= queue.bytes();
    if (highest_written) {
        queue.detach(*highest_written);
    } else {
        queue.detach_unknown();
    }
    // An offline queue can be trimmed instead, so only a `reject` queue keeps its cap.
    if (options_.has(ShardRules::Isolation) && limits_of(session).policy != QueuePolicy::Reject)
        session.durable->flow.cap = 0;
    if (options_.has(ShardRules::FlowControl))
        session.durable->flow.offline_since = std::max(now_, ClusterTime(1));
    sessions_.mark(session, SessionTable::kCursor);
}

// A session that went offline below ShardRules::FlowControl has no record of when. The time is
// derived from its expiry. Without one, it has been offline at least since those rules began.
std::optional<ClusterTime> ShardState::Impl::offline_since(const Session& session) const {
    if (session.attached() || !session.durable) return std::nullopt;
    if (session.durable->flow.offline_since.value() != 0)
        return session.durable->flow.offline_since;
    const uint64_t expiry_ms = uint64_t{session.expiry_s} * 1000;
    if (session.expires_at.value() != 0 && session.expires_at.value() >= expiry_ms)
        return ClusterTime(session.expires_at.value() - expiry_ms);
    return options_.has(ShardRules::FlowControl) ? std::optional(flow_control_since_)
                                                 : std::nullopt;
}

void ShardState::Impl::count_offline(const Session& session, bool enters) {
    const auto since = offline_since(session);
    if (!since) return;
    const uint32_t second = QueueAges::second_of(*since);
    enters ? offline_ages_.add(second) : offline_ages_.remove(second);
}

void ShardState::Impl::note_member_room(const Session& session) {
    std::vector<SessionId>& members = actions_->member_room;
    if (options_.has(ShardRules::FlowControl) && (members.empty() || members.back() != session.id))
        members.push_back(session.id);
}

void ShardState::Impl::on(const TrimQueue& body) {
    Session* session = sessions_.find(body.session);
    if (session == nullptr || !session->durable) return answer(AnswerCode::NotFound);
    const QueuePolicy policy = limits_of(*session).policy;
    // The client may have connected since this was proposed. Neither a `reject` queue nor that of a
    // connected client with `pace` may lose messages (G11).
    const bool owed =
        policy == QueuePolicy::Reject ||
        (policy == QueuePolicy::Pace && session->attached() && !session->durable->flow.evicted);
    if ((session->epoch != body.epoch || owed) && !mutated(RuleMutant::TrimWhileConnected))
        return answer(AnswerCode::StaleEpoch);
    for (uint32_t step = 0; step < TrimQueue::kStep; ++step) {
        if (drop_suspended(*session, body.before, limit_of(body.budget))) continue;
        if (!drop_oldest(*session, limit_of(body.budget), body.before)) break;
    }
    tail_.trim(sessions_);
    answer(AnswerCode::Applied);
}

void ShardState::Impl::on(const Evict& body) {
    Session* session = attached_session(body.session, body.epoch);
    if (session == nullptr) return;
    const bool paces = limits_of(*session).policy == QueuePolicy::Pace;
    if (paces && !session->durable->flow.evicted) evict(*session, limit_of(body.budget));
    answer(AnswerCode::Applied);
}

void ShardState::Impl::on(const CapQueue& body) {
    const auto takes_cap = [this](const Session& session) {
        const QueuePolicy policy = limits_of(session).policy;
        return policy == QueuePolicy::Reject || (options_.has(ShardRules::Isolation) &&
                                                 policy != QueuePolicy::Pace && session.attached());
    };
    uint32_t* cap = nullptr;
    std::string name;
    if (SharedGroup* group = body.group.empty() ? nullptr : groups_.find(body.group)) {
        groups_.mark(*group);
        cap = &group->cap;
        actions_->group_messages.push_back(group->name);
        name = "$share/" + group->name;
    } else if (Session* session = body.group.empty() ? sessions_.find(body.session) : nullptr;
               session != nullptr && session->durable && takes_cap(*session)) {
        sessions_.mark(*session, SessionTable::kCursor);
        cap = &session->durable->flow.cap;
        name = session->client_id;
    }
    if (cap == nullptr) return answer(AnswerCode::NotFound);
    *cap = *cap == 0 ? body.messages : std::min(*cap, body.messages);
    if (*cap == 0) return answer(AnswerCode::Applied);
    actions_->limited.push_back(
        {LimitAction::Kind::Capped, limit_of(body.budget), body.session, std::move(name), 1});
    answer(AnswerCode::Applied);
}

// Reads.

std::optional<QueueStatus> ShardState::queue_status(SessionId id) const {
    const Session* found = impl_->sessions_.find(id);
    if (found == nullptr || !found->durable) return std::nullopt;
    return impl_->status_of(*found);
}

bool ShardState::is_crowded(const CrowdedQueue& queue) const {
    const Session* session = queue.group.empty() ? impl_->sessions_.find(queue.session) : nullptr;
    if (queue.group.empty() && (session == nullptr || !session->durable)) return false;
    const GroupQueue found =
        session != nullptr ? impl_->queue_of(*session) : group_queue(queue.group);
    if (!queue.topics) return crowded(found);
    // The hold of a narrower grant begins with the next message.
    const mqtt::TenantGrant grant =
        session != nullptr ? impl_->topics_of(*session).grant : group_grant(queue.group);
    if (!grant.includes(queue.topics->grant)) return false;
    const bool paces = session == nullptr && found.limits.policy == QueuePolicy::Pace;
    return found.full() && (paces || found.limits.policy == QueuePolicy::Reject);
}

const SessionGrant& ShardState::session_grant(SessionId id) const {
    return impl_->grants_.of(id);
}

mqtt::TenantGrant ShardState::group_grant(std::string_view name) const {
    const SharedGroup* found = impl_->groups_.find(name);
    return found != nullptr ? found->grant() : mqtt::TenantGrant();
}

TopicHold ShardState::topics_of(SessionId id) const {
    const Session* found = impl_->sessions_.find(id);
    return found != nullptr && found->durable ? impl_->topics_of(*found) : TopicHold();
}

ShardState::GroupQueue ShardState::Impl::queue_of(const Session& session) const {
    const DurableState& durable = *session.durable;
    GroupQueue queue{durable.queue.messages(), durable.queue.bytes(), limits_of(session),
                     durable.flow.cap};
    if (const SuspendedMessages::Backlog* aside = suspended_.find(session.id)) {
        queue.messages += aside->messages.size();
        queue.bytes += aside->bytes;
    }
    return queue;
}

MessageNumber ShardState::trim_point(SessionId id, uint64_t keep) const {
    const Session* found = impl_->sessions_.find(id);
    if (found == nullptr || !found->durable) return {};
    if (impl_->suspended_.messages_of(id) > 0) return impl_->suspended_trim_point(*found, keep);
    const SessionQueue& queue = found->durable->queue;
    MessageNumber before;
    uint64_t left = queue.messages();
    queue.for_each(MessageNumber(), [&](MessageNumber number, const QueuedMessage& entry) {
        if (left <= keep) return false;
        if (queue.droppable(number, entry)) --left;
        before = number.next();
        return true;
    });
    return before;
}

std::vector<std::string_view> ShardState::shared_filters(SessionId id) const {
    std::vector<std::string_view> filters;
    const Session* found = impl_->sessions_.find(id);
    if (found == nullptr || !found->durable) return filters;
    for (const auto& [number, filter] : found->durable->shares) {
        if (found->durable->subscriptions.contains(filter)) filters.emplace_back(filter);
    }
    return filters;
}

uint32_t ShardState::shared_messages(SessionId id, std::string_view filter) const {
    const Session* found = impl_->sessions_.find(id);
    if (found == nullptr || !found->durable) return 0;
    const DurableState& durable = *found->durable;
    uint32_t left = durable.queue.shared();
    if (left == 0 || durable.shares.size() == 1) return left;
    uint32_t count = 0;
    durable.queue.for_each({}, [&](MessageNumber, const QueuedMessage& entry) {
        if (entry.share == 0) return true;
        const auto share = durable.shares.find(entry.share);
        if (share != durable.shares.end() && share->second == filter) ++count;
        return --left > 0;
    });
    return count;
}

ShardState::GroupQueue ShardState::group_queue(std::string_view name) const {
    const SharedGroup* found = impl_->groups_.find(name);
    if (found == nullptr) return {0, 0, impl_->limits_of(SharedGroup{}), 0};
    return impl_->queue_of(*found);
}

ShardState::GroupQueue ShardState::Impl::queue_of(const SharedGroup& group) const {
    GroupQueue queue{group.messages.size(), group.bytes, limits_of(group), group.cap};
    queue.role = role_of(group);
    queue.has_rules = group.settings.limits.has_value();
    queue.declared = group.declared ? &*group.declared : nullptr;
    queue.never_drops = never_drops(group);
    const Outbox::Usage held = outbox_.of_group(group.name);
    queue.held = held.entries;
    queue.held_bytes = held.bytes;
    if (group.messages.empty()) return queue;
    queue.retrying = group.retrying;
    if (group.has_waiting()) {
        const auto end =
            group.retrying == 0 ? group.messages.end() : group.messages.lower_bound(kFirstRetry);
        queue.last = std::prev(end)->first;
    }
    queue.first = group.messages.begin()->first;
    return queue;
}

uint64_t ShardState::GroupQueue::beyond_half() const {
    if (messages == 0) return 0;
    const uint64_t by_bytes = limits.bytes_max / std::max<uint64_t>(bytes / messages, 1);
    const auto fit =
        std::min<uint64_t>({limits.messages_max, by_bytes, cap != 0 ? cap : UINT32_MAX});
    return messages - std::min(messages, (fit + 1) / 2);
}

QueueUsage ShardState::usage() const {
    const Impl& impl = *impl_;
    QueueUsage used;
    used.disk = impl.inline_bytes_ + impl.bodies_.bytes();
    used.index = impl.sessions_.queue_slots() * QueueUsage::kIndexBytes +
                 impl.suspended_.index_bytes() + impl.bodies_.size() * QueueUsage::kBodyIndexBytes +
                 impl.dead_letters_.size() * QueueUsage::kLetterIndexBytes +
                 impl.groups_.messages() * QueueUsage::kGroupIndexBytes +
                 (impl.holds_.held() + impl.holds_.marks()) * QueueUsage::kHoldIndexBytes;
    used.delayed = impl.delayed_.all().size();
    used.delayed_disk = impl.delayed_.bytes();
    used.disk += used.delayed_disk;
    used.index +=
        used.delayed * QueueUsage::kDelayedIndexBytes + impl.device_commands_.memory_bytes();
    // Sessions that share a body each count all of it.
    used.connected_disk = std::min(used.disk, impl.connected_bytes_);
    used.connected_index = impl.connected_messages_ * QueueUsage::kIndexBytes;
    for (const auto& [session, log] : impl.histories_.all()) {
        used.disk += log.bytes();
        used.history_spare += log.spare_bytes();
    }
    used.spread_disk = impl.groups_.spread_bytes();
    used.spread_index = impl.groups_.spread_messages() *
                        (QueueUsage::kGroupIndexBytes + QueueUsage::kBodyIndexBytes);
    used.metered = impl.metered_;
    used.retained = impl.retained_.bytes();
    used.cache = impl.tail_.bytes() + impl.bodies_.cache_bytes();
    return used;
}

void ShardState::shrink_caches(uint64_t bytes_max) {
    impl_->tail_.shrink(bytes_max / 2, impl_->sessions_);
    impl_->bodies_.shrink_cache(bytes_max / 2);
}

}  // namespace quorate::cluster
