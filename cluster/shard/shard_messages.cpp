// Messages into queues and acknowledgements out of them: R-6, MQTT 5 §3.3.4, §4.3, §4.4.
#include <algorithm>
#include <array>
#include <utility>

#include "cluster/mutants.h"
#include "cluster/shard/shard_impl.h"
#include "cluster/topics/state_key.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/topic.h"
#include "storage/state_store.h"

namespace quorate::cluster {

std::optional<mqtt::MessageView> ShardState::Impl::decode(std::string_view flat) const {
    auto view = mqtt::decode_message(flat);
    if (!view || !mqtt::valid_topic_name(view->topic)) return std::nullopt;
    return view;
}

bool ShardState::Impl::take_from_outbox(const std::optional<OutboxSource>& source,
                                        const CommandResult& repeat, RepeatFilters::Place place) {
    if (!source) return true;
    const OutboxTarget& stream = source->stream.target;
    if (stream.kind == OutboxTargetKind::Publisher && producers_.down(stream.node)) {
        // Its loop cannot be answered any more, and what was taken of it is forgotten.
        ++counters_.commands_stale;
        answer(AnswerCode::Applied, repeat);
        return false;
    }
    switch (repeats_.take(*source, place)) {
        case RepeatVerdict::First:
            return true;
        case RepeatVerdict::Repeat:
            ++counters_.outbox_repeats;
            answer(AnswerCode::Applied, repeat);
            return false;
        case RepeatVerdict::Refused:
            if (const LimitAction what{LimitAction::Kind::Dropped, QueueLimit::RepeatFilter,
                                       SessionId(), owner_name(identity_.shard), 1};
                stream.kind == OutboxTargetKind::Publisher) {
                counters_.dropped.refuse(RefusalReason::OutboxFull, what, actions_->limited);
            } else {
                drop(DropReason::Refused, what);
            }
            answer(AnswerCode::LimitExceeded);
            return false;
    }
    return false;
}

void ShardState::Impl::on(const Enqueue& body) {
    const auto view = decode(body.message);
    if (!view) {
        answer(AnswerCode::Malformed);
        return;
    }
    EnqueueResult repeat;
    repeat.repeat = true;
    // A loop's publisher still waits, so what the sessions lack must not pass for a repeat. Owners
    // number QoS 1 from level 18, perhaps before this shard has its rules.
    const bool awaited =
        body.source && body.source->stream.target.kind == OutboxTargetKind::Publisher;
    const bool refusals_last =
        awaited &&
        (keeps_messages() || view->qos == mqtt::QoS::AtLeastOnce || is_check(*body.source));
    if (refusals_last &&
        (producers_.down(body.source->stream.target.node) || repeats_.refuses(*body.source))) {
        repeat.rejected = 1;
        producers_.note_refused(*header_);
    }
    if (!take_from_outbox(body.source, repeat)) return;
    Incoming incoming{body.message, *view, expiry_of(view->message_expiry_s), body.promoted,
                      body.sleepers};
    if (body.source && !awaited) incoming.owed = &*body.source;
    // A member's copy is not reported: its group has been.
    if (mqtt::is_traced(*view) && !body.only) [[unlikely]] {
        incoming.sighting = &actions_->sightings.emplace_back(
            mqtt::Sighting{.mark = mqtt::trace_mark(*view), .reached = 1});
    }
    EnqueueResult result;
    deliveries_.clear();
    ids_.clear();
    if (body.only) {
        const bool from_group =
            body.source && body.source->stream.target.kind == OutboxTargetKind::Session;
        restrict_to(incoming, *body.only, from_group ? &body.source->stream : nullptr);
    } else {
        match(incoming, body.tenant, result);
    }
    deliver(incoming, result);
    if (result.rejected > 0) producers_.note_refused(*header_);
    if (result.rejected > 0 && refusals_last) repeats_.refuse(*body.source);
    answer(AnswerCode::Applied, result);
}

void ShardState::Impl::match_stored(std::string_view topic, mqtt::TenantKey tenant,
                                    std::vector<Hit>& hits, mqtt::Sighting* sighting) const {
    subscriptions_.match(topic, hits);
    if (tenant == mqtt::TenantKey::None) [[likely]]
        return;
    const Session* reported = nullptr;
    std::erase_if(hits, [&](const Hit& hit) {
        if (stores(*hit.session, hit.subscription, tenant)) return false;
        if (sighting != nullptr && std::exchange(reported, hit.session) != hit.session)
            sighting->add(hit.session->client_id.view(), mqtt::Fate::Denied);
        return true;
    });
}

void ShardState::Impl::match(const Incoming& incoming, mqtt::TenantKey tenant,
                             EnqueueResult& result) {
    hits_.clear();
    match_stored(incoming.view.topic, tenant, hits_,
                 incoming.promoted ? nullptr : incoming.sighting);
    for (std::size_t from = 0; from < hits_.size();) {
        std::size_t to = from + 1;
        while (to < hits_.size() && hits_[to].shares_copy(hits_[from]))
            ++to;
        match_session(incoming, from, to, result);
        from = to;
    }
}

// One copy for the matching subscriptions that share it, at their best QoS and with all their
// Subscription Identifiers, an equal one as often as it matches [MQTT-3.3.4-2] to -5.
void ShardState::Impl::match_session(const Incoming& incoming, std::size_t from, std::size_t to,
                                     EnqueueResult& result) {
    Delivery delivery;
    delivery.session = hits_[from].session;
    const SessionFlow& flow = delivery.session->durable->flow;
    if (!flow.takes(incoming.view.topic)) return;
    delivery.first_id = ids_.size();
    bool any = false;
    for (std::size_t i = from; i < to; ++i) {
        const Subscription& subscription = hits_[i].subscription;
        if (subscription.no_local && incoming.view.publisher == delivery.session->publisher) {
            continue;
        }
        any = true;
        delivery.qos = std::max(delivery.qos, subscription.qos);
        delivery.retain = delivery.retain || subscription.retain_as_published;
        const bool room = ids_.size() - delivery.first_id < kSubscriptionIdsMax;
        if (subscription.id != 0 && room) ids_.push_back(subscription.id);
    }
    if (!any) {
        ++result.no_local;
        if (incoming.sighting != nullptr && !incoming.promoted)
            incoming.sighting->add(delivery.session->client_id, mqtt::Fate::NoLocal);
        return;
    }
    delivery.id_count = ids_.size() - delivery.first_id;
    const bool promotes = flow.promotes(delivery.qos);
    const bool named = incoming.promoted && !mutated(RuleMutant::PromotedByState);
    delivery.queues_qos0 = named
                               ? std::ranges::binary_search(incoming.sleepers, delivery.session->id)
                               : delivery.session->queues_qos0();
    const bool passed_over = incoming.promoted && !promotes && !delivery.queues_qos0;
    if (passed_over && !mutated(RuleMutant::PromotedForAll)) return;
    delivery.qos = std::min(delivery.qos, incoming.view.qos);
    if (promotes) delivery.qos = std::max(delivery.qos, mqtt::QoS::AtLeastOnce);
    delivery.retain = delivery.retain && incoming.view.retain;
    deliveries_.push_back(delivery);
}

void ShardState::Impl::restrict_to(const Incoming& incoming, const Restriction& only,
                                   const OutboxStream* picked_by) {
    const bool from_group = picked_by != nullptr;
    for (const SessionId id : only.sessions) {
        Session* session = sessions_.find(id);
        const Subscription* subscription = nullptr;
        if (session != nullptr && session->durable) {
            const auto found = session->durable->subscriptions.find(only.filter);
            if (found != session->durable->subscriptions.end()) subscription = &found->second;
        }
        if (subscription == nullptr) {
            // The member went while the message was on its way: it goes to another one. QoS 2 too,
            // since its delivery has not begun [MQTT-4.8.2-5].
            const bool back = from_group && incoming.view.qos != mqtt::QoS::AtMostOnce &&
                              shared_group_of(only.filter).has_value();
            if (!back) {
                drop(DropReason::SessionEnded, discarded(only.filter));
                continue;
            }
            OutboxEntry entry;
            entry.body = bodies_.add(incoming.flat, *batch_);
            entry.bytes = mqtt::counted_size(incoming.flat);
            entry.expires_at = incoming.expires_at;
            entry.qos = static_cast<uint8_t>(incoming.view.qos);
            return_to_group(only.filter, std::move(entry));
            continue;
        }
        if (from_group) note_member_room(*session);
        if (from_group && picked_by->source != identity_.shard &&
            wait_in_part(*session, only.filter, incoming)) {
            continue;
        }
        Delivery delivery;
        delivery.session = session;
        delivery.qos = std::min(subscription->qos, incoming.view.qos);
        delivery.retain = subscription->retain_as_published && incoming.view.retain;
        delivery.queues_qos0 = session->queues_qos0();
        delivery.share = subscription->share;
        delivery.first_id = ids_.size();
        if (subscription->id != 0) ids_.push_back(subscription->id);
        delivery.id_count = ids_.size() - delivery.first_id;
        deliveries_.push_back(delivery);
    }
}

void ShardState::Impl::deliver(const Incoming& incoming, EnqueueResult& result) {
    std::size_t queued = 0;
    bool shared = false;
    if (!histories_.all().empty()) [[unlikely]] {
        std::erase_if(deliveries_, [&](const Delivery& delivery) {
            if (!delivery.session->durable->flow.is_history()) return false;
            if (!delivery.queued()) return true;
            record(incoming, *delivery.session, result);
            if (incoming.sighting != nullptr)
                incoming.sighting->add(delivery.session->client_id, mqtt::Fate::Queued);
            return true;
        });
    }
    for (const Delivery& delivery : deliveries_) {
        const bool kept = delivery.queued();
        queued += kept ? 1 : 0;
        shared = shared || delivery.share != 0;
        if (!kept) live_copy(incoming, delivery, result);
    }
    if (queued == 0) return;
    // A copy that may have to go back to its group needs a body of its own: apply reads nothing.
    const BodyId body = queued > 1 || shared ? bodies_.add(incoming.flat, *batch_) : BodyId();
    for (const Delivery& delivery : deliveries_) {
        if (!delivery.queued()) continue;
        const uint32_t before = result.queued;
        push(incoming, delivery, body, result);
        if (incoming.sighting != nullptr) [[unlikely]] {
            incoming.sighting->add(delivery.session->client_id, result.queued > before
                                                                    ? mqtt::Fate::Queued
                                                                    : mqtt::Fate::QueueFull);
        }
    }
    if (body.value() != 0) bodies_.release(body);
}

void ShardState::Impl::live_copy(const Incoming& incoming, const Delivery& delivery,
                                 EnqueueResult& result) {
    const bool away = !delivery.session->attached();
    const bool lost = away && !options_.queue_qos0;
    if (incoming.sighting != nullptr) [[unlikely]] {
        incoming.sighting->add(delivery.session->client_id,
                               lost ? mqtt::Fate::Offline : mqtt::Fate::Queued);
    }
    if (lost) {
        ++result.offline_qos0;
        ++counters_.offline_qos0;
        return;
    }
    if (result.live_qos0 == 0) {
        actions_->messages.emplace_back(as_bytes(incoming.flat));
    }
    ++result.live_qos0;
    LiveCopy copy;
    if (!away) copy.connection = delivery.session->attachment->connection;
    copy.session = delivery.session->id;
    copy.epoch = delivery.session->epoch;
    copy.retain = delivery.retain;
    copy.replayed = incoming.replayed && options_.has(ShardRules::StoredGroups);
    copy.message = static_cast<uint32_t>(actions_->messages.size() - 1);
    const auto* first = ids_.data() + delivery.first_id;
    copy.subscription_ids.assign(first, first + delivery.id_count);
    actions_->live.push_back(std::move(copy));
}

void ShardState::Impl::push(const Incoming& incoming, const Delivery& delivery, BodyId body,
                            EnqueueResult& result) {
    Session& session = *delivery.session;
    EntryRecord entry;
    entry.qos = delivery.qos;
    entry.retain = delivery.retain;
    entry.share = delivery.share;
    entry.expires_at = incoming.expires_at;
    entry.queued_at_s = QueueAges::second_of(now_);
    entry.bytes = mqtt::counted_size(incoming.flat);
    entry.body = body;
    if (delivery.id_count > 0) {
        const auto* first = ids_.data() + delivery.first_id;
        entry.subscription_ids.assign(first, first + delivery.id_count);
    }
    const bool during_replay = !session.durable->replays.empty() &&
                               options_.has(ShardRules::StoredGroups) && !incoming.replayed &&
                               delivery.share == 0;
    if (during_replay) return push_during_replay(session, incoming, std::move(entry), result);
    (void)append(session, entry, incoming, result);
}

MessageNumber ShardState::Impl::append(Session& session, const EntryRecord& entry,
                                       const Incoming& incoming, EnqueueResult& result) {
    // Without its topic, a message has to follow all that return to the queue.
    if (incoming.flat.empty()) release_suspended(session, UINT64_MAX);
    SessionQueue& queue = session.durable->queue;
    const uint32_t bytes = entry.bytes;
    const BodyId body = entry.body;
    const QueueLimits limits = limits_of(session);
    if (!admit(session, entry, incoming, result)) return {};
    record_.clear();
    RecordWriter out(record_);
    write_entry_head(out, entry);

    QueuedMessage message;
    message.body = body;
    message.record =
        SharedBytes(as_bytes(record_), body.value() == 0 ? as_bytes(incoming.flat) : ByteView{});
    message.expires_at = entry.expires_at;
    message.queued_at_s = entry.queued_at_s;
    message.bytes = bytes;
    message.share = entry.share;
    message.qos = entry.qos;
    if (body.value() == 0) message.prefix = prefix_hash(incoming.view);
    const std::string_view record = message.record.text();
    if (body.value() != 0) bodies_.hold(body);
    const MessageNumber number = queue.push(std::move(message));
    batch_->put_new(StateKey(Family::Entry).u64(session.id.value()).u64(number.value()).view(),
                    record);
    ++queued_messages_;
    if (entry.qos == mqtt::QoS::AtMostOnce && session.gateway() != nullptr)
        ++session.gateway()->queued_qos0;
    ages_.add(entry.queued_at_s);
    queued_bytes_ += bytes;
    sessions_.count_queued(session, bytes);
    if (body.value() == 0) inline_bytes_ += bytes;
    if (queue.attached()) {
        ++connected_messages_;
        connected_bytes_ += bytes;
    }
    ++result.queued;
    if (limits.total_bytes != 0) ++metered_;
    if (options_.has(ShardRules::FlowControl) && is_long(session, limits)) {
        const mqtt::MessageView& view = incoming.view;
        actions_->long_queues.push_back(
            {actions_->answers.size(), session.id, view.publisher,
             static_cast<uint32_t>(view.topic.size() + view.payload.size())});
    }
    sessions_.mark(session, SessionTable::kCursor);
    arm_purge(session, entry.expires_at);
    tail_.added(session.id, number, record.size(), sessions_);
    auto& fresh = actions_->new_messages;
    if (session.attached() && (fresh.empty() || fresh.back() != session.id)) {
        fresh.push_back(session.id);
    }
    if (!suspended_.all().empty()) [[unlikely]]
        divert(session, number, entry, incoming);
    return number;
}

QueuedMessage ShardState::Impl::take_entry(Session& session, MessageNumber number, Ending why) {
    QueuedMessage entry = session.durable->queue.settle(number);
    if (!device_commands_.empty() && !suspended_.has(session.id, number)) [[unlikely]]
        end_device_command(entry.body, why.reason());
    --queued_messages_;
    if (entry.qos == mqtt::QoS::AtMostOnce && session.gateway() != nullptr)
        --session.gateway()->queued_qos0;
    ages_.remove(entry.queued_at_s);
    queued_bytes_ -= entry.bytes;
    sessions_.count_queued(session, -int64_t{entry.bytes});
    if (entry.body.value() == 0) inline_bytes_ -= entry.bytes;
    if (session.durable->queue.attached()) {
        --connected_messages_;
        connected_bytes_ -= entry.bytes;
    }
    if (entry.share != 0) note_member_room(session);
    sessions_.mark(session, SessionTable::kCursor);
    return entry;
}

void ShardState::Impl::settle(Session& session, MessageNumber number, Ending why) {
    const QueuedMessage entry = take_entry(session, number, why);
    if (entry.body.value() != 0) bodies_.release(entry.body);
}

void ShardState::Impl::on(const Ack& body) {
    if (mutated(RuleMutant::StaleAckApplied) && body.items.empty())
        return answer(AnswerCode::Applied, AckResult{});
    Session* session = attached_session(body.session, body.epoch);
    if (session == nullptr) return;
    AckResult result;
    for (const AckItem& item : body.items) {
        if (!acknowledge(*session, item)) ++result.ignored;
    }
    for (const FailedJob& job : body.failed) {
        if (!return_failed(*session, job)) ++result.ignored;
    }
    advance_window(*session);
    result.first_unacked = session->durable->queue.first_unacked();
    result.next = session->durable->queue.next();
    answer(AnswerCode::Applied, result);
}

void ShardState::Impl::advance_window(Session& session) {
    SessionQueue& queue = session.durable->queue;
    queue.advance();
    tail_.trim(sessions_);
    // The replay may be waiting for room in the queue.
    if (const auto* hold = holds_.find(session.id); hold != nullptr && !hold->held.empty()) {
        const QueueLimits share = replay_share(session);
        if (queue.messages() >= share.messages_max / 2 || queue.bytes() >= share.bytes_max / 2)
            holds_.note_progress(session.id, now_, *batch_);
    }
}

bool ShardState::Impl::acknowledge(Session& session, const AckItem& item) {
    SessionQueue& queue = session.durable->queue;
    const QueuedMessage* entry = queue.find(item.number);
    if (entry == nullptr || item.number > queue.sent_mark()) return false;
    const bool exactly_once = entry->qos == mqtt::QoS::ExactlyOnce;
    const bool open = entry->state == QueuedState::Open;
    std::optional<DropReason> lost;
    switch (item.kind) {
        case AckKind::Puback:
            if (exactly_once) return false;
            break;
        case AckKind::PubrecOk:
            if (exactly_once && !open) return true;  // said before
            if (!queue.pubrec(item.number)) return false;
            sessions_.mark(session, SessionTable::kCursor);
            return true;
        case AckKind::PubrecError:
            // Of QoS 1 it is a PUBACK with a failure: done as well.
            if (!open) return false;
            // What a connector has kept as a dead letter is not lost.
            if (const DeadLetters::Queue* kept = dead_letters_.find(session.id);
                kept == nullptr || kept->letter_of(item.number) == 0)
                lost = DropReason::Rejected;
            break;
        case AckKind::Pubcomp:
            if (!exactly_once || open) return false;
            break;
        case AckKind::TooLarge:
            if (!open) return false;
            lost = DropReason::TooLarge;
            break;
        case AckKind::Denied:
            if (!open) return false;
            lost = DropReason::Denied;
            break;
        case AckKind::Expired:
            if (!open) return false;
            lost = DropReason::Expired;
            break;
    }
    if (!lost) {
        settle(session, item.number, Ending::delivered());
    } else if ((lost == DropReason::Rejected || lost == DropReason::TooLarge) &&
               belongs_to_group(*entry)) {
        // Only the group's home knows whether it is a declared queue, which keeps such a message.
        return_entry(session, item.number, true,
                     lost == DropReason::Rejected ? OutboxMark::Rejected : OutboxMark::TooLarge);
    } else if (lost == DropReason::Denied && entry->share != 0 &&
               entry->qos != mqtt::QoS::AtMostOnce && options_.has(ShardRules::LayoutBounds)) {
        return_entry(session, item.number, true);
    } else {
        settle(session, item.number, drop(*lost, discarded(session.client_id.view())));
    }
    if (item.kind == AckKind::Puback || item.kind == AckKind::Pubcomp)
        session.durable->flow.confirm_report();
    ++session.attachment->acknowledged;
    ++actions_->acknowledged;
    return true;
}

void ShardState::Impl::purge_queue(Session& session, std::size_t max) {
    SessionQueue& queue = session.durable->queue;
    const std::vector<MessageNumber> due = queue.expired(message_now(), max);
    for (const MessageNumber number : due) {
        settle(session, number, drop(DropReason::Expired, discarded(session.client_id.view())));
        holds_.dropped(session.id, number, *batch_);
    }
    queue.advance();
    // The window may have moved over what is gone.
    if (session.attached() && queue.messages() > 0) actions_->new_messages.push_back(session.id);
    timers_.set(session.purge_at, ClusterTime(), TimerKind::QueuePurge, session.id.value());
    sessions_.mark(session, SessionTable::kCursor);
    if (options_.has(ShardRules::FlowControl) && due.size() == max && queue.messages() > 0) {
        // More may be due. In a long queue they would use the node's budgets for hours.
        timers_.set(session.purge_at, ClusterTime(now_.value() + 1), TimerKind::QueuePurge,
                    session.id.value());
    } else {
        arm_purge(session, queue.next_expiry());
    }
    trim_evicted(session, TrimQueue::kStep);
    tend_suspended(session);
}

void ShardState::Impl::on(const PurgeQueue& body) {
    Session* session = sessions_.find(body.session);
    if (session == nullptr || !session->durable) return answer(AnswerCode::NotFound);
    SessionQueue& queue = session->durable->queue;
    for (uint32_t dropped = 0; dropped < PurgeQueue::kStep; ++dropped) {
        if (drop_suspended(*session, body.before, std::nullopt)) continue;
        const auto oldest = queue.oldest_droppable();
        if (!oldest || *oldest >= body.before) break;
        settle(*session, *oldest, drop(DropReason::Purged, discarded(session->client_id.view())));
        holds_.dropped(session->id, *oldest, *batch_);
        queue.advance();
    }
    tail_.trim(sessions_);
    answer(AnswerCode::Applied);
}

// Reads hide what has expired, so purging only frees room: once per period and session is enough.
void ShardState::Impl::arm_purge(Session& session, ClusterTime expires_at) {
    constexpr uint64_t kPurgePeriodMs = 5000;
    if (expires_at.value() == 0) return;
    const ClusterTime at =
        std::max(deadline_of(expires_at), ClusterTime(now_.value() + kPurgePeriodMs));
    if (session.purge_at.value() != 0 && session.purge_at <= at) return;
    timers_.set(session.purge_at, at, TimerKind::QueuePurge, session.id.value());
    sessions_.mark(session, SessionTable::kCursor);
}

void ShardState::Impl::return_shared(Session& session, uint16_t share) {
    DurableState& durable = *session.durable;
    const MessageNumber sent = durable.queue.sent_mark();
    std::vector<MessageNumber> back;
    durable.queue.for_each(MessageNumber(), [&](MessageNumber number, const QueuedMessage& entry) {
        const bool wanted = entry.share != 0 && (share == 0 || entry.share == share);
        const bool begun = entry.qos == mqtt::QoS::ExactlyOnce && number <= sent;
        if (wanted && !begun && entry.qos != mqtt::QoS::AtMostOnce) back.push_back(number);
        return true;
    });
    for (const MessageNumber number : back)
        return_entry(session, number, false);
    durable.queue.advance();
}

void ShardState::Impl::return_entry(Session& session, MessageNumber number, bool denied,
                                    OutboxMark mark) {
    const QueuedMessage message = take_entry(session, number, Ending::moved());
    OutboxEntry entry;
    entry.body = message.body;
    entry.bytes = message.bytes;
    entry.expires_at = message.expires_at;
    entry.qos = static_cast<uint8_t>(message.qos);
    entry.mark = mark;
    if (denied) entry.member = Destination::to_session(identity_.shard, session.id);
    return_to_group(session.durable->shares.at(message.share), std::move(entry));
}

void ShardState::Impl::on(const RecallShared& body) {
    Session* session = sessions_.find(body.session);
    if (session == nullptr || !session->durable) return answer(AnswerCode::NotFound);
    if (session->attached()) return answer(AnswerCode::StaleEpoch);
    const auto& subscriptions = session->durable->subscriptions;
    const auto found = subscriptions.find(share_filter_of(body.group));
    if (found != subscriptions.end() && session->durable->queue.shared() > 0)
        return_shared(*session, found->second.share);
    answer(AnswerCode::Applied);
}

}  // namespace quorate::cluster
