// Records messages for sessions that are histories, and requeues recorded messages (G13, R-16).
#include <algorithm>

#include "cluster/shard/shard_impl.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/topic.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

HistoryLimits history_limits(const QueueLimits& limits) {
    return {limits.history_age_s, limits.bytes_max};
}

bool takes_requeue(const Session* session) {
    return session != nullptr && session->durable && !session->durable->flow.is_history();
}

// Returns the highest QoS of the subscriptions that take a requeued message, or QoS 0 if none does.
// Their Subscription Identifiers are added to `ids`, unless that is null.
mqtt::QoS requeue_qos(const DurableState& durable, std::string_view topic,
                      std::vector<uint32_t>* ids) {
    mqtt::QoS best = mqtt::QoS::AtMostOnce;
    if (!durable.flow.takes(topic)) return best;
    for (const auto& [filter, subscription] : durable.subscriptions) {
        if (subscription.share != 0 || !mqtt::filter_matches(filter, topic)) continue;
        best = std::max(best, subscription.qos);
        if (ids != nullptr && subscription.id != 0 && ids->size() < kSubscriptionIdsMax)
            ids->push_back(subscription.id);
    }
    return best;
}

}  // namespace

void ShardState::Impl::attach_history(Session& session, const QueueLimits& limits) {
    set_queue_limits(session, limits);
    histories_.open(session.id).set_limits(history_limits(limits), now_, *batch_);
}

void ShardState::Impl::record(const Incoming& incoming, const Session& session,
                              EnqueueResult& result) {
    HistoryLog& log = *histories_.find(session.id);
    log.append(incoming.view.topic,
               {histories_.wall_time(log), now_, incoming.expires_at, incoming.flat}, *batch_);
    ++result.queued;
}

void ShardState::Impl::on(const TrimHistory& body) {
    HistoryLog* log = histories_.find(body.session);
    if (log == nullptr) return answer(AnswerCode::NotFound);
    log->expire(now_, *batch_);
    const bool purges = body.cause == HistoryTrim::Purge;
    const uint64_t messages =
        purges ? log->purge(body.before, *batch_) : log->trim(body.before, *batch_);
    history_messages_cut_ += messages;
    if (!purges && messages > 0) {
        actions_->limited.push_back(
            {LimitAction::Kind::HistoryTrimmed, QueueLimit::HistoryBudget, body.session,
             sessions_.find(body.session)->client_id,
             static_cast<uint32_t>(std::min<uint64_t>(messages, UINT32_MAX))});
    }
    answer(AnswerCode::Applied);
}

Status ShardState::Impl::load_histories(const storage::StateStore& store) {
    if (Status loaded = histories_.load(store); !loaded.ok()) return loaded;
    std::optional<SessionId> unmatched;
    for (const auto& [id, log] : histories_.all()) {
        const Session* session = sessions_.find(id);
        if (session == nullptr || !session->durable || !session->durable->flow.is_history())
            unmatched = id;
    }
    sessions_.for_each([&](const Session& each) {
        if (each.durable && each.durable->flow.is_history() && histories_.find(each.id) == nullptr)
            unmatched = each.id;
    });
    if (unmatched) return corrupt_record("history", history_segment_key(*unmatched, 0).view());
    return {};
}

// A requeue fills at most half of the queue, or a live message would push a requeued one out.
ShardState::RequeueRoom ShardState::Impl::requeue_room(const Session& session) const {
    const SessionQueue& queue = session.durable->queue;
    const QueueLimits limits = limits_of(session);
    const ReplayHolds::Hold* hold = holds_.find(session.id);
    const uint64_t messages = queue.messages() + (hold != nullptr ? hold->held.size() : 0);
    const uint64_t bytes = queue.bytes() + (hold != nullptr ? hold->bytes : 0);
    const auto lacking = [](uint64_t used, uint64_t limit) {
        return limit - std::min(used, limit);
    };
    const uint32_t cap = session.durable->flow.cap;
    uint64_t count = std::min(lacking(messages, limits.messages_max / 2),
                              lacking(queue.span(), span_max(limits) / 2));
    if (cap != 0) count = std::min(count, lacking(messages, cap));
    if (messages == 0) count = std::max<uint64_t>(count, 1);
    return {static_cast<uint32_t>(count), lacking(bytes, limits.bytes_max / 2),
            messages == 0 ? limits.bytes_max : 0};
}

void ShardState::Impl::on(const Requeue& body) {
    Session* session = sessions_.find(body.session);
    if (!takes_requeue(session)) return answer(AnswerCode::NotFound);
    std::vector<Incoming> taken;
    uint64_t bytes = 0;
    for (const std::string_view flat : body.messages) {
        auto view = decode(flat);
        if (!view) return answer(AnswerCode::Malformed);
        if (requeue_qos(*session->durable, view->topic, nullptr) == mqtt::QoS::AtMostOnce) continue;
        view->retain = false;
        view->publisher = 0;  // The original publisher must not be paced for this copy.
        taken.push_back({flat, *view, expiry_of(view->message_expiry_s)});
        bytes += mqtt::counted_size(flat);
    }
    const RequeueRoom room = requeue_room(*session);
    const bool alone = taken.size() == 1 && bytes <= room.single_bytes;
    if (taken.size() > room.messages || (bytes > room.bytes && !alone))
        return answer(AnswerCode::LimitExceeded);
    EnqueueResult result;
    for (const Incoming& incoming : taken) {
        ids_.clear();
        Delivery delivery;
        delivery.session = session;
        delivery.qos = std::min(requeue_qos(*session->durable, incoming.view.topic, &ids_),
                                std::max(incoming.view.qos, mqtt::QoS::AtLeastOnce));
        delivery.id_count = ids_.size();
        push(incoming, delivery, BodyId(), result);
    }
    answer(AnswerCode::Applied, result);
}

// Reads.

const HistoryLog* ShardState::Impl::history_of(std::string_view client_id) const {
    const Session* session = sessions_.find(client_id);
    return session == nullptr ? nullptr : histories_.find(session->id);
}

// A purge can end inside a segment, whose record then has the time of a hidden message. In that
// case the oldest time is read from the first visible message.
HistoryStatus ShardState::Impl::history_status(const HistoryLog& log, ClusterTime now) const {
    HistoryStatus status = log.status(now);
    if (status.messages == 0 || status.first != log.head().first ||
        status.first == log.segments().front().first || store_ == nullptr)
        return status;
    std::string value;
    const auto found = store_->get(history_message_key(log.session(), status.first).view(), value);
    if (const auto oldest = found.ok() && *found ? HistoryRecord::read(value) : std::nullopt)
        status.oldest_ms = oldest->wall_ms;
    return status;
}

std::optional<HistoryStatus> ShardState::history(std::string_view client_id,
                                                 ClusterTime leader_now) const {
    const HistoryLog* log = impl_->history_of(client_id);
    if (log == nullptr) return std::nullopt;
    return impl_->history_status(*log, leader_now);
}

HistoryScan ShardState::plan_history_read(const HistoryQuery& query, ClusterTime leader_now) const {
    const HistoryLog* log = impl_->history_of(query.client_id);
    if (log == nullptr) return {};
    return {*log, query, leader_now, impl_->message_time(leader_now),
            impl_->timelines_.of(log->session())};
}

uint64_t ShardState::history_excess(std::string_view client_id, const QueueLimits& limits,
                                    ClusterTime leader_now) const {
    const HistoryLog* log = impl_->history_of(client_id);
    return log == nullptr ? 0 : log->excess(history_limits(limits), leader_now);
}

const Histories& ShardState::histories() const {
    return impl_->histories_;
}

uint64_t ShardState::history_bytes_deleted() const {
    return impl_->histories_.deleted_bytes();
}

uint64_t ShardState::history_messages_cut() const {
    return impl_->history_messages_cut_;
}

bool ShardState::requeues(SessionId id, std::string_view topic, mqtt::TenantKey tenant) const {
    const Session* session = impl_->sessions_.find(id);
    return takes_requeue(session) &&
           requeue_qos(*session->durable, topic, nullptr) != mqtt::QoS::AtMostOnce &&
           impl_->topics_of(*session, topic).grant.covers(tenant);
}

ShardState::RequeueRoom ShardState::requeue_room(SessionId id) const {
    const Session* session = impl_->sessions_.find(id);
    return takes_requeue(session) ? impl_->requeue_room(*session) : RequeueRoom();
}

}  // namespace quorate::cluster
