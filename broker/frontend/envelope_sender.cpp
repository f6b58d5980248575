#include "broker/frontend/envelope_sender.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"
#include "proto/base/hash.h"
#include "proto/base/json_string.h"
#include "proto/mqtt/properties.h"
#include "proto/mqtt/publish_timeout.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using Fate = EnvelopeResult::Kind;

// A shard keeps each receipt in memory until its command ends.
constexpr std::size_t kReceiptBytesMax = 16U << 10U;

bool is_device_command(const InboundPublish& publish) {
    return publish.envelope->kind == mqtt::Envelope::Kind::Command;
}

// A durable session's resent QoS 2 message may already be accepted, which only its shard knows.
bool may_be_accepted(const Client& client, const InboundPublish& publish) {
    return publish.dup && publish.message.qos == mqtt::QoS::ExactlyOnce && client.session.durable;
}

std::optional<uint32_t> delay_from_now(const mqtt::Envelope& envelope) {
    const auto now = static_cast<uint64_t>(SystemClock().wall() / std::chrono::seconds(1));
    return mqtt::delay_of(envelope.seconds, now);
}

std::string stored_receipt_topic(const Client& client, const mqtt::Envelope& envelope) {
    const mqtt::Mount* const mount = client.mount();
    return mount != nullptr ? mount->topic(envelope.receipt_topic)
                            : std::string(envelope.receipt_topic);
}

// Builds cluster::ReceiptAudience::receipt. Its payload has the names that the caller used.
std::string receipt_of(const Client& client, const InboundPublish& publish) {
    const mqtt::Envelope& envelope = *publish.envelope;
    if (envelope.receipt_topic.empty()) return {};
    const std::string topic = stored_receipt_topic(client, envelope);
    const std::string payload = fmt::format(
        R"({{"command_id":{},"client_id":{},"topic":{})", json_string(envelope.command_id),
        json_string(envelope.target), json_string(envelope.topic));
    std::string properties;
    mqtt::PropertyWriter(properties).text(mqtt::PropertyId::ContentType, "application/json");
    if (const auto data =
            mqtt::PropertyView(envelope.forward).text(mqtt::PropertyId::CorrelationData))
        mqtt::PropertyWriter(properties).text(mqtt::PropertyId::CorrelationData, *data);
    std::string flat;
    mqtt::encode_message(flat, {topic, payload, properties, {}, mqtt::QoS::ExactlyOnce});
    return flat;
}

// Returns why the command is invalid, or null if it is valid.
const char* device_command_fault(const Client& client, const InboundPublish& publish,
                                 const mqtt::TopicLimits& limits) {
    const mqtt::Envelope& envelope = *publish.envelope;
    if (publish.message.qos == mqtt::QoS::AtMostOnce) return "a command needs QoS 1 or 2";
    if (publish.message.retain) return "a command cannot be retained";
    // The packet ID would be stored in the sender's shard and the command in the target's, so a
    // resend could repeat the command.
    if (publish.message.qos == mqtt::QoS::ExactlyOnce && client.session.durable)
        return "a durable session can send commands only with QoS 1";
    if (envelope.receipt_topic.empty()) return nullptr;
    if (envelope.receipt_topic.size() > kReceiptBytesMax ||
        !mqtt::within_limits(envelope.receipt_topic, limits))
        return "the receipt topic is too long or has too many levels";
    return receipt_of(client, publish).size() > kReceiptBytesMax
               ? "the topics, client ID and correlation data of a receipt exceed 16 KiB"
               : nullptr;
}

EnvelopeResult result_of(cluster::AnswerCode code, bool command) {
    using enum cluster::AnswerCode;
    if (code == Applied || code == Duplicate) return {};
    if (code == NotFound) return {Fate::NoSuchClient, "no session has the target's client ID"};
    if (code != LimitExceeded) return {Fate::Unknown, kNoQuorumInTime};
    return {Fate::Full, command ? "the device's queue, the outbox or the disk is full"
                                : "too many delayed messages wait, or the disk is full"};
}

}  // namespace

mqtt::ReasonCode EnvelopeResult::code() const {
    using enum mqtt::ReasonCode;
    switch (kind) {
        case Kind::Accepted:
        case Kind::Delivered:
            return Success;
        case Kind::Invalid:
        case Kind::NoSuchClient:
            return TopicNameInvalid;
        case Kind::Denied:
            return NotAuthorized;
        case Kind::Full:
            return QuotaExceeded;
        case Kind::Dropped:
            return UnspecifiedError;
        case Kind::Unknown:
        case Kind::NotYet:
            break;
    }
    return ImplementationSpecificError;
}

std::optional<PublishVerdict> EnvelopeSender::check(Client& client, const InboundPublish& publish) {
    const bool command = is_device_command(publish);
    const char* fault = publish.envelope->fault;
    if (fault == nullptr && command)
        fault = device_command_fault(client, publish, loop_.channels.limits.decode.topics);
    if (fault == nullptr && !command && !delay_from_now(*publish.envelope))
        fault =
            "expected a delay of at most 42949669 seconds, or a Unix time that is no further away";
    if (fault == nullptr) return std::nullopt;
    return refuse(client, publish, {Fate::Invalid, fault});
}

std::optional<PublishVerdict> EnvelopeSender::authorize_device_command(
    Client& client, const InboundPublish& publish) {
    AccessDesk& access = front_end_.access();
    const mqtt::Envelope& envelope = *publish.envelope;
    if (!access.may_device_command(client, publish.message, envelope.target)) {
        return refuse(client, publish,
                      {Fate::Denied, "no ACL rule allows `command` for this topic and target"});
    }
    if (envelope.receipt_topic.empty()) return std::nullopt;
    const std::string topic = stored_receipt_topic(client, envelope);
    const mqtt::MessageView receipt{topic, {}, {}, {}, mqtt::QoS::AtLeastOnce};
    if (access.asks_hook(client) && access.awaits_publish(client, receipt))
        return PublishVerdict{PublishVerdict::Kind::Busy, {}};
    if (access.reserved(client, receipt) == nullptr && access.may_publish(client, receipt))
        return std::nullopt;
    return refuse(client, publish,
                  {Fate::Denied, "not authorized to publish to the receipt topic"});
}

PublishVerdict EnvelopeSender::send(Client& client, const InboundPublish& publish) {
    const bool command = is_device_command(publish);
    const TenantUsage* const tenant = client.tenant_usage();
    if (!command && tenant != nullptr && !tenant->takes_delayed() &&
        !may_be_accepted(client, publish))
        return refuse(client, publish, {Fate::Full, "the tenant is at its quota of queued bytes"});
    const uint64_t token = front_end_.sessions().take_token();
    if (!(command ? send_device_command(client, publish, token)
                  : send_delayed(client, publish, token)))
        return {PublishVerdict::Kind::Busy, {}};
    const mqtt::MessageView& message = publish.message;
    const LoopTime since = client.waits_since(loop_.now);
    const LoopTime patience =
        loop_.options.publish_timeout * mqtt::publish_timeout_factor(message.payload.size());
    open_[token] = {client.key(),    publish.ticket, publish.packet_id,        message.qos,
                    command,         false,          publish.envelope->wait_s, since,
                    since + patience};
    if (!command) open_[token].shard = delaying_shard(client, message.topic);
    last_token_ = token;
    loop_.note_passed_on(message.qos);
    const bool answered = message.qos != mqtt::QoS::AtMostOnce;
    return {answered ? PublishVerdict::Kind::Pending : PublishVerdict::Kind::Done, {}};
}

// All delayed messages of one publisher and topic wait in one shard, which keeps their order. A
// caller of the publish API may change its client ID with each request, so the topic decides.
ShardId EnvelopeSender::delaying_shard(const Client& client, std::string_view topic) const {
    return client.policy().has_session ? client.session.shard
                                       : cluster::shard_of_topic(topic, loop_.port->layout());
}

bool EnvelopeSender::send_delayed(Client& client, const InboundPublish& publish, uint64_t token) {
    mqtt::MessageView message = publish.message;
    const ShardId shard = delaying_shard(client, message.topic);
    const std::string author = front_end_.sessions().author_of_delayed(client, message);
    message.author = author;
    message.stamp = 0;  // The delay must not count as latency of the broker.
    std::string flat;
    mqtt::encode_message(flat, message);
    cluster::Delay body{flat, delay_from_now(*publish.envelope).value_or(0)};
    if (const TenantUsage* const tenant = client.tenant_usage()) {
        body.holder.tenant = client.tenant()->tenant();
        // No message fits into one byte, so at the quota the shard only recognizes a repeat.
        body.bytes_max = tenant->takes_delayed() ? tenant->queued_bytes_max() : 1;
    } else if (const Principal who = client.principal(); !who.anonymous()) {
        body.holder.user = hash64(who.username);
    }
    if (message.qos == mqtt::QoS::ExactlyOnce && client.session.durable) {
        body.packet_id = publish.packet_id;
        body.session = client.session.id;
        body.epoch = client.session.epoch;
    }
    return front_end_.sessions().send_unhurried_command(shard, token, body);
}

bool EnvelopeSender::send_device_command(Client& client, const InboundPublish& publish,
                                         uint64_t token) {
    const mqtt::Envelope& envelope = *publish.envelope;
    const mqtt::Mount* const tenant = client.tenant();
    const std::string target =
        tenant != nullptr ? tenant->client_id(envelope.target) : std::string(envelope.target);
    mqtt::MessageView message = publish.message;
    message.stamp = 0;
    const bool fits_qos = loop_.port->has(cluster::Feature::KeptMessages);
    if (fits_qos && envelope.receipt_topic.empty() && envelope.wait_s == 0)
        mqtt::mark_unreported(message);
    std::string flat;
    mqtt::encode_message(flat, message);
    const cluster::SendToDevice body{
        target,
        tenant != nullptr,
        flat,
        {receipt_of(client, publish), envelope.wait_s != 0 ? token : 0, client.ref()},
        fits_qos};
    const ShardId shard = shard_of(target, loop_.port->layout().shards);
    return front_end_.sessions().send_unhurried_command(shard, token, body);
}

mqtt::QoS EnvelopeSender::delivery_qos(const Client& device, const mqtt::MessageView& command) {
    std::optional<mqtt::QoS> best;
    for (const std::string& filter : device.subscriptions.filters) {
        if (!mqtt::filter_matches(filter, command.topic)) continue;
        if (const LocalSubscriber* const own = front_end_.local().find(filter, device.slot()))
            best = std::max(best.value_or(own->qos), own->qos);
    }
    return mqtt::command_qos(command.qos, best, mqtt::is_reported(command));
}

PublishVerdict EnvelopeSender::refuse(Client& client, const InboundPublish& publish,
                                      const EnvelopeResult& result) {
    log_refusal(client, is_device_command(publish), result);
    front_end_.access().free_identifier(client, publish);
    client.on_envelope(publish.ticket, publish.packet_id, result);
    return {PublishVerdict::Kind::Done, result.code()};
}

void EnvelopeSender::log_refusal(Client& client, bool command, const EnvelopeResult& result) {
    if (command)
        return loop_.log.debug({"device_command_refused", "command refused"},
                               {{"client", client.client_id()}, {"why", result.text}});
    loop_.metrics.add<Metric::DelayedRefused>();
    if (result.kind == Fate::Full) {
        return log_limit_on(
            loop_, client,
            {"delayed_messages_full", "delayed message refused: a quota or the disk is full"},
            "mqtt.max_delayed_messages, half of a budget for queues, or a tenant's queued bytes");
    }
    log_limit_on(loop_, client,
                 {"delayed_message_invalid", "delayed message refused: its delay is invalid"},
                 "mqtt.delayed_publish");
}

bool EnvelopeSender::take_answer(uint64_t token, const cluster::Answer& answer) {
    const auto found = open_.find(token);
    if (found == open_.end()) return false;
    Open& open = found->second;
    EnvelopeResult result = result_of(answer.code, open.command);
    if (const auto* delayed = std::get_if<cluster::DelayResult>(&answer.result))
        result.text = delayed->key.id_in(open.shard);
    Client* const client = loop_.find(open.client);
    if (result.kind != Fate::Accepted || open.wait_s == 0 || client == nullptr) {
        if (client != nullptr && result.kind == Fate::Full)
            log_refusal(*client, open.command, result);
        finish(open_.extract(found).mapped(), result);
        return true;
    }
    open.accepted = true;
    open.deadline = loop_.now + std::chrono::seconds(open.wait_s);
    // A caller without a session is acknowledged before the command ends. Acknowledgements leave in
    // order, so the other calls on its connection would otherwise wait too.
    if (!client->policy().has_session) acknowledge(*client, Open(open), mqtt::ReasonCode::Success);
    return true;
}

void EnvelopeSender::on_device_command_end(const mqtt::DeviceCommandEnd& end) {
    const auto found = open_.extract(end.ticket);
    if (!found) return;
    if (end.reason.empty()) return finish(found.mapped(), {Fate::Delivered});
    finish(found.mapped(),
           {Fate::Dropped, fmt::format("the command was not delivered: {}", end.reason)});
}

void EnvelopeSender::finish(const Open& open, const EnvelopeResult& result) {
    Client* const client = loop_.find(open.client);
    if (client == nullptr || client->lifecycle.closed || open.qos == mqtt::QoS::AtMostOnce) {
        // A connection that is taken over still waits for its answers.
        if (client != nullptr && open.qos != mqtt::QoS::AtMostOnce)
            acknowledge(*client, open, result.code());
        return;
    }
    // A refusal would free the packet ID although the shard may have stored the message. As with
    // any QoS 2 of a durable session, the connection ends instead, so that the client resends it.
    if (result.kind == Fate::Unknown && open.qos == mqtt::QoS::ExactlyOnce &&
        client->session.durable) {
        client->channel().disconnect(result.code(), "no quorum confirmed a QoS 2 PUBLISH in time");
        return loop_.after_event(*client);
    }
    client->on_envelope(open.ticket, open.packet_id, result);
    if (client->policy().has_session || !open.accepted) acknowledge(*client, open, result.code());
}

void EnvelopeSender::acknowledge(Client& client, const Open& open, mqtt::ReasonCode code) {
    if (open.wait_s == 0) loop_.note_ack(open.qos, open.since);
    front_end_.tracer().end_span(client, open.ticket, code);
    front_end_.outcomes().published(client, open.ticket, code);
    client.channel().on_published(open.ticket, code, false);
    loop_.after_event(client);
}

void EnvelopeSender::tick() {
    std::vector<Open> late;
    std::erase_if(open_, [&](const auto& each) {
        if (each.second.deadline <= loop_.now) late.push_back(each.second);
        return each.second.deadline <= loop_.now;
    });
    for (const Open& open : late) {
        if (!open.accepted) loop_.note_unanswered();
        finish(open, open.accepted ? EnvelopeResult{Fate::NotYet,
                                                    "the device has not acknowledged the command "
                                                    "in time; it stays queued"}
                                   : EnvelopeResult{Fate::Unknown, kNoQuorumInTime});
    }
}

}  // namespace quorate::broker
