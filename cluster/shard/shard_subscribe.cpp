// Subscriptions, the routes they make, the retained messages that follow, and membership in shared
// groups: R-4, MQTT 5 §3.8, §3.10, §3.3.1.3, §4.8.2.
#include <algorithm>
#include <set>

#include "cluster/mutants.h"
#include "cluster/shard/shard_impl.h"
#include "cluster/topics/route_records.h"
#include "cluster/topics/state_key.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/topic.h"
#include "storage/state_store.h"

namespace quorate::cluster {

namespace {

// A free number for a shared subscription; 0 when the session has as many as there are numbers.
uint16_t take_share_number(DurableState& durable, std::string_view filter) {
    for (const auto& [number, name] : durable.shares) {
        if (name == filter) return number;
    }
    constexpr std::size_t kSharesMax = 60'000;
    if (durable.shares.size() >= kSharesMax) return 0;
    while (durable.next_share == 0 || durable.shares.contains(durable.next_share)) {
        ++durable.next_share;
    }
    const uint16_t number = durable.next_share;
    durable.next_share = static_cast<uint16_t>(number == 65'535 ? 1 : number + 1);
    durable.shares.emplace(number, filter);
    return number;
}

// Numbers whose subscription is gone stay while entries may still name them.
void forget_unused_shares(DurableState& durable) {
    const auto subscribed = [&durable](const auto& share) {
        return durable.subscriptions.contains(share.second);
    };
    if (std::ranges::all_of(durable.shares, subscribed)) return;
    std::set<uint16_t> used;
    durable.queue.for_each(MessageNumber(), [&used](MessageNumber, const QueuedMessage& entry) {
        if (entry.share != 0) used.insert(entry.share);
        return true;
    });
    durable.shares.erase_if(
        [&](const auto& share) { return !subscribed(share) && !used.contains(share.first); });
}

uint32_t count_shared(const DurableState& durable) {
    constexpr std::string_view kShared = "$share/";
    uint32_t count = 0;
    for (auto at = durable.subscriptions.lower_bound(kShared);
         at != durable.subscriptions.end() && at->first.starts_with(kShared); ++at) {
        ++count;
    }
    return count;
}

// A replay of an earlier connection that closely follows `filter`. One that lies further on is
// found when a replay before it ends; searching all would be quadratic for a session with many
// filters.
std::optional<OwedReplay> owed_soon_after(const Session& session, std::string_view filter) {
    constexpr int kLookedAtMax = 64;
    const auto& replays = session.durable->replays;
    auto at = replays.upper_bound(filter);
    for (int looked = 0; looked < kLookedAtMax && at != replays.end(); ++looked, ++at) {
        if (at->second.id.epoch != session.epoch) return OwedReplay{at->first, at->second};
    }
    return std::nullopt;
}

}  // namespace

void ShardState::Impl::on(const Subscribe& body) {
    Session* session = attached_session(body.session, body.epoch);
    if (session == nullptr) return;
    if (body.grant && grants_.change(session->id, *body.grant, now_, *batch_))
        renew_memberships(*session);
    if (body.grant && body.requests.empty())
        return answer(AnswerCode::Applied, memberships_of(*session));
    SubscribeResult result;
    result.filters.reserve(body.requests.size());
    uint32_t shared = count_shared(*session->durable);
    for (const SubscriptionRequest& request : body.requests) {
        const uint32_t shared_room = body.shared_max - std::min(shared, body.shared_max);
        const RequestedSubscription& made = result.filters.emplace_back(
            subscribe(*session, request, shared_room, body.grant.has_value()));
        if (made.shared && made.is_new && !mqtt::is_failure(made.code)) ++shared;
        if (made.wait_for.value() != 0) actions_->routes_wanted = true;
    }
    advance_hold(*session);
    answer(AnswerCode::Applied, std::move(result));
}

SubscribeResult ShardState::Impl::memberships_of(const Session& session) const {
    SubscribeResult result;
    for (const auto& [number, filter] : session.durable->shares) {
        if (!session.durable->subscriptions.contains(filter)) continue;
        RequestedSubscription& member = result.filters.emplace_back();
        member.shared = true;
        member.member = session.id;
        member.wait_for = subscriptions_.route({filter, session.id}).wait_for();
    }
    return result;
}

// `shared_max`: how many more shared subscriptions the session may have.
RequestedSubscription ShardState::Impl::subscribe(Session& session,
                                                  const SubscriptionRequest& request,
                                                  uint32_t shared_max, bool needs_grant) {
    RequestedSubscription result;
    const auto parsed = mqtt::parse_filter(request.filter);
    if (!parsed) {
        result.code = mqtt::ReasonCode::TopicFilterInvalid;
        return result;
    }
    DurableState& durable = *session.durable;
    const auto found = durable.subscriptions.find(request.filter);
    result.is_new = found == durable.subscriptions.end();
    if (result.is_new && durable.subscriptions.size() >= options_.subscriptions_max) {
        result.code = mqtt::ReasonCode::QuotaExceeded;
        return result;
    }
    if (result.is_new && parsed->shared() && shared_max == 0) {
        result.code = mqtt::ReasonCode::QuotaExceeded;
        return result;
    }
    Subscription subscription;
    subscription.qos = request.qos;
    subscription.no_local = request.no_local;
    subscription.retain_as_published = request.retain_as_published;
    subscription.retain_handling = request.retain_handling;
    subscription.id = request.subscription_id;
    subscription.own_copy = request.own_copy;
    subscription.needs_grant = needs_grant;
    if (parsed->shared()) {
        if (!result.is_new && found->second.needs_grant != needs_grant)
            subscriptions_.renew_shared({std::string(request.filter), session.id}, *batch_);
        result = subscribe_shared(session, request, subscription);
        if (mqtt::is_failure(result.code)) return result;
        subscription.share = take_share_number(durable, request.filter);
    } else {
        subscription.may_sleep = durable.gateway != nullptr;
        const RouteSerial before = subscriptions_.last_serial();
        const bool same_qos =
            mutated(RuleMutant::WiderSelectorEarly) &&
            subscriptions_.route({std::string(request.filter), SessionId()}).best_qos >=
                request.qos;
        const OwedRoute& route = subscriptions_.add(session, request.filter, subscription, *batch_);
        result.code = static_cast<mqtt::ReasonCode>(request.qos);
        result.wait_for = route.wait_for();
        const bool early = mutated(RuleMutant::SubackEarly) && route.wanted <= before;
        if (early || same_qos) result.wait_for = RouteSerial();
    }
    if (result.is_new) {
        ++subscription_count_;
        sessions_.index_filter(session, request.filter, true);
    }
    durable.subscriptions[request.filter] = subscription;
    batch_->put_with(
        StateKey(Family::Subscription).u64(session.id.value()).last_text(request.filter).view(),
        [&](RecordWriter& out) { write_subscription(out, subscription); });
    const bool wanted =
        request.retain_handling == mqtt::RetainHandling::Send ||
        (request.retain_handling == mqtt::RetainHandling::SendIfNew && result.is_new);
    // Without a new one the rest of an earlier one is still owed.
    if (request.replay && wanted && !parsed->shared()) {
        result.replay = {session.epoch, header_->number};
        const auto shard = shard_of_filter(request.filter, identity_.layout);
        set_replay(session, request.filter,
                   PendingReplay{result.replay, shard.value_or(ShardId()), {}});
    }
    return result;
}

void ShardState::Impl::set_replay(Session& session, std::string_view filter,
                                  std::optional<PendingReplay> replay) {
    auto& replays = session.durable->replays;
    const StateKey key = StateKey(Family::Replay).u64(session.id.value()).last_text(filter);
    const auto found = replays.find(filter);
    if (!replay) {
        if (found == replays.end()) return;
        batch_->remove(key.view());
        replays.erase(found);
        return;
    }
    const auto write = [&](RecordWriter& out) { write_replay(out, *replay); };
    if (found == replays.end()) {
        batch_->put_new_with(key.view(), write);  // most end before the buffer is written back
    } else if (found->second == *replay) {
        return;
    } else {
        batch_->put_with(key.view(), write);
    }
    replays.insert_or_assign(filter, std::move(*replay));
}

RequestedSubscription ShardState::Impl::subscribe_shared(Session& session,
                                                         const SubscriptionRequest& request,
                                                         Subscription subscription) {
    RequestedSubscription result;
    result.shared = true;
    result.member = session.id;
    DurableState& durable = *session.durable;
    result.is_new = !durable.subscriptions.contains(request.filter);
    forget_unused_shares(durable);
    if (take_share_number(durable, request.filter) == 0) {
        result.code = mqtt::ReasonCode::QuotaExceeded;
        return result;
    }
    sessions_.mark(session, SessionTable::kCursor);
    const OwedRoute route = subscriptions_.set_shared({std::string(request.filter), session.id},
                                                      true, subscription.qos, *batch_);
    result.code = static_cast<mqtt::ReasonCode>(subscription.qos);
    result.wait_for = route.wait_for();
    return result;
}

void ShardState::Impl::on(const Unsubscribe& body) {
    Session* session = attached_session(body.session, body.epoch);
    if (session == nullptr) return;
    DurableState& durable = *session->durable;
    UnsubscribeResult result;
    result.codes.reserve(body.filters.size());
    for (const std::string_view filter : body.filters) {
        const auto found = durable.subscriptions.find(filter);
        if (found == durable.subscriptions.end()) {
            result.codes.push_back(mqtt::ReasonCode::NoSubscriptionExisted);
            continue;
        }
        if (found->second.share != 0) return_shared(*session, found->second.share);
        remove_from_index(*session, filter, found->second);
        batch_->remove(
            StateKey(Family::Subscription).u64(session->id.value()).last_text(filter).view());
        set_replay(*session, filter, std::nullopt);
        sessions_.index_filter(*session, filter, false);
        durable.subscriptions.erase(found);
        --subscription_count_;
        result.codes.push_back(mqtt::ReasonCode::Success);
    }
    advance_hold(*session);
    answer(AnswerCode::Applied, std::move(result));
}

void ShardState::Impl::remove_from_index(Session& session, std::string_view filter,
                                         const Subscription& subscription) {
    if (subscription.share != 0) leave_part(session, filter);
    const OwedRoute route = subscription.share != 0
                                ? subscriptions_.set_shared({std::string(filter), session.id},
                                                            false, mqtt::QoS::AtMostOnce, *batch_)
                                : subscriptions_.remove(session, filter, *batch_);
    if (route.wait_for().value() != 0) actions_->routes_wanted = true;
}

// To the routes that were made below ShardRules::RouteSelectors.
void ShardState::Impl::add_selectors() {
    for (const Session* session : sessions_.ordered(SessionId(), sessions_.size())) {
        if (!session->durable || session->durable->flow.selector().takes_all()) continue;
        subscriptions_.reselect(*session, *batch_);
        actions_->routes_wanted = true;
    }
}

void ShardState::Impl::renew_memberships(const Session& session) {
    for (const auto& [number, filter] : session.durable->shares) {
        if (!session.durable->subscriptions.contains(filter)) continue;
        subscriptions_.renew_shared({filter, session.id}, *batch_);
        actions_->routes_wanted = true;
    }
}

// CONNACK does not wait for the routes of another partition; the next SUBACK of each filter does.
void ShardState::Impl::set_queue_limits(Session& session, std::optional<QueueLimits> limits) {
    SessionFlow& flow = session.durable->flow;
    // An upgrade must stop no publisher, so a connector that would soon refuse goes on dropping.
    if (limits && limits->by_default && flow.limits &&
        flow.limits->policy == QueuePolicy::DropOldest) {
        const DeadLetterCounts letters = dead_letter_counts(session.id);
        const GroupQueue queue = queue_of(session);
        // The shard does not know a budget or a quota, but sees that one has trimmed a backlog.
        constexpr uint64_t kBacklogBytes = uint64_t{256} << 10U;
        const bool trimmed = flow.dropped > 0 && queue.bytes > kBacklogBytes;
        if (flow.limits->by_default || queue.beyond_half() > 0 || trimmed ||
            (letters.dropped > 0 && letters.messages > 0))
            limits->policy = QueuePolicy::DropOldest;
    }
    const Selector before = flow.selector();
    const bool changes = settings_of(session).limits != limits;
    flow.limits = limits;
    if (changes && options_.has(ShardRules::Isolation)) renew_memberships(session);
    if (flow.selector() == before || mutated(RuleMutant::SelectorKeptAtAttach)) return;
    subscriptions_.reselect(session, *batch_);
    actions_->routes_wanted = true;
}

// With flow control a quarter, which keeps a replay below the threshold of pacing.
QueueLimits ShardState::Impl::replay_share(const Session& session) const {
    const QueueLimits limits = limits_of(session);
    const uint32_t parts = options_.has(ShardRules::FlowControl) ? 4 : 2;
    return {limits.messages_max / parts, limits.bytes_max / parts, limits.policy};
}

uint32_t ShardState::Impl::replay_room(const Session& session) const {
    const SessionQueue& queue = session.durable->queue;
    const QueueLimits share = replay_share(session);
    if (queue.messages() == 0) return std::max<uint32_t>(1, share.messages_max);
    const bool full = queue.messages() >= share.messages_max || queue.bytes() >= share.bytes_max ||
                      queue.span() >= span_max(limits_of(session)) / 2;
    return full ? 0 : share.messages_max - static_cast<uint32_t>(queue.messages());
}

uint32_t ShardState::replay_room(SessionId id) const {
    constexpr uint32_t kPage = 256;
    const Session* session = impl_->sessions_.find(id);
    if (session == nullptr || !session->durable) return kPage;  // the Replay is answered NotFound
    const SessionQueue& queue = session->durable->queue;
    const uint32_t room = std::min(kPage, impl_->replay_room(*session));
    const uint32_t worth = std::min(kPage, impl_->replay_share(*session).messages_max / 2);
    return queue.messages() == 0 || room >= worth ? room : 0;
}

RouteSerial ShardState::awaited_route(std::string_view filter) const {
    if (mutated(RuleMutant::SurveyBeforeRoute)) return {};
    return impl_->subscriptions_.route({std::string(filter), SessionId()}).wait_for();
}

bool ShardState::is_only_replay(SessionId id) const {
    const Session* session = impl_->sessions_.find(id);
    if (session == nullptr || !session->durable || session->durable->replays.size() != 1)
        return false;
    return impl_->holds_.find(id) == nullptr;
}

void ShardState::Impl::on(const Replay& body) {
    const auto unknown = [this](ShardId shard) { return shard.value() >= identity_.layout.shards; };
    const auto is_void = [&](const SourceFence& fence) {
        return unknown(fence.source) || fence.term == Term();
    };
    if (std::ranges::any_of(body.ahead, unknown) || std::ranges::any_of(body.fences, is_void))
        return answer(AnswerCode::Malformed);
    for (const SourceFence& fence : body.fences) {
        if (mutated(RuleMutant::JoinedPageUnfenced) || producers_.hear(fence)) continue;
        ++counters_.commands_stale;
        return answer(AnswerCode::StaleSource);
    }
    Session* session = sessions_.find(body.session);
    const PendingReplay* owed = nullptr;
    if (session != nullptr && session->durable) {
        const auto found = session->durable->replays.find(body.filter);
        if (found != session->durable->replays.end()) owed = &found->second;
    }
    // The page may have been taken before, and its answer lost.
    ReplayResult result;
    if (owed == nullptr || owed->id != body.id) {
        result.output = duplicate_replay(body).output;
        answer(AnswerCode::NotFound,
               options_.has(ShardRules::StoredGroups) ? CommandResult(result) : CommandResult());
        return;
    }
    result.left = *owed;
    const bool ahead = !body.ahead.empty();
    if (!ahead && (owed->shard != body.from.shard || owed->after != body.from.after)) {
        // Two connections asked for the same page; the first to come was taken.
        result.output = duplicate_replay(body).output;
        answer(AnswerCode::Applied, std::move(result));
        return;
    }
    const auto subscribed = session->durable->subscriptions.find(body.filter);
    ASSERT(subscribed != session->durable->subscriptions.end(), "a replay without subscription");
    const SessionQueue& queue = session->durable->queue;
    const MessageNumber first = queue.next();
    const std::size_t copies = actions_->live.size();
    result.full = !take_replayed(*session, subscribed->second, body, result);
    if (options_.has(ShardRules::StoredGroups)) {
        if (queue.next() != first)
            result.output.last_queued = MessageNumber(queue.next().value() - 1);
        result.output.live_copies = static_cast<uint32_t>(actions_->live.size() - copies);
    }
    if (!result.full && ahead) {
        for (const ShardId shard : body.ahead)
            result.left->note_ahead(shard);
    } else if (!result.full && body.next) {
        result.left->shard = body.next->shard;
        result.left->after = body.next->after;
    } else if (!result.full) {
        result.left.reset();
    }
    set_replay(*session, body.filter, result.left);
    // Thousands of filters that find nothing would hold live messages for minutes.
    advance_hold(*session, !body.messages.empty());
    if (!result.left) result.then = owed_soon_after(*session, body.filter);
    answer(AnswerCode::Applied, std::move(result));
}

// False when there was no room for all; `left` then begins behind the last that was taken.
bool ShardState::Impl::take_replayed(Session& session, const Subscription& subscription,
                                     const Replay& body, ReplayResult& result) {
    PendingReplay& left = *result.left;
    const SessionQueue& queue = session.durable->queue;
    const bool ahead = !body.ahead.empty();
    if (ahead) {
        uint64_t bytes = queue.bytes();
        for (const std::string_view flat : body.messages)
            bytes += mqtt::counted_size(flat);
        if (body.messages.size() > replay_room(session) || bytes > replay_share(session).bytes_max)
            return false;
    }
    ids_.clear();
    if (subscription.id != 0) ids_.push_back(subscription.id);
    for (std::size_t at = 0; at < body.messages.size(); ++at) {
        const std::string_view flat = body.messages[at];
        const auto view = decode(flat);
        if (!view) continue;
        const ShardId shard = shard_of_topic(view->topic, identity_.layout);
        // Another connection's page may have brought it, in its turn or ahead of it.
        const bool passed =
            shard < left.shard || (shard == left.shard && view->topic <= left.after);
        if (left.came_ahead(shard) || (ahead && passed)) {
            // That page's answer may be lost, and with it how far live messages must wait.
            result.output = duplicate_replay(body).output;
            continue;
        }
        Delivery delivery;
        delivery.session = &session;
        delivery.qos = std::min(subscription.qos, view->qos);
        const SessionFlow& flow = session.durable->flow;
        if (flow.promotes(subscription.qos))
            delivery.qos = std::max(delivery.qos, mqtt::QoS::AtLeastOnce);
        delivery.retain = true;
        delivery.queues_qos0 = session.queues_qos0();
        delivery.id_count = ids_.size();
        // Of an empty queue the first message may have all.
        const bool fits = ahead || queue.messages() == 0 ||
                          (replay_room(session) > 0 && queue.bytes() + mqtt::counted_size(flat) <=
                                                           replay_share(session).bytes_max);
        const bool taken =
            flow.takes(view->topic) &&
            (body.tenants.empty() || stores(session, subscription, body.tenants[at])) &&
            !gets_live(session, body.id, *view, subscription.own_copy);
        if (taken && delivery.queued() && !fits) return false;
        const bool own = subscription.no_local && view->publisher == session.publisher;
        deliveries_.assign(own || !taken ? 0 : 1, delivery);
        EnqueueResult counted;
        deliver({flat, *view, expiry_of(view->message_expiry_s), false, {}, true}, counted);
        if (ahead) continue;
        left.shard = shard;
        left.after = view->topic;
    }
    return true;
}

void ShardState::Impl::on(const Made& body) {
    for (const MadeRoute& made : body.routes) {
        const RouteKey key{std::string(made.filter), made.member};
        if (!subscriptions_.made(key, made.serial, *batch_)) continue;
        if (key.is_part()) {
            if (SharedGroup* group = groups_.find(*shared_group_of(key.filter))) list_parts(*group);
            continue;
        }
        actions_->made.push_back({key.filter, key.member, made.serial});
        // The group's leader takes a new member for connected; one that has left since was unknown
        // to it when it did.
        if (made.member.value() != 0) actions_->presence.push_back(made.member);
    }
    answer(AnswerCode::Applied);
}

void ShardState::Impl::on(const Route& body) {
    const auto parsed = mqtt::parse_filter(body.filter);
    const DestinationKind kind = body.destination.kind;
    const bool member = kind == DestinationKind::Session || kind == DestinationKind::Connection;
    if (!parsed || parsed->shared() != member || body.serial.value() == 0) {
        answer(AnswerCode::Malformed);
        return;
    }
    // Late from a node that is down: it must not come back after NodeDown removed it.
    const bool of_node = kind == DestinationKind::Node || kind == DestinationKind::Connection;
    if (of_node && producers_.down(body.destination.node)) {
        answer(AnswerCode::Fenced);
        return;
    }
    if (member) {
        change_member(body);
        return;
    }
    const RouteChange change{body.filter, body.destination, body.best_qos, body.remove,
                             body.serial, body.selector,    body.parts};
    if (routes_.change(change)) {
        actions_->changed_filters.emplace_back(body.filter);
        if (body.remove) {
            remove_route(*batch_, body.filter, body.destination);
        } else {
            put_route(*batch_, body.filter, change.entry());
        }
    }
    answer(AnswerCode::Applied, RouteResult{});
}

void ShardState::Impl::change_member(const Route& body) {
    const std::string_view name = *shared_group_of(body.filter);
    const bool known = groups_.find(name) != nullptr;
    if (known && groups_.find(name)->is_part()) return answer(AnswerCode::Malformed);
    if (known || !body.remove) {
        SharedGroup& group = groups_.get(name);
        const GroupMember member{body.destination, body.best_qos, body.serial, body.window,
                                 body.settings};
        const GroupMember* present = group.find(body.destination);
        const auto before = present != nullptr ? std::optional(*present) : std::nullopt;
        // Its loop refuses a member of QoS 0, unless that has not heard of the queue yet.
        const bool leaves = body.remove || (group.declared && member.qos == mqtt::QoS::AtMostOnce);
        if (groups_.change_member(group, member, leaves)) {
            if (before) owe_part(group, *before);
            if (!leaves) owe_part(group, member);
            group_changed(group);
        }
    }
    // A member counts once the group's own route is made; leaving waits for nothing.
    const OwedRoute route = subscriptions_.route({share_filter_of(name), SessionId()});
    answer(AnswerCode::Applied, RouteResult{body.remove ? RouteSerial() : route.wait_for()});
}

// The group's own route follows its members; without members it ends and its messages die. A
// declared queue keeps both.
void ShardState::Impl::group_changed(SharedGroup& group) {
    // A part keeps its backlog until the home asks for it, or says that the group has ended.
    if (group.is_part()) {
        if (group.members.empty() && mutated(RuleMutant::PartEndsWithMembers))
            drop_group_messages(group);
        return actions_->group_messages.push_back(group.name);
    }
    const bool lasts = group.declared && !mutated(RuleMutant::QueueEndsWithMembers);
    const auto best = lasts ? mqtt::QoS::ExactlyOnce : SharedGroups::best_qos(group);
    const bool routed = best && !(group.declared && group.declared->dead_letters);
    const OwedRoute route =
        subscriptions_.set_shared({share_filter_of(group.name), SessionId()}, routed,
                                  best.value_or(mqtt::QoS::AtMostOnce), *batch_);
    if (route.wait_for().value() != 0) actions_->routes_wanted = true;
    if (best) {
        list_parts(group);
        if (!group.messages.empty()) actions_->group_messages.push_back(group.name);
        return;
    }
    end_parts(group);
    drop_group_messages(group);
    groups_.erase(group, *batch_);
}

}  // namespace quorate::cluster
