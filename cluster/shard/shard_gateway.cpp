// Implements MQTT-SN sessions: topic IDs, sleep, and a will that outlives a connection.
#include <algorithm>
#include <utility>

#include "cluster/mutants.h"
#include "cluster/shard/shard_impl.h"
#include "cluster/topics/state_key.h"
#include "proto/mqtt/topic.h"
#include "storage/state_store.h"

namespace quorate::cluster {

// Attaching.

// A CONNECT that waits to take over a woken connection is newer than any wake-up, so it wins.
bool ShardState::Impl::may_wake(const Session* session) {
    if (session == nullptr || session->gateway() == nullptr) return false;
    if (mutated(RuleMutant::WakeWithoutSleep)) return true;
    const bool connecting = session->waiting && !session->waiting->wakes();
    return session->sleeping() && !session->end_on_detach && !connecting;
}

void ShardState::Impl::wake(Session* session, const WaitingAttach& asked) {
    AttachResult result;
    result.connection = asked.connection;
    if (!may_wake(session)) {
        result.code = kNotSleeping;
        return answer_attach(asked, AnswerCode::Applied, result);
    }
    release_association(*session);
    count_offline(*session, false);
    set_sleep_timer(*session, ClusterTime());
    result.session_present = true;
    result.replaced_will = true;
    finish_attach(*session, asked, result, false);
}

// Topic IDs stay when an MQTT client resumes the session: the device may still know them.
std::optional<Will> ShardState::Impl::connect_gateway(Session& session,
                                                      const WaitingAttach& asked) {
    if (asked.gateway && session.durable && session.gateway() == nullptr)
        session.durable->gateway = std::make_unique<GatewayState>();
    GatewayState* const gateway = session.gateway();
    if (gateway == nullptr) return asked.will;
    set_sleep_timer(session, ClusterTime());
    gateway->sleep_interrupted = std::exchange(gateway->sleeping, false);
    gateway->transient = asked.gateway && asked.gateway->transient;
    if (!asked.gateway) {
        store_will(session, std::nullopt);
    } else if (asked.will || asked.gateway->deletes_will) {
        store_will(session, asked.will);
    } else if (gateway->will) {
        bodies_.hold(gateway->will->body);
        return gateway->will;
    }
    return asked.will;
}

void ShardState::Impl::store_will(Session& session, const std::optional<Will>& will) {
    GatewayState& gateway = *session.gateway();
    if (will) bodies_.hold(will->body);
    if (gateway.will) bodies_.release(gateway.will->body);
    gateway.will = will;
    sessions_.mark(session, SessionTable::kRecord);
}

void ShardState::Impl::store_farewell(Session& session, const GatewayFarewell& farewell) {
    GatewayState* const gateway = session.gateway();
    if (gateway == nullptr) return;
    if (!farewell.notes.empty()) gateway->notes = farewell.notes;
    gateway->association.reset();
    if (farewell.keeps_association) gateway->association = session.attachment->connection;
    sessions_.mark(session, SessionTable::kRecord);
}

// The association stays stored until the new connection ends, so that a repeat of the Attach
// notifies the old connection's event loop again.
void ShardState::Impl::release_association(Session& session) {
    const GatewayState* const gateway = session.gateway();
    if (gateway == nullptr || !gateway->association) return;
    actions_->let_go.push_back({.connection = gateway->association.value_or({}),
                                .session = session.id,
                                .epoch = session.epoch,
                                .association = true});
}

void ShardState::Impl::describe_gateway(const Session& session, AttachResult& result) {
    const GatewayState* const gateway = session.gateway();
    if (gateway == nullptr) return;
    // style-exempt(shared_ptr): see AttachResult::gateway
    result.gateway = std::make_shared<GatewayResult>();
    if (gateway->sleeping) result.gateway->sleep_s = gateway->sleep_s;
    result.gateway->notes = gateway->notes.view();
    result.gateway->topics.reserve(gateway->topics.size());
    for (const auto& [id, name] : gateway->topics)
        result.gateway->topics.push_back({id, name});
}

// Sleep.

bool ShardState::Impl::sleeps_after(Session& session, DetachHow how) {
    GatewayState* const gateway = session.gateway();
    if (gateway == nullptr) return false;
    const bool interrupted = std::exchange(gateway->sleep_interrupted, false);
    const bool fires = how == DetachHow::Lost && mutated(RuleMutant::WokenWillAtNodeDown);
    // A wake-up falls asleep again unless it ends normally, so a dead node fires no will.
    const bool woken = gateway->sleeping && how != DetachHow::Normal && !fires;
    gateway->sleeping =
        how == DetachHow::Asleep || woken || (interrupted && how == DetachHow::Refused);
    return gateway->sleeping;
}

void ShardState::Impl::set_sleep_timer(Session& session, ClusterTime at) {
    timers_.set(session.gateway()->sleep_until, at, TimerKind::Sleep, session.id.value());
    sessions_.mark(session, SessionTable::kRecord);
}

// Messages of shared groups stay queued: if each sleep returned them, they might never arrive.
void ShardState::Impl::fall_asleep(Session& session) {
    if (session.will && mutated(RuleMutant::WillAtSleep)) publish_will(session);
    set_sleep_timer(session, std::max(after_seconds(session.gateway()->sleep_s), ClusterTime(1)));
    count_offline(session, true);
    actions_->went_offline.push_back(session.id);
    if (!session.durable->shares.empty()) actions_->presence.push_back(session.id);
    arm_purge(session, session.durable->queue.next_expiry());
}

Session* ShardState::Impl::end_sleep(Session& session) {
    GatewayState& gateway = *session.gateway();
    set_sleep_timer(session, ClusterTime());
    gateway.sleeping = false;
    if (session.will) publish_will(session);
    if (gateway.transient) {
        ++counters_.sessions_expired;
        end_session(session, SessionEndCause::Expired);
        return nullptr;
    }
    count_offline(session, false);
    go_away(session);
    return &session;
}

// Commands of a connection.

Session* ShardState::Impl::gateway_session(SessionId id, Epoch epoch) {
    Session* session = mutated(RuleMutant::GatewayEpochIgnored) ? sessions_.find(id) : nullptr;
    if (session == nullptr) session = attached_session(id, epoch);
    if (session == nullptr || session->gateway() != nullptr) return session;
    answer(AnswerCode::NotFound);
    return nullptr;
}

void ShardState::Impl::on(const RegisterTopic& body) {
    Session* session = gateway_session(body.session, body.epoch);
    if (session == nullptr) return;
    if (body.id == 0 || !mqtt::valid_topic_name(body.name)) return answer(AnswerCode::Malformed);
    GatewayState& gateway = *session->gateway();
    const auto found = gateway.topics.find(body.id);
    if (found != gateway.topics.end()) {
        const bool same = found->second == body.name || mutated(RuleMutant::TopicIdReused);
        return answer(same ? AnswerCode::Applied : AnswerCode::LimitExceeded);
    }
    if (!gateway.add_topic(body.id, body.name)) return answer(AnswerCode::LimitExceeded);
    batch_->put_with(StateKey(Family::TopicId).u64(body.session.value()).u16(body.id).view(),
                     [&body](RecordWriter& out) { write_topic_name(out, body.name); });
    answer(AnswerCode::Applied);
}

// An ID never changes its name, so the table says whether the first answer was a refusal.
void ShardState::Impl::duplicate_register(const RegisterTopic& body) {
    const Session* session = gateway_session(body.session, body.epoch);
    if (session == nullptr) return;
    const auto& topics = session->gateway()->topics;
    const auto found = topics.find(body.id);
    const bool stored = (found != topics.end() && found->second == body.name) ||
                        mutated(RuleMutant::RefusedTopicRepeated);
    answer(stored ? AnswerCode::Duplicate : AnswerCode::LimitExceeded);
}

void ShardState::Impl::on(const SetWill& body) {
    Session* session = gateway_session(body.session, body.epoch);
    if (session == nullptr) return;
    std::optional<Will> will;
    if (!body.message.empty()) {
        const auto view = decode(body.message);
        if (!view) return answer(AnswerCode::Malformed);
        will = add_will({body.message, 0}, *view);
    }
    if (session->will) remove_will(*session);
    if (session->attached()) session->attachment->earlier_will = false;
    set_will(*session, will);
    store_will(*session, will);
    answer(AnswerCode::Applied);
}

Result<std::string> ShardState::stored_will(SessionId id) const {
    const Session* session = impl_->sessions_.find(id);
    const GatewayState* gateway = session != nullptr ? session->gateway() : nullptr;
    if (gateway == nullptr || !gateway->will) return std::string();
    std::string scratch;
    const auto flat = impl_->bodies_.read(gateway->will->body, *impl_->store_, scratch);
    if (!flat.ok()) return flat.error();
    return std::string(*flat);
}

}  // namespace quorate::cluster
