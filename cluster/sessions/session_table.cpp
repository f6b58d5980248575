#include "cluster/sessions/session_table.h"

#include <algorithm>

#include "cluster/sessions/subscription_index.h"
#include "cluster/topics/destination.h"
#include "cluster/topics/state_key.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/publisher.h"
#include "storage/keys.h"
#include "storage/state_store.h"

namespace quorate::cluster {

namespace {

StateKey session_key(Family family, SessionId id) {
    return StateKey(family).u64(id.value());
}

StateKey entry_key(SessionId id, MessageNumber number) {
    return StateKey(Family::Entry).u64(id.value()).u64(number.value());
}

}  // namespace

SessionTable::~SessionTable() {
    if (users_ == nullptr) return;
    for (const auto& session : index_.all())
        count(*session, -1);
}

Session* SessionTable::find(SessionId id) {
    return const_cast<Session*>(std::as_const(*this).find(id));
}
const Session* SessionTable::find(SessionId id) const {
    return index_.find(id);
}
Session* SessionTable::find(std::string_view client_id) {
    return const_cast<Session*>(std::as_const(*this).find(client_id));
}
const Session* SessionTable::find(std::string_view client_id) const {
    return index_.find(client_id);
}

Session& SessionTable::create(const SessionName& name, bool durable) {
    auto owned = std::make_unique<Session>();
    Session& session = *owned;
    session.id = next_id_;
    ++next_id_;
    session.client_id = name.client_id;
    session.identity = name.identity;
    session.of_tenant = name.of_tenant;
    session.publisher = mqtt::publisher_of(name.client_id, name.identity);
    if (durable) {
        session.durable = std::make_unique<DurableState>(first_number_);
        ++durable_;
        mark(session, kCursor);
    }
    ASSERT(find(name.client_id) == nullptr, "two sessions with one client id");
    index_.add(std::move(owned));
    enroll(session, true);
    mark(session, kRecord);
    return session;
}

void SessionTable::give(Session& session, std::string_view identity) {
    count(session, -1);
    session.identity = identity;
    session.publisher = mqtt::publisher_of(session.client_id, identity);
    count(session, 1);
}

void SessionTable::count(const Session& session, int difference) {
    if (users_ == nullptr || session.identity.empty()) return;
    users_->changed(UserCounts::Of::Sessions, hash64(session.identity), difference);
}

void SessionTable::enroll(const Session& session, bool added) {
    count(session, added ? 1 : -1);
    // A client outside the tenants may have such an ID too, while no tenant has that name.
    const auto name = mqtt::split_tenant_name(session.client_id.view());
    if (!name) return;
    names_.change(mqtt::tenant_root(name->tenant), session.id.value(), added);
    if (session.of_tenant) usage_.add(name->tenant, {.sessions = added ? 1 : -1});
}

bool SessionTable::keeps_something(const Session& session) {
    if (session.will || (session.waiting && session.waiting->will)) return true;
    const DurableState* const durable = session.durable.get();
    return durable != nullptr && (durable->queue.span() > 0 || durable->flow.cap != 0 ||
                                  (durable->gateway && durable->gateway->will));
}

bool SessionTable::has_backlog(const Session& session) {
    return !session.attached() && session.durable &&
           (session.durable->queue.messages() >= kOfflineBacklogMessages ||
            session.durable->queue.bytes() >= kOfflineBacklogBytes);
}

void SessionTable::list(Session& session, bool keeps, bool backlogged) {
    const auto set = [&session](Ids& ids, bool listed) {
        listed ? (void)ids.insert(session.id) : (void)ids.erase(session.id);
    };
    if (keeps != session.keeps) set(session.of_tenant ? keeping_in_tenants_ : keeping_, keeps);
    if (backlogged != session.backlogged) set(backlogged_, backlogged);
    session.keeps = keeps;
    session.backlogged = backlogged;
}

void SessionTable::count_slots(Session& session) {
    DurableState& durable = *session.durable;
    const uint64_t span = durable.queue.span();
    queue_slots_ += span - std::exchange(durable.counted_span, static_cast<uint32_t>(span));
}

void SessionTable::erase(Session& session, storage::StateBatch& batch) {
    if (session.attached()) detach(session);
    enroll(session, false);
    list(session, false, false);
    batch.remove(session_key(Family::Session, session.id).view());
    if (session.durable) {
        const SessionId id = session.id;
        const SessionId after = id.next();
        --durable_;
        queue_slots_ -= session.durable->counted_span;
        batch.remove(session_key(Family::Cursor, id).view());
        batch.remove(session_key(Family::Received, id).view());
        if (session.durable->queue.next() > first_number_) {
            const SessionQueue& queue = session.durable->queue;
            const uint64_t from = queue.stored_from().value();
            batch.remove_range(entry_key(id, MessageNumber()).view(),
                               entry_key(after, MessageNumber()).view(),
                               {from, queue.next().value() - from});
        }
        for (const auto& [filter, subscription] : session.durable->subscriptions) {
            index_filter(session, filter, false);
            batch.remove(session_key(Family::Subscription, id).last_text(filter).view());
        }
        for (const auto& [filter, replay] : session.durable->replays) {
            batch.remove(session_key(Family::Replay, id).last_text(filter).view());
        }
    }
    if (const GatewayState* gateway = session.gateway()) {
        for (const auto& [id, name] : gateway->topics)
            batch.remove(session_key(Family::TopicId, session.id).u16(id).view());
    }
    sharing_.erase(session.id);
    index_.erase(session);
}

void SessionTable::attach(Session& session, const Attachment& attachment) {
    ASSERT(!session.attached(), "a session with two connections");
    session.attachment = attachment;
    held_.emplace(attachment.connection.incarnation, session.id);
    ++attached_;
    mark(session, kRecord);
}

void SessionTable::detach(Session& session) {
    ASSERT(session.attached(), "detaching a session without connection");
    held_.erase({session.attachment->connection.incarnation, session.id});
    session.attachment.reset();
    --attached_;
    mark(session, kRecord);
}

std::vector<SessionId> SessionTable::held_by(Incarnation incarnation, std::size_t max) const {
    std::vector<SessionId> out;
    const Incarnation first = make_incarnation(node_of(incarnation), 0);
    for (auto at = held_.lower_bound({first, SessionId()});
         at != held_.end() && at->first <= incarnation && out.size() < max; ++at) {
        out.push_back(at->second);
    }
    return out;
}

std::vector<Incarnation> SessionTable::incarnations() const {
    std::vector<Incarnation> out;
    for (auto at = held_.begin(); at != held_.end();
         at = held_.lower_bound({out.back().next(), SessionId()})) {
        out.push_back(at->first);
    }
    return out;
}

void SessionTable::mark(Session& session, uint8_t dirty) {
    if (session.dirty == 0) dirty_.push_back(session.id);
    session.dirty = static_cast<uint8_t>(session.dirty | dirty);
}

void SessionTable::free_queue(Session& session, bool now, storage::StateBatch& batch) {
    SessionQueue& queue = session.durable->queue;
    for (const MessageNumber hole : queue.take_holes()) {
        batch.remove(entry_key(session.id, hole).view());
    }
    if (const auto freed = queue.take_freed(now)) {
        MessageNumber from = freed->first;
        const auto remove_to = [&](MessageNumber to) {
            if (from >= to) return;
            if (prompt_ && from.next() == to)
                return batch.remove(entry_key(session.id, from).view());
            batch.remove_range(entry_key(session.id, from).view(), entry_key(session.id, to).view(),
                               {from.value(), to.value() - from.value()});
        };
        queue.for_each(from, [&](MessageNumber straggler, const QueuedMessage&) {
            if (straggler >= freed->second) return false;
            remove_to(straggler);
            from = straggler.next();
            return true;
        });
        remove_to(freed->second);
    }
}

void SessionTable::write(Session& session, storage::StateBatch& batch) {
    const uint8_t dirty = std::exchange(session.dirty, uint8_t{0});
    // A connected session stays listed, so that its messages do not move it in and out.
    const bool stays = session.keeps && session.attached();
    if (!stays || (dirty & kRecord) != 0)
        list(session, stays || keeps_something(session), has_backlog(session));
    if ((dirty & kRecord) != 0) {
        batch.put_with(session_key(Family::Session, session.id).view(),
                       [&](RecordWriter& out) { write_session(out, session); });
    }
    if ((dirty & kCursor) != 0 && session.durable) {
        count_slots(session);
        if (!session.durable->shares.empty()) sharing_.insert(session.id);
        const bool drained = prompt_ && session.durable->queue.messages() == 0;
        free_queue(session, drained || !session.attached(), batch);
        batch.put_with(session_key(Family::Cursor, session.id).view(),
                       [&](RecordWriter& out) { write_cursor(out, session); });
    }
    if ((dirty & kReceived) != 0 && session.durable) {
        batch.put_with(session_key(Family::Received, session.id).view(),
                       [&](RecordWriter& out) { write_received(out, *session.durable); });
    }
}

void SessionTable::end_entry(storage::StateBatch& batch) {
    for (const SessionId id : dirty_) {
        Session* session = find(id);
        if (session != nullptr) write(*session, batch);
    }
    dirty_.clear();
}

std::vector<const Session*> SessionTable::ordered(SessionId after, std::size_t max) const {
    std::vector<const Session*> out;
    const auto& all = index_.all();
    for (auto at = all.upper_bound(after); at != all.end() && out.size() < max; ++at)
        out.push_back(at->get());
    return out;
}

uint64_t SessionTable::digest() const {
    std::string bytes;
    RecordWriter out(bytes);
    out.id(next_id_);
    for (const Session* session : ordered(SessionId(), size())) {
        out.id(session->id);
        write_session(out, *session);
        if (!session->durable) continue;
        const DurableState& durable = *session->durable;
        write_cursor(out, *session);
        write_received(out, durable);
        for (const auto& [filter, subscription] : durable.subscriptions) {
            out.text(filter);
            write_subscription(out, subscription);
        }
        for (const auto& [filter, replay] : durable.replays) {
            out.text(filter);
            write_replay(out, replay);
        }
        if (durable.gateway) {
            for (const auto& [id, name] : durable.gateway->topics) {
                out.u16(id);
                out.text(name);
            }
        }
        durable.queue.for_each(MessageNumber(), [&](MessageNumber number, const auto& message) {
            out.id(number);
            out.id(message.body);
            out.id(message.expires_at);
            out.u32(message.bytes);
            out.u16(message.share);
            out.u8(static_cast<uint8_t>(message.qos));
            out.u8(static_cast<uint8_t>(message.state));
            return true;
        });
        out.u64(hash64(std::exchange(bytes, {})));
    }
    return hash64(bytes);
}

bool SessionTable::load_session(SessionId id, std::string_view value, MessageStore& bodies) {
    auto owned = read_session(id, value);
    if (owned == nullptr || id >= next_id_ || find(owned->client_id) != nullptr) return false;
    if (find(id) != nullptr) return false;
    Session& session = *owned;
    if (session.will && !bodies.restore_reference(session.will->body)) return false;
    if (session.waiting && session.waiting->will &&
        !bodies.restore_reference(session.waiting->will->body)) {
        return false;
    }
    const GatewayState* const gateway = session.gateway();
    if (gateway != nullptr && gateway->will && !bodies.restore_reference(gateway->will->body))
        return false;
    if (session.durable) ++durable_;
    if (session.attached()) {
        held_.emplace(session.attachment->connection.incarnation, id);
        ++attached_;
    }
    index_.add(std::move(owned));
    enroll(session, true);
    return true;
}

bool SessionTable::load_entry(Session& session, uint64_t number, std::string_view value,
                              MessageStore& bodies) {
    EntryRecord record;
    if (!session.durable || !read_entry(value, record)) return false;
    SessionQueue& queue = session.durable->queue;
    QueuedMessage message;
    if (record.body.value() == 0) {
        const auto view = mqtt::decode_message(record.message);
        if (!view) return false;
        message.prefix = prefix_hash(*view);
    }
    message.body = record.body;
    message.expires_at = record.expires_at;
    message.queued_at_s = record.queued_at_s;
    message.bytes = record.bytes;
    message.share = record.share;
    message.qos = record.qos;
    const MessageNumber at(number);
    // Acknowledged before, its range not yet removed: its body may be gone.
    const bool open = queue.expects(at);
    if (open && record.body.value() != 0 && !bodies.restore_reference(record.body)) return false;
    if (open && record.qos == mqtt::QoS::AtMostOnce && session.gateway() != nullptr)
        ++session.gateway()->queued_qos0;
    return queue.restore(at, std::move(message));
}

bool SessionTable::load_subscription(Session& session, std::string_view filter,
                                     std::string_view value, SubscriptionIndex& subscriptions) {
    const auto subscription = read_subscription(value);
    if (!session.durable || !subscription) return false;
    const bool shared = shared_group_of(filter).has_value();
    if (shared != (subscription->share != 0)) return false;
    if (!shared && !subscriptions.restore(session, filter, *subscription)) return false;
    return session.durable->subscriptions.emplace(filter, *subscription).second;
}

bool SessionTable::load_replay(Session& session, std::string_view filter, std::string_view value) {
    const auto replay = read_replay(value);
    if (!session.durable || !replay) return false;
    DurableState& durable = *session.durable;
    return durable.subscriptions.contains(filter) &&
           durable.replays.emplace(filter, *replay).second;
}

bool SessionTable::load_topic(Session& session, uint16_t id, std::string_view value) {
    const auto name = read_topic_name(value);
    if (session.gateway() == nullptr || id == 0 || !name) return false;
    return mutated(RuleMutant::TopicIdsNotLoaded) || session.gateway()->add_topic(id, *name);
}

Status SessionTable::load_record(std::string_view key, std::string_view value, MessageStore& bodies,
                                 SubscriptionIndex& subscriptions) {
    storage::KeyReader in(key);
    const auto family = static_cast<Family>(in.u8());
    const SessionId id(in.u64());
    Session* session = find(id);
    bool good = false;
    if (family == Family::Session) {
        good = !in.failed() && in.rest().empty() && load_session(id, value, bodies);
    } else if (session == nullptr || in.failed()) {
        good = false;
    } else if (family == Family::Cursor) {
        good = in.rest().empty() && read_cursor(value, *session);
    } else if (family == Family::Received) {
        good = in.rest().empty() && session->durable && read_received(value, *session->durable);
    } else if (family == Family::Subscription) {
        good = load_subscription(*session, in.rest(), value, subscriptions);
    } else if (family == Family::Replay) {
        good = load_replay(*session, in.rest(), value);
    } else if (family == Family::TopicId) {
        const uint16_t topic = in.u16();
        good = !in.failed() && in.rest().empty() && load_topic(*session, topic, value);
    } else if (family == Family::Entry) {
        const uint64_t number = in.u64();
        good = !in.failed() && in.rest().empty() && number != 0 &&
               load_entry(*session, number, value, bodies);
    }
    if (good) return {};
    return corrupt_record("session", key);
}

Status SessionTable::load(const storage::StateStore& store, MessageStore& bodies,
                          SubscriptionIndex& subscriptions, Timers& timers) {
    for (const Family family : {Family::Session, Family::Cursor, Family::Entry, Family::Received,
                                Family::Subscription, Family::Replay, Family::TopicId}) {
        Status result;
        const Status scanned = store.scan(StateKey(family).view(), family_end(family),
                                          [&](std::string_view key, std::string_view value) {
                                              result =
                                                  load_record(key, value, bodies, subscriptions);
                                              return result.ok();
                                          });
        if (!scanned.ok()) return scanned;
        if (!result.ok()) return result;
    }
    for (const auto& session : index_.all()) {
        const uint64_t id = session->id.value();
        timers.restore(session->expires_at, TimerKind::Expiry, id);
        timers.restore(session->will_due_at, TimerKind::Will, id);
        timers.restore(session->takeover_at, TimerKind::Takeover, id);
        timers.restore(session->purge_at, TimerKind::QueuePurge, id);
        list(*session, keeps_something(*session), false);
        if (!session->durable) continue;
        if (session->sleeping() && !mutated(RuleMutant::SleepTimerNotLoaded))
            timers.restore(session->gateway()->sleep_until, TimerKind::Sleep, id);
        SessionQueue& queue = session->durable->queue;
        if (!queue.finish_restore())
            return corrupt_record("session", session_key(Family::Cursor, session->id).view());
        count_slots(*session);
        list(*session, keeps_something(*session), has_backlog(*session));
        for (const auto& [filter, subscription] : session->durable->subscriptions)
            index_filter(*session, filter, true);
        if (!session->durable->shares.empty()) sharing_.insert(session->id);
        if (session->attached()) queue.attach(session->attachment->receive_maximum);
    }
    return {};
}

}  // namespace quorate::cluster
