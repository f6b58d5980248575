// Routes datagrams to their peers, opens and closes peers, runs their timers, and answers for
// addresses that have none.
#include "broker/edge/mqttsn/gateway.h"

#include <algorithm>
#include <deque>
#include <random>
#include <set>
#include <unordered_map>
#include <utility>

#include "broker/edge/mqttsn/kept_associations.h"
#include "broker/edge/mqttsn/peer_transport.h"
#include "broker/edge/mqttsn/qos_minus_one.h"
#include "broker/edge/mqttsn/sleeper_table.h"
#include "broker/edge/udp/dtls_server.h"
#include "broker/frontend/front_end.h"
#include "proto/base/hash.h"

namespace quorate::broker::mqttsn {
namespace {

constexpr std::size_t kParkedMax = 4096;
// How long a DTLS association that only sends QoS -1 may be silent.
constexpr LoopTime kSessionlessIdle = std::chrono::hours(1);

uint32_t whole_seconds(Milliseconds time) {
    const int64_t seconds = std::chrono::ceil<std::chrono::seconds>(time).count();
    return static_cast<uint32_t>(std::clamp<int64_t>(seconds, 1, UINT32_MAX));
}

Settings settings_of(const MqttSnConfig& config, const ChannelLimits& limits, bool dtls) {
    constexpr std::size_t kRoomForAnswers = 16;
    constexpr std::size_t kDtlsMessageBytesMax = 16U << 10U;  // one record
    Settings settings{limits};
    for (const PredefinedTopic& topic : config.predefined)
        settings.predefined.add(topic.id, topic.name);
    settings.retry = config.retry;
    settings.retries = config.retries;
    settings.ignored_max = config.max_ignored;
    settings.sleep_max_s = whole_seconds(config.max_sleep);
    settings.session_expiry_s = whole_seconds(config.session_expiry);
    settings.topics_max = config.max_topics;
    settings.message_bytes_max = std::clamp<std::size_t>(
        config.max_datagram.value, kRoomForAnswers, dtls ? kDtlsMessageBytesMax : kMessageBytesMax);
    return settings;
}

// Keyed, so that nobody can choose addresses that collide.
struct RouteHash {
    uint64_t seed = 0;

    std::size_t operator()(const Route& route) const {
        const auto text = [](const PeerAddress& address) {
            return as_text(std::as_bytes(std::span(address.bytes)));
        };
        const uint64_t rest = uint64_t{route.path.interface} << 16U | route.path.peer.port;
        return hash64(text(route.path.peer), hash64(text(route.path.local), seed) ^ rest);
    }
};

// Clients tell gateways apart by it.
uint8_t gateway_id(const LoopContext& loop) {
    const uint32_t node = std::max<uint32_t>(node_of(loop.port->incarnation()).value(), 1);
    return static_cast<uint8_t>((node - 1) % UINT8_MAX + 1);
}

bool is_stray_answer(const Message& message) {
    return message.type == Type::Regack || message.type == Type::Pubrec ||
           message.type == Type::Pubcomp || message.type == Type::Pingresp ||
           (message.type == Type::Puback && message.code != ReturnCode::InvalidTopicId);
}

class Gateway final : public UdpHandler,
                      private DtlsServer::Receiver,
                      private PeerTransport::Owner {
  public:
    Gateway(UdpHost& host, const MqttSnConfig& config)
        : host_(host),
          settings_(settings_of(config, host.front_end().channel_context().limits,
                                host.tls() != nullptr)) {
        if (!config.qos_minus_one_user.empty())
            sessionless_.emplace(host, settings_, refusals_, config.qos_minus_one_user);
        if (host.tls() == nullptr) return;
        dtls_ = DtlsServer::make(host, *this, config.max_datagram.value);
        host.front_end().gateways().watch_associations(
            [this](ClientKey connection) { associations_.release(connection); });
    }

    void on_datagram(const UdpPath& path, ByteView datagram) override {
        if (dtls_ != nullptr) return dtls_->on_datagram(path, datagram);
        receive({path, nullptr}, datagram);
    }
    void work() override;
    std::optional<std::chrono::nanoseconds> flush() override;
    void close_all() override;

  private:
    struct Peer {
        std::unique_ptr<PeerTransport> transport;
        std::string deferred{};          // a datagram for the time after this connection
        LoopTime due = LoopTime::max();  // its place in timers_; may be before its deadline
        bool scheduled = false;
    };

    void on_message(DtlsSession& session, ByteView message) override {
        // The socket takes more, for handshakes.
        if (message.size() > settings_.message_bytes_max)
            return refusals_.note(refused::kOversized, session.path().peer);
        receive({session.path(), &session}, message);
    }
    void on_closed(DtlsSession& session) override;
    void send(const Route& route, const Message& message, bool stranger) override;
    void schedule(PeerTransport& peer) override;
    RefusalLog& refusals() override { return refusals_; }

    [[nodiscard]] LoopTime now() const { return std::chrono::duration_cast<LoopTime>(host_.now()); }
    void receive(const Route& route, ByteView datagram);
    void receive_sessionless(const Route& route, const Message& message, ByteView datagram);
    void receive_without_peer(const Route& route, const Message& message);
    [[nodiscard]] bool receive_for_sleeper(const Route& route, const Message& message,
                                           const Sleeper& sleeper);
    void open(const Route& route, const Message& first, std::string_view client_id);
    void run(Peer& peer);
    void close(Peer& peer, Translator::Ending ending);
    void remember(const Route& route, Translator& translator);

    UdpHost& host_;
    Settings settings_;
    RefusalLog refusals_{host_, host_.front_end().context().log};
    RouteHash hash_{system_seed()};
    std::mt19937 random_{static_cast<uint32_t>(system_seed())};
    std::optional<QosMinusOne> sessionless_;
    std::unique_ptr<DtlsServer> dtls_;
    std::unordered_map<Route, Peer, RouteHash> peers_{0, hash_};
    std::vector<Route> scheduled_;
    std::vector<Route> running_;  // scratch of work()
    std::set<std::pair<LoopTime, Peer*>> timers_;
    // A client repeats a request after about `retry`, or somewhat later.
    SleeperTable sleepers_{2 * settings_.retry};
    KeptAssociations associations_;
    // Unreleased QoS 2 exchanges of closed connections, by address and client ID.
    std::unordered_map<uint64_t, CompletedRequests> parked_;
    std::deque<std::pair<LoopTime, uint64_t>> parked_until_;
    std::string encoded_;
};

void Gateway::receive(const Route& route, ByteView datagram) {
    const std::optional<Message> message = decode(datagram);
    if (!message || !sent_by_clients(message->type))
        return refusals_.note(refused::kMalformed, route.path.peer);
    if (message->type == Type::Publish && message->has(kQosMinusOne))
        return receive_sessionless(route, *message, datagram);
    if (message->type == Type::SearchGw) {
        if (!host_.listening()) return refusals_.note(refused::kNotListening, route.path.peer);
        const uint8_t id = gateway_id(host_.front_end().context());
        return send(route, {.type = Type::GwInfo, .number = id}, true);
    }
    const bool nameless = message->data.empty() && !message->has(kCleanSession);
    if (message->type == Type::Connect && (message->number != kProtocolId || nameless)) {
        refusals_.note(
            message->number != kProtocolId ? refused::kProtocolVersion : refused::kEmptyClientId,
            route.path.peer);
        return send(route, {.type = Type::Connack, .code = ReturnCode::NotSupported}, true);
    }
    const auto found = peers_.find(route);
    if (found == peers_.end()) return receive_without_peer(route, *message);
    Peer& peer = found->second;
    switch (peer.transport->translator().on_message(now(), *message)) {
        case Translator::Verdict::Taken:
            return run(peer);
        case Translator::Verdict::Defer:
            peer.deferred = as_text(datagram);
            return;
        case Translator::Verdict::Replace:
            close(peer, Translator::Ending::Replaced);
            return receive_without_peer(route, *message);
    }
}

void Gateway::receive_sessionless(const Route& route, const Message& message, ByteView datagram) {
    if (!sessionless_) return refusals_.note(refused::kSessionlessOff, route.path.peer);
    sessionless_->publish(route.path.peer, message, datagram);
    if (route.dtls == nullptr || peers_.contains(route)) return;
    const std::optional<Sleeper> sleeper = associations_.sleeper(*route.dtls, now());
    route.dtls->set_established();
    route.dtls->close_at(std::max(now() + kSessionlessIdle, sleeper ? sleeper->until() : now()));
}

// Every answer from here is at most as long as the datagram that it answers.
void Gateway::receive_without_peer(const Route& route, const Message& message) {
    const bool ping = message.type == Type::Pingreq;
    const bool asks_to_sleep = message.type == Type::Disconnect && message.duration != 0;
    if (message.type == Type::Connect || (ping && !message.data.empty()))
        return open(route, message, message.data);
    const std::optional<Sleeper> sleeper = route.dtls != nullptr
                                               ? associations_.sleeper(*route.dtls, now())
                                               : sleepers_.find(hash_(route), now());
    if (sleeper && receive_for_sleeper(route, message, *sleeper)) return;
    const bool unnamed = sleeper && (ping || message.type == Type::Disconnect);
    refusals_.note(unnamed ? refused::kUnnamedSleeper : refused::kUnknownPeer, route.path.peer);
    // It tells a client that was lost to connect again, and answers a repeated DISCONNECT. A client
    // that asks to sleep would take it for the confirmation.
    if (!asks_to_sleep) send(route, {.type = Type::Disconnect}, true);
}

// A message without a client ID. False: it is not taken for one of the sleeper.
bool Gateway::receive_for_sleeper(const Route& route, const Message& message,
                                  const Sleeper& sleeper) {
    const bool ping = message.type == Type::Pingreq;
    const bool asks_to_sleep = message.type == Type::Disconnect && message.duration != 0;
    const LoopTime slept = now() - sleeper.since;
    // So soon, the same duration again is within the tolerance and needs no commit.
    const bool repeated = sleeper.committed && asks_to_sleep &&
                          settings_.sleep_with_tolerance(message.duration) == sleeper.sleep_s &&
                          slept < LoopTime(std::chrono::seconds(sleeper.sleep_s)) / 25;
    // A PINGREQ without a client ID may be a late keep-alive, and nobody would be listening.
    if (repeated || is_stray_answer(message) || (ping && slept < settings_.retry)) {
        host_.front_end().context().metrics.add<Metric::MqttSnEvents>(MqttSnEvent::Duplicate);
        if (repeated) send(route, {.type = Type::Disconnect}, false);
        return true;
    }
    // An address may have passed to another device, so all that it can do is prolong the sleep.
    const bool proved = route.dtls != nullptr && (ping || message.type == Type::Disconnect);
    if (!proved && !asks_to_sleep) return false;
    open(route, message, sleeper.client_id);
    return true;
}

void Gateway::open(const Route& route, const Message& first, std::string_view client_id) {
    const bool connects = first.type == Type::Connect;
    std::optional<UdpAdmission> admission;
    if (!host_.listening()) {
        refusals_.note(refused::kNotListening, route.path.peer);
    } else if (route.dtls == nullptr) {
        admission = host_.admit(route.path.peer);
    } else {
        admission.emplace();  // the association holds it
    }
    if (!admission) {
        // A sleeper is left to ask again: DISCONNECT would tell it that its session is gone.
        if (connects) send(route, {.type = Type::Connack, .code = ReturnCode::Congestion}, true);
        return;
    }
    Opening opening{first, client_id, static_cast<uint32_t>(random_())};
    if (route.dtls != nullptr) {
        associations_.on_opened(*route.dtls);
        opening.address_proved = true;
        opening.message_bytes_max = route.dtls->message_max();
    }
    Peer& peer = peers_[route];
    peer.transport =
        std::make_unique<PeerTransport>(static_cast<PeerTransport::Owner&>(*this), host_, settings_,
                                        route, opening, std::move(*admission));
    Translator& translator = peer.transport->translator();
    auto parked = parked_.extract(hash64(client_id, hash_(route)));
    if (parked && !translator.clean()) translator.completed() = std::move(parked.mapped());
    translator.start(now(), first);
    run(peer);
}

void Gateway::run(Peer& peer) {
    const std::optional<Translator::Ending> ending = peer.transport->run();
    const Route route = peer.transport->route();
    if (const auto connection = peer.transport->connection(); connection && route.dtls != nullptr)
        associations_.on_attached(*route.dtls, *connection);
    if (ending) {
        const std::string deferred = std::move(peer.deferred);
        close(peer, *ending);
        if (!deferred.empty()) receive(route, as_bytes(deferred));
        return;
    }
    const LoopTime due = peer.transport->deadline().value_or(LoopTime::max());
    if (due >= peer.due) return;
    timers_.erase({peer.due, &peer});
    peer.due = due;
    timers_.emplace(due, &peer);
}

void Gateway::close(Peer& peer, Translator::Ending ending) {
    const Route route = peer.transport->route();
    peer.transport->close(ending);
    remember(route, peer.transport->translator());
    timers_.erase({peer.due, &peer});
    peers_.erase(route);
}

void Gateway::remember(const Route& route, Translator& translator) {
    const uint64_t address = hash_(route);
    std::optional<Sleeper> sleeper;
    if (const std::optional<uint32_t> sleep_s = translator.sleep_seconds())
        sleeper = {translator.client_id(), now(), *sleep_s, translator.committed()};
    const bool known =
        sleeper || translator.attached() || (translator.wakes() && translator.rejected());
    if (route.dtls != nullptr) {
        if (known) associations_.set_sleeper(*route.dtls, sleeper);
        associations_.on_ended(*route.dtls, now(),
                               settings_.limits.connect_timeout + settings_.retry);
    } else if (known) {
        sleepers_.put(address, sleeper);
    }
    CompletedRequests& completed = translator.completed();
    if (translator.disconnected() || !completed.deadline() || parked_until_.size() >= kParkedMax)
        return;
    const uint64_t key = hash64(translator.client_id(), address);
    parked_[key] = std::move(completed);
    parked_until_.emplace_back(now() + settings_.retry, key);
}

void Gateway::on_closed(DtlsSession& session) {
    const auto found = peers_.find({session.path(), &session});
    if (found != peers_.end()) close(found->second, Translator::Ending::Replaced);
    associations_.on_closed(session);
}

void Gateway::send(const Route& route, const Message& message, bool stranger) {
    if (stranger && route.dtls == nullptr && !host_.may_answer_stranger(route.path.peer)) return;
    encode(message, encoded_);
    if (route.dtls != nullptr) return route.dtls->send(as_bytes(encoded_));
    host_.send(route.path, as_bytes(encoded_));
}

void Gateway::schedule(PeerTransport& peer) {
    if (!std::exchange(peers_.at(peer.route()).scheduled, true)) scheduled_.push_back(peer.route());
}

void Gateway::work() {
    if (dtls_ != nullptr) dtls_->work();
    if (sessionless_) sessionless_->work();
    refusals_.tick();
    while (!timers_.empty() && timers_.begin()->first <= now()) {
        Peer& peer = *timers_.extract(timers_.begin()).value().second;
        peer.due = LoopTime::max();
        schedule(*peer.transport);
    }
    running_.swap(scheduled_);
    for (const Route& route : running_) {
        const auto found = peers_.find(route);
        if (found != peers_.end() && std::exchange(found->second.scheduled, false))
            run(found->second);
    }
    running_.clear();
    while (!parked_until_.empty() && parked_until_.front().first <= now()) {
        const auto found = parked_.find(parked_until_.front().second);
        if (found != parked_.end() && found->second.deadline() <= now()) parked_.erase(found);
        parked_until_.pop_front();
    }
}

std::optional<std::chrono::nanoseconds> Gateway::flush() {
    if (!scheduled_.empty()) host_.request_work();
    std::optional<std::chrono::nanoseconds> due;
    const auto include = [&due](std::optional<std::chrono::nanoseconds> time) {
        if (time && (!due || *time < *due)) due = time;
    };
    if (dtls_ != nullptr) include(dtls_->next_deadline());
    if (sessionless_) include(sessionless_->deadline());
    if (!timers_.empty()) include(timers_.begin()->first);
    if (!parked_until_.empty()) include(parked_until_.front().first);
    return due;
}

void Gateway::close_all() {
    while (!peers_.empty())
        close(peers_.begin()->second, Translator::Ending::Aborted);
    if (sessionless_) sessionless_->close();
    if (dtls_ != nullptr) dtls_->close_all();
}

}  // namespace

std::unique_ptr<UdpHandler> make_gateway(UdpHost& host, const MqttSnConfig& config) {
    return std::make_unique<Gateway>(host, config);
}

}  // namespace quorate::broker::mqttsn
