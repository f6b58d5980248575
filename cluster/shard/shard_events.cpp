// Decides when connections and sessions get events, and puts them into the outbox (G12, R-14).
#include <utility>

#include "cluster/mutants.h"
#include "cluster/shard/shard_impl.h"
#include "proto/mqtt/origin.h"

namespace quorate::cluster {

bool ShardState::Impl::has_room_for_events() const {
    return outbox_.events() < options_.events_pending_max &&
           outbox_.event_bytes() < options_.events_bytes_max;
}

// A connection whose node is down is left out: it is about to be detached anyway.
bool ShardState::Impl::lacks_announcement(const Session& session) const {
    if (!options_.client_events || !session.attached() || !ClientEvents::has_events(session))
        return false;
    const bool lacks = options_.online_events ? !session.attachment->listed_online
                                              : session.attachment->announced_as == 0;
    return lacks && !producers_.down(session.attachment->connection.incarnation);
}

void ShardState::Impl::put_event(const Session& about, const EventMessage& event) {
    std::string origin;
    mqtt::encode_origin(origin, {event.wall_ms * 1000, about.client_id, about.identity});
    mqtt::MessageView message;
    message.topic = event.topic;
    message.payload = event.payload;
    message.qos = mqtt::QoS::ExactlyOnce;
    message.retain = message.exempt = event.online;
    message.origin = origin;
    record_.clear();
    mqtt::encode_message(record_, message);
    OutboxEntry entry;
    entry.body = bodies_.add(record_, *batch_);
    entry.bytes = static_cast<uint32_t>(record_.size());
    entry.qos = static_cast<uint8_t>(message.qos);
    entry.event = true;
    entry.account = account_of(about);
    const ShardId owner = shard_of_topic(event.topic, identity_.layout);
    put_outbox({OutboxTargetKind::Topic, owner, Incarnation()}, std::move(entry));
}

void ShardState::Impl::announce(Session& session, const ConnectionStart* start) {
    sessions_.mark(session, SessionTable::kRecord);
    if (session.attachment->announced_as != 0)
        return put_event(session, events_.late_online(session));
    EventMessage connected = events_.connected(session, start);
    ++counters_.events_connected;
    put_event(session, connected);
    if (options_.online_events) put_event(session, events_.online(session, std::move(connected)));
}

void ShardState::Impl::announce_start(Session& session, const WaitingAttach& asked) {
    events_.attached(session);
    if (!lacks_announcement(session)) return;
    if (!has_room_for_events()) {
        ++counters_.events_skipped;
        return;
    }
    ConnectionStart start;
    start.mqtt_sn = asked.gateway.has_value();
    if (!asked.facts.empty()) {
        RecordReader in(asked.facts);
        start.facts = ClientFacts::read(in);
    }
    announce(session, &start);
}

// An announced connection always gets its end event, whatever the options and the limit on pending
// events say. The number of connections bounds these events.
void ShardState::Impl::announce_end(Session& session, DisconnectCause cause) {
    const bool announced = session.attachment->announced_as != 0;
    if (announced && session.waiting && mutated(RuleMutant::NewcomerAnnouncedFirst))
        put_event(session, events_.connected(session, nullptr));
    events_.detaching(session);
    if (!announced) return;
    if (cause == DisconnectCause::NodeDown && mutated(RuleMutant::NoEventAtNodeDown)) return;
    if (!options_.client_events && mutated(RuleMutant::NoEndWhenEventsOff)) return;
    ++counters_.events_disconnected;
    put_event(session, events_.disconnected(session, cause));
    if (session.attachment->listed_online) put_event(session, events_.offline(session));
}

void ShardState::Impl::announce_session_end(const Session& session, SessionEndCause cause) {
    if (!options_.client_events || !ClientEvents::has_session_events(session)) return;
    if (!has_room_for_events()) {
        ++counters_.events_skipped;
        return;
    }
    ++counters_.events_session_ended;
    put_event(session, events_.session_ended(session, cause));
}

void ShardState::Impl::on(const AnnounceClients& body) {
    for (const SessionId id : body.sessions) {
        if (!has_room_for_events()) break;
        Session* const session = sessions_.find(id);
        if (session != nullptr && lacks_announcement(*session)) announce(*session, nullptr);
    }
    answer(AnswerCode::Applied);
}

void ShardState::begin_entry(std::optional<uint64_t> wall_ms) {
    impl_->events_.set_wall_time(wall_ms);
    impl_->histories_.set_wall_time(wall_ms);
}

void ShardState::drop_online_messages(storage::StateBatch& batch) {
    impl_->retained_.remove_exempt(batch);
}

bool ShardState::owes_announcements() const {
    const ShardLimits& wanted = impl_->options_;
    return wanted.client_events && impl_->events_.any_unannounced(wanted.online_events) &&
           impl_->has_room_for_events();
}

AnnounceClients ShardState::unannounced(SessionId& after) const {
    constexpr std::size_t kPageSessions = 1024;
    constexpr int kPagesMax = 16;
    AnnounceClients found;
    for (int pages = 0; pages < kPagesMax; ++pages) {
        const std::vector<const Session*> page = impl_->sessions_.ordered(after, kPageSessions);
        for (const Session* session : page) {
            if (found.sessions.size() == AnnounceClients::kStep) return found;
            after = session->id;
            if (impl_->lacks_announcement(*session)) found.sessions.push_back(session->id);
        }
        if (page.size() < kPageSessions) {
            after = SessionId();
            break;
        }
    }
    return found;
}

}  // namespace quorate::cluster
