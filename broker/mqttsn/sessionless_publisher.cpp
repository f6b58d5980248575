#include "broker/mqttsn/sessionless_publisher.h"

#include <cstring>
#include <utility>

#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"
#include "broker/publish/caller_rate.h"
#include "proto/mqtt/encoder.h"

namespace quorate::broker::mqttsn {
namespace {

constexpr LoopTime kBusyRetry{10};

class ConfiguredUser final : public Client {
  public:
    ConfiguredUser(FrontEnd& front_end, ClientTransport& transport, Proof proof)
        : Client(front_end, front_end.take_slot()) {
        set_sessionless();
        set_transport(&transport);
        auth.proof = std::make_unique<Proof>(std::move(proof));
    }

    AuthOutcome authenticate(const AuthenticateRequest& /*request*/) override {
        AuthOutcome outcome;
        outcome.identity = auth.proof->username;
        return outcome;
    }
    void attach(const AttachRequest& /*request*/) override {}
};

// The configuration vouches for the user as a pre-shared key does: it needs no password. If it has
// one, it has that entry's groups.
Proof proof_of_configured(const std::string& user, const AuthChain* users, std::string_view url) {
    TlsPeer key;
    key.psk_identity = user;
    Proof proof = *AuthChain::proof_of_key(&key);
    if (users == nullptr) return proof;
    const PasswordUser* known = users->user(AuthMethod::ClusterUsers, user);
    if (known == nullptr) known = users->user(AuthMethod::PasswordFile, user, url);
    if (known != nullptr) proof.groups = known->groups;
    return proof;
}

}  // namespace

SessionlessPublisher::SessionlessPublisher(UdpHost& host, const Settings& settings,
                                           std::string user)
    : host_(host), front_end_(host.front_end()), settings_(settings), user_(std::move(user)) {}

void SessionlessPublisher::publish(const PeerAddress& source, const Message& message,
                                   ByteView datagram) {
    if (waiting_.empty()) {
        if (offer(source, message)) return;
        retry_at_ = front_end_.now() + kBusyRetry;
    }
    if (waiting_.size() >= kWaitingBytesMax) return host_.drop(DatagramDrop::Overload);
    const Waiting header{source, datagram.size()};
    waiting_.append(reinterpret_cast<const char*>(&header), sizeof(header));
    waiting_.append(as_text(datagram));
}

void SessionlessPublisher::work() {
    if (ended_) close();
    if (waiting_.empty() || front_end_.now() < retry_at_) return;
    std::size_t done = 0;
    while (done < waiting_.size()) {
        Waiting header;
        std::memcpy(&header, waiting_.data() + done, sizeof(header));
        const auto message = decode(as_bytes(waiting_).subspan(done + sizeof(header), header.size));
        if (message && !offer(header.source, *message)) break;
        done += sizeof(header) + header.size;
    }
    waiting_.erase(0, done);
    retry_at_ = front_end_.now() + kBusyRetry;
}

std::optional<LoopTime> SessionlessPublisher::deadline() const {
    if (ended_) return LoopTime(0);
    if (waiting_.empty()) return std::nullopt;
    return retry_at_;
}

void SessionlessPublisher::close() {
    if (client_ != nullptr) front_end_.on_transport_closed(*std::exchange(client_, nullptr));
    ended_ = false;
}

bool SessionlessPublisher::offer(const PeerAddress& source, const Message& message) {
    const std::string two_characters = short_name(message.topic_id);
    std::string_view topic;
    if (message.topic_type() == TopicType::Predefined) {
        topic = settings_.predefined.name_of(message.topic_id);
    } else if (message.topic_type() == TopicType::Short && settings_.allows_topic(two_characters)) {
        topic = two_characters;
    }
    const bool serves = host_.listening() &&
                        front_end_.context().status.sends_away.load(std::memory_order_relaxed) == 0;
    if (topic.empty() || !serves || banned(source) ||
        !settings_.allows_publish(mqtt::QoS::AtMostOnce, message.has(kRetain),
                                  topic.size() + message.data.size())) {
        host_.drop(DatagramDrop::Refused);
        return true;
    }
    if (ended_ || users_ != front_end_.context().options.auth) close();
    if (client_ == nullptr && !log_in()) return false;
    source_ = source;
    const bool taken = submit(message, topic);
    source_ = {};
    return taken;
}

bool SessionlessPublisher::submit(const Message& message, std::string_view topic) {
    LoopContext& loop = front_end_.context();
    if (loop.channels.enough) return false;
    const std::size_t bytes = topic.size() + message.data.size();
    std::optional<publish::CallerRate> rate;
    if (loop.options.publish_rate != 0 || loop.options.publish_bytes_rate != 0) {
        if (const auto limit =
                rate.emplace(loop.status.qos_minus_one, loop, *client_).take(bytes)) {
            loop.metrics.add<Metric::Throttled>(*limit);
            log_throttled(loop, *client_, *limit, false);
            host_.drop(DatagramDrop::Overload);
            return true;
        }
    }
    InboundPublish inbound;
    inbound.message.topic = topic;
    inbound.message.payload = message.data;
    inbound.message.retain = message.has(kRetain);
    front_end_.admission().before_input();
    const PublishVerdict verdict = client_->publish(inbound);
    front_end_.admission().after_input(*client_, 0);
    if (verdict.kind == PublishVerdict::Kind::Busy) {
        if (rate) rate->give_back(bytes);
        return false;
    }
    OrderDesk::input_consumed(*client_);
    if (mqtt::is_failure(verdict.reason)) {
        host_.drop(DatagramDrop::Refused);
        return true;
    }
    ++loop.channels.counters.publish_in[0];
    loop.channels.counters.payload_in += message.data.size();
    loop.metrics.add<Metric::MqttSnEvents>(MqttSnEvent::QosMinusOne);
    return true;
}

bool SessionlessPublisher::banned(const PeerAddress& source) const {
    const BanList* bans = front_end_.context().options.bans.get();
    return bans != nullptr && bans->size() != 0 &&
           bans->holds(user_, {}, source, SystemClock().wall());
}

bool SessionlessPublisher::log_in() {
    LoopContext& loop = front_end_.context();
    if (loop.channels.enough) return false;  // the channel would not read the CONNECT
    users_ = loop.options.auth;
    client_ = &front_end_.add(std::make_unique<ConfiguredUser>(
        front_end_, *this,
        proof_of_configured(user_, users_.get(), loop.listener_url(host_.listener()))));
    front_end_.admission().leave_unauthenticated(*client_);
    mqtt::Connect connect;
    connect.version = mqtt::ProtocolVersion::V5;
    std::string packet;
    if (!ended_ && mqtt::append_connect(packet, connect) &&
        front_end_.on_input(*client_, as_bytes(packet)) != 0 && !ended_)
        return true;
    close();
    return false;
}

std::byte* SessionlessPublisher::prepare(std::size_t size) {
    ignored_output_.resize(size);
    return reinterpret_cast<std::byte*>(ignored_output_.data());
}

}  // namespace quorate::broker::mqttsn
