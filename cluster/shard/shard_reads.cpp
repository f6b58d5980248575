// What a leader reads: it decides nothing here, so the leader's clock may hide what has expired.
// Long, because it is all that anybody reads of a shard.
#include <algorithm>

#include "cluster/mutants.h"
#include "cluster/shard/shard_impl.h"
#include "cluster/topics/state_key.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "storage/state_store.h"

namespace quorate::cluster {

namespace {

// Remaining seconds, rounded up: never early (G8).
std::optional<uint32_t> remaining(ClusterTime expires_at, ClusterTime now) {
    if (expires_at.value() == 0) return std::nullopt;
    if (expires_at <= now) return 0;
    return static_cast<uint32_t>((expires_at.value() - now.value() + 999) / 1000);
}

// Reads entries of one queue that left memory: single ones by key, runs of them by a cursor.
class EntryReader {
  public:
    EntryReader(const storage::StateStore& store, SessionId session)
        : store_(store), session_(session) {}

    Result<std::string_view> read(MessageNumber number) {
        const StateKey key = StateKey(Family::Entry).u64(session_.value()).u64(number.value());
        if (++reads_ <= kSingleReads) {
            const Result<bool> found = store_.get(key.view(), value_);
            if (!found.ok()) return found.error();
            if (*found) return std::string_view(value_);
            return corrupt_record("missing queue entry", key.view());
        }
        if (cursor_ == nullptr) {
            const StateKey end = StateKey(Family::Entry).u64(session_.next().value());
            cursor_ = store_.cursor(key.view(), end.view());
        } else {
            cursor_->next();
        }
        if (cursor_->valid() && cursor_->key() != key.view()) cursor_->seek(key.view());
        if (cursor_->valid() && cursor_->key() == key.view()) return cursor_->value();
        if (!cursor_->status().ok()) return cursor_->status().error();
        return corrupt_record("missing queue entry", key.view());
    }

  private:
    static constexpr int kSingleReads = 4;  // making a cursor costs as much as several reads

    const storage::StateStore& store_;
    SessionId session_;
    std::string value_;
    std::unique_ptr<storage::StateCursor> cursor_;
    int reads_ = 0;
};

// Moves the beginning of a page to older messages while it has room.
struct PageStart {
    MessageNumber begin;
    uint32_t max_count = 0;
    uint64_t max_bytes = 0;
    uint32_t count = 0;
    uint64_t bytes = 0;

    // False: the page is full.
    bool take(MessageNumber number, uint32_t size) {
        bytes += size;
        if (count > 0 && bytes > max_bytes) return false;
        begin = number;
        return ++count < max_count;
    }
};

template <typename State>
SessionView view_of(const Session& session, const State& state) {
    SessionView view;
    view.id = session.id;
    view.client_id = session.client_id;
    view.identity = session.identity;
    view.protocol_version = session.version;
    view.durable = session.durable != nullptr;
    view.of_tenant = session.of_tenant;
    view.epoch = session.epoch;
    view.expiry_s = session.expiry_s;
    view.has_will =
        session.will != nullptr && !(session.attachment && session.attachment->earlier_will);
    view.must_let_go = session.waiting != nullptr || session.end_on_detach ||
                       state.timelines_.outdated(session.id, session.epoch);
    if (session.expires_at.value() != 0) view.expires_at = session.expires_at;
    if (session.sleeping() && !session.attached())
        view.sleep_until = session.gateway()->sleep_until;
    if (session.attachment) {
        view.connection = session.attachment->connection;
        view.receive_maximum = session.attachment->receive_maximum;
        view.acknowledged = session.attachment->acknowledged;
    }
    if (session.durable) {
        const SessionQueue& queue = session.durable->queue;
        view.first_unacked = queue.first_unacked();
        view.next = queue.next();
        view.mark = queue.mark();
        view.queued = queue.messages();
        view.queued_bytes = queue.bytes();
        if (const ReplayHolds::Hold* hold = state.holds_.find(session.id)) {
            view.queued += hold->held.size();
            view.queued_bytes += hold->bytes;
        }
        if (const SuspendedMessages::Backlog* aside = state.suspended_.find(session.id)) {
            view.queued += aside->messages.size();
            view.queued_bytes += aside->bytes;
        }
        view.queue_limits = state.limits_of(session);
        view.dropped = session.durable->flow.dropped;
        view.dead_letters = state.dead_letter_counts(session.id);
        if (const HistoryLog* log = state.histories_.find(session.id))
            view.history = state.history_status(*log, state.now_);
        view.evicted = session.durable->flow.evicted;
        view.offline_since = state.offline_since(session);
        queue.for_each(MessageNumber(), [&view](MessageNumber, const QueuedMessage& entry) {
            view.oldest_queued_at_s = entry.queued_at_s;
            return false;
        });
        view.subscriptions = static_cast<uint32_t>(session.durable->subscriptions.size());
    }
    return view;
}

}  // namespace

Status ShardState::read_queue(SessionId id, MessageNumber from, uint32_t max_count,
                              uint64_t max_bytes, ClusterTime leader_now,
                              const std::function<bool(const QueueEntryView&)>& visit,
                              const MayRead& may_read, uint64_t ask_from) const {
    ASSERT(impl_->store_ != nullptr, "read before load");
    const Session* session = impl_->sessions_.find(id);
    if (session == nullptr || !session->durable) return {};
    const DurableState& durable = *session->durable;
    EntryReader reader(*impl_->store_, id);
    std::string body;
    EntryRecord record;
    Status status;
    uint64_t bytes = 0;
    uint32_t count = 0;
    durable.queue.for_each(from, [&](MessageNumber number, const QueuedMessage& entry) {
        if (count == max_count || (count > 0 && bytes + entry.bytes > max_bytes)) return false;
        LargeEntry large{number, entry.bytes};
        if (entry.bytes >= ask_from && may_read) {
            large.body = entry.body.value();
            large.shared = large.body != 0 && impl_->bodies_.references(entry.body) > 1;
            if (!may_read(large)) return false;
        }
        ++count;
        bytes += entry.bytes;
        Result<std::string_view> value = entry.record.text();
        if (entry.record.empty()) value = reader.read(number);
        if (value.ok() && !read_entry(*value, record)) {
            value = corrupt_record(
                "queue entry", StateKey(Family::Entry).u64(id.value()).u64(number.value()).view());
        }
        Result<std::string_view> flat = record.message;
        if (value.ok() && entry.body.value() != 0 && large.known == nullptr) {
            flat = impl_->bodies_.read(entry.body, *impl_->store_, body);
        }
        auto message = value.ok() && flat.ok() ? mqtt::decode_message(*flat) : std::nullopt;
        if (large.known != nullptr && value.ok()) message = *large.known;
        if (!message) {
            status = !value.ok()  ? value.error()
                     : !flat.ok() ? flat.error()
                                  : corrupt_record("message", std::to_string(number.value()));
            return false;
        }
        QueueEntryView view;
        view.number = number;
        view.packet_id = durable.queue.packet_id(number);
        view.message = *message;
        view.message.qos = record.qos;
        view.message.retain = record.retain;
        view.subscription_ids = record.subscription_ids;
        view.remaining_expiry_s = remaining(entry.expires_at, impl_->message_time(leader_now));
        view.message.message_expiry_s = view.remaining_expiry_s;
        view.dup = number <= durable.queue.mark();
        view.pubrec_known = entry.state == QueuedState::PubrecKnown;
        view.expired = view.remaining_expiry_s == 0U && !view.dup && !view.pubrec_known;
        const auto share = durable.shares.find(entry.share);
        if (share != durable.shares.end()) view.share_filter = share->second;
        return visit(view);
    });
    return status;
}

MessageNumber ShardState::queue_page_before(SessionId id, MessageNumber before, uint32_t max_count,
                                            uint64_t max_bytes) const {
    const Session* session = impl_->sessions_.find(id);
    if (session == nullptr || !session->durable) return before;
    PageStart page{before, max_count, max_bytes};
    session->durable->queue.for_each_before(
        before, [&page](MessageNumber number, const QueuedMessage& entry) {
            return page.take(number, entry.bytes);
        });
    return page.begin;
}

MessageNumber ShardState::group_page_before(std::string_view name, MessageNumber before,
                                            uint32_t max_count, uint64_t max_bytes) const {
    const SharedGroup* group = impl_->groups_.find(name);
    if (group == nullptr) return before;
    PageStart page{before, max_count, max_bytes};
    for (auto at = group->messages.lower_bound(before); at != group->messages.begin();) {
        --at;
        if (!page.take(at->first, at->second.bytes)) break;
    }
    return page.begin;
}

bool ShardState::is_new(const CommandHeader& header) const {
    return header.lane.lane_class == LaneClass::Leader ||
           header.number >= impl_->producers_.expected(header.lane);
}

bool ShardState::may_refuse(const Command& command) const {
    // Its number was consumed: it changes nothing, and its refusal would contradict its answer.
    if (!is_new(command.header)) return false;
    const bool own = command.header.lane.lane_class == LaneClass::Leader;
    const CommandBody& body = command.body;
    // Hand-overs of an outbox and replays were accepted elsewhere. A loop's QoS 2 has a source
    // too, but its publisher still waits.
    const auto is_awaited = [this](const std::optional<OutboxSource>& source,
                                   RepeatFilters::Place place) {
        return !source || (source->stream.target.kind == OutboxTargetKind::Publisher &&
                           !impl_->repeats_.taken(*source, place));
    };
    if (const auto* enqueue = std::get_if<Enqueue>(&body)) {
        return own ? enqueue->promoted
                   : is_awaited(enqueue->source, RepeatFilters::kSessions) && !enqueue->only;
    }
    if (std::holds_alternative<Requeue>(body)) return true;
    if (const auto* forward = std::get_if<Forward>(&body)) return !forward->outputs.empty();
    if (own && !std::holds_alternative<EnqueueGroup>(body)) return false;
    if (const auto* enqueue = std::get_if<EnqueueGroup>(&body))
        return !enqueue->admitted &&
               is_awaited(enqueue->source, RepeatFilters::place_of(enqueue->group));
    // Who is owed something must be able to take it; Session Expiry 0 leaves with its connection.
    if (const auto* attach = std::get_if<Attach>(&body)) {
        return attach->session_expiry_s != 0 && !session(attach->client_id);
    }
    // A PUBLISH that was taken before has its PUBREC again: refused, its packet identifier would
    // count as free at one end only.
    if (const auto* put = std::get_if<OutboxPut>(&body)) {
        return !has_received(put->session, put->packet_id);
    }
    if (const auto* delay = std::get_if<Delay>(&body))
        return delay->packet_id.value() == 0 || !has_received(delay->session, delay->packet_id);
    if (std::holds_alternative<SendToDevice>(body)) return true;
    // That of a queued message frees as much as it takes.
    if (const auto* keep = std::get_if<KeepDeadLetter>(&body)) {
        const auto message = mqtt::decode_message(keep->message);
        return keep->kind == DeadLetterKind::Inbound ||
               (message && message->qos == mqtt::QoS::AtMostOnce);
    }
    const auto* subscribe = std::get_if<Subscribe>(&body);
    return subscribe != nullptr && !(subscribe->grant && subscribe->requests.empty());
}

bool ShardState::lacks_room_for_will(const Command& command) const {
    const auto* attach = std::get_if<Attach>(&command.body);
    return attach != nullptr && attach->will && !attach->given_up &&
           impl_->outbox_.full_of_wills() &&
           command.header.number >= impl_->producers_.expected(command.header.lane);
}

uint64_t ShardState::session_count() const {
    return impl_->sessions_.size();
}

std::optional<SessionView> ShardState::session(SessionId id) const {
    const Session* session = impl_->sessions_.find(id);
    if (session == nullptr) return std::nullopt;
    return view_of(*session, *impl_);
}

std::optional<SessionView> ShardState::session(std::string_view client_id) const {
    const Session* session = impl_->sessions_.find(client_id);
    if (session == nullptr) return std::nullopt;
    return view_of(*session, *impl_);
}

uint64_t ShardState::purgeable(SessionId id) const {
    const Session* session = impl_->sessions_.find(id);
    if (session == nullptr || !session->durable) return 0;
    const SessionQueue& queue = session->durable->queue;
    uint64_t count = impl_->suspended_.messages_of(id);
    queue.for_each(MessageNumber(), [&](MessageNumber number, const QueuedMessage& entry) {
        if (queue.droppable(number, entry)) ++count;
        return true;
    });
    return count;
}

std::vector<SessionId> ShardState::active_members() const {
    std::vector<SessionId> out;
    impl_->sessions_.for_each_sharing([&out](const Session& session) {
        const bool active = session.attached() || session.durable->queue.shared() > 0;
        if (active && !session.durable->shares.empty()) out.push_back(session.id);
    });
    return out;
}

bool ShardState::has_received(SessionId session, PacketId packet_id) const {
    const Session* found = impl_->sessions_.find(session);
    return found != nullptr && found->durable &&
           std::ranges::binary_search(found->durable->received, packet_id.value());
}

std::vector<SessionView> ShardState::sessions(SessionId after, uint32_t max) const {
    std::vector<SessionView> out;
    for (const Session* session : impl_->sessions_.ordered(after, max)) {
        out.push_back(view_of(*session, *impl_));
    }
    return out;
}

std::vector<SessionId> ShardState::sessions_under(std::span<const std::string> prefixes,
                                                  SessionId after, uint32_t max) const {
    std::vector<SessionId> out;
    for (const uint64_t id : impl_->sessions_.names().find(prefixes, after.value(), max))
        out.emplace_back(id);
    return out;
}

std::vector<SessionId> ShardState::sessions_keeping(Keeping what, SessionId after,
                                                    std::size_t max) const {
    std::vector<SessionId> out;
    const auto add = [&](const auto& sorted) {
        std::size_t left = max;
        for (auto at = sorted.upper_bound(after); at != sorted.end() && left > 0; ++at, --left) {
            if constexpr (requires { at->first; }) {
                if (impl_->sessions_.find(at->first) != nullptr) out.push_back(at->first);
            } else {
                out.push_back(*at);
            }
        }
    };
    add(impl_->holds_.all());
    add(impl_->suspended_.all());
    if (what == Keeping::Backlog) {
        add(impl_->sessions_.backlogged());
    } else {
        add(impl_->sessions_.keeping(false));
        add(impl_->dead_letters_.all());
    }
    if (what == Keeping::OutsideTenants) add(impl_->grants_.all());
    if (what == Keeping::Anything) {
        add(impl_->sessions_.keeping(true));
        add(impl_->histories_.all());
    }
    std::ranges::sort(out);
    out.erase(std::ranges::unique(out).begin(), out.end());
    out.resize(std::min(out.size(), max));
    return out;
}

std::vector<SubscriptionView> ShardState::subscriptions(SessionId id) const {
    std::vector<SubscriptionView> out;
    const Session* session = impl_->sessions_.find(id);
    if (session == nullptr || !session->durable) return out;
    for (const auto& [filter, subscription] : session->durable->subscriptions) {
        SubscriptionView view;
        view.filter = filter;
        view.qos = subscription.qos;
        view.no_local = subscription.no_local;
        view.retain_as_published = subscription.retain_as_published;
        view.retain_handling = subscription.retain_handling;
        view.subscription_id = subscription.id;
        const SessionId member = subscription.share == 0 ? SessionId() : id;
        const OwedRoute route = impl_->subscriptions_.route({filter, member});
        view.wanted = route.wanted;
        view.made = route.made;
        const auto replay = session->durable->replays.find(filter);
        if (replay != session->durable->replays.end()) view.replay = replay->second;
        out.push_back(std::move(view));
    }
    return out;
}

void ShardState::match(std::string_view topic, uint64_t publisher,
                       const std::function<void(const MatchedSession&)>& visit,
                       mqtt::Sighting* skipped, mqtt::TenantKey tenant) const {
    std::vector<Hit> hits;
    impl_->match_stored(topic, tenant, hits, skipped);
    std::vector<uint32_t> ids;
    for (std::size_t from = 0; from < hits.size();) {
        const Session* session = hits[from].session;
        MatchedSession match;
        ids.clear();
        bool any = false;
        for (const Hit& first = hits[from]; from < hits.size() && hits[from].shares_copy(first);
             ++from) {
            const Subscription& subscription = hits[from].subscription;
            if (subscription.no_local && publisher == session->publisher) continue;
            any = true;
            match.qos = std::max(match.qos, subscription.qos);
            match.retain_as_published =
                match.retain_as_published || subscription.retain_as_published;
            if (subscription.id != 0) ids.push_back(subscription.id);
        }
        const SessionFlow& flow = session->durable->flow;
        if (!flow.takes(topic) || (flow.is_history() && !flow.promotes(match.qos))) continue;
        if (!any) {
            if (skipped != nullptr) skipped->add(session->client_id.view(), mqtt::Fate::NoLocal);
            continue;
        }
        match.away = !session->attached();
        match.promotes =
            flow.promotes(match.qos) && !(match.away && mutated(RuleMutant::PromotedOnlyAttached));
        // What the leader keeps in memory is sent first, so it would overtake the rest of a sleep.
        const bool behind_sleep = impl_->options_.queue_qos0 && session->gateway() != nullptr &&
                                  session->gateway()->queued_qos0 > 0;
        match.sleeper = session->queues_qos0() || behind_sleep;
        match.promotes = match.promotes || match.sleeper;
        if (match.away && !match.promotes && !impl_->options_.queue_qos0) {
            if (skipped != nullptr) skipped->add(session->client_id.view(), mqtt::Fate::Offline);
            continue;
        }
        match.session = session->id;
        match.epoch = session->epoch;
        if (!match.away) match.connection = session->attachment->connection;
        match.subscription_ids = ids;
        visit(match);
    }
}

std::vector<SessionId> ShardState::subscribers(std::string_view topic) const {
    std::vector<Hit> hits;
    impl_->subscriptions_.match(topic, hits);
    std::vector<SessionId> out;
    for (const Hit& hit : hits) {
        if (!hit.session->durable->flow.takes(topic)) continue;
        if (out.empty() || out.back() != hit.session->id) out.push_back(hit.session->id);
    }
    return out;
}

std::vector<SessionId> ShardState::matching_sessions(std::string_view topic, SessionId after,
                                                     uint32_t max) const {
    return impl_->subscriptions_.matching_sessions(topic, after, max);
}

ShardState::SideBodies ShardState::side_bodies(SessionId id) const {
    SideBodies out;
    const Session* session = impl_->sessions_.find(id);
    if (session == nullptr) return out;
    if (session->will != nullptr) out.wills.push_back(session->will->body);
    if (const GatewayState* gateway = session->gateway(); gateway != nullptr && gateway->will)
        out.wills.push_back(gateway->will->body);
    if (const SuspendedMessages::Backlog* aside = impl_->suspended_.find(id)) {
        for (const auto& [number, kept] : aside->messages)
            out.messages.push_back(kept.entry.body);
    }
    if (const ReplayHolds::Hold* hold = impl_->holds_.find(id)) {
        for (const auto& [body, held] : hold->held)
            out.messages.push_back(held.entry.body);
    }
    return out;
}

Status ShardState::read_body(BodyId body,
                             const std::function<void(const mqtt::MessageView&)>& visit) const {
    ASSERT(impl_->store_ != nullptr, "read before load");
    std::string scratch;
    const auto flat = impl_->bodies_.read(body, *impl_->store_, scratch);
    if (!flat.ok()) return flat.error();
    const auto message = mqtt::decode_message(*flat);
    if (!message) return corrupt_record("message", *flat);
    visit(*message);
    return {};
}

// What is owed.

void ShardState::let_gos(std::vector<LetGo>& out) const {
    const auto before = static_cast<std::ptrdiff_t>(out.size());
    impl_->sessions_.for_each_attached([&](const Session& session) {
        const bool evicted = session.durable && session.durable->flow.evicted;
        if (!session.waiting && !session.end_on_detach && !evicted &&
            !impl_->timelines_.outdated(session.id, session.epoch))
            return;
        out.push_back({session.attachment->connection, session.id, session.epoch, evicted});
    });
    std::ranges::sort(out.begin() + before, out.end(), {}, &LetGo::session);
}

std::vector<Incarnation> ShardState::attached_incarnations() const {
    std::vector<Incarnation> out = impl_->sessions_.incarnations();
    const auto add = [&out](const std::vector<Incarnation>& more) {
        out.insert(out.end(), more.begin(), more.end());
    };
    add(impl_->outbox_.nodes());
    add(impl_->routes_.nodes());
    add(impl_->producers_.incarnations());
    add(impl_->repeats_.publishers());
    for (const auto& [name, group] : impl_->groups_.all()) {
        for (const GroupMember& member : group.members) {
            if (!member.durable()) out.push_back(member.member.node);
        }
    }
    std::ranges::sort(out);
    out.erase(std::unique(out.begin(), out.end()), out.end());
    return out;
}

namespace {

template <typename State>
WantedRoute wanted_route(const State& state, const RouteKey& key, const OwedRoute& owed) {
    const ShardState::Identity& self = state.identity_;
    WantedRoute wanted;
    wanted.member = key.member;
    wanted.made_filter = key.filter;
    wanted.route.filter = key.filter;
    wanted.route.best_qos = owed.best_qos;
    wanted.route.remove = !owed.present;
    wanted.route.serial = owed.wanted;
    wanted.route.selector = owed.selector;
    const auto group = shared_group_of(key.filter);
    if (group && key.is_part()) {
        wanted.shard = key.part();
        wanted.part = state.wanted_part(key, owed);
        return wanted;
    }
    if (group && key.member.value() != 0) {
        wanted.shard = shard_of_group(*group, self.layout);
        wanted.route.destination = Destination::to_session(self.shard, key.member);
        const Session* member = owed.present ? state.sessions_.find(key.member) : nullptr;
        if (member == nullptr || !member->durable) return wanted;
        if (state.options_.has(ShardRules::Isolation))
            wanted.route.settings = State::settings_of(*member);
        const auto& subscriptions = member->durable->subscriptions;
        if (const auto found = subscriptions.find(key.filter);
            found != subscriptions.end() && found->second.needs_grant)
            wanted.route.settings.grant = state.grants_.of(member->id).stored;
        return wanted;
    }
    wanted.route.destination = Destination::to_shard(self.shard);
    if (group) {
        wanted.route.destination = Destination::to_group(self.shard, *group);
        if (const SharedGroup* found = state.groups_.find(*group))
            wanted.route.parts = found->parts;
        wanted.route.filter.remove_prefix(key.filter.size() - filter_of_group(*group).size());
    }
    const auto owner = shard_of_filter(wanted.route.filter, self.layout);
    wanted.at = owner ? WantedRoute::At::Shard : WantedRoute::At::Wildcards;
    wanted.shard = owner.value_or(ShardId());
    return wanted;
}

}  // namespace

std::vector<WantedRoute> ShardState::wanted_routes(RouteSerial after, uint32_t max) const {
    std::vector<WantedRoute> out;
    impl_->subscriptions_.owed(after, [&](const RouteKey& key, const OwedRoute& owed) {
        if (out.size() == max) return false;
        out.push_back(wanted_route(*impl_, key, owed));
        return true;
    });
    return out;
}

void ShardState::for_each_kept_route(const std::function<void(const WantedRoute&)>& visit) const {
    impl_->subscriptions_.present([&](const RouteKey& key, const OwedRoute& route) {
        visit(wanted_route(*impl_, key, route));
    });
}

void ShardState::for_each_received(
    const std::function<void(OutboxStream, OutboxNumber)>& visit) const {
    impl_->repeats_.for_each_highest(visit);
}

std::vector<OutboxTarget> ShardState::outbox_targets() const {
    return impl_->outbox_.targets();
}

bool ShardState::outbox_holds(uint64_t publisher, bool will) const {
    return !impl_->outbox_.awaited(await_key(publisher, will), 1).empty();
}

bool ShardState::will_unfinished(SessionId session) const {
    const Session* found = impl_->outbox_.any_awaited() ? impl_->sessions_.find(session) : nullptr;
    return found != nullptr && outbox_holds(found->publisher, true);
}

std::vector<uint64_t> ShardState::unfinished_will_topics(uint64_t publisher) const {
    constexpr std::size_t kWillsMax = 256;
    const auto bodies = impl_->outbox_.awaited(await_key(publisher, true), kWillsMax + 1);
    if (bodies.size() > kWillsMax) return {};
    std::vector<uint64_t> topics;
    std::string scratch;
    for (const BodyId body : bodies) {
        const auto flat = impl_->bodies_.read(body, *impl_->store_, scratch);
        const auto message = flat.ok() ? mqtt::decode_message(*flat) : std::nullopt;
        if (!message) return {};
        const uint64_t topic = hash64(message->topic);
        if (topics.empty() || topics.back() != topic) topics.push_back(topic);
    }
    return topics;
}

Status ShardState::outbox_window(const OutboxTarget& target, OutboxNumber after, uint32_t max,
                                 ClusterTime leader_now,
                                 const std::function<void(const OutboxEntryView&)>& visit) const {
    ASSERT(impl_->store_ != nullptr, "read before load");
    Status status;
    std::string scratch;
    impl_->outbox_.window(target, after, max, [&](OutboxSource source, const OutboxEntry& entry) {
        const auto flat = impl_->bodies_.read(entry.body, *impl_->store_, scratch);
        const auto message = flat.ok() ? mqtt::decode_message(*flat) : std::nullopt;
        if (!message) {
            status = flat.ok() ? corrupt_record("message", *flat) : flat.error();
            return false;
        }
        OutboxEntryView view;
        view.source = std::move(source);
        const bool sourceless = (entry.event || entry.is_will()) && impl_->keeps_messages();
        view.source.mark = sourceless ? OutboxMark::Sourceless : entry.mark;
        view.message = *message;
        view.delayed = entry.delayed;
        view.attempted = entry.attempted;
        if (!entry.failure.empty()) view.failure = &entry.failure;
        if (entry.failure.counts()) view.source.mark = OutboxMark::Failed;
        if (!entry.delayed) {
            view.message.message_expiry_s =
                remaining(entry.expires_at, impl_->message_time(leader_now));
            view.expired = view.message.message_expiry_s == 0U;
        }
        view.group = entry.group;
        view.member = entry.member;
        view.granted = entry.granted;
        visit(view);
        return true;
    });
    return status;
}

// Topics and groups.

const RepeatFilters& ShardState::repeats() const {
    return impl_->repeats_;
}

Result<bool> ShardState::retained_get(std::string_view topic, ClusterTime leader_now,
                                      const std::function<void(const RetainedView&)>& visit) const {
    ASSERT(impl_->store_ != nullptr, "read before load");
    return impl_->retained_.get(topic, impl_->message_time(leader_now), *impl_->store_,
                                [&visit](const mqtt::MessageView& message) {
                                    visit({message});
                                    return true;
                                });
}

Result<std::optional<std::string>> ShardState::retained_scan(
    std::string_view filter, std::string_view cursor, uint32_t steps, ClusterTime leader_now,
    const std::function<bool(const RetainedView&)>& visit) const {
    ASSERT(impl_->store_ != nullptr, "read before load");
    return impl_->retained_.scan(
        filter, cursor, steps, impl_->message_time(leader_now), *impl_->store_,
        [&visit](const mqtt::MessageView& message) { return visit({message}); });
}

bool ShardState::retained_at_most(std::string_view filter, std::string_view cursor, uint64_t bytes,
                                  uint32_t steps) const {
    return impl_->retained_.at_most(filter, cursor, bytes, steps);
}

std::pair<std::string_view, uint32_t> ShardState::retained_from(std::string_view from,
                                                                ClusterTime leader_now) const {
    return impl_->retained_.first_from(from, impl_->message_time(leader_now));
}

std::string ShardState::walk_retained(const TopicRange& range, uint32_t max,
                                      const RetainedTable::Walk& visit) const {
    return impl_->retained_.walk(range, max, visit);
}

bool ShardState::group_had(std::string_view group, const OutboxSource& source) const {
    return impl_->repeats_.taken(source, RepeatFilters::place_of(group));
}

std::optional<ShardState::GroupView> ShardState::group(std::string_view name) const {
    const SharedGroup* group = impl_->groups_.find(name);
    if (group == nullptr) return std::nullopt;
    GroupView view;
    view.group = group->name;
    view.id = group->id;
    view.members = group->members;
    view.any_durable = group->any_durable();
    view.next = group->next;
    view.first = group->messages.empty() ? group->next : group->messages.begin()->first;
    view.queued = group->messages.size();
    view.role = Impl::role_of(*group);
    view.parts = group->parts;
    return view;
}

std::vector<std::string> ShardState::groups(std::string_view after, std::size_t max) const {
    std::vector<std::string> out;
    const auto& all = impl_->groups_.all();
    for (auto at = all.upper_bound(after); at != all.end() && out.size() < max; ++at)
        out.push_back(at->first);
    return out;
}

std::vector<std::string> ShardState::groups_near(std::string_view topic) const {
    return impl_->groups_.near(topic);
}

Status ShardState::read_group(
    std::string_view name, MessageNumber from, uint32_t max_count, ClusterTime leader_now,
    const std::function<bool(MessageNumber, const mqtt::MessageView&)>& visit,
    MessageNumber before) const {
    ASSERT(impl_->store_ != nullptr, "read before load");
    const SharedGroup* group = impl_->groups_.find(name);
    if (group == nullptr) return {};
    std::string scratch;
    uint32_t count = 0;
    for (auto at = group->messages.lower_bound(from); at != group->messages.end(); ++at) {
        if (at->first >= before) break;
        const GroupMessage& queued = at->second;
        if (queued.expires_at.value() != 0 && queued.expires_at <= impl_->message_time(leader_now))
            continue;
        if (count++ == max_count) break;
        const auto flat = impl_->bodies_.read(queued.body, *impl_->store_, scratch);
        if (!flat.ok()) return flat.error();
        auto message = mqtt::decode_message(*flat);
        if (!message) return corrupt_record("message", *flat);
        message->message_expiry_s = remaining(queued.expires_at, impl_->message_time(leader_now));
        if (!visit(at->first, *message)) break;
    }
    return {};
}

}  // namespace quorate::cluster
