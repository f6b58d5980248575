// CONNECT and the end of connections and sessions: R-7, MQTT 5 §3.1.2.4, §3.1.2.5, §3.14.
// Long, because how a session is taken and how it is left depend on each other.
#include <algorithm>
#include <utility>

#include "cluster/mutants.h"
#include "cluster/shard/shard_impl.h"
#include "cluster/topics/route_records.h"
#include "cluster/topics/state_key.h"
#include "proto/mqtt/origin.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

// For a Detached that names none.
DisconnectCause usual_cause(DetachHow how) {
    switch (how) {
        case DetachHow::Normal:
        case DetachHow::WithWill:
            return DisconnectCause::Disconnect;
        case DetachHow::Lost:
            return DisconnectCause::ConnectionLost;
        case DetachHow::TakenOver:
            return DisconnectCause::TakenOver;
        case DetachHow::Kicked:
            return DisconnectCause::Kicked;
        case DetachHow::Refused:
            return DisconnectCause::Refused;
        case DetachHow::Asleep:
            return DisconnectCause::Asleep;
    }
    return DisconnectCause::ConnectionLost;
}

DisconnectCause cause_of(const Session& session, DetachHow how,
                         std::optional<DisconnectCause> named) {
    if (how == DetachHow::Asleep) return DisconnectCause::Asleep;
    const DisconnectCause cause = named.value_or(usual_cause(how));
    // Its node is only told to let go, also when an administrator deletes the session.
    const bool deleted = session.end_on_detach && cause == DisconnectCause::TakenOver;
    return deleted ? DisconnectCause::Kicked : cause;
}

}  // namespace

// Timers may be due that no Tick has run yet: what they would have done comes first.
Session* ShardState::Impl::bring_up_to_now(Session* session) {
    if (session == nullptr || session->attached()) return session;
    const auto due = [this](ClusterTime at) { return at.value() != 0 && at <= now_; };
    if (session->sleeping() && due(session->gateway()->sleep_until)) session = end_sleep(*session);
    if (session == nullptr) return nullptr;
    if (due(session->will_due_at)) session = will_is_due(*session);
    if (session == nullptr || !due(session->expires_at)) return session;
    ++counters_.sessions_expired;
    return end_but_held_will(*session, SessionEndCause::Expired);
}

Will ShardState::Impl::add_will(const WillRequest& request, const mqtt::MessageView& will) {
    Will kept;
    kept.body = bodies_.add(request.message, *batch_);
    kept.bytes = mqtt::counted_size(request.message);
    kept.delay_s = request.delay_s;
    kept.later_s = request.later_s;
    kept.target = shard_of_topic(will.topic, identity_.layout);
    kept.expiry_s = will.message_expiry_s;
    kept.qos = static_cast<uint8_t>(will.qos);
    return kept;
}

WaitingAttach ShardState::Impl::request_of(const Attach& body, const mqtt::MessageView* will) {
    WaitingAttach asked;
    asked.lane_incarnation = header_->lane.incarnation;
    asked.lane_producer = header_->lane.producer;
    asked.lane_class = static_cast<uint8_t>(header_->lane.lane_class);
    asked.number = header_->number;
    asked.token = header_->token;
    asked.version = body.protocol_version;
    asked.clean_start = body.clean_start;
    asked.expiry_s = body.session_expiry_s;
    asked.receive_maximum = body.receive_maximum;
    asked.connection = body.connection;
    asked.queue_limits = body.queue_limits;
    asked.gateway = body.gateway;
    if (body.facts) {
        RecordWriter facts(asked.facts);
        body.facts->write(facts);
    }
    if (will != nullptr) asked.will = add_will(*body.will, *will);
    return asked;
}

void ShardState::Impl::on(const Attach& body) {
    std::optional<mqtt::MessageView> will;
    if (body.will) will = decode(body.will->message);
    const bool numbered = header_->lane.lane_class != LaneClass::Leader;
    const bool wakes = body.gateway && body.gateway->wake;
    if (body.client_id.empty() || (body.will && !will) || !numbered ||
        (wakes && (body.will || body.clean_start))) {
        answer(AnswerCode::Malformed);
        return;
    }
    if (body.given_up) {
        AttachResult refused;
        refused.code = mqtt::ReasonCode::ServerUnavailable;
        refused.connection = body.connection;
        answer(AnswerCode::Applied, refused);
        return;
    }
    Session* session = bring_up_to_now(sessions_.find(body.client_id));
    // What nobody in particular made belongs to the first who proves to be somebody, or a broker
    // that gets users would lose it; not while its maker may come back as nobody.
    const bool alike = session != nullptr && session->of_tenant == body.of_tenant;
    const bool nobodys = alike && session->identity.empty();
    if (nobodys && body.adopts && !wakes && !body.identity.empty()) {
        sessions_.give(*session, body.identity);
    }
    // A held will alone does not reserve its client ID.
    const bool only_will = session != nullptr && session->will_held && !session->durable;
    if (only_will && alike && session->identity != body.identity) session = will_is_due(*session);
    const bool stranger = session != nullptr && (!alike || session->identity != body.identity);
    if (stranger || (session == nullptr && body.no_new && !wakes)) {
        AttachResult refused;
        refused.code = stranger ? mqtt::ReasonCode::NotAuthorized : mqtt::ReasonCode::QuotaExceeded;
        if (stranger && alike) refused.foreign = session->id;
        refused.connection = body.connection;
        answer(AnswerCode::Applied, refused);
        return;
    }
    WaitingAttach asked = request_of(body, will ? &*will : nullptr);
    if (wakes && !may_wake(session)) return wake(session, asked);
    if (session != nullptr && session->attached() && mutated(RuleMutant::AttachAtOnce)) {
        detach(*session, {DetachHow::TakenOver, DisconnectCause::TakenOver});
        session = sessions_.find(body.client_id);
    }
    if (session != nullptr && session->attached()) {
        wait_for_holder(*session, std::move(asked));
        return;
    }
    complete_attach(
        session, {std::string(body.client_id), std::string(body.identity), body.of_tenant}, asked);
}

void ShardState::Impl::wait_for_holder(Session& session, WaitingAttach asked) {
    if (session.waiting) drop_waiting(session, mqtt::ReasonCode::SessionTakenOver);
    ++counters_.takeovers;
    asked.deadline = ClusterTime(now_.value() + options_.takeover_wait_ms);
    timers_.set(session.takeover_at, asked.deadline, TimerKind::Takeover, session.id.value());
    session.waiting = std::make_unique<WaitingAttach>(std::move(asked));
    sessions_.mark(session, SessionTable::kRecord);
    actions_->let_go.push_back({session.attachment->connection, session.id, session.epoch});
}

void ShardState::Impl::drop_waiting(Session& session, mqtt::ReasonCode code) {
    const auto waiting = std::move(session.waiting);
    timers_.set(session.takeover_at, ClusterTime(), TimerKind::Takeover, session.id.value());
    sessions_.mark(session, SessionTable::kRecord);
    if (waiting->will) bodies_.release(waiting->will->body);
    AttachResult result;
    result.code = code;
    result.connection = waiting->connection;
    answer_attach(*waiting, AnswerCode::Applied, result);
}

void ShardState::Impl::complete_attach(Session* session, const SessionName& name,
                                       const WaitingAttach& asked) {
    if (asked.wakes()) return wake(session, asked);
    if (session != nullptr) release_association(*session);
    std::optional<Will> held;  // moves to the new session, where the connection cancels it
    if (session != nullptr && (asked.clean_start || !session->durable)) {
        if (session->sleeping() && session->will) remove_will(*session);
        if (session->will_held) held = take_will(*session);
        end_session(*session, SessionEndCause::CleanStart);
        session = nullptr;
    }
    AttachResult result;
    result.connection = asked.connection;
    result.session_present = session != nullptr;
    if (session == nullptr && !held && sessions_.size() >= options_.sessions_max) {
        if (asked.will) bodies_.release(asked.will->body);
        result.code = mqtt::ReasonCode::QuotaExceeded;
        answer_attach(asked, AnswerCode::Applied, result);
        return;
    }
    if (session != nullptr) count_offline(*session, false);
    if (session == nullptr) {
        session = &sessions_.create(name, asked.expiry_s > 0);
        ++counters_.sessions_created;
        if (held) set_will(*session, held);
    }
    const bool slept = session->sleeping();
    const std::optional<Will> will = connect_gateway(*session, asked);
    const bool earlier_will = session->will && !will;
    result.replaced_will = session->will || slept;
    if (session->will) {
        // Resumed within the delay [MQTT-3.1.3-9].
        if (!slept) ++counters_.wills_cancelled;
        earlier_will ? disarm_will(*session) : remove_will(*session);
    }
    timers_.set(session->expires_at, ClusterTime(), TimerKind::Expiry, session->id.value());
    session->version = asked.version;
    session->expiry_s = asked.expiry_s;
    if (!earlier_will) set_will(*session, will);
    finish_attach(*session, asked, result, earlier_will);
}

void ShardState::Impl::finish_attach(Session& session, const WaitingAttach& asked,
                                     AttachResult& result, bool earlier_will) {
    ++session.epoch;
    sessions_.attach(session, {.connection = asked.connection,
                               .receive_maximum = asked.receive_maximum,
                               .session_present = result.session_present,
                               .replaced_will = result.replaced_will,
                               .earlier_will = earlier_will,
                               .token = asked.token});
    announce_start(session, asked);
    if (session.durable) {
        SessionQueue& queue = session.durable->queue;
        purge_queue(session, queue.span());
        attach_queue(session, asked);
        join_timeline(session);
        advance_hold(session);
        if (queue.messages() > 0) actions_->new_messages.push_back(session.id);
        if (!session.durable->shares.empty()) actions_->presence.push_back(session.id);
    }
    describe(session, result);
    if (asked.gateway) describe_gateway(session, result);
    answer_attach(asked, AnswerCode::Applied, result);
}

void ShardState::Impl::join_timeline(const Session& session) {
    if (!session.durable || !session.client_id.view().starts_with(kConnectorIdPrefix)) return;
    const SessionQueue& queue = session.durable->queue;
    TimelineTable::Numbers numbers{queue.next().value(), queue.first_unacked().value()};
    // A reader may stand just before the oldest message.
    if (const HistoryLog* log = histories_.find(session.id))
        numbers = {log->next(), log->head().first - 1};
    if (timelines_.begin(session.id, timelines_.present(), numbers, *batch_)) return;
    actions_->limited.push_back(
        {LimitAction::Kind::TimelineKept, QueueLimit::Timelines, session.id, {}, 1});
}

// The term is above any that was lost (RaftOptions::cold_start_ticks), and so are these numbers.
void ShardState::Impl::restart_in(Term term) {
    TimelineTable::Restart restart{std::min<uint64_t>(term.value(), INT32_MAX) << 32U, {}};
    outbox_.set_floor(OutboxNumber(restart.floor));
    subscriptions_.repeat_newest(RouteSerial(restart.floor), *batch_);
    actions_->routes_repeated = true;
    sessions_.for_each_attached([&](const Session& each) {
        if (each.durable && each.client_id.view().starts_with(kConnectorIdPrefix))
            restart.holders.emplace(each.id, each.epoch);
    });
    for (const auto& [id, epoch] : restart.holders) {
        const Session& session = *sessions_.find(id);
        join_timeline(session);
        actions_->let_go.push_back({session.attachment->connection, id, epoch});
    }
    timelines_.set_restart(std::move(restart), *batch_);
}

void ShardState::Impl::on(const BeginTimeline& body) {
    timelines_.set_present(body.token, *batch_);
    if (body.term != Term() && !mutated(RuleMutant::NumbersReused)) restart_in(body.term);
    const Incarnation self = header_->lane.incarnation;
    sessions_.for_each([&](const Session& each) {
        // A holder that still runs names messages by the list that it was given.
        const Incarnation holder = each.attached() ? each.attachment->connection.incarnation : self;
        if (!each.attached() || (node_of(holder) == node_of(self) && holder < self))
            join_timeline(each);
    });
    answer(AnswerCode::Applied);
}

void ShardState::Impl::on(const Detached& body) {
    Session* session = sessions_.find(body.session);
    const bool current = session != nullptr && session->attached() && session->epoch == body.epoch;
    if (!current || (mutated(RuleMutant::DetachedRefused) && session->waiting)) {
        answer(AnswerCode::StaleEpoch);
        return;
    }
    if (session->waiting && body.how == DetachHow::TakenOver) {
        const Incarnation holder = session->attachment->connection.incarnation;
        ++(session->waiting->connection.incarnation == holder ? counters_.taken_local
                                                              : counters_.taken_remote);
    }
    const uint64_t ended = actions_->ended.size();
    DetachHow how = body.how;
    if (how == DetachHow::Asleep && session->gateway() == nullptr) how = DetachHow::Normal;
    if (how == DetachHow::Asleep) session->gateway()->sleep_s = body.sleep_s;
    store_farewell(*session, body.gateway.value_or(GatewayFarewell()));
    // Now, because the session ends before the waiting Attach is completed.
    const bool transient = session->gateway() != nullptr && session->gateway()->transient;
    if (session->waiting && transient) release_association(*session);
    detach(*session, {how, cause_of(*session, how, body.cause), body.new_expiry_s,
                      body.highest_written, body.hold_will_s, body.recalls, body.spares});
    answer(AnswerCode::Applied, DetachedResult{actions_->ended.size() > ended});
}

void ShardState::Impl::detach(Session& session, const Parting& parting) {
    const DetachHow how = parting.how;
    announce_end(session, parting.cause);
    if (parting.new_expiry_s && session.durable) session.expiry_s = *parting.new_expiry_s;
    const bool cancelled = session.attachment->earlier_will && how != DetachHow::Refused;
    sessions_.detach(session);
    const bool sleeps = sleeps_after(session, how);
    if (session.durable && (how == DetachHow::Normal || how == DetachHow::Asleep))
        session.durable->flow.confirm_report();
    if (session.durable) detach_queue(session, parting.highest_written);
    if (session.durable) settle_dead_letters(session);
    for (const std::string& filter : parting.recalls) {
        if (session.durable) recall_unacknowledged(session, filter, parting.spares);
    }
    release_held(session);  // limits, budgets and administrators see only the queue
    if ((how == DetachHow::Normal || cancelled) && session.will) remove_will(session);
    const auto waiting = std::move(session.waiting);
    timers_.set(session.takeover_at, ClusterTime(), TimerKind::Takeover, session.id.value());
    const SessionName name = SessionName::of(session);
    Session* left = &session;
    const bool transient = session.gateway() != nullptr && session.gateway()->transient;
    const bool lasts = sleeps || (session.durable && session.expiry_s != 0 && !transient);
    const bool stays = !session.end_on_detach && lasts;
    if (!stays) count_offline(session, true);  // end_session() takes it out again
    if (parting.hold_will_s != 0 && session.will && !sleeps) {
        const uint32_t own_delay = stays ? std::min(session.will->delay_s, session.expiry_s) : 0;
        hold_will(session, after_seconds(std::max(own_delay, parting.hold_will_s)));
    }
    if (session.end_on_detach) {
        end_session(session, SessionEndCause::Administrator);
        left = nullptr;
    } else if (!lasts) {
        left = end_but_held_will(session, SessionEndCause::Disconnected);
    } else if (sleeps) {
        fall_asleep(session);
    } else {
        go_away(session);
    }
    if (!waiting) return;
    if (producers_.down(waiting->connection.incarnation)) {
        // It ended while it waited: attached now, nobody would ever detach it.
        if (waiting->will) bodies_.release(waiting->will->body);
        return;
    }
    complete_attach(left, name, *waiting);
}

// A durable session without connection: will delay and expiry begin.
void ShardState::Impl::go_away(Session& session) {
    const uint64_t id = session.id.value();
    const bool has_will = session.will && !session.will_held;
    if (has_will && session.will->delay_s == 0) {
        publish_will(session);
    } else if (has_will) {
        const uint32_t delay = std::min(session.will->delay_s, session.expiry_s);
        timers_.set(session.will_due_at, after_seconds(delay), TimerKind::Will, id);
        ++wills_pending_;
    }
    if (session.expiry_s != kNeverExpires) {
        timers_.set(session.expires_at, after_seconds(session.expiry_s), TimerKind::Expiry, id);
    }
    count_offline(session, true);
    actions_->went_offline.push_back(session.id);
    if (!session.durable->shares.empty()) actions_->presence.push_back(session.id);
    if (options_.shared_handover_on_disconnect) return_shared(session, 0);
    arm_purge(session, session.durable->queue.next_expiry());
}

void ShardState::Impl::end_session(Session& session, SessionEndCause cause) {
    const uint64_t id = session.id.value();
    count_offline(session, false);
    if (session.will) publish_will(session);
    if (session.waiting) drop_waiting(session, mqtt::ReasonCode::ServerUnavailable);
    timers_.set(session.expires_at, ClusterTime(), TimerKind::Expiry, id);
    timers_.set(session.purge_at, ClusterTime(), TimerKind::QueuePurge, id);
    if (session.gateway() != nullptr) {
        set_sleep_timer(session, ClusterTime());
        store_will(session, std::nullopt);
    }
    if (session.durable) {
        DurableState& durable = *session.durable;
        release_held(session);
        holds_.erase(session.id, *batch_);
        end_suspensions(session);
        grants_.erase(session.id, *batch_);
        // Queueing the held messages may have set it again.
        timers_.set(session.purge_at, ClusterTime(), TimerKind::QueuePurge, id);
        dead_letters_.erase(session.id, bodies_, *batch_);
        histories_.erase(session.id, *batch_);
        timelines_.erase(session.id, *batch_);
        return_shared(session, 0);
        announce_session_end(session, cause);
        drop(DropReason::SessionEnded,
             discarded(session.client_id.view(), durable.queue.messages()));
        queued_messages_ -= durable.queue.messages();
        queued_bytes_ -= durable.queue.bytes();
        sessions_.count_queued(session, -static_cast<int64_t>(durable.queue.bytes()));
        durable.queue.for_each(MessageNumber(), [this](MessageNumber, const QueuedMessage& entry) {
            if (!device_commands_.empty())
                end_device_command(entry.body, Ending::reason_of(DropReason::SessionEnded));
            ages_.remove(entry.queued_at_s);
            if (entry.body.value() == 0) inline_bytes_ -= entry.bytes;
            if (entry.body.value() != 0) bodies_.release(entry.body);
            return true;
        });
        subscription_count_ -= durable.subscriptions.size();
        for (const auto& [filter, subscription] : durable.subscriptions) {
            remove_from_index(session, filter, subscription);
        }
    }
    actions_->ended.push_back({session.id, session.client_id, cause});
    sessions_.erase(session, *batch_);
}

Session* ShardState::Impl::end_but_held_will(Session& session, SessionEndCause cause) {
    if (!session.will_held) {
        end_session(session, cause);
        return nullptr;
    }
    const SessionName name = SessionName::of(session);
    const mqtt::ProtocolVersion version = session.version;
    const ClusterTime until = session.will_due_at;
    const Will will = take_will(session);
    end_session(session, cause);
    Session& keeper = sessions_.create(name, false);
    keeper.version = version;
    set_will(keeper, will);
    hold_will(keeper, until);
    return &keeper;
}

Will ShardState::Impl::take_will(Session& session) {
    const Will will = *session.will;
    disarm_will(session);
    set_will(session, std::nullopt);
    return will;
}

void ShardState::Impl::hold_will(Session& session, ClusterTime until) {
    session.will_held = true;
    timers_.set(session.will_due_at, until, TimerKind::Will, session.id.value());
    ++wills_pending_;
}

Session* ShardState::Impl::will_is_due(Session& session) {
    publish_will(session);
    if (session.durable) return &session;
    end_session(session, SessionEndCause::Disconnected);
    return nullptr;
}

void ShardState::Impl::set_will(Session& session, const std::optional<Will>& will) {
    session.will = will ? std::make_unique<Will>(*will) : nullptr;
    sessions_.mark(session, SessionTable::kRecord);
}

void ShardState::Impl::disarm_will(Session& session) {
    if (session.will_due_at.value() != 0) --wills_pending_;
    session.will_held = false;
    timers_.set(session.will_due_at, ClusterTime(), TimerKind::Will, session.id.value());
}

void ShardState::Impl::remove_will(Session& session) {
    bodies_.release(take_will(session).body);
}

void ShardState::Impl::publish_will(Session& session) {
    const Will will = take_will(session);
    if (will.later_s != 0) {
        ++counters_.wills_published;
        return delayed_.adopt(due_after(will.later_s), will.body, will.target, holder_of(session),
                              *batch_);
    }
    if (!options_.has(ShardRules::StoredGroups) && outbox_.full(will.bytes)) {
        drop(DropReason::OutboxFull,
             {LimitAction::Kind::Dropped, QueueLimit::Outbox, session.id, session.client_id, 1});
        bodies_.release(will.body);
        return;
    }
    ++counters_.wills_published;
    OutboxEntry entry;
    entry.body = will.body;
    entry.bytes = will.bytes;
    entry.expires_at = expiry_of(will.expiry_s);
    entry.qos = will.qos;
    entry.awaited = await_key(session.publisher, true);
    entry.account = account_of(session);
    put_outbox({OutboxTargetKind::Topic, will.target, Incarnation()}, std::move(entry));
}

void ShardState::Impl::on(const EndSession& body) {
    Session* session = sessions_.find(body.client_id);
    if (session == nullptr) {
        answer(AnswerCode::NotFound);
        return;
    }
    const auto& seen = body.only_if;
    if (seen &&
        (session->attached() || session->id != seen->session || session->epoch != seen->epoch)) {
        answer(AnswerCode::StaleEpoch);
        return;
    }
    if (session->attached()) {
        session->end_on_detach = true;
        sessions_.mark(*session, SessionTable::kRecord);
        actions_->let_go.push_back({session->attachment->connection, session->id, session->epoch});
    } else {
        end_session(*session, SessionEndCause::Administrator);
    }
    answer(AnswerCode::Applied);
}

// Loss of a node, and time.

void ShardState::Impl::on(const NodeDown& body) {
    producers_.node_down(body.incarnation, *batch_);
    repeats_.forget_publishers(body.incarnation, batch_);
    uint32_t budget = options_.step_limit;
    for (const SessionId id : sessions_.held_by(body.incarnation, budget)) {
        --budget;
        Session& session = *sessions_.find(id);
        // Who waited for it may have ended as well: the leader looks again.
        if (session.waiting) actions_->work_left = true;
        detach(session, {DetachHow::Lost, DisconnectCause::NodeDown});
    }
    if (budget > 0) budget = node_down_topics(body.incarnation, budget);
    if (budget > 0) budget = node_down_groups(body.incarnation, budget);
    if (budget == 0) actions_->work_left = true;
    answer(AnswerCode::Applied);
}

uint32_t ShardState::Impl::node_down_topics(Incarnation incarnation, uint32_t budget) {
    const Incarnation first = make_incarnation(node_of(incarnation), 0);
    for (const Incarnation node : routes_.nodes()) {
        if (node < first || node > incarnation) continue;
        uint32_t removed = 0;
        (void)routes_.remove_node(node, budget,
                                  [&](std::string_view filter, const RouteEntry& route) {
                                      remove_route(*batch_, filter, route.destination);
                                      actions_->changed_filters.emplace_back(filter);
                                      ++removed;
                                  });
        budget -= std::min(budget, removed);
        if (budget == 0) return 0;
    }
    return budget;
}

uint32_t ShardState::Impl::node_down_groups(Incarnation incarnation, uint32_t budget) {
    const Incarnation first = make_incarnation(node_of(incarnation), 0);
    for (const std::string& name : groups_.with_node(incarnation, budget)) {
        --budget;
        SharedGroup* group = groups_.find(name);
        for (const GroupMember& member : group->members) {
            const Incarnation node = member.member.node;
            if (!member.durable() && node >= first && node <= incarnation) owe_part(*group, member);
        }
        groups_.remove_node(*group, incarnation);
        group_changed(*group);
    }
    for (const Incarnation node : outbox_.nodes()) {
        if (node < first || node > incarnation) continue;
        while (budget > 0) {
            const auto entries = outbox_.take_node(node, budget, *batch_);
            if (entries.empty()) break;
            for (const OutboxEntry& entry : entries) {
                --budget;
                // Handing over may have begun, so QoS 2 ends with its receiver [MQTT-4.8.2-5].
                if (entry.group.empty()) {
                    return_direct(entry, ReturnCause::Unacknowledged);
                } else if (entry.qos < 2 || entry.granted == mqtt::QoS::AtLeastOnce) {
                    return_to_queue(entry);
                } else {
                    drop(DropReason::SessionEnded, discarded(share_filter_of(entry.group)));
                    bodies_.release(entry.body);
                }
            }
        }
    }
    return budget;
}

void ShardState::Impl::on(const Tick&) {
    if (mutated(RuleMutant::ReceivedIdDropped)) {
        for (const Session* each : sessions_.ordered(SessionId(), sessions_.size())) {
            if (each->durable) sessions_.find(each->id)->durable->received.clear();
        }
    }
    uint32_t budget = options_.step_limit;
    while (budget > 0) {
        const auto timer = timers_.due(now_);
        if (!timer) break;
        --budget;
        run_timer(*timer);
    }
    budget -= retained_.purge(message_now(), budget, *batch_);
    histories_.expire(now_, *batch_);
    release_retries();
    const auto next = next_deadline();
    if (next && *next <= now_) actions_->work_left = true;
    answer(AnswerCode::Applied);
}

void ShardState::Impl::run_timer(const Timer& timer) {
    constexpr std::size_t kPurgeStep = 1024;
    if (timer.kind == TimerKind::GroupPurge) {
        purge_group(*groups_.find(timer.id));
        return;
    }
    Session& session = *sessions_.find(SessionId(timer.id));
    switch (timer.kind) {
        case TimerKind::Will:
            will_is_due(session);
            return;
        case TimerKind::Expiry:
            ++counters_.sessions_expired;
            end_but_held_will(session, SessionEndCause::Expired);
            return;
        case TimerKind::Takeover:
            drop_waiting(session, mqtt::ReasonCode::ServerUnavailable);
            return;
        case TimerKind::QueuePurge:
            purge_queue(session,
                        options_.has(ShardRules::FlowControl) ? TrimQueue::kStep : kPurgeStep);
            check_hold(session);
            return;
        case TimerKind::Sleep:
            end_sleep(session);
            return;
        case TimerKind::GroupPurge:
            return;
    }
}

}  // namespace quorate::cluster
