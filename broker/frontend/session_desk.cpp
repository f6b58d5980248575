// Long, because what is asked of a shard and what becomes of it stand together.
#include "broker/frontend/session_desk.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/frontend/client.h"
#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"
#include "broker/security/will_rights.h"
#include "proto/mqtt/publisher.h"

namespace quorate::broker {
namespace {

cluster::DetachHow detach_how(DetachHow how) {
    switch (how) {
        case DetachHow::Disconnected:
            return cluster::DetachHow::Normal;
        case DetachHow::DisconnectedWithWill:
            return cluster::DetachHow::WithWill;
        case DetachHow::Lost:
            return cluster::DetachHow::Lost;
        case DetachHow::LetGo:
            return cluster::DetachHow::TakenOver;
        case DetachHow::ServerClosed:
            return cluster::DetachHow::Lost;
    }
    return cluster::DetachHow::Lost;
}

bool applied(cluster::AnswerCode code) {
    return code == cluster::AnswerCode::Applied || code == cluster::AnswerCode::Duplicate;
}

}  // namespace

uint64_t SessionDesk::begin(Client& client, decltype(Operation::kind) kind) {
    const uint64_t token = next_token_;
    next_token_ += 2;
    operations_[token] = {client.slot(), client.generation(), client.shard_, front_end_.now(),
                          std::move(kind)};
    return token;
}

Client* SessionDesk::of(const Operation& operation) {
    Client* client = front_end_.client(operation.client);
    return client != nullptr && client->generation() == operation.generation ? client : nullptr;
}

void SessionDesk::attach(Client& client, const AttachRequest& request) {
    if (request.will && !front_end_.may_leave_will(client, request.will->message)) {
        refused_.push_back({{client.slot(), client.generation()}, mqtt::ReasonCode::NotAuthorized});
        return;
    }
    mqtt::MessageView message = request.will ? request.will->message : mqtt::MessageView();
    std::string place;
    ContentOutcome content;
    if (request.will) content = front_end_.judge_content(client, message, place);
    if (mqtt::is_failure(content.reason)) {
        refused_.push_back({{client.slot(), client.generation()}, content.reason});
        return;
    }
    client.shard_ = shard_of(request.client_id, port_.layout().shards);
    client.publisher_ = mqtt::publisher_of(request.client_id, request.identity);
    cluster::Attach body;
    body.client_id = request.client_id;
    body.identity = request.identity;
    body.protocol_version = request.version;
    body.clean_start = request.clean_start;
    body.no_new = front_end_.sessions_full(request.identity);
    // The listeners of other nodes are theirs: its maker may come back there.
    body.adopts = !among_others_ && !front_end_.lets_anonymous_in();
    body.session_expiry_s = request.session_expiry_seconds;
    body.receive_maximum = request.window;
    body.connection = client.ref();
    body.queue_limits = front_end_.memory_queues().apply_rules(client, front_end_.queue_rules());
    std::string will;
    if (request.will && content.goes_on) {
        message.publisher = client.publisher_;
        const WillOrigin origin{client.proof_.get(), client.connection(),
                                request.will->delay_seconds > 0};
        const std::string author =
            will_author(client.principal(), origin, request.will->message, message.topic);
        message.author = author;
        front_end_.limit_expiry(message);
        mqtt::encode_message(will, message);
        body.will = cluster::WillRequest{will, request.will->delay_seconds};
    }
    const uint64_t token = begin(client, Attaching{});
    if (!port_.command(client.shard_, token, body)) {
        operations_.erase(token);
        refused_.push_back({{client.slot(), client.generation()}, mqtt::ReasonCode::ServerBusy});
        return;
    }
    client.attach_pending_ = true;
    client.attach_token_ = token;
}

void SessionDesk::attached(Client& client, const cluster::Answer& answer) {
    client.attach_pending_ = false;
    AttachOutcome outcome;
    const auto* result = std::get_if<cluster::AttachResult>(&answer.result);
    if (result == nullptr || !applied(answer.code)) {
        outcome.reason = answer.code == cluster::AnswerCode::LimitExceeded
                             ? mqtt::ReasonCode::QuotaExceeded
                             : mqtt::ReasonCode::ServerUnavailable;
    } else if (mqtt::is_failure(result->code)) {
        // CONNACK has no 0x8E (MQTT 5 §3.2.2.2): whoever was overtaken while it waited may try
        // again.
        outcome.reason = result->code == mqtt::ReasonCode::SessionTakenOver
                             ? mqtt::ReasonCode::ServerBusy
                             : result->code;
    } else {
        client.attached_ = true;
        client.durable_ = result->durable;
        client.session_ = result->session;
        client.epoch_ = result->epoch;
        outcome.session_present = result->session_present;
        outcome.durable = result->durable;
        outcome.first_unacked = result->first_unacked;
        outcome.dropped = result->dropped;
    }
    if (client.detach_when_attached_) {
        if (client.attached_) {
            // Who was refused has left no will; one that his Attach cancelled stands again, or his
            // own in its place.
            const bool refused = *client.detach_when_attached_ == DetachHow::ServerClosed;
            const bool no_will = refused && !result->replaced_will;
            detach(client, no_will ? DetachHow::Disconnected : *client.detach_when_attached_,
                   std::nullopt, MessageNumber());
        }
        client.detach_when_attached_.reset();
        front_end_.after_event(client);
        return;
    }
    if (client.attached_ && result->will_unfinished) front_end_.order().await_will(client);
    client.channel().on_attached(front_end_.now(), outcome);
    front_end_.attached(client, outcome.reason);
    if (client.durable_ && client.attached_) {
        if (outcome.session_present) front_end_.note_resumed(client);
        front_end_.subscriptions().resumed(client, result->subscriptions);
        window_open(client);
        front_end_.go_on_replaying(client, result->replays);
    }
    front_end_.after_event(client);
}

void SessionDesk::detach(Client& client, DetachHow how, std::optional<uint32_t> new_expiry_seconds,
                         MessageNumber highest_written) {
    if (client.attach_pending_) {
        client.detach_when_attached_ = how;
        given_up_.push_back(client.attach_token_);
        return;
    }
    if (!client.attached_) return;
    flush_acks(client);
    if (client.acks_staged_) {  // the lane is full
        const cluster::Ack last{client.session_, client.epoch_, client.extras().acks};
        send_or_defer(client.shard_, begin(client, Acking{}), last);
    }
    client.attached_ = false;
    client.detaching_ = true;
    cluster::Detached body;
    body.session = client.session_;
    body.epoch = client.epoch_;
    // Of a will that the client may not publish any more nothing is to be left.
    body.how = client.will_denied_ ? cluster::DetachHow::Normal : detach_how(how);
    const bool refused = client.detach_when_attached_ && how == DetachHow::ServerClosed;
    if (refused && !client.will_denied_) body.how = cluster::DetachHow::Refused;
    body.new_expiry_s = new_expiry_seconds;
    body.highest_written = highest_written;
    const Leaving leaving{begin(client, Detaching{}), body, client.publisher(),
                          front_end_.now() + kLeavingMax, client.order_.under_way > 0};
    const bool waits = leaving.under_way || port_.awaits_gone(leaving.publisher);
    if (waits && leaving_.try_emplace({client.shard_, client.session_}, leaving).second) return;
    send_or_defer(client.shard_, leaving.token, body);
}

bool SessionDesk::leaving(const Client& client) const {
    return client.detaching_ && leaving_.contains({client.shard_, client.session_});
}

void SessionDesk::nothing_under_way(const Client& client) {
    const auto found = leaving_.find({client.shard_, client.session_});
    if (found == leaving_.end() || found->second.body.epoch != client.epoch_) return;
    found->second.under_way = false;
    if (port_.awaits_gone(found->second.publisher)) return;
    send_or_defer(client.shard_, found->second.token, found->second.body);
    leaving_.erase(found);
}

void SessionDesk::tick(LoopTime now) {
    staged_.insert(staged_.end(), unhurried_.begin(), unhurried_.end());
    unhurried_.clear();
    send_staged(true);
    std::erase_if(leaving_, [&](const auto& entry) {
        const Leaving& leaving = entry.second;
        const bool waits = leaving.under_way || port_.awaits_gone(leaving.publisher);
        if (now < leaving.until && waits) return false;
        send_or_defer(entry.first.first, leaving.token, leaving.body);
        return true;
    });
}

template <typename Body>
void SessionDesk::send_or_defer(ShardId shard, uint64_t token, const Body& body) {
    if (!deferred_.contains(shard) && port_.command(shard, token, body)) return;
    deferred_[shard].push_back({token, body});
}

// One lane that stays full holds up nothing of other shards.
void SessionDesk::on_credit() {
    for (auto at = deferred_.begin(); at != deferred_.end();) {
        std::deque<Deferred>& waiting = at->second;
        while (!waiting.empty()) {
            const Deferred& next = waiting.front();
            const bool sent = std::visit(
                [&](const auto& body) { return port_.command(at->first, next.token, body); },
                next.body);
            if (!sent) break;
            waiting.pop_front();
        }
        at = waiting.empty() ? deferred_.erase(at) : std::next(at);
    }
}

PublishVerdict SessionDesk::publish_qos2(Client& client, const InboundPublish& publish) {
    std::string flat;
    mqtt::encode_message(flat, publish.message);
    cluster::OutboxPut body;
    body.session = client.session_;
    body.epoch = client.epoch_;
    body.packet_id = publish.packet_id;
    body.message = flat;
    const bool retained = publish.message.retain;
    const uint64_t token =
        begin(client, Putting{publish.ticket, publish.packet_id, false, retained});
    // Not before a release of its packet identifier.
    if (!deferred_.contains(client.shard_) && port_.command(client.shard_, token, body)) {
        operations_[token].since = client.waits_since(front_end_.now());
        ++puts_;
        if (retained) front_end_.order().sent(client, {.retained = true}, publish.message.topic);
        return {PublishVerdict::Kind::Pending, {}};
    }
    operations_.erase(token);
    return {PublishVerdict::Kind::Busy, {}};
}

void SessionDesk::forget(Client& client, PacketId packet_id) {
    send_or_defer(client.shard_, next_token_,
                  cluster::Release{client.session_, client.epoch_, packet_id});
    next_token_ += 2;
}

void SessionDesk::release(Client& client, PacketId packet_id) {
    send_or_defer(client.shard_, begin(client, Releasing{packet_id}),
                  cluster::Release{client.session_, client.epoch_, packet_id});
}

void SessionDesk::end_turn() {
    std::vector<Refused> refused;
    refused.swap(refused_);
    for (const Refused& entry : refused) {
        Client* client = front_end_.client(entry.who.client);
        if (client == nullptr || client->generation() != entry.who.generation) continue;
        front_end_.refuse_attach(*client, entry.reason);
    }
    // Alone, a command is sent once.
    if (among_others_ && !given_up_.empty()) port_.give_up(std::move(given_up_));
    given_up_.clear();
    if (any_moved_) want_moved();
    send_staged(false);
}

bool SessionDesk::on_answer(uint64_t token, const cluster::Answer& answer) {
    if ((token & 1U) == 0) return false;
    const auto found = operations_.find(token);
    if (found == operations_.end()) return true;
    const Operation operation = std::move(found->second);
    operations_.erase(found);
    if (std::holds_alternative<Putting>(operation.kind)) --puts_;
    Client* client = of(operation);
    if (std::holds_alternative<Attaching>(operation.kind)) {
        const auto* result = std::get_if<cluster::AttachResult>(&answer.result);
        if (client != nullptr) {
            attached(*client, answer);
        } else if (result != nullptr && !mqtt::is_failure(result->code)) {
            // Swept, and the connection is gone: nobody else will detach it.
            cluster::Detached body;
            body.session = result->session;
            body.epoch = result->epoch;
            send_or_defer(operation.shard, next_token_, body);
            next_token_ += 2;
        }
        return true;
    }
    if (client == nullptr) return true;
    if (std::holds_alternative<Detaching>(operation.kind)) {
        front_end_.detached(*client);
        return true;
    }
    if (const auto* putting = std::get_if<Putting>(&operation.kind)) {
        if (putting->retained) front_end_.order().retained_in_outbox(*client);
        if (putting->told) return true;
        const auto* result = std::get_if<cluster::OutboxPutResult>(&answer.result);
        const auto code = result != nullptr ? result->code : mqtt::ReasonCode::QuotaExceeded;
        if (result != nullptr && code == mqtt::ReasonCode::QuotaExceeded) {
            log_limit_on(front_end_, *client, "publish refused: the shard's QoS 2 outbox is full",
                         "mqtt.max_outbox_messages");
        }
        front_end_.note_ack(mqtt::QoS::ExactlyOnce, operation.since);
        front_end_.end_span(*client, putting->channel_ticket, code);
        const bool held =
            !mqtt::is_failure(code) &&
            front_end_.pacer().hold(*client, putting->channel_ticket, result->hold_ms);
        client->channel().on_published(putting->channel_ticket, code, held);
    } else if (!applied(answer.code)) {
        // Refused, as by a later epoch: the session goes on as it was before. A client that had its
        // PUBREL would take the message again, one that had its PUBCOMP would use the identifier
        // for a new one.
        return true;
    } else if (const auto* releasing = std::get_if<Releasing>(&operation.kind)) {
        const auto* result = std::get_if<cluster::ReleaseResult>(&answer.result);
        client->channel().on_released(releasing->packet_id, result != nullptr && result->found);
    } else if (const auto* acking = std::get_if<Acking>(&operation.kind)) {
        for (const MessageNumber number : acking->pubrecs) {
            client->channel().on_ack_committed(number);
        }
    }
    front_end_.after_event(*client);
    return true;
}

void SessionDesk::on_let_go(const cluster::LetGoRequest& request) {
    const cluster::LetGo& let_go = request.let_go;
    // The end of an earlier start of this node is told by others.
    if (let_go.connection.incarnation != port_.incarnation()) return;
    if (leaving_.contains({request.shard, let_go.session})) return;
    Client* client = front_end_.client(let_go.connection.slot);
    if (client != nullptr && client->generation() == let_go.connection.generation) {
        if (client->attached_ && client->epoch_ == let_go.epoch && let_go.evicted) {
            client->channel().disconnect(mqtt::ReasonCode::QuotaExceeded,
                                         "the queue of the session is full");
            front_end_.after_event(*client);
            return;
        }
        if (client->attached_ && client->epoch_ == let_go.epoch) {
            const bool first = client->channel().state() == Channel::State::Connected;
            if (first && front_end_.order().takeover_pending(*client)) return;
            if (first && front_end_.takeover_too_fast(*client)) return;  // the shard asks again
            if (first && front_end_.order().delays_takeover(*client)) return;
            client->channel().let_go(front_end_.now(), mqtt::ReasonCode::SessionTakenOver);
            front_end_.after_event(*client);
            return;
        }
        if (client->attach_pending_) return;  // its answer is on the way; the request is repeated
        if (client->session_ == let_go.session) return;  // Detached is on the way
    }
    cluster::Detached body;
    body.session = let_go.session;
    body.epoch = let_go.epoch;
    body.how = cluster::DetachHow::TakenOver;
    // No connection of that name: that it ended is all that is left to say.
    send_or_defer(request.shard, next_token_, body);
    next_token_ += 2;
}

void SessionDesk::sweep(LoopTime now, LoopTime limit) {
    std::vector<Client*> late;
    std::vector<uint64_t> puts;
    for (auto& [token, operation] : operations_) {
        if (now - operation.since < limit) continue;
        if (auto* attaching = std::get_if<Attaching>(&operation.kind)) {
            if (std::exchange(attaching->told, true)) continue;
            given_up_.push_back(token);
            if (Client* client = of(operation)) late.push_back(client);
        } else if (const auto* putting = std::get_if<Putting>(&operation.kind)) {
            if (among_others_ && !putting->told) puts.push_back(token);
        }
    }
    for (Client* client : late) {
        front_end_.refuse_attach(*client, mqtt::ReasonCode::ServerUnavailable);
    }
    refuse_late_puts(puts);
    std::vector<Staged> gaps;
    gaps.swap(gaps_);
    for (const Staged& entry : gaps) {
        Client* client = front_end_.client(entry.client);
        if (client == nullptr || client->generation() != entry.generation) continue;
        if (!client->gap_asked_) continue;
        client->gap_asked_ = false;
        if (client->attached_) want_again(*client);
    }
}

// Whether such a put is applied nobody knows, and of a PUBREC that refuses it nobody knows whether
// it arrives: a client that has read it uses the identifier for a new message, one that has not
// sends the old one again. So nothing is told but the end of the connection. What is sent again is
// known by its identifier, if the put was applied after all [MQTT-4.3.3-10].
void SessionDesk::refuse_late_puts(const std::vector<uint64_t>& tokens) {
    for (const uint64_t token : tokens) {
        const auto found = operations_.find(token);
        if (found == operations_.end()) continue;
        std::get<Putting>(found->second.kind).told = true;
        front_end_.note_unanswered();
        Client* client = of(found->second);
        if (client == nullptr) continue;
        client->channel().disconnect(mqtt::ReasonCode::ImplementationSpecificError,
                                     "no quorum answers a PUBLISH of QoS 2");
        front_end_.after_event(*client);
    }
}

}  // namespace quorate::broker
