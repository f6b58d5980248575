#include "broker/edge/mqttsn/qos_minus_one.h"

#include <cstring>
#include <utility>

namespace quorate::broker::mqttsn {
namespace {

constexpr LoopTime kBusyRetry{10};

// The configuration vouches for the user as a certificate does: it needs no password.
Proof proof_of_configured(const std::string& user, const AuthChain* users, std::string_view url) {
    Proof proof;
    proof.username = user;
    proof.method = AuthMethod::Certificate;
    proof.entry = kConfiguredEntry;
    if (users == nullptr) return proof;
    Identity identity = users->identify(user, Login::Configured, {}, url);
    proof.groups = std::move(identity.groups);
    proof.stored = identity.stored;
    return proof;
}

}  // namespace

QosMinusOne::QosMinusOne(UdpHost& host, const Settings& settings, RefusalLog& refusals,
                         std::string user)
    : SessionlessPublisher(host.front_end(), &host.front_end().context().status.qos_minus_one),
      host_(host),
      settings_(settings),
      refusals_(refusals),
      user_(std::move(user)) {}

void QosMinusOne::publish(const PeerAddress& source, const Message& message, ByteView datagram) {
    if (waiting_.empty()) {
        if (offer(source, message)) return;
        retry_at_ = front_end().now() + kBusyRetry;
    }
    if (waiting_.size() >= kWaitingBytesMax)
        return refusals_.note(refused::kSessionlessOverload, source);
    const Waiting header{source, datagram.size()};
    waiting_.append(reinterpret_cast<const char*>(&header), sizeof(header));
    waiting_.append(as_text(datagram));
}

void QosMinusOne::work() {
    if (ended()) close();
    if (waiting_.empty() || front_end().now() < retry_at_) return;
    std::size_t done = 0;
    while (done < waiting_.size()) {
        Waiting header;
        std::memcpy(&header, waiting_.data() + done, sizeof(header));
        const auto message = decode(as_bytes(waiting_).subspan(done + sizeof(header), header.size));
        if (message && !offer(header.source, *message)) break;
        done += sizeof(header) + header.size;
    }
    waiting_.erase(0, done);
    retry_at_ = front_end().now() + kBusyRetry;
}

std::optional<LoopTime> QosMinusOne::deadline() const {
    if (ended()) return LoopTime(0);
    if (waiting_.empty()) return std::nullopt;
    return retry_at_;
}

bool QosMinusOne::offer(const PeerAddress& source, const Message& message) {
    const std::string two_characters = short_name(message.topic_id);
    std::string_view topic;
    if (message.topic_type() == TopicType::Predefined) {
        topic = settings_.predefined.name_of(message.topic_id);
    } else if (message.topic_type() == TopicType::Short && settings_.allows_topic(two_characters)) {
        topic = two_characters;
    }
    const LoopContext& loop = front_end().context();
    const bool serves =
        host_.listening() && loop.status.sends_away.load(std::memory_order_relaxed) == 0;
    if (topic.empty() || !serves) {
        refusals_.note(serves ? refused::kSessionlessTopic : refused::kNotListening, source);
        return true;
    }
    if (banned(source)) {
        refusals_.note(refused::kSessionlessDenied, source, "banned");
        return true;
    }
    if (loop.options.auth != nullptr && loop.options.auth->was_removed(user_)) {
        refusals_.note(refused::kSessionlessDenied, source, "the user was removed");
        return true;
    }
    if (!settings_.allows_publish(mqtt::QoS::AtMostOnce, message.has(kRetain),
                                  topic.size() + message.data.size())) {
        refusals_.note(refused::kSessionlessDenied, source, "mqtt.retain or mqtt.max_packet_size");
        return true;
    }
    if (ended() || users_ != loop.options.auth) close();
    if (!is_open() && !log_in()) return false;
    source_ = source;
    const bool taken = submit(message, topic);
    source_ = {};
    return taken;
}

bool QosMinusOne::submit(const Message& message, std::string_view topic) {
    LoopContext& loop = front_end().context();
    if (loop.channels.enough) return false;
    InboundPublish inbound;
    inbound.message.topic = topic;
    inbound.message.payload = message.data;
    inbound.message.retain = message.has(kRetain);
    if (!take_rate(inbound.message, true)) {
        refusals_.note(refused::kSessionlessOverload, source_);
        return true;
    }
    front_end().admission().before_input();
    const PublishVerdict verdict = forward(inbound);
    front_end().admission().after_input(client(), 0);
    if (verdict.kind == PublishVerdict::Kind::Busy) return false;
    OrderBarrier::input_consumed(client());
    if (mqtt::is_failure(verdict.reason)) {
        refusals_.note(refused::kSessionlessDenied, source_, mqtt::describe(verdict.reason));
        return true;
    }
    ++loop.channels.counters.publish_in[0];
    loop.channels.counters.payload_in += message.data.size();
    client().channel().count_received(inbound.message, topic.size() + message.data.size());
    loop.metrics.add<Metric::MqttSnEvents>(MqttSnEvent::QosMinusOne);
    return true;
}

bool QosMinusOne::banned(const PeerAddress& source) const {
    const BanList* bans = front_end().context().options.bans.get();
    return bans != nullptr && bans->holds(user_, {}, source, SystemClock().wall());
}

bool QosMinusOne::log_in() {
    LoopContext& loop = front_end().context();
    if (loop.channels.enough) return false;  // the channel would not read the CONNECT
    users_ = loop.options.auth;
    open({}, std::make_unique<Proof>(
                 proof_of_configured(user_, users_.get(), loop.listener_url(host_.listener()))));
    front_end().admission().leave_unauthenticated(client());
    if (!ended()) begin_login({});
    if (!ended() && feed() && !ended()) return true;
    close();
    return false;
}

}  // namespace quorate::broker::mqttsn
