#include "broker/frontend/front_end.h"

#include <algorithm>

#include "broker/frontend/end_reason.h"
#include "broker/frontend/limit_events.h"
#include "broker/frontend/socket_client.h"
#include "broker/mqtt/bridge_state.h"
#include "broker/tracing/trace_outcome.h"
#include "proto/mqtt/dead_letter.h"
#include "proto/mqtt/envelope.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/publisher.h"

namespace quorate::broker {
namespace {

std::size_t publish_bytes(const mqtt::MessageView& message) {
    return message.topic.size() + message.forward.size() + message.payload.size();
}

// Output that is left when a client is given more.
constexpr uint64_t kLowWater = 64U << 10;
// A drain waits so long for a CONNECT, because only CONNACK can give the reason and another server.
constexpr std::chrono::seconds kConnectGrace{2};
// The channel presents the packet again.
constexpr PublishVerdict kTryAgain{PublishVerdict::Kind::Busy, {}};

LoopTime loop_time(std::chrono::nanoseconds time) {
    return std::chrono::duration_cast<LoopTime>(time);
}

Client& client_of(const Connection& connection) {
    return *static_cast<Client*>(connection.user());
}

bool obeys_content_rules(const Client& client) {
    const InternalClient* const internal = client.internal_transport();
    return internal == nullptr || internal->obeys_content_rules();
}

// What protects subscribers still applies; what restrains clients does not.
ChannelLimits internal_limits(const ChannelLimits& of_clients) {
    ChannelLimits limits;
    limits.decode = of_clients.decode;
    limits.decode.client_id_bytes_max = UINT16_MAX;
    limits.decode.filters_per_packet_max = UINT16_MAX;
    // Room for those that a dead letter or a bridge adds.
    limits.decode.properties.user_properties_max += 8;
    limits.decode.properties.user_property_bytes_max += 128U << 10U;
    limits.max_packet_size = mqtt::kPacketSizeMax;
    limits.max_output_bytes = of_clients.max_output_bytes;
    limits.receive_maximum = UINT16_MAX;
    limits.max_inflight_out = UINT16_MAX;
    limits.max_keep_alive = {};
    limits.delayed_publish = of_clients.delayed_publish;
    limits.session_expiry_max = kExpiryNever;
    return limits;
}

PublishVerdict refuse_reserved(AccessDesk& access, Client& client, const InboundPublish& publish,
                               std::string_view own_topic) {
    // A bridge, or a back end that serves all tenants, passes on the topics of others. For those
    // clients `auth.deny_action: ignore` covers reserved topics too.
    const bool of_tenant = client.tenant() == nullptr && own_topic != publish.message.topic;
    if (client.channel().bridge() || own_topic.starts_with(kBridgeStatePrefix) || of_tenant)
        return access.refuse(client, publish, mqtt::ReasonCode::NotAuthorized);
    // An earlier connection may have had it accepted before its topic was reserved.
    access.free_identifier(client, publish);
    return {PublishVerdict::Kind::Done, mqtt::ReasonCode::NotAuthorized};
}

PublishVerdict refuse_large_retained(LoopContext& loop, AccessDesk& access, Client& client,
                                     const InboundPublish& publish) {
    loop.metrics.add<Metric::Throttled>(LimitLabel::Retained);
    log_limit_on(loop, client,
                 {"retained_message_too_large", "retained message refused: too large"},
                 "mqtt.retained_max_bytes");
    access.free_identifier(client, publish);
    return {PublishVerdict::Kind::Done, mqtt::ReasonCode::QuotaExceeded};
}

}  // namespace

// A publish as it goes on, and the bytes that its views may point to.
struct FrontEnd::Rewritten {
    InboundPublish publish;
    std::string topic;  // of a quarantine
    std::string properties;
};

FrontEnd::FrontEnd(EventLoop& loop, const FrontEndOptions& options, NodeStatus& status,
                   MetricsShard& metrics, const Log& log, uint64_t seed)
    : event_loop_(loop),
      loop_(*this, clients_, loop, status, metrics, log),
      tracer_(loop_, seed),
      sampler_(~seed) {
    loop_.channels.traffic_period = TrafficMeter::period_of(loop_.now);
    internal_context_.traffic_period = loop_.channels.traffic_period;
    reconfigure(options);
}

void FrontEnd::set_port(std::unique_ptr<cluster::LoopPort> port) {
    port_ = std::move(port);
    loop_.port = port_.get();
    mode_ = NodeMode::make(*this);
    loop_.mode = mode_.get();
    publishes_ = mode_->make_publisher({local_, order_, access_, pacer_, tracer_, holds_});
}

void FrontEnd::add_listener(std::unique_ptr<Listener> listener) {
    listeners_.push_back(std::move(listener));
}

void FrontEnd::add_endpoint(std::unique_ptr<Endpoint> endpoint) {
    listeners_.emplace_back();
    endpoints_.push_back(std::move(endpoint));
}

void FrontEnd::set_rules(std::shared_ptr<const AccessRules> rules, uint64_t version,
                         const AffectedClients& affected) {
    // An apply changes users at once with rules or a tenant's mark, and nobody may meet the new
    // rights with an old login.
    authenticator_.finish_review();
    access_.set_rules(std::move(rules), version, affected);
}

void FrontEnd::reconfigure(const FrontEndOptions& options, const AffectedClients& affected) {
    const bool other_hooks = loop_.options.hook_acl_at != options.hook_acl_at;
    if (loop_.options.tenants != options.tenants) access_.on_tenants_changed();
    loop_.options = options;
    loop_.channels.limits = options.limits;
    internal_context_.limits = internal_limits(options.limits);
    internal_context_.direct = true;
    // Below what makes a channel wait: told earlier, it would only ask again.
    const auto low_water = std::min<uint64_t>(kLowWater, options.limits.max_output_bytes / 2);
    event_loop_.set_limits(options.write_stall_timeout, options.handshakes_open_max, low_water);
    for (auto& listener : listeners_) {
        if (listener) listener->set_limits(options.connect_limits, options.reserved_descriptors);
    }
    for (auto& endpoint : endpoints_)
        endpoint->reconfigure();
    sparkplug_.reconfigure();
    authenticator_.review(affected);
    if (other_hooks) access_.reconfigure();
    histories_.reconfigure();
}

void FrontEnd::adopt(AcceptedSocket accepted) {
    const std::size_t index = accepted.listener;
    if (index < listeners_.size()) listeners_[index]->adopt(std::move(accepted));
}

// The steps of publish() are inlined, because every message takes them.

// What a tenant's client publishes is always a topic of its tenant.
[[gnu::always_inline]] inline bool FrontEnd::may_be_reserved(const Client& client,
                                                             std::string_view topic) const {
    return topic.starts_with('$') || (loop_.options.tenants != nullptr && !client.rate.of_tenant);
}

[[gnu::always_inline]] inline FrontEnd::Stop FrontEnd::check_message(
    Client& client, const InboundPublish& publish) {
    const std::string_view topic = publish.message.topic;
    if (may_be_reserved(client, topic)) [[unlikely]] {
        if (topic.starts_with('$')) loop_.note_foreign(client, loop_.own_topic(topic));
        if (access_.reserved(client, publish.message) != nullptr)
            return refuse_reserved(access_, client, publish, loop_.own_topic(topic));
    }
    if (sparkplug_.active() && !sparkplug_.before_publish(client, topic)) [[unlikely]] {
        admission_.await_certificates(client);
        return kTryAgain;
    }
    if (publish.message.retain && publish.message.payload.size() > loop_.options.retained_bytes_max)
        return refuse_large_retained(loop_, access_, client, publish);
    return std::nullopt;
}

[[gnu::always_inline]] inline FrontEnd::Stop FrontEnd::await_turn(Client& client,
                                                                  const InboundPublish& publish) {
    if (!admission_.leased()) [[unlikely]]
        return admission_.without_lease(client, publish);
    const bool follows = client.channel().awaits_subscription() || client.order.awaits_will ||
                         client.order.in_turn > 0;
    if (follows && !order_.may_publish(client, publish.message, *publishes_)) [[unlikely]]
        return kTryAgain;
    if (access_.asks_hook(client) && access_.awaits_publish(client, publish.message)) [[unlikely]]
        return kTryAgain;
    return std::nullopt;
}

[[gnu::always_inline]] inline FrontEnd::Stop FrontEnd::admit(Client& client,
                                                             const InboundPublish& publish,
                                                             std::size_t bytes) {
    if (!admission_.take(client, bytes)) return kTryAgain;
    if (!access_.may_publish(client, publish.message)) [[unlikely]]
        return access_.deny(client, publish);
    if (sparkplug_.active() && sparkplug_.awaits_birth(client, publish.message)) [[unlikely]] {
        admission_.await_credit(client, bytes);
        return kTryAgain;
    }
    if (bytes > cluster::kUnfragmentedPacketMax && !admission_.take_large(client, bytes))
        [[unlikely]]
        return kTryAgain;
    return std::nullopt;
}

[[gnu::always_inline]] inline FrontEnd::Stop FrontEnd::check_content(Client& client,
                                                                     const InboundPublish& publish,
                                                                     Rewritten& rewritten) {
    mqtt::MessageView& message = rewritten.publish.message;
    if (loop_.options.content != nullptr && obeys_content_rules(client)) [[unlikely]] {
        const ContentOutcome outcome = access_.judge_content(client, message, rewritten.topic);
        if (!outcome.goes_on) return access_.refuse(client, publish, outcome.reason);
    }
    // A client may not forge a dead letter.
    if (!message.forward.empty() && reads_as_dead_letter(message.topic, message.forward) &&
        obeys_content_rules(client)) [[unlikely]] {
        rewritten.properties = mqtt::without_dead_letter_properties(message.forward);
        message.forward = rewritten.properties;
    }
    return std::nullopt;
}

[[gnu::always_inline]] inline void FrontEnd::stamp(const Client& client,
                                                   mqtt::MessageView& message) {
    message.publisher = client.publisher();
    stamp_origin(client, message);
    admission_.limit_expiry(message);
    if (message.retain) watch_retained(client, message);
}

[[gnu::always_inline]] inline PublishVerdict FrontEnd::route(Client& client,
                                                             const InboundPublish& publish,
                                                             std::size_t bytes) {
    const mqtt::QoS qos = publish.message.qos;
    const bool outbox = qos == mqtt::QoS::ExactlyOnce && client.session.durable;
    if (outbox) loop_.note_passed_on(mqtt::QoS::ExactlyOnce);
    const PublishVerdict verdict =
        outbox ? sessions_.publish_qos2(client, publish) : publishes_->publish(client, publish);
    if (verdict.kind == PublishVerdict::Kind::Busy) {
        admission_.await_credit(client, bytes);
    } else if (client.rate.of_tenant) [[unlikely]] {
        client.tenant_usage()->note_published();
    }
    if (sparkplug_.active() && verdict.kind != PublishVerdict::Kind::Busy) [[unlikely]]
        sparkplug_.after_publish(client, publish.message);
    if (verdict.kind == PublishVerdict::Kind::Done) loop_.note_ack(qos, loop_.now);
    return verdict;
}

// A delayed message takes the steps of any other. A command has a right of its own in place of that
// to publish.
[[gnu::noinline]] PublishVerdict FrontEnd::publish_enveloped(Client& client,
                                                             const InboundPublish& publish) {
    const bool command = publish.envelope->kind == mqtt::Envelope::Kind::Command;
    const std::size_t bytes = publish_bytes(publish.message);
    if (Stop stop = envelopes_.check(client, publish)) return *stop;
    if (Stop stop = check_message(client, publish)) return *stop;
    if (Stop stop = await_turn(client, publish)) return *stop;
    if (Stop stop = command ? envelopes_.authorize_device_command(client, publish)
                            : admit(client, publish, bytes))
        return *stop;
    if (command && (!admission_.take(client, bytes) || (bytes > cluster::kUnfragmentedPacketMax &&
                                                        !admission_.take_large(client, bytes))))
        return kTryAgain;
    Rewritten rewritten{publish, {}, {}};
    const Stop ruled = check_content(client, publish, rewritten);
    const bool quarantined = !rewritten.topic.empty();
    // Success would promise a receipt.
    if (command && (ruled || quarantined))
        return {PublishVerdict::Kind::Done, mqtt::ReasonCode::PayloadFormatInvalid};
    if (ruled) return *ruled;
    stamp(client, rewritten.publish.message);
    if (quarantined) return route(client, rewritten.publish, bytes);
    const PublishVerdict verdict = envelopes_.send(client, rewritten.publish);
    if (verdict.kind == PublishVerdict::Kind::Busy) {
        admission_.await_credit(client, bytes);
    } else if (client.rate.of_tenant) {
        client.tenant_usage()->note_published();
    }
    return verdict;
}

// GCC keeps a const `Stop` on the stack instead of in registers.
PublishVerdict FrontEnd::publish(Client& client, const InboundPublish& publish) {
    if (publish.envelope != nullptr) [[unlikely]]
        return publish_enveloped(client, publish);
    if (Stop stop = check_message(client, publish)) return *stop;
    if (Stop stop = await_turn(client, publish)) return *stop;
    const std::size_t bytes = publish_bytes(publish.message);
    if (Stop stop = admit(client, publish, bytes)) return *stop;
    Rewritten rewritten{publish, {}, {}};
    if (Stop stop = check_content(client, publish, rewritten)) return *stop;
    stamp(client, rewritten.publish.message);
    return route(client, rewritten.publish, bytes);
}

bool FrontEnd::reads_as_dead_letter(std::string_view topic, std::string_view forward) const {
    return std::ranges::binary_search(loop_.options.dead_letter_topics, topic, std::less<>()) &&
           mqtt::has_dead_letter_properties(forward);
}

void FrontEnd::watch_retained(const Client& client, const mqtt::MessageView& message) {
    if (message.payload.empty()) return;
    const uint64_t user = uint64_t{mqtt::charged_user(message)} << mqtt::kPublisherClientBits;
    if (auto full = retained_watch_.note(loop_.options.retained, client.client_id(), user))
        log_limit(*full);
    const TenantUsage* const tenant = client.tenant_usage();
    if (const char* const quota =
            tenant != nullptr ? tenant->retained_obstacle(publish_bytes(message)) : nullptr) {
        log_limit({{"tenant_retained_full",
                    "the tenant is at its quota, so retained messages that add to it are refused"},
                   client.client_id(),
                   quota});
    }
}

void FrontEnd::stamp_origin(const Client& client, mqtt::MessageView& message) {
    using Need = OriginStamper::Need;
    const FrontEndOptions& options = loop_.options;
    Need need = Need::None;
    if (options.origin_filters != nullptr) [[unlikely]]
        need = origins_.need(options.origin_filters, message.topic);
    const bool wanted = need != Need::None;
    const bool decoded = need == Need::OriginAndBirth;
    const bool of_rule = !message.origin.empty() && client.policy().trusted;
    if (wanted || of_rule) [[unlikely]] {
        const std::string birth = decoded ? sparkplug_.birth_of(client, message) : std::string();
        const uint32_t shard = client.session.shard.value();
        message.origin = of_rule ? origins_.inherited(message.origin, wanted, birth, shard)
                                 : origins_.exact(client, birth);
        return;
    }
    const bool may_be_stored =
        message.qos != mqtt::QoS::AtMostOnce || message.retain || options.origins_at_qos0;
    if (may_be_stored && options.stamps) message.origin = origins_.brief(client, loop_.now);
}

PublishVerdict FrontEnd::publish_traced(Client& client, const InboundPublish& publish) {
    MessageTracer::Traced traced{publish};
    tracer_.begin_publish(traced);
    const bool tracing = loop_.tracing();
    if (tracing) outcomes_.begin_publish(client, traced.publish.message, traced.began_ns());
    const uint64_t refusals = access_.refusals();
    const PublishVerdict verdict = this->publish(client, traced.publish);
    if (loop_.status.traces.tailing() && verdict.kind != PublishVerdict::Kind::Busy &&
        !mqtt::is_failure(verdict.reason) && access_.refusals() == refusals)
        loop_.status.traces.note_message(publish.message);
    tracer_.end_publish(client, traced, verdict);
    if (!tracing) return verdict;
    const mqtt::MessageView& message = publish.message;
    if (const char* const why = access_.reserved(client, message)) {
        outcomes_.stopped(outcome::kDenied, mqtt::ReasonCode::NotAuthorized, why);
    } else if (message.retain && message.payload.size() > loop_.options.retained_bytes_max) {
        outcomes_.stopped(outcome::kRefused, mqtt::ReasonCode::QuotaExceeded,
                          "the retained message is too large; see mqtt.retained_max_bytes");
    } else if (!admission_.leased() && mqtt::is_failure(verdict.reason)) {
        outcomes_.stopped(outcome::kRefused, verdict.reason, "this node has no quorum");
    }
    outcomes_.end_publish(client, traced.publish, verdict);
    return verdict;
}

ClientKey FrontEnd::take_slot() {
    uint32_t slot = 0;
    if (free_slots_.empty()) {
        slot = static_cast<uint32_t>(clients_.size());
        clients_.emplace_back();
    } else {
        slot = free_slots_.back();
        free_slots_.pop_back();
    }
    return {slot, next_generation_++};
}

Client& FrontEnd::add(std::unique_ptr<Client> made) {
    Client& client = *made;
    clients_[client.slot()] = std::move(made);
    loop_.index.add_unnamed(client.slot());
    if (!client.policy().counted) return client;
    ++client_count_;
    if (loop_.status.draining.load(std::memory_order_relaxed) ||
        !admission_.enter_unauthenticated(client)) {
        client.transport()->abort();
    } else {
        watch_deadline(client);
    }
    return client;
}

Client& FrontEnd::open(ClientTransport& transport, ClientPolicy policy) {
    auto made = std::make_unique<Client>(*this, take_slot(), policy);
    made->set_transport(&transport);
    return add(std::move(made));
}

void FrontEnd::open_internal(std::unique_ptr<InternalClient> transport) {
    const Client& client = open(*transport, kInternalPolicy);
    run_each_turn(client, std::move(transport));
}

void FrontEnd::run_each_turn(const Client& client, std::unique_ptr<TurnTask> task) {
    turn_tasks_.emplace_back(client.key(), std::move(task));
}

void FrontEnd::run_turn_tasks() {
    std::erase_if(turn_tasks_,
                  [this](const auto& each) { return !each.second->work(*loop_.find(each.first)); });
}

std::size_t FrontEnd::on_input(Client& client, ByteView bytes) {
    admission_.before_input();
    if (event_loop_.options().linger.period_max.count() > 0) client.note_patient_input(bytes);
    const std::size_t consumed = client.channel().on_bytes(loop_.now, bytes);
    admission_.after_input(client, bytes.size() - consumed);
    if (consumed == bytes.size()) OrderBarrier::input_consumed(client);
    client.weigh_input(bytes);
    after_event(client);
    return consumed;
}

void FrontEnd::on_drained(Client& client) {
    client.channel().on_output_drained(loop_.now);
    after_event(client);
}

void FrontEnd::on_address_changed(Client& client, const PeerAddress& before) {
    const bool admitted = admission_.on_address_changed(client, before);
    if (client.lifecycle.closed) return;
    if (admitted) {
        access_.on_address_changed(client);
    } else {
        client.channel().disconnect(mqtt::ReasonCode::QuotaExceeded,
                                    "the client's new address has too many connections");
    }
    after_event(client);
}

void FrontEnd::on_transport_closed(Client& client) {
    admission_.on_closed(client);
    authenticator_.on_closed(client);
    client.channel().on_transport_closed(loop_.now);
    if (client.lifecycle.counted_connected)
        loop_.metrics.sub<Metric::Connections>(protocol_label(client.channel().version()));
    client.lifecycle.counted_connected = false;
    client.set_transport(nullptr);
    forget_if_over(client);
}

void FrontEnd::after_event(Client& client) {
    if (ClientTransport* transport = client.transport()) {
        if (client.channel().wants_read()) {
            transport->resume_reading(client.channel().ready_for_bytes());
        } else {
            transport->pause_reading();
        }
    }
    if (client.replay.waits) retained_.on_room(client);
    if (client.replay.holds) holds_.advance(client);
    if (client.replay.reads_history) histories_.on_room(client);
    forget_if_over(client);
}

void FrontEnd::close(Client& client, const CloseCause& cause) {
    client.lifecycle.closed = true;
    const ConnectionEnd end = client_events_.end_of(client, cause);
    if (loop_.tracing()) outcomes_.closed(client, end);
    log_end(loop_, client, end);
    connection_log_.closed(client, end);
    if (!client.lifecycle.counted_connected)
        notices_.refused(client, end.client_id, end.user, cause);
    client_events_.closed(client, cause);
    count_close(loop_.metrics, cause);
    // It lets go within a time that is shorter than any keep-alive, of which it may have none.
    if (cause.kind == CloseKind::TakenOver) watch_deadline(client);
    // A client that said good-bye may rely on it once the connection is closed: not before its
    // session's shard has committed it (G6).
    const bool good_bye = cause.kind == CloseKind::ClientDisconnect ||
                          cause.kind == CloseKind::ClientDisconnectWithWill;
    if (good_bye && (client.session.attached || client.session.detaching)) {
        client.lifecycle.close_when_detached = true;
        return;
    }
    if (ClientTransport* transport = client.transport()) transport->close_after_flush();
}

void FrontEnd::attached(Client& client, mqtt::ReasonCode reason) {
    if (reason == mqtt::ReasonCode::QuotaExceeded) admission_.note_session_refused(client);
    if (mqtt::is_failure(reason)) return;
    const Proof* const proof = client.auth.proof.get();
    if (!client.lifecycle.closed) {
        loop_.index.set_names(
            client.slot(), proof != nullptr ? proof->username : std::string_view(),
            client.client_id(),
            client.tenant() != nullptr ? client.tenant()->tenant() : std::string_view());
    }
    if (!client.policy().counted) return;
    admission_.leave_unauthenticated(client);
    loop_.metrics.add<Metric::Connects>(ConnectResult::Accepted);
    loop_.metrics.observe<Metric::ConnectDuration>(
        std::chrono::nanoseconds(loop_.now - client.opened_at()));
    loop_.metrics.add<Metric::Connections>(protocol_label(client.channel().version()));
    client.lifecycle.counted_connected = true;
    client_events_.connected(client);
    sparkplug_.connected(client);
    connection_log_.connected(client);
    if (loop_.tracing() && !client.lifecycle.closed) outcomes_.connected(client);
    watch_deadline(client);
}

void FrontEnd::detached(Client& client) {
    ClientTransport* transport = client.transport();
    if (client.lifecycle.close_when_detached && transport != nullptr)
        transport->close_after_flush();
    forget_if_over(client);
}

void FrontEnd::watch_deadline(Client& client) {
    std::optional<LoopTime> deadline = client.channel().deadline();
    if (!client.lifecycle.closed && client.auth.proof != nullptr && client.auth.proof->ends_at) {
        deadline = std::min(deadline.value_or(LoopTime::max()), *client.auth.proof->ends_at);
    }
    if (deadline) wheel_.put({client.slot(), client.key().generation}, *deadline);
}

void FrontEnd::forget_if_over(Client& client) {
    if (client.transport() != nullptr || client.session.attach_pending || client.session.attached)
        return;
    if (client.channel().state() != Channel::State::Closed) return;
    if (sessions_.leaving(client)) return;
    // A node that stops waits for its clients, and this one's will is held only once that commits.
    if (client.lifecycle.sent_away && client.session.detaching && client.has_will() &&
        client.planned_will_delay_s() != 0) {
        return;
    }
    const uint32_t slot = client.slot();
    if (clients_[slot].get() != &client) return;
    tracer_.end_spans(client);
    outcomes_.gone(client);
    sparkplug_.forget(client);
    loop_.index.remove(slot);
    over_.push_back(std::move(clients_[slot]));
    free_slots_.push_back(slot);
    if (client.policy().counted) --client_count_;
}

void FrontEnd::on_open(Connection& connection) {
    loop_.metrics.add<Metric::SocketsOpened>();
    loop_.metrics.add<Metric::Sockets>(transport_label(connection.kind()));
    connection.set_user(&add(std::make_unique<SocketClient>(*this, take_slot(), connection)));
}

std::size_t FrontEnd::on_bytes(Connection& connection, ByteView bytes) {
    if (bytes.size() < PayloadPool::kBytesMin) [[likely]]
        return on_input(client_of(connection), bytes);
    const PayloadPool::Sources source(loop_.channels.payloads, {&connection.input_block(), 1});
    return on_input(client_of(connection), bytes);
}

std::size_t FrontEnd::packet_size(Connection& connection, ByteView start) {
    if (client_of(connection).channel().state() != Channel::State::Connected) return 0;
    return mqtt::scan_frame(start, UINT32_MAX).total_size;
}

bool FrontEnd::will_consume(Connection& connection) {
    return client_of(connection).channel().has_packets_left();
}

void FrontEnd::on_writable(Connection& connection) {
    on_drained(client_of(connection));
}

void FrontEnd::on_secured(Connection&, std::chrono::nanoseconds took) {
    loop_.metrics.observe<Metric::TlsHandshake>(took);
}

// A device in a tunnel would not learn of the end, and its will would raise a false alarm.
bool FrontEnd::spares_stalled(Connection& connection) {
    const Client& client = client_of(connection);
    const bool room = !loop_.overloaded(1) && !loop_.channels.queue_pressure &&
                      !connection.copies_scarce() && memory_queues_.payload_room() > 0;
    if (!loop_.options.spares_unreachable || !client.policy().has_session || !room) return false;
    // The channel's own keep-alive stands still while much output waits.
    const auto silence = connection.unreachable_for();
    return silence && *silence < LoopTime(1500 * int64_t{client.channel().enforced_keep_alive()});
}

void FrontEnd::on_write_stalled(Connection& connection) {
    if (spares_stalled(connection)) return;
    loop_.metrics.add<Metric::Disconnects>(DisconnectReason::SlowReader);
    log_limit_on(loop_, client_of(connection),
                 {"client_write_stalled", "connection closed: the client stopped reading"},
                 "limits.slow_reader_timeout");
    connection.abort(EndCause::WriteStalled);
}

void FrontEnd::on_closed(Connection& connection, EndCause cause) {
    Client& client = client_of(connection);
    loop_.metrics.sub<Metric::Sockets>(transport_label(connection.kind()));
    count_end(loop_.metrics, cause, connection);
    const std::string detail = connection.close_detail();
    if (!detail.empty() && !log_limit_end(loop_, client, detail)) {
        loop_.log.warn(
            {"client_transport_error", "connection closed: transport error"},
            {{"peer", connection.peer().text()}, {"cause", to_string(cause)}, {"detail", detail}});
    }
    client_events_.socket_ended(client, cause);
    client.note_end(cause_of_socket_end(cause));
    on_transport_closed(client);
}

void FrontEnd::disconnect_all(mqtt::ReasonCode reason, const char* text) {
    for (const auto& client : clients_) {
        if (client == nullptr || !client->policy().counted) continue;
        client->lifecycle.sent_away = true;
        client->channel().disconnect(reason, text, loop_.options.server_reference);
    }
}

void FrontEnd::disconnect_some(std::size_t count, mqtt::ReasonCode reason, const char* text) {
    for (std::size_t looked = 0; looked < clients_.size() && count > 0; ++looked) {
        if (next_away_ >= clients_.size()) next_away_ = 0;
        Client* client = clients_[next_away_++].get();
        if (client == nullptr || client->lifecycle.closed || !client->policy().counted) continue;
        const bool connect_is_due = client->channel().state() == Channel::State::WaitingConnect &&
                                    loop_.now - client->opened_at() < kConnectGrace;
        if (connect_is_due) continue;
        client->lifecycle.sent_away = true;
        client->channel().disconnect(reason, text, loop_.options.server_reference);
        --count;
    }
}

void FrontEnd::end_memory_sessions() {
    for (const auto& client : clients_) {
        if (client == nullptr || !client->session.attached || client->session.durable) continue;
        client->channel().disconnect(mqtt::ReasonCode::ServerBusy,
                                     "this node has fallen behind the cluster");
    }
}

void FrontEnd::stop_listening() {
    for (auto& listener : listeners_) {
        if (listener) listener->stop();
    }
    for (auto& endpoint : endpoints_)
        endpoint->stop_listening();
}

void FrontEnd::close_endpoints() {
    for (auto& endpoint : endpoints_)
        endpoint->close_all();
}

void FrontEnd::on_wakeup() {
    loop_.now = loop_time(event_loop_.now());
    loop_.tasks.take(taken_tasks_);
    for (Task& task : taken_tasks_)
        task();
    taken_tasks_.clear();
}

void FrontEnd::on_mail() {
    loop_.now = loop_time(event_loop_.now());
    receive();
}

void FrontEnd::after_poll() {
    order_.after_poll();
    end_turn();
}

void FrontEnd::receive() {
    loop_.receive();
    admission_.after_mail();
}

void FrontEnd::end_turn() {
    if (!turn_tasks_.empty()) run_turn_tasks();
    if (!loop_.ending.empty()) end_noted();
    jobs_.end_turn();
    histories_.end_turn();
    for (auto& endpoint : endpoints_)
        endpoint->work();
    pacer_.release_due();
    loop_.channels.payloads.tidy();
    internal_context_.payloads.tidy();
    memory_queues_.end_turn();
    connections_.set_copied_bytes_max(
        memory_queues_.report_copied(connections_.pool().bytes_in_use()));
    sessions_.end_turn();
    sparkplug_.end_turn(*publishes_);
    notices_.end_turn(*publishes_);
    retained_.end_turn();
    port_->flush();
    order_.end_turn();
    for (auto& endpoint : endpoints_)
        endpoint->flush();
    over_.clear();
    loop_.channels.enough = false;
    tracer_.end_turn();
    loop_.now = loop_time(event_loop_.now());
}

void FrontEnd::end_noted() {
    for (const auto& [who, reason, text] : std::exchange(loop_.ending, {})) {
        Client* found = loop_.find(who);
        if (found == nullptr || found->lifecycle.closed) continue;
        found->channel().disconnect(reason, text);
        after_event(*found);
    }
}

void FrontEnd::on_tick(std::chrono::nanoseconds now) {
    loop_.now = loop_time(now);
    loop_.channels.traffic_period = TrafficMeter::period_of(loop_.now);
    internal_context_.traffic_period = loop_.channels.traffic_period;
    wheel_.advance(loop_.now, [this](const TimeWheel::Entry& entry) {
        Client* found = loop_.find(entry);
        if (found == nullptr) return;
        authenticator_.end_expired(*found);
        const auto deadline = found->channel().deadline();
        if (deadline && *deadline <= loop_.now) found->channel().tick(loop_.now);
        watch_deadline(*found);
        after_event(*found);
    });
    admission_.tick();
    authenticator_.tick();
    access_.tick();
    suspensions_.tick();
    shared_.tell_room();
    windows_.tick();
    jobs_.tick();
    loop_.channels.payloads.sweep();
    memory_queues_.tick();
    payload_scheduler_.tick();
    mode_->tick();
    order_.tick();
    sessions_.tick(loop_.now);
    envelopes_.tick();
    gateways_.tick();
    histories_.tick();
    admission_.watch_lease();
    if (loop_.status.log_topics.on() && port_->loop() == LoopId(0)) publish_log();
    if (loop_.now - last_sweep_ < LoopTime(1000)) return;
    last_sweep_ = loop_.now;
    publishes_->sweep(loop_.now, loop_.options.publish_timeout);
    mode_->sweep();
    sessions_.sweep();
    subscriptions_.sweep_grants();
    retained_.sweep();
    holds_.sweep();
    sys_.sweep();
    sampler_.adapt(loop_.now);
    loop_.channels.until_sampled = sampler_.gap();
    internal_context_.until_sampled = sampler_.gap();
    if (auto full = retained_watch_.look_again(loop_.options.retained)) log_limit(*full);
    loop_.limit_log.tick(loop_.now);
    update_metrics();
}

void FrontEnd::publish_log() {
    const LogTopics::Batch batch = loop_.status.log_topics.take();
    for (const LogTopics::Line& line : batch.lines) {
        mqtt::MessageView message;
        message.topic = line.topic;
        message.payload = line.payload;
        publishes_->publish_own(message);
    }
    if (batch.dropped == 0) return;
    loop_.log.warn({"log_topics_dropped", "log lines were not published: too many at once"},
                   {{"lines", batch.dropped}});
}

bool FrontEnd::on_publishes(cluster::PublishBatch& batch) {
    if (publishes_->on_publishes(batch)) return true;
    event_loop_.mail();  // nobody else tells of the rest
    return false;
}

void FrontEnd::on_answer(uint64_t token, const cluster::Answer& answer) {
    if (envelopes_.on_answer(token, answer)) return;
    if (!sessions_.on_answer(token, answer)) subscriptions_.on_answer(token, answer);
}

void FrontEnd::on_backlog(const cluster::BacklogNotice& notice) {
    Client* found = client(notice.connection.slot);
    if (found != nullptr && found->ref() == notice.connection)
        pacer_.backlogged(*found, cluster::BacklogNotice::kValid);
}

void FrontEnd::on_credit() {
    sessions_.on_credit();
    subscriptions_.on_credit();
    admission_.on_credit();
}

void FrontEnd::on_retained(const cluster::RetainedPage& page) {
    if (!sparkplug_.take_page(page)) retained_.on_page(page);
}

void FrontEnd::on_moved(ShardId shard) {
    sessions_.on_moved(shard);
    retained_.on_moved(shard);
    histories_.on_moved(shard);
}

void FrontEnd::update_metrics() {
    reporter_.report(loop_.metrics, loop_.channels.counters, event_loop_);
    loop_.metrics.set<Metric::OutputBuffered>(event_loop_.connections().waiting_output() +
                                              loop_.channels.payloads.bytes());
    loop_.metrics.add<Metric::PublishUnmatched>(publishes_->take_unmatched());
    loop_.metrics.add<Metric::SparkplugEvents>(SparkplugEvent::DeathTimeReplaced,
                                               loop_.status.death_times.take_replaced());
    loop_.metrics.set<Metric::Subscriptions>(subscriptions_.in_memory());
    loop_.metrics.add<Metric::RetainedLookups>(retained_.take_begun());
    loop_.metrics.add<Metric::Throttled>(LimitLabel::RetainedScans, retained_.take_delayed());
    loop_.metrics.set<Metric::Inflight>(DirectionLabel::In,
                                        publishes_->waiting() + sessions_.puts());
}

}  // namespace quorate::broker
