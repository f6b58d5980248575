// What is owed to other shards, and the queues of shared groups: R-5, rules "Shared groups", MQTT 5
// §4.3.3, §4.8.2; retained messages of this shard's topics, MQTT 5 §3.3.1.3.
#include <algorithm>
#include <utility>

#include "cluster/mutants.h"
#include "cluster/sessions/denials.h"
#include "cluster/shard/shard_impl.h"
#include "cluster/topics/state_key.h"
#include "proto/base/hash.h"
#include "proto/mqtt/event_format.h"
#include "proto/mqtt/origin.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

bool holds(const CompactVector<uint16_t>& received, PacketId id) {
    return std::ranges::binary_search(received, id.value());
}

// The age of a declared queue becomes the message's expiry, which it then keeps on every hop.
std::optional<uint32_t> lifetime_in(const SharedGroup& group, const mqtt::MessageView& message) {
    if (!group.declared || group.declared->age_s == 0) return message.message_expiry_s;
    return std::min(group.declared->age_s, message.message_expiry_s.value_or(UINT32_MAX));
}

}  // namespace

void ShardState::Impl::put_outbox(const OutboxTarget& target, OutboxEntry entry) {
    outbox_.put(target, std::move(entry), *batch_);
    note_outbox_moved(target);
}

void ShardState::Impl::note_outbox_moved(const OutboxTarget& target) {
    actions_->outbox_ready = true;
    std::vector<OutboxTarget>& targets = actions_->outbox_targets;
    if (targets.empty() || targets.back() != target) targets.push_back(target);
}

bool ShardState::outbox_done_may_wait(const OutboxTarget& target) const {
    // The others end a delivery to a client, or return a message to its group.
    const bool forwarded =
        target.kind == OutboxTargetKind::Topic || target.kind == OutboxTargetKind::Session;
    return forwarded && !impl_->outbox_.any_awaited() && impl_->outbox_.window_is_ample(target);
}

void ShardState::Impl::on(const OutboxPut& body) {
    Session* session = attached_session(body.session, body.epoch);
    if (session == nullptr) return;
    const auto view = decode(body.message);
    if (!view || body.packet_id.value() == 0) {
        answer(AnswerCode::Malformed);
        return;
    }
    OutboxPutResult result;
    result.publisher = session->publisher;
    auto& received = session->durable->received;
    if (holds(received, body.packet_id)) {
        result.already_received = true;
        answer(AnswerCode::Applied, result);
        return;
    }
    if (outbox_.full(mqtt::counted_size(body.message)) ||
        received.size() >= options_.received_ids_max) {
        result.code = mqtt::ReasonCode::QuotaExceeded;
        refuse(QueueLimit::Outbox, session->id);
        answer(AnswerCode::LimitExceeded, result);
        return;
    }
    received.insert(std::ranges::upper_bound(received, body.packet_id.value()),
                    body.packet_id.value());
    sessions_.mark(*session, SessionTable::kReceived);
    OutboxEntry entry;
    entry.body = bodies_.add(body.message, *batch_);
    entry.bytes = mqtt::counted_size(body.message);
    entry.expires_at = expiry_of(view->message_expiry_s);
    entry.qos = static_cast<uint8_t>(view->qos);
    entry.account = account_of(*session);
    if (view->retain) entry.awaited = await_key(session->publisher, false);
    const ShardId shard = shard_of_topic(view->topic, identity_.layout);
    put_outbox({OutboxTargetKind::Topic, shard, Incarnation()}, std::move(entry));
    answer(AnswerCode::Applied, result);
}

void ShardState::Impl::on(const Release& body) {
    Session* session = attached_session(body.session, body.epoch);
    if (session == nullptr) return;
    auto& received = session->durable->received;
    if (body.packet_id.value() == 0 && !mutated(RuleMutant::ReleaseAllIgnored)) {
        received.clear();
        sessions_.mark(*session, SessionTable::kReceived);
        return answer(AnswerCode::Applied, ReleaseResult{true});
    }
    const auto found = std::ranges::lower_bound(received, body.packet_id.value());
    ReleaseResult result;
    result.found = found != received.end() && *found == body.packet_id.value();
    if (result.found && !mutated(RuleMutant::ReceivedIdKept)) {
        received.erase(found);
        sessions_.mark(*session, SessionTable::kReceived);
    }
    answer(AnswerCode::Applied, result);
}

void ShardState::Impl::on(const OutboxDone& body) {
    for (const OutboxNumber number : body.numbers) {
        const auto entry = outbox_.done(body.target, number, *batch_);
        if (entry && !device_commands_.empty()) end_device_command(entry->body, {});
        if (entry) bodies_.release(entry->body);
    }
    // The window moved.
    if (!body.numbers.empty()) note_outbox_moved(body.target);
    answer(AnswerCode::Applied);
}

// Under a name of its own: the same may also have been queued for sessions here. What a loop brings
// again after a change of owner was written before, and perhaps overwritten since; that it is
// a duplicate tells the owner that it may have been sent on as well. What no loop waits for any
// more may never have been written, and then nobody may see it (G4): it has no subscribers.
// What found no room stays refused, also when there is room by now: a later one may be written.
bool ShardState::Impl::take_retained(OutboxSource source, bool as_refused) {
    const RetainResult repeat;
    const OutboxTarget& stream = source.stream.target;
    if (stream.kind != OutboxTargetKind::Publisher) {
        source.stream.target.kind = OutboxTargetKind::Retained;
        return take_from_outbox(source, repeat);
    }
    if (mutated(RuleMutant::RetainedTwice)) return true;
    if (producers_.down(stream.node) || repeats_.settled(source)) {
        answer(AnswerCode::Duplicate, RetainResult{mqtt::ReasonCode::NoMatchingSubscribers});
        return false;
    }
    if (repeats_.taken(source, RepeatFilters::kRetained)) {
        answer(AnswerCode::Duplicate, repeat);
        return false;
    }
    const RepeatFilters::Place refused = RepeatFilters::place_of("");  // no group has that name
    if (repeats_.taken(source, refused)) {
        answer(AnswerCode::LimitExceeded, RetainResult{mqtt::ReasonCode::QuotaExceeded});
        return false;
    }
    return take_from_outbox(source, repeat, as_refused ? refused : RepeatFilters::kRetained);
}

void ShardState::Impl::on(const Retain& body) {
    const auto view = decode(body.message);
    if (!view) {
        answer(AnswerCode::Malformed);
        return;
    }
    // Before its source is noted: a repeat would count as written, and go to subscribers.
    if (retained_.superseded(*view) && !mutated(RuleMutant::OlderWriterRetained))
        return answer(AnswerCode::Applied, RetainResult{mqtt::ReasonCode::SessionTakenOver});
    RetainResult result;
    const bool room =
        view->payload.empty() || retained_.has_room(*view, mqtt::counted_size(body.message));
    const bool refused = body.refusal == Retain::Refusal::Decided ||
                         (body.refusal == Retain::Refusal::Lasts && !room);
    if (body.source && !take_retained(*body.source, refused)) return;
    if (refused)
        return answer(AnswerCode::LimitExceeded, RetainResult{mqtt::ReasonCode::QuotaExceeded});
    if (body.source && !body.audience.empty())
        repeats_.keep_audience(*body.source, hash64(view->topic), body.audience);
    // An online value is written once for a connection, so nobody else may change it (G12).
    if (!view->exempt && view->topic.starts_with(mqtt::kOnlineEventPrefix) &&
        retained_.holds_exempt(view->topic))
        return answer(AnswerCode::Applied, result);
    // What an outbox owes goes to its subscribers all the same, and then nobody may be told of an
    // older value any more (G4).
    const bool owed = body.source && body.source->stream.target.kind != OutboxTargetKind::Publisher;
    const bool written =
        view->payload.empty() || retained_.put(message_now(), body.message, *view, *batch_);
    if (view->payload.empty() || (owed && !written)) retained_.remove(view->topic, *batch_);
    if (!written) result.code = mqtt::ReasonCode::QuotaExceeded;
    actions_->retained_changed = actions_->retained_changed || written || owed;
    answer(written ? AnswerCode::Applied : AnswerCode::LimitExceeded, result);
}

// Shared groups.

void ShardState::Impl::on(const EnqueueGroup& body) {
    const auto view = decode(body.message);
    if (!view) {
        answer(AnswerCode::Malformed);
        return;
    }
    EnqueueGroupResult result;
    SharedGroup* group = groups_.find(body.group);
    // What a member gave back was admitted before: it waits whoever is left, and needs no room.
    const bool denied = !Denials(*view).empty();
    const bool returned =
        denied || (body.source && body.source->stream.target.kind == OutboxTargetKind::Group);
    // The same message may be for sessions and other groups of this shard too.
    const RepeatFilters::Place place = RepeatFilters::place_of(body.group);
    // Not counted as taken from the outbox: the leader forwards it.
    const bool once = body.source && view->qos == mqtt::QoS::ExactlyOnce;
    if (!returned &&
        (group == nullptr || !(once || body.always || group->declared || group->any_durable()))) {
        result.repeat = body.source && repeats_.taken(*body.source, place);
        answer(AnswerCode::Applied, result);
        return;
    }
    EnqueueGroupResult repeat;
    repeat.repeat = true;
    const uint64_t bytes = mqtt::counted_size(body.message);
    // Before it counts as taken: if the refusal is lost, the repeat must not be told success.
    const bool needs_room =
        !returned && !body.admitted && !(body.source && repeats_.taken(*body.source, place));
    const bool limited = needs_room && !(body.source && !keeps_messages() &&
                                         takes_output(*view, queue_of(*group), {}, group->name));
    const GroupRoom room = limited ? make_room(*group, bytes, body) : GroupRoom::Made;
    if (room == GroupRoom::Refused) {
        answer(AnswerCode::LimitExceeded, result);
        return;
    }
    if (!take_from_outbox(body.source, repeat, place)) return;
    if (room == GroupRoom::Dropped) return answer(AnswerCode::Applied, repeat);
    const OutboxMark mark = body.source ? body.source->mark : OutboxMark::None;
    // MQTT forbids giving a refused message to another member of an ordinary group [MQTT-4.8.2-6].
    const bool given_up = mark == OutboxMark::Rejected || mark == OutboxMark::TooLarge;
    if (group == nullptr || (given_up && !group->declared)) {
        const DropReason why =
            mark == OutboxMark::Rejected ? DropReason::Rejected : DropReason::TooLarge;
        drop(given_up ? why : DropReason::SessionEnded, discarded(share_filter_of(body.group)));
        return answer(AnswerCode::Applied, repeat);
    }
    if (group->declared && becomes_dead_letter(*group, *view, mark))
        return answer(AnswerCode::Applied, repeat);
    take_into_group(*group, body, *view);
}

void ShardState::Impl::take_into_group(SharedGroup& group, const EnqueueGroup& body,
                                       const mqtt::MessageView& view) {
    EnqueueGroupResult result;
    result.queued = true;
    const uint32_t bytes = mqtt::counted_size(body.message);
    const GroupMessage message{bodies_.add(body.message, *batch_), bytes,
                               expiry_of(lifetime_in(group, view)), static_cast<uint8_t>(view.qos)};
    const bool failed = group.declared && body.source && body.source->mark == OutboxMark::Failed;
    const uint64_t delay_ms =
        failed ? group.declared->jobs.delay_after(std::max(Denials::attempts_of(view), 1U)) : 0;
    // An earlier pick may have found no room (G15).
    const bool overtakes = options_.has(ShardRules::LayoutBounds) && group.has_waiting();
    const bool picked = body.member && !overtakes && group.find(*body.member) != nullptr;
    const auto local = picked ? local_member(group, *body.member) : std::nullopt;
    if (local && has_window(*local->session) && !group.has_waiting()) {
        result.delivered = true;
        queue_picked(*local, message, view.retain);
    } else if (picked && !local && outbox_.takes_pick(*body.member, bytes)) {
        put_picked(group, message, *body.member);
    } else {
        result.number = group.next;
        push_group(group, message, delay_ms);
    }
    if (group.declared && group.declared->dead_letters) trim_dead_letters(group);
    // Parts would go on filling the home, where only owners meet its limits.
    if (!Denials(view).empty() && queue_of(group).beyond_half() > 0) set_parts(group, {});
    answer(AnswerCode::Applied, result);
}

void ShardState::Impl::push_group(SharedGroup& group, const GroupMessage& message,
                                  uint64_t delay_ms) {
    if (delay_ms == 0) {
        groups_.push(group, message, *batch_);
    } else {
        // The Raft entry's time is rounded down, so add 1 ms: the retry must never be early.
        groups_.push_retry(group, message, ClusterTime(message_now().value() + delay_ms + 1),
                           *batch_);
    }
    if (group.settings.limits && group.settings.limits->total_bytes != 0) ++metered_;
    actions_->group_messages.push_back(group.name);
    const ClusterTime at = deadline_of(message.expires_at);
    if (at.value() != 0 && (group.purge_at.value() == 0 || at < group.purge_at)) {
        timers_.set(group.purge_at, at, TimerKind::GroupPurge, group.id);
        groups_.mark(group);
    }
}

void ShardState::Impl::purge_group(SharedGroup& group) {
    constexpr uint64_t kPurgePeriodMs = 5000;
    ClusterTime earliest;
    std::vector<MessageNumber> gone;
    for (const auto& [number, message] : group.messages) {
        const ClusterTime at = deadline_of(message.expires_at);
        if (at.value() == 0) continue;
        if (at <= now_) {
            gone.push_back(number);
        } else if (earliest.value() == 0 || at < earliest) {
            earliest = at;
        }
    }
    for (const MessageNumber number : gone)
        drop_from_group(group, number, DropReason::Expired);
    if (earliest.value() != 0) {
        earliest = std::max(earliest, ClusterTime(now_.value() + kPurgePeriodMs));
    }
    timers_.set(group.purge_at, earliest, TimerKind::GroupPurge, group.id);
    groups_.mark(group);
}

void ShardState::Impl::drop_from_group(SharedGroup& group, MessageNumber number,
                                       DropReason reason) {
    LimitAction what = discarded(share_filter_of(group.name));
    if (reason == DropReason::QueueMessages) what.kind = LimitAction::Kind::Dropped;
    const Ending why = drop(reason, std::move(what));
    bodies_.release(groups_.take(group, number, why, *batch_)->body);
}

void ShardState::Impl::on(const DropDenied& body) {
    SharedGroup* group = groups_.find(body.group);
    if (group == nullptr || !group->messages.contains(body.number))
        return answer(AnswerCode::NotFound);
    drop_from_group(*group, body.number,
                    body.for_room ? DropReason::QueueMessages : DropReason::Denied);
    answer(AnswerCode::Applied);
}

void ShardState::Impl::drop_group_messages(SharedGroup& group, DropReason reason) {
    while (!group.messages.empty())
        drop_from_group(group, group.messages.begin()->first, reason);
    timers_.set(group.purge_at, ClusterTime(), TimerKind::GroupPurge, group.id);
}

void ShardState::Impl::on(const GroupPick& body) {
    SharedGroup* group = groups_.find(body.group);
    if (group == nullptr) return answer(AnswerCode::NotFound);
    AnswerCode code = AnswerCode::Applied;
    GroupPickResult result;
    const MessagePick* previous = nullptr;
    std::optional<LocalMember> local;
    for (std::size_t at = 0; at <= body.further.size(); ++at) {
        const MessagePick& pick = at == 0 ? body.first : body.further[at - 1];
        // A part has few members, so most picks repeat the one before.
        if (previous == nullptr || previous->member != pick.member)
            local = local_member(*group, pick.member);
        previous = &pick;
        const AnswerCode own = move_picked(*group, pick, local);
        const uint64_t bit = uint64_t{1} << at;
        if (own == AnswerCode::Applied) result.moved |= bit;
        if (own == AnswerCode::Applied && local) result.delivered |= bit;
        if (own == AnswerCode::LimitExceeded) result.outbox_full |= bit;
        if (code == AnswerCode::Applied) code = own;
    }
    answer(code, result);
}

AnswerCode ShardState::Impl::move_picked(SharedGroup& group, const MessagePick& pick,
                                         const std::optional<LocalMember>& local) {
    if (group.find(pick.member) == nullptr || !group.messages.contains(pick.number) ||
        group.messages.contains(pick.after) || (local && !has_window(*local->session))) {
        return AnswerCode::NotFound;
    }
    if (!local && !outbox_.takes_pick(pick.member, group.messages.at(pick.number).bytes))
        return AnswerCode::LimitExceeded;
    const GroupMessage message = *groups_.take(group, pick.number, Ending::moved(), *batch_);
    if (local) {
        queue_picked(*local, message, pick.retain);
    } else {
        put_picked(group, message, pick.member);
    }
    return AnswerCode::Applied;
}

void ShardState::Impl::put_picked(const SharedGroup& group, const GroupMessage& message,
                                  const Destination& member) {
    OutboxEntry entry;
    entry.body = message.body;
    entry.bytes = message.bytes;
    entry.expires_at = message.expires_at;
    entry.qos = message.qos;
    entry.group = group.name;
    entry.member = member;
    if (group.settings.limits && group.settings.limits->total_bytes != 0) ++metered_;
    OutboxTarget target;
    if (member.kind == DestinationKind::Session) {
        target = {OutboxTargetKind::Session, member.shard, Incarnation()};
    } else {
        target = {OutboxTargetKind::Node, ShardId(), member.node};
        if (options_.has(ShardRules::StoredGroups)) entry.granted = group.find(member)->qos;
    }
    put_outbox(target, std::move(entry));
}

void ShardState::Impl::on(const OutboxReturn& body) {
    if (body.target.kind != OutboxTargetKind::Node) {
        answer(AnswerCode::Malformed);
        return;
    }
    std::vector<OutboxEntry> unacknowledged;
    for (const OutboxNumber number : body.numbers) {
        auto entry = outbox_.done(body.target, number, *batch_);
        if (!entry) continue;
        if (entry->group.empty()) {
            return_direct(std::move(*entry), body.cause);
        } else if (!body.failure.empty()) {
            entry->failure = body.failure;
            entry->granted.reset();
            return_to_group(share_filter_of(entry->group), *entry);
        } else if (body.cause == ReturnCause::Unacknowledged) {
            unacknowledged.push_back(std::move(*entry));
        } else if (body.cause == ReturnCause::Denied ||
                   (body.cause != ReturnCause::Unsent && keeps_messages())) {
            if (body.cause != ReturnCause::Denied) {
                entry->mark = body.cause == ReturnCause::Rejected ? OutboxMark::Rejected
                                                                  : OutboxMark::TooLarge;
            }
            entry->granted.reset();
            return_to_group(share_filter_of(entry->group), *entry);
        } else {
            return_to_queue(*entry);
        }
    }
    return_unacknowledged(std::move(unacknowledged));
    if (!body.numbers.empty()) note_outbox_moved(body.target);
    answer(AnswerCode::Applied);
}

void ShardState::Impl::return_to_queue(const OutboxEntry& entry) {
    SharedGroup* group = groups_.find(entry.group);
    // A salvage dissolves parts, while their group lives on.
    if (group == nullptr && options_.has(ShardRules::RouteSelectors) &&
        shard_of_group(entry.group, identity_.layout) != identity_.shard) {
        OutboxEntry back = entry;
        back.member = {};
        back.granted.reset();
        return return_to_group(share_filter_of(entry.group), std::move(back));
    }
    if (group == nullptr) {
        drop(DropReason::SessionEnded, discarded(share_filter_of(entry.group)));
        bodies_.release(entry.body);
        return;
    }
    push_group(*group, {entry.body, entry.bytes, entry.expires_at, entry.qos});
}

// Promised before, so it goes in even when the outbox is full; the queue it comes from was limited.
void ShardState::Impl::return_to_group(std::string_view share_filter, OutboxEntry entry) {
    const std::string_view group = *shared_group_of(share_filter);
    entry.group = group;
    put_outbox({OutboxTargetKind::Group, shard_of_group(group, identity_.layout), Incarnation()},
               std::move(entry));
}

}  // namespace quorate::cluster
