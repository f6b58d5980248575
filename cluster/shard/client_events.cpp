#include "cluster/shard/client_events.h"

#include <algorithm>
#include <utility>

#include "proto/mqtt/event_format.h"

namespace quorate::cluster {
namespace {

// The year 2200. A later time counts as this one, so that `sequence` stays below 2^53.
constexpr uint64_t kEventWallMsMax = 7'258'118'400'000;

std::string_view event_protocol(const Session& session, const ConnectionStart* start) {
    // MQTT-SN is translated to version 5. A late event has to guess from the gateway state, which
    // stays when an MQTT client resumes the session.
    const bool perhaps_sn =
        session.gateway() != nullptr && session.version == mqtt::ProtocolVersion::V5;
    if (start != nullptr ? start->mqtt_sn : perhaps_sn) return "mqtt-sn";
    if (session.version == mqtt::ProtocolVersion::V5) return "5.0";
    return session.version == mqtt::ProtocolVersion::V311 ? "3.1.1" : "3.1";
}

std::string_view session_end_name(SessionEndCause cause) {
    switch (cause) {
        case SessionEndCause::CleanStart:
            return "clean_start";
        case SessionEndCause::Expired:
            return "expired";
        case SessionEndCause::Disconnected:
            return "disconnect";
        case SessionEndCause::Administrator:
            return "deleted";
    }
    return {};
}

// A tenant's events are published among its own topics, with client IDs as the tenant sees them.
std::string event_topic_of(std::string_view prefix, const Session& session) {
    const auto [tenant, client_id] = session.own_name();
    const std::string topic = mqtt::event_topic(prefix, client_id);
    return tenant.empty() ? topic : mqtt::tenant_root(tenant) + topic;
}

mqtt::EventJson event_json_of(std::string_view event, const Session& session, uint64_t wall_ms) {
    const auto [tenant, client_id] = session.own_name();
    mqtt::EventJson json(event, client_id, session.identity, wall_ms);
    if (!tenant.empty()) json.text("tenant", tenant);
    return json;
}

std::string connected_json(const Session& session, const ConnectionStart* start, uint64_t wall_ms) {
    const bool known = start != nullptr && start->facts;
    const ClientFacts facts = known ? *start->facts : ClientFacts();
    mqtt::EventJson json = event_json_of("connected", session, wall_ms);
    json.number("sequence", session.attachment->announced_as);
    json.number("connection", session.attachment->announced_as);
    json.text("node", facts.node);
    json.text("address", facts.address);
    json.text("listener", facts.listener);
    json.text("protocol", event_protocol(session, start));
    json.number("keep_alive", known ? std::optional<uint64_t>(facts.keep_alive_s) : std::nullopt);
    json.number("session_expiry", session.expiry_s);
    json.flag("session_present", session.attachment->session_present);
    json.flag("late", start == nullptr);
    return json.finish();
}

}  // namespace

bool ClientEvents::has_events(const Session& session) {
    return !session.sleeping() && !session.client_id.view().starts_with(kConnectorIdPrefix);
}

// A clean session of MQTT-SN is durable only so that it can sleep.
bool ClientEvents::has_session_events(const Session& session) {
    const bool transient = session.gateway() != nullptr && session.gateway()->transient;
    return session.durable && !transient &&
           !session.client_id.view().starts_with(kConnectorIdPrefix);
}

void ClientEvents::count(const Session& session, int64_t difference) {
    if (!has_events(session)) return;
    attached_ += difference;
    if (session.attachment->announced_as != 0) announced_ += difference;
    if (session.attachment->listed_online) listed_ += difference;
}

// Updates `last_wall_ms_` only when an event uses the time. Only such a time is stored, so keeping
// any other would make this replica differ from one that has restarted.
uint64_t ClientEvents::take_time() {
    if (entry_wall_ms_) last_wall_ms_ = std::min(*entry_wall_ms_, kEventWallMsMax);
    return last_wall_ms_;
}

uint64_t ClientEvents::take_sequence() {
    last_sequence_ = std::max(last_sequence_ + 1, take_time() * 1000);
    return last_sequence_;
}

EventMessage ClientEvents::connected(Session& session, const ConnectionStart* start) {
    session.attachment->announced_as = take_sequence();
    ++announced_;
    return {event_topic_of(mqtt::kClientEventPrefix, session),
            connected_json(session, start, last_wall_ms_), last_wall_ms_};
}

EventMessage ClientEvents::late_online(Session& session) {
    const uint64_t wall_ms = take_time();
    return online(session, EventMessage{{}, connected_json(session, nullptr, wall_ms), wall_ms});
}

EventMessage ClientEvents::online(Session& session, EventMessage connected) {
    session.attachment->listed_online = true;
    ++listed_;
    connected.topic = event_topic_of(mqtt::kOnlineEventPrefix, session);
    connected.online = true;
    return connected;
}

EventMessage ClientEvents::disconnected(const Session& session, DisconnectCause cause) {
    const uint64_t sequence = take_sequence();
    mqtt::EventJson json = event_json_of("disconnected", session, last_wall_ms_);
    json.number("sequence", sequence);
    json.number("connection", session.attachment->announced_as);
    json.text("reason", disconnect_cause_name(cause));
    return {event_topic_of(mqtt::kClientEventPrefix, session), json.finish(), last_wall_ms_};
}

EventMessage ClientEvents::offline(const Session& session) {
    return {event_topic_of(mqtt::kOnlineEventPrefix, session), {}, take_time(), true};
}

EventMessage ClientEvents::session_ended(const Session& session, SessionEndCause cause) {
    const uint64_t sequence = take_sequence();
    mqtt::EventJson json = event_json_of("session_ended", session, last_wall_ms_);
    json.number("sequence", sequence);
    json.text("reason", session_end_name(cause));
    json.number("queued_messages", session.durable->queue.messages());
    return {event_topic_of(mqtt::kClientEventPrefix, session), json.finish(), last_wall_ms_};
}

void ClientEvents::write(RecordWriter& out) const {
    if (last_sequence_ == 0) return;
    out.u64(last_sequence_);
    out.u64(last_wall_ms_);
}

void ClientEvents::read(RecordReader& in) {
    if (in.failed() || in.rest().empty()) return;
    last_sequence_ = in.u64();
    last_wall_ms_ = in.u64();
    if (last_sequence_ == 0 || last_wall_ms_ > kEventWallMsMax) in.fail();
}

}  // namespace quorate::cluster
