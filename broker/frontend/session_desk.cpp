// Long, because what is asked of a shard and what becomes of it stand together.
#include "broker/frontend/session_desk.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"
#include "broker/mqtt/bridge_state.h"
#include "broker/security/will_rights.h"
#include "broker/tracing/trace_outcome.h"
#include "proto/mqtt/dead_letter.h"
#include "proto/mqtt/event_format.h"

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

// Why the session's shard refused a CONNECT, for the log.
const char* attach_refusal(mqtt::ReasonCode reason) {
    switch (reason) {
        case mqtt::ReasonCode::NotAuthorized:
            return "the session of this client ID belongs to another user or to an anonymous "
                   "client; use another client ID, or run quoratectl session delete";
        case mqtt::ReasonCode::QuotaExceeded:
            return "there are too many sessions (limits.max_sessions, "
                   "limits.max_sessions_per_user) "
                   "or pending wills (mqtt.max_outbox_messages), a delayed will has no room "
                   "(mqtt.max_delayed_messages), or the disk is full";
        case mqtt::ReasonCode::ServerBusy:
            return "another connection with this client ID took the session first";
        case cluster::kNotSleeping:
            return "no sleeping session has this client ID";
        default:
            return "the session's shard is unavailable";
    }
}

// The line has no topic, which only the shard knows.
void trace_cancelled_will(LoopContext& loop, const Client& client) {
    const Principal who = client.principal();
    loop.status.traces.note({.what = "will",
                             .client_id = who.client_id,
                             .user = who.username,
                             .peer = who.peer,
                             .outcome = outcome::kDiscarded,
                             .why = "the session was resumed before an earlier will was due"});
}

void log_replaced(LoopContext& loop, const Client& client, const cluster::OfflineSession& old) {
    loop.log.warn({"session_replaced", "a user got a new session in place of an abandoned one"},
                  {{"client", client.client_id()},
                   {"user", client.principal().username},
                   {"previous_user", old.owner},
                   {"discarded_messages", old.queued}});
}

// A repeated command is answered Duplicate whatever it did at first.
FenceResult fence_result(cluster::AnswerCode code, cluster::LoopPort& port) {
    if (!applied(code)) return FenceResult::Superseded;
    return code == cluster::AnswerCode::Applied && port.may_accept() ? FenceResult::Current
                                                                     : FenceResult::Unknown;
}

bool may_leave_will(AccessDesk& access, Client& client, const mqtt::MessageView& will) {
    if (!client.policy().trusted || !is_connector_state(will.topic, will.payload)) {
        const mqtt::Mount* const tenant = client.tenant();
        const std::string_view own = tenant != nullptr ? tenant->own_topic(will.topic) : will.topic;
        if (!is_own_state(own, will.payload, client.channel().own_client_id()))
            return access.may_leave_will(client, will);
        if (!access.may_publish(client, will)) return false;
    }
    // So that it is shown, and a change of the ACL can revoke it.
    client.extras().will_topic = will.topic;
    client.extras().will_kind = publish_kind(will.qos, will.retain);
    return true;
}

// The node that publishes a will cannot wait for the auth hook, so its answer is stored with the
// will, like that of a token.
Principal will_principal(const AccessDesk& access, const Client& client,
                         const mqtt::MessageView& will) {
    static const ClientRules kNothing;
    static const AccessRules kNoRules;
    Principal who = client.principal();
    if (!access.asks_hook(client)) return who;
    const AccessRules* const acl = access.acl_of(client);
    if (who.access == nullptr) who.access = &kNothing;
    who.allow_undecided = !(acl != nullptr ? *acl : kNoRules)
                               .decide(who, will.topic, publish_kind(will.qos, will.retain))
                               .allowed;
    return who;
}

// Nothing but its stored user has named the client's tenant.
bool has_tenant_of_user(const LoopContext& loop, const Client& client) {
    const Proof* const proof = client.auth.proof.get();
    if (client.tenant() == nullptr || proof == nullptr || !proof->tenant.empty() ||
        client.transport() == nullptr)
        return false;
    const uint16_t listener = client.transport()->listener();
    return listener >= loop.options.tenant_at.size() || loop.options.tenant_at[listener].empty();
}

// mosquitto accepts a client whose will it would not publish, so ACLs that were written for it
// often do not allow the will. A bridge leaves one by default.
bool connects_without_will(LoopContext& loop, const AccessRules* acl, Client& client,
                           const mqtt::MessageView& will) {
    const std::string_view topic = loop.own_topic(will.topic);
    const bool bridge = client.channel().bridge() || topic.starts_with(kBridgeStatePrefix);
    if (!bridge && !loop.options.ignores_denied_will && (acl == nullptr || !acl->of_mosquitto()))
        return false;
    if (bridge) client.extras().state_topic = will.topic;
    const bool reserved = topic.starts_with("$SYS/") &&
                          !is_own_state(topic, will.payload, client.channel().own_client_id());
    const bool event = loop.options.events.reserved && topic.starts_with(mqtt::kEventPrefix);
    const char* const otherwise = event ? "$events/ is reserved" : "the ACL denies the topic";
    loop.log.warn(bridge ? LogMessage("bridge_will_ignored", "bridge connects without its will")
                         : LogMessage("will_ignored", "client connects without its will"),
                  {{"client", client.client_id()},
                   {"topic", will.topic},
                   {"why", reserved ? "below $SYS/ a client may only write 0 or 1 to "
                                      "$SYS/broker/connection/CLIENT-ID/state"
                                    : otherwise}});
    return true;
}

// After a normal DISCONNECT of an MQTT-SN client.
void ask_for_sleep(const Client& client, cluster::Detached& body) {
    if (client.session.detach_when_attached) return;  // it was refused, and has sent none
    if (client.transport() == nullptr) {
        // It was taken over with the DISCONNECT unread, whose duration is unknown.
        if (client.session.woken) body.how = cluster::DetachHow::TakenOver;
        return;
    }
    const auto seconds = client.transport()->gateway()->sleep_seconds();
    if (!seconds) return;
    body.how = cluster::DetachHow::Asleep;
    body.sleep_s = *seconds;
}

}  // namespace

uint64_t SessionDesk::begin(Client& client, decltype(Operation::kind) kind) {
    const uint64_t token = next_token_;
    next_token_ += 2;
    operations_[token] = {client.key(), client.session.shard, loop_.now, std::move(kind)};
    return token;
}

SessionDesk::WillVerdict SessionDesk::encode_will(Client& client, const WillRequest& will,
                                                  std::string& flat) {
    if (will.later_seconds != 0 && client.transport()->gateway() != nullptr)
        return {mqtt::ReasonCode::TopicNameInvalid,
                "the will of an MQTT-SN client cannot be delayed"};
    if (!may_leave_will(front_end_.access(), client, will.message)) {
        if (loop_.tracing()) front_end_.outcomes().will_denied(client, will.message);
        if (!client.policy().may_sleep &&
            connects_without_will(loop_, front_end_.access().acl_of(client), client, will.message))
            return {};
        return {mqtt::ReasonCode::NotAuthorized,
                "the ACL denies the will topic, or it is under $SYS/, $events/ or $sparkplug/"};
    }
    mqtt::MessageView message = will.message;
    std::string place;
    if (loop_.tracing()) front_end_.outcomes().begin_will();
    const ContentOutcome content = front_end_.access().judge_content(client, message, place);
    if (!content.goes_on) {
        if (loop_.tracing()) front_end_.outcomes().will_ruled(client, will.message);
        if (client.has_extras()) client.extras().will_topic.clear();
    }
    if (mqtt::is_failure(content.reason))
        return {content.reason, "a content rule rejects the will"};
    if (!content.goes_on) return {};
    std::string unforged;
    if (front_end_.reads_as_dead_letter(message.topic, message.forward)) {
        unforged = mqtt::without_dead_letter_properties(message.forward);
        message.forward = unforged;
    }
    message.publisher = client.publisher();
    // Like any delayed message, it goes into quarantine without its delay.
    const uint32_t later_s = place.empty() ? will.later_seconds : 0;
    WillOrigin origin;
    origin.proof = client.auth.proof.get();
    origin.of_message = later_s != 0;
    // No connection watches over the will of a sleeper, or over one that is held.
    origin.delayed = will.delay_seconds > 0 || later_s != 0 || client.policy().may_sleep ||
                     loop_.status.planned_will_delay_s.load(std::memory_order_relaxed) != 0;
    origin.tenant_of_user = has_tenant_of_user(loop_, client);
    origin.tls = client.transport()->tls();
    origin.tls_mark = client.transport()->tls_mark();
    const std::string author =
        will_author(will_principal(front_end_.access(), client, will.message), origin, will.message,
                    message.topic);
    message.author = client.policy().trusted ? mqtt::kTrustedAuthor : std::string_view(author);
    front_end_.stamp_origin(client, message);
    front_end_.admission().limit_expiry(message);
    mqtt::encode_message(flat, message);
    return {.later_s = later_s};
}

std::string SessionDesk::author_of_delayed(const Client& client, const mqtt::MessageView& message) {
    if (client.policy().trusted) return std::string(mqtt::kTrustedAuthor);
    const WillOrigin origin{.proof = client.auth.proof.get(),
                            .delayed = true,
                            .of_message = true,
                            .tenant_of_user = has_tenant_of_user(loop_, client)};
    return will_author(will_principal(front_end_.access(), client, message), origin, message,
                       message.topic);
}

void SessionDesk::attach(Client& client, const AttachRequest& request) {
    const GatewayTransport* const gateway = client.transport()->gateway();
    client.session.woken = MqttSnHandler::wakes(client);
    std::string will;
    WillVerdict verdict = request.will ? encode_will(client, *request.will, will) : WillVerdict();
    if (!mqtt::is_failure(verdict.reason) && !front_end_.admission().enter_tenant(client))
        verdict = {mqtt::ReasonCode::QuotaExceeded, "the client's tenant has too many connections"};
    if (const TenantUsage* const tenant = client.tenant_usage();
        verdict.later_s != 0 && tenant != nullptr && !tenant->takes_delayed()) {
        verdict = {mqtt::ReasonCode::QuotaExceeded,
                   "the will is delayed, and the tenant is at its quota of queued bytes"};
    }
    if (mqtt::is_failure(verdict.reason)) {
        refused_.push_back({client.key(), verdict.reason, verdict.text});
        return;
    }
    client.session.shard = shard_of(request.client_id, loop_.port->layout().shards);
    loop_.note_connect();
    cluster::Attach body;
    body.client_id = request.client_id;
    body.identity = request.identity;
    body.of_tenant = client.tenant() != nullptr;
    body.protocol_version = request.version;
    body.clean_start = request.clean_start;
    const InternalClient* const internal = client.internal_transport();
    body.no_new =
        (!client.policy().trusted && front_end_.admission().sessions_full(request.identity)) ||
        (body.of_tenant && client.tenant_usage()->sessions_full());
    body.adopts = loop_.mode->adopts_sessions();
    body.session_expiry_s = request.session_expiry_seconds;
    body.receive_maximum = request.window;
    body.connection = client.ref();
    body.queue_limits = internal != nullptr ? internal->queue_limits()
                                            : front_end_.memory_queues().apply_rules(client);
    if (!will.empty())
        body.will = cluster::WillRequest{will, request.will->delay_seconds, verdict.later_s};
    if (client.session.woken) {
        body.gateway = cluster::GatewayRequest{.wake = true};
    } else if (gateway != nullptr) {
        body.gateway = cluster::GatewayRequest{.transient = gateway->transient(),
                                               .deletes_will = request.will && will.empty()};
        // Durable whatever mqtt.session_expiry_max allows.
        body.session_expiry_s = std::max(body.session_expiry_s, 1U);
    }
    std::string address;
    if (loop_.options.events.clients && internal == nullptr) {
        address = client.transport()->peer().text();
        body.facts = {loop_.options.events.node, address,
                      loop_.listener_url(client.transport()->listener()),
                      request.keep_alive_seconds};
    }
    Attaching attaching;
    if (!body.identity.empty() && !client.session.woken && internal == nullptr &&
        !(body.no_new && front_end_.admission().own_sessions_full(body.identity))) {
        cluster::Attach replacing = body;
        replacing.no_new = false;  // it takes the place of another session
        cluster::CommandHeader unnumbered;
        unnumbered.lane.lane_class = cluster::LaneClass::Leader;
        cluster::encode_command(attaching.command, unnumbered, replacing);
    }
    const uint64_t token = begin(client, std::move(attaching));
    if (!loop_.port->command(client.session.shard, token, body)) {
        operations_.erase(token);
        refused_.push_back({client.key(), mqtt::ReasonCode::ServerBusy,
                            "too many commands are queued for the session's shard"});
        return;
    }
    client.session.attach_pending = true;
    client.session.attach_token = token;
}

void SessionDesk::check_owner(uint64_t token, Client& client,
                              const cluster::OfflineSession& session) {
    std::get<Attaching>(operations_.at(token).kind).replaces = session;
    if (session.owner.empty() && loop_.options.replaces_anonymous)
        return on_owner_checked(token, OwnerState::Gone);
    const std::string tenant(client.tenant() != nullptr ? client.tenant()->tenant() : "");
    if (client.session.detach_when_attached || !loop_.status.ask_about_owner ||
        can_log_in(loop_.options, session.owner, tenant)) {
        return on_owner_checked(token, OwnerState::Present);
    }
    loop_.status.ask_about_owner(session.owner, tenant, [this, token](OwnerState state) {
        loop_.post([this, token, state] { on_owner_checked(token, state); });
    });
}

// The session ends only as it was seen, so an owner that has come back meanwhile keeps it.
void SessionDesk::on_owner_checked(uint64_t token, OwnerState state) {
    Operation& operation = operations_.at(token);
    auto& attaching = std::get<Attaching>(operation.kind);
    const cluster::OfflineSession old = *attaching.replaces;
    Client* const client = loop_.find(operation.client);
    cluster::AttachResult refused;
    refused.code = mqtt::ReasonCode::NotAuthorized;
    if (state == OwnerState::Gone && client != nullptr && !client->session.detach_when_attached) {
        const std::string encoded = std::exchange(attaching.command, {});
        const auto attach = cluster::decode_command(encoded);
        ASSERT(attach.ok(), "a command that this loop has encoded is well formed");
        const cluster::EndSession end{client->client_id(), {{old.session, old.epoch}}};
        next_token_ += 2;
        if (loop_.port->command(operation.shard, next_token_ - 2, end) &&
            loop_.port->command(operation.shard, token, attach->body)) {
            return;
        }
        refused.code = mqtt::ReasonCode::ServerUnavailable;
    }
    operations_.erase(token);
    cluster::Answer answer;
    answer.code = cluster::AnswerCode::Applied;
    answer.result = std::move(refused);
    if (client != nullptr) attached(*client, answer, owner_refusal(old.owner, state));
}

void SessionDesk::attached(Client& client, const cluster::Answer& answer, const char* refusal) {
    client.session.attach_pending = false;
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
        client.session.attached = true;
        client.session.durable = result->durable;
        client.session.id = result->session;
        client.session.epoch = result->epoch;
        outcome.session_present = result->session_present;
        outcome.durable = result->durable;
        outcome.first_unacked = result->first_unacked;
        outcome.dropped = result->dropped;
    }
    if (client.session.detach_when_attached) {
        if (client.session.attached) {
            // Who was refused has left no will; one that his Attach cancelled stands again, or his
            // own in its place.
            const bool refused = *client.session.detach_when_attached == DetachHow::ServerClosed;
            const bool no_will = refused && !result->replaced_will;
            detach(client, no_will ? DetachHow::Disconnected : *client.session.detach_when_attached,
                   std::nullopt, MessageNumber());
        }
        client.session.detach_when_attached.reset();
        loop_.after_event(client);
        return;
    }
    if (client.session.attached && result->will_unfinished) front_end_.order().await_will(client);
    if (mqtt::is_failure(outcome.reason)) outcome.text = attach_refusal(outcome.reason);
    if (outcome.reason == mqtt::ReasonCode::NotAuthorized && refusal != nullptr)
        outcome.text = refusal;
    if (answer.code == cluster::AnswerCode::LimitExceeded && loop_.status.disk_full())
        outcome.reason_string = outcome.text = kDiskIsFull;
    if (InternalClient* internal = client.internal_transport(); internal && client.session.attached)
        internal->on_attached(client.session.shard, *result);
    if (client.session.attached) front_end_.gateways().on_attached(client, *result);
    client.channel().on_attached(loop_.now, outcome);
    // For an MQTT-SN client, `replaced_will` means the end of a sleep.
    if (loop_.tracing() && client.session.attached && result->replaced_will && !result->gateway)
        trace_cancelled_will(loop_, client);
    front_end_.attached(client, outcome.reason);
    if (client.session.durable && client.session.attached) {
        if (outcome.session_present) {
            loop_.metrics.observe<Metric::SessionResume>(
                std::chrono::nanoseconds(loop_.now - client.opened_at()));
        }
        client.session.resumed = !result->subscriptions.empty();
        front_end_.subscriptions().resumed(client, *result);
        front_end_.sys().resumed(client, result->subscriptions);
        window_open(client);
        // Retained messages that an earlier connection of the session did not see queued.
        for (const cluster::OwedReplay& replay : result->replays)
            front_end_.retained().go_on(client, replay.filter, replay.from);
        if (client.session.woken) front_end_.gateways().check_caught_up(client);
    }
    loop_.after_event(client);
}

void SessionDesk::refuse_attach(Client& client, mqtt::ReasonCode reason, const char* text) {
    AttachOutcome outcome;
    outcome.reason = reason;
    outcome.text = text;
    if (client.session.attach_pending && !client.session.detach_when_attached) {
        client.session.detach_when_attached = DetachHow::ServerClosed;
    }
    client.channel().on_attached(loop_.now, outcome);
    loop_.after_event(client);
}

void SessionDesk::detach(Client& client, DetachHow how, std::optional<uint32_t> new_expiry_seconds,
                         MessageNumber highest_written, std::vector<std::string> recalls) {
    if (client.session.attach_pending) {
        client.session.detach_when_attached = how;
        given_up_.push_back(client.session.attach_token);
        return;
    }
    if (!client.session.attached) return;
    flush_acks(client);
    if (client.session.acks_staged) {  // the lane is full
        const cluster::Ack last{client.session.id, client.session.epoch, client.extras().acks};
        send_or_defer(client.session.shard, begin(client, Acking{}), last);
    }
    client.session.attached = false;
    client.session.detaching = true;
    cluster::Detached body;
    body.session = client.session.id;
    body.epoch = client.session.epoch;
    // Of a will that the client may not publish any more nothing is to be left.
    // That of an MQTT-SN client outlives the connection, and is judged when it is due.
    const bool will_denied = client.acl.will_denied && !client.policy().may_sleep;
    body.how = will_denied ? cluster::DetachHow::Normal : detach_how(how);
    const bool refused = client.session.detach_when_attached && how == DetachHow::ServerClosed;
    if (refused && !will_denied) body.how = cluster::DetachHow::Refused;
    if (client.policy().may_sleep && how == DetachHow::Disconnected) ask_for_sleep(client, body);
    if (client.policy().may_sleep) front_end_.gateways().on_detaching(client, body);
    if (loop_.tracing() && body.how == cluster::DetachHow::Normal && !client.policy().may_sleep)
        front_end_.outcomes().will_ends(client, will_denied && how != DetachHow::Disconnected);
    // A client that has asked for its will gets it. One that was refused may have been coming back.
    if ((client.lifecycle.sent_away || refused) && how != DetachHow::DisconnectedWithWill)
        body.hold_will_s = client.planned_will_delay_s();
    body.new_expiry_s = new_expiry_seconds;
    body.highest_written = highest_written;
    body.spares = !recalls.empty() && front_end_.jobs().judges(client);
    body.recalls = std::move(recalls);
    // Also while events are off here: the shard may have announced the connection.
    body.cause = client.lifecycle.end_cause;
    const Leaving leaving{begin(client, Detaching{}), body, client.publisher(),
                          loop_.now + kLeavingMax, client.order.under_way > 0};
    const bool waits = leaving.under_way || loop_.port->awaits_gone(leaving.publisher);
    if (waits && leaving_.try_emplace({client.session.shard, client.session.id}, leaving).second)
        return;
    send_or_defer(client.session.shard, leaving.token, body);
}

bool SessionDesk::leaving(const Client& client) const {
    return client.session.detaching && leaving_.contains({client.session.shard, client.session.id});
}

void SessionDesk::nothing_under_way(const Client& client) {
    const auto found = leaving_.find({client.session.shard, client.session.id});
    if (found == leaving_.end() || found->second.body.epoch != client.session.epoch) return;
    found->second.under_way = false;
    if (loop_.port->awaits_gone(found->second.publisher)) return;
    send_or_defer(client.session.shard, found->second.token, found->second.body);
    leaving_.erase(found);
}

void SessionDesk::tick(LoopTime now) {
    send_staged();
    send_unhurried(true);
    std::erase_if(leaving_, [&](const auto& entry) {
        const Leaving& leaving = entry.second;
        const bool waits = leaving.under_way || loop_.port->awaits_gone(leaving.publisher);
        if (now < leaving.until && waits) return false;
        send_or_defer(entry.first.first, leaving.token, leaving.body);
        return true;
    });
}

template <typename Body>
void SessionDesk::send_or_defer(ShardId shard, uint64_t token, const Body& body) {
    if (!deferred_.contains(shard) && loop_.port->command(shard, token, body)) return;
    deferred_[shard].push_back({token, body});
}

void SessionDesk::return_job(Client& client, cluster::FailedJob job) {
    if (!client.session.attached) return;
    const cluster::Ack body{client.session.id, client.session.epoch, {}, {std::move(job)}};
    send_or_defer(client.session.shard, begin(client, Acking{}), body);
}

// One lane that stays full holds up nothing of other shards.
void SessionDesk::on_credit() {
    for (auto at = deferred_.begin(); at != deferred_.end();) {
        std::deque<Deferred>& waiting = at->second;
        while (!waiting.empty()) {
            const Deferred& next = waiting.front();
            const bool sent = std::visit(
                [&](const auto& body) { return loop_.port->command(at->first, next.token, body); },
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
    body.session = client.session.id;
    body.epoch = client.session.epoch;
    body.packet_id = publish.packet_id;
    body.message = flat;
    const bool retained = publish.message.retain;
    const uint64_t token =
        begin(client, Putting{publish.ticket, publish.packet_id, false, retained});
    // Not before a release of its packet identifier.
    if (!deferred_.contains(client.session.shard) &&
        loop_.port->command(client.session.shard, token, body)) {
        operations_[token].since = client.waits_since(loop_.now);
        ++puts_;
        if (retained) front_end_.order().sent(client, {.retained = true}, publish.message.topic);
        return {PublishVerdict::Kind::Pending, {}};
    }
    operations_.erase(token);
    return {PublishVerdict::Kind::Busy, {}};
}

void SessionDesk::forget(Client& client, PacketId packet_id) {
    send_or_defer(client.session.shard, next_token_,
                  cluster::Release{client.session.id, client.session.epoch, packet_id});
    next_token_ += 2;
}

void SessionDesk::release(Client& client, PacketId packet_id) {
    send_or_defer(client.session.shard, begin(client, Releasing{packet_id}),
                  cluster::Release{client.session.id, client.session.epoch, packet_id});
}

std::optional<uint64_t> SessionDesk::store(Client& client, const cluster::CommandBody& body) {
    if (deferred_.contains(client.session.shard)) return std::nullopt;
    const uint64_t token = begin(client, Storing{});
    if (loop_.port->command(client.session.shard, token, body)) return token;
    operations_.erase(token);
    return std::nullopt;
}

void SessionDesk::settle_locally(Client& client, std::span<const mqtt::Ack> acks) {
    const std::size_t earlier = client.extras().acks.size();
    const bool staged = client.session.acks_staged;
    client.channel().on_direct_acks(loop_.now, acks);
    client.extras().acks.resize(earlier);
    client.session.acks_staged = staged;
}

void SessionDesk::end_turn() {
    std::vector<Refused> refused;
    refused.swap(refused_);
    for (const Refused& entry : refused) {
        Client* client = loop_.find(entry.who);
        if (client == nullptr) continue;
        refuse_attach(*client, entry.reason, entry.text);
    }
    if (!given_up_.empty()) loop_.mode->give_up(std::move(given_up_));
    given_up_.clear();
    if (any_moved_) want_moved();
    send_staged();
    send_unhurried(false);
}

void SessionDesk::on_put(Client& client, const Putting& putting, LoopTime since,
                         const cluster::Answer& answer) {
    if (putting.retained) front_end_.order().retained_in_outbox(client);
    if (putting.told) return;
    const auto* result = std::get_if<cluster::OutboxPutResult>(&answer.result);
    const auto code = result != nullptr ? result->code : mqtt::ReasonCode::QuotaExceeded;
    if (result != nullptr && code == mqtt::ReasonCode::QuotaExceeded) {
        log_limit_on(loop_, client,
                     {"publish_outbox_full", "publish refused: the shard's QoS 2 outbox is full"},
                     "mqtt.max_outbox_messages");
    } else if (result == nullptr && answer.code == cluster::AnswerCode::LimitExceeded) {
        log_storage_refusal(loop_, client, false);
    }
    loop_.note_ack(mqtt::QoS::ExactlyOnce, since);
    front_end_.tracer().end_span(client, putting.channel_ticket, code);
    if (result != nullptr && result->already_received)
        front_end_.outcomes().repeated(client, putting.channel_ticket);
    const bool outbox_full = result != nullptr && mqtt::is_failure(code);
    front_end_.outcomes().published(
        client, putting.channel_ticket, code,
        outbox_full ? "the shard's QoS 2 outbox is full; see mqtt.max_outbox_messages" : nullptr);
    const bool held = !mqtt::is_failure(code) &&
                      front_end_.pacer().hold(client, putting.channel_ticket, result->hold_ms);
    client.channel().on_published(putting.channel_ticket, code, held);
}

bool SessionDesk::on_answer(uint64_t token, const cluster::Answer& answer) {
    if ((token & 1U) == 0) return false;
    const auto found = operations_.find(cluster::without_ack_delay(token));
    if (found == operations_.end()) return true;
    Client* client = loop_.find(found->second.client);
    const auto* result = std::get_if<cluster::AttachResult>(&answer.result);
    if (const auto* attaching = std::get_if<Attaching>(&found->second.kind);
        attaching != nullptr && !attaching->command.empty() && client != nullptr &&
        result != nullptr && result->offline) {
        check_owner(token, *client, *result->offline);
        return true;
    }
    const Operation operation = std::move(found->second);
    operations_.erase(found);
    if (std::holds_alternative<Putting>(operation.kind)) --puts_;
    if (const auto* attaching = std::get_if<Attaching>(&operation.kind)) {
        if (client != nullptr) {
            if (attaching->replaces && result != nullptr && !mqtt::is_failure(result->code))
                log_replaced(loop_, *client, *attaching->replaces);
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
        client->session.detaching = false;
        front_end_.detached(*client);
        return true;
    }
    if (std::holds_alternative<Storing>(operation.kind)) {
        if (InternalClient* internal = client->internal_transport()) {
            internal->on_stored(token, answer);
        } else {
            front_end_.gateways().on_stored(*client, token, answer.code);
        }
        return true;
    }
    if (const auto* acking = std::get_if<Acking>(&operation.kind); acking && acking->fence != 0) {
        if (InternalClient* internal = client->internal_transport())
            internal->on_fenced(acking->fence, fence_result(answer.code, *loop_.port));
        return true;
    }
    if (const auto* putting = std::get_if<Putting>(&operation.kind)) {
        on_put(*client, *putting, operation.since, answer);
        if (putting->told) return true;
    } else if (const auto* suspending = std::get_if<Suspending>(&operation.kind)) {
        if (suspending->releases) front_end_.suspensions().on_answer(*client, applied(answer.code));
    } else if (!applied(answer.code)) {
        // Refused, as by a later epoch: the session goes on as it was before. A client that had its
        // PUBREL would take the message again, one that had its PUBCOMP would use the identifier
        // for a new one.
        return true;
    } else if (const auto* releasing = std::get_if<Releasing>(&operation.kind)) {
        const auto* released = std::get_if<cluster::ReleaseResult>(&answer.result);
        client->channel().on_released(releasing->packet_id, released != nullptr && released->found);
    } else if (const auto* acking = std::get_if<Acking>(&operation.kind)) {
        for (const MessageNumber number : acking->pubrecs)
            client->channel().on_ack_committed(number);
        if (client->session.woken) front_end_.gateways().on_acknowledged(*client, answer);
    }
    loop_.after_event(*client);
    return true;
}

void SessionDesk::on_let_go(const cluster::LetGoRequest& request) {
    const cluster::LetGo& let_go = request.let_go;
    // The end of an earlier start of this node is told by others.
    if (let_go.connection.incarnation != loop_.port->incarnation()) return;
    if (let_go.association) return front_end_.gateways().release_association(let_go.connection);
    if (leaving_.contains({request.shard, let_go.session})) return;
    if (Client* client = loop_.find(let_go.connection)) {
        if (client->session.attached && client->session.epoch == let_go.epoch && let_go.evicted) {
            client->channel().disconnect(mqtt::ReasonCode::QuotaExceeded,
                                         "the session's queue is full");
            loop_.after_event(*client);
            return;
        }
        if (client->session.attached && client->session.epoch == let_go.epoch) {
            const bool first = client->channel().state() == Channel::State::Connected;
            if (first && front_end_.order().takeover_pending(*client)) return;
            // A device that wakes again, or connects, fights with nobody.
            if (first && !client->session.woken &&
                front_end_.admission().takeover_too_fast(*client))
                return;  // the shard asks again
            if (first) return front_end_.order().begin_takeover(*client);
            client->channel().let_go(loop_.now, mqtt::ReasonCode::SessionTakenOver);
            loop_.after_event(*client);
            return;
        }
        if (client->session.attach_pending)
            return;  // its answer is on the way; the request is repeated
        if (client->session.id == let_go.session) return;  // Detached is on the way
    }
    cluster::Detached body;
    body.session = let_go.session;
    body.epoch = let_go.epoch;
    body.how = cluster::DetachHow::TakenOver;
    // No connection of that name: that it ended is all that is left to say.
    send_or_defer(request.shard, next_token_, body);
    next_token_ += 2;
}

void SessionDesk::refuse_late_attaches(LoopTime limit, const char* text) {
    std::vector<Client*> late;
    for (auto& [token, operation] : operations_) {
        auto* attaching = std::get_if<Attaching>(&operation.kind);
        if (attaching == nullptr || loop_.now - operation.since < limit) continue;
        if (std::exchange(attaching->told, true)) continue;
        given_up_.push_back(token);
        if (Client* client = loop_.find(operation.client)) late.push_back(client);
    }
    for (Client* client : late)
        refuse_attach(*client, mqtt::ReasonCode::ServerUnavailable, text);
}

void SessionDesk::sweep() {
    std::vector<ClientKey> gaps;
    gaps.swap(gaps_);
    for (const ClientKey& entry : gaps) {
        Client* client = loop_.find(entry);
        if (client == nullptr) continue;
        if (!client->session.gap_asked) continue;
        client->session.gap_asked = false;
        if (client->session.attached) want_again(*client);
    }
}

// Whether such a put is applied nobody knows, and of a PUBREC that refuses it nobody knows whether
// it arrives: a client that has read it uses the identifier for a new message, one that has not
// sends the old one again. So nothing is told but the end of the connection. What is sent again is
// known by its identifier, if the put was applied after all [MQTT-4.3.3-10].
void SessionDesk::refuse_late_puts(LoopTime limit) {
    std::vector<ClientKey> late;
    for (auto& [token, operation] : operations_) {
        auto* putting = std::get_if<Putting>(&operation.kind);
        if (putting == nullptr || loop_.now - operation.since < limit) continue;
        if (!std::exchange(putting->told, true)) late.push_back(operation.client);
    }
    for (const ClientKey who : late) {
        loop_.note_unanswered();
        Client* client = loop_.find(who);
        if (client == nullptr) continue;
        client->channel().disconnect(mqtt::ReasonCode::ImplementationSpecificError,
                                     "no quorum confirmed a QoS 2 PUBLISH in time");
        loop_.after_event(*client);
    }
}

}  // namespace quorate::broker
