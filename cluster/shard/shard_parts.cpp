// Shared groups that are spread: the home keeps a part in the shard of each member, and a part
// serves its members without the outbox.
#include <algorithm>
#include <map>
#include <utility>

#include "cluster/mutants.h"
#include "cluster/sessions/denials.h"
#include "cluster/shard/shard_impl.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {

// At the home.

void ShardState::Impl::on(const SpreadGroup& body) {
    SharedGroup* group = groups_.find(body.group);
    if (group == nullptr || group->is_part() || (group->declared && group->declared->dead_letters))
        return answer(AnswerCode::NotFound);
    groups_.spread(*group, subscriptions_.last_serial().next());
    for (const GroupMember& member : group->members)
        owe_part(*group, member);
    list_parts(*group);
    actions_->group_messages.push_back(group->name);
    answer(AnswerCode::Applied);
}

void ShardState::Impl::owe_part(const SharedGroup& group, const GroupMember& member) {
    if (!group.is_spread() || group.is_part()) return;
    const ShardId shard = part_of(member, identity_.shard, identity_.layout);
    if (shard == identity_.shard) return;
    subscriptions_.renew_shared(RouteKey::of_part(share_filter_of(group.name), shard), *batch_);
    actions_->routes_wanted = true;
}

// Returns true once the part's member list is made. Until then that shard may still hold the part
// of an earlier group with the same name, whose backlog is to be dropped.
bool ShardState::Impl::has_part(const SharedGroup& group, ShardId shard) const {
    if (!group.is_spread() || group.is_part()) return false;
    if (shard == identity_.shard || mutated(RuleMutant::UnmadePartListed)) return true;
    const RouteKey key = RouteKey::of_part(share_filter_of(group.name), shard);
    return subscriptions_.route(key).made >= group.spread_serial;
}

void ShardState::Impl::list_parts(SharedGroup& group) {
    if (!group.is_spread() || group.is_part()) return;
    std::map<ShardId, uint32_t> members;
    for (const GroupMember& member : group.members)
        ++members[part_of(member, identity_.shard, identity_.layout)];
    const std::size_t unmade =
        std::erase_if(members, [&](const auto& part) { return !has_part(group, part.first); });
    // The first parts are listed all at once. With only some of them, a hash strategy would
    // choose other members for a while, and break the order (G15).
    if (unmade > 0 && group.parts.empty() && options_.has(ShardRules::LayoutBounds)) return;
    set_parts(group, GroupParts(members));
}

void ShardState::Impl::set_parts(SharedGroup& group, GroupParts parts) {
    if (parts == group.parts) return;
    group.parts = std::move(parts);
    groups_.mark(group);
    subscriptions_.renew_shared({share_filter_of(group.name), SessionId()}, *batch_);
    actions_->routes_wanted = true;
    actions_->group_messages.push_back(group.name);
}

void ShardState::Impl::end_parts(const SharedGroup& group) {
    if (!group.is_spread()) return;
    for (const RouteKey& key : subscriptions_.parts(share_filter_of(group.name)))
        (void)subscriptions_.set_shared(key, false, mqtt::QoS::AtMostOnce, *batch_);
    actions_->routes_wanted = true;
}

SetPart ShardState::Impl::wanted_part(const RouteKey& key, const OwedRoute& owed) const {
    SetPart part;
    part.group = *shared_group_of(key.filter);
    const SharedGroup* group = groups_.find(part.group);
    if (!owed.present || group == nullptr) return part;
    part.id = group->id;
    part.settings = group->declared;
    for (const GroupMember& member : group->members) {
        if (part_of(member, identity_.shard, identity_.layout) == key.part())
            part.members.push_back(member);
    }
    return part;
}

bool ShardState::has_part(std::string_view name, ShardId shard) const {
    const SharedGroup* found = impl_->groups_.find(name);
    return found != nullptr && impl_->has_part(*found, shard);
}

// At a part.

void ShardState::Impl::on(const SetPart& body) {
    const std::string filter = share_filter_of(body.group);
    const auto parsed = mqtt::parse_filter(filter);
    SharedGroup* part = groups_.find(body.group);
    if (!parsed || !parsed->shared() || (part != nullptr && !part->is_part()) ||
        shard_of_group(body.group, identity_.layout) == identity_.shard) {
        return answer(AnswerCode::Malformed);
    }
    const bool renamed = body.id != 0 && mutated(RuleMutant::PartIdIgnored);
    if (part != nullptr && part->home_id != body.id && !renamed) {
        drop_group_messages(*part);
        groups_.erase(*part, *batch_);
    }
    actions_->group_messages.emplace_back(body.group);
    if (body.id == 0) return answer(AnswerCode::Applied);
    part = &groups_.get(body.group);
    part->home_id = body.id;
    set_settings(*part, body.settings);
    part->members.clear();
    for (const GroupMember& member : body.members) {
        if (!is_current(filter, member) || part->find(member.member) != nullptr) continue;
        part->members.push_back(member);
        if (member.durable()) actions_->presence.push_back(member.member.session);
    }
    part->sum_up();
    groups_.mark(*part);
    answer(AnswerCode::Applied);
}

// A durable member is current if its subscription still has the serial that the home named. That
// proves that its group has not ended, which takes a later serial. If the member has subscribed
// again, the home has yet to hear of it, and will then send the members again.
bool ShardState::Impl::is_current(const std::string& filter, const GroupMember& member) const {
    if (!member.durable()) return !producers_.down(member.member.node);
    const OwedRoute route = subscriptions_.route({filter, member.member.session});
    return member.member.shard == identity_.shard &&
           ((route.present && route.wanted == member.serial) ||
            mutated(RuleMutant::PartTakesOldMember));
}

void ShardState::Impl::leave_part(const Session& session, std::string_view filter) {
    SharedGroup* part = groups_.find(*shared_group_of(filter));
    if (part == nullptr || !part->is_part() || mutated(RuleMutant::PartKeepsLeaver)) return;
    const GroupMember member{Destination::to_session(identity_.shard, session.id),
                             mqtt::QoS::AtMostOnce, RouteSerial(UINT64_MAX)};
    if (groups_.change_member(*part, member, true)) group_changed(*part);
}

void ShardState::Impl::on(const ReturnBacklog& body) {
    SharedGroup* part = groups_.find(body.group);
    if (part == nullptr || !part->is_part()) return answer(AnswerCode::NotFound);
    const std::string filter = share_filter_of(body.group);
    for (uint32_t left = body.messages; left > 0 && !part->messages.empty(); --left) {
        const GroupMessage message =
            *groups_.take(*part, part->messages.begin()->first, Ending::moved(), *batch_);
        OutboxEntry entry;
        entry.body = message.body;
        entry.bytes = message.bytes;
        entry.expires_at = message.expires_at;
        entry.qos = message.qos;
        return_to_group(filter, std::move(entry));
    }
    answer(AnswerCode::Applied);
}

// A member of QoS 0 is never local: it is sent a copy of the body, and applying reads no bodies.
std::optional<ShardState::Impl::LocalMember> ShardState::Impl::local_member(
    const SharedGroup& group, const Destination& member) {
    if (!group.is_spread() || member.kind != DestinationKind::Session ||
        member.shard != identity_.shard) {
        return std::nullopt;
    }
    // A direct move would overtake picks that the home put into the outbox before it spread (G15).
    if (options_.has(ShardRules::LayoutBounds) && !group.is_part() &&
        outbox_.size({OutboxTargetKind::Session, identity_.shard, Incarnation()}) > 0)
        return std::nullopt;
    Session* session = sessions_.find(member.session);
    if (session == nullptr || !session->durable) return std::nullopt;
    const auto& subscriptions = session->durable->subscriptions;
    const auto found = subscriptions.find(share_filter_of(group.name));
    if (found == subscriptions.end() || found->second.qos == mqtt::QoS::AtMostOnce)
        return std::nullopt;
    return LocalMember{session, found->second};
}

bool ShardState::Impl::has_window(const Session& session) {
    return session.attached() &&
           session.durable->queue.shared() < session.attachment->receive_maximum;
}

void ShardState::Impl::queue_picked(const LocalMember& member, const GroupMessage& message,
                                    bool retain) {
    const Subscription& subscription = member.subscription;
    EntryRecord entry;
    entry.qos = std::min(subscription.qos, static_cast<mqtt::QoS>(message.qos));
    entry.retain = retain && subscription.retain_as_published;
    entry.share = subscription.share;
    entry.expires_at = message.expires_at;
    entry.queued_at_s = QueueAges::second_of(now_);
    entry.bytes = message.bytes;
    entry.body = message.body;
    if (subscription.id != 0) entry.subscription_ids.push_back(subscription.id);
    EnqueueResult counted;
    (void)append(*member.session, entry, {}, counted);
    bodies_.release(message.body);
    note_member_room(*member.session);
}

// The home and the part fill the same window of a member, and the home learns late how much room is
// left. A pick of the home that does not fit therefore waits in the part's queue.
bool ShardState::Impl::wait_in_part(const Session& session, std::string_view filter,
                                    const Incoming& incoming) {
    const auto name = shared_group_of(filter);
    SharedGroup* part = name ? groups_.find(*name) : nullptr;
    if (part == nullptr || !part->is_part() ||
        part->find(Destination::to_session(identity_.shard, session.id)) == nullptr) {
        return false;
    }
    actions_->home_picks.push_back(session.id);
    const bool fits = part->messages.empty() && has_window(session);
    // Only the home knows all members that may still read a denied message.
    if (fits || incoming.view.qos == mqtt::QoS::AtMostOnce || !Denials(incoming.view).empty() ||
        mutated(RuleMutant::HomePickBeyondWindow)) {
        return false;
    }
    push_group(*part, {bodies_.add(incoming.flat, *batch_), mqtt::counted_size(incoming.flat),
                       incoming.expires_at, static_cast<uint8_t>(incoming.view.qos)});
    return true;
}

std::pair<BodyId, BodyId> ShardState::picked_bodies(std::string_view group) const {
    return {impl_->outbox_.oldest_pick(group).value_or(impl_->bodies_.next()),
            impl_->bodies_.next()};
}

}  // namespace quorate::cluster
