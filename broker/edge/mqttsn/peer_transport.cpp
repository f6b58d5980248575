#include "broker/edge/mqttsn/peer_transport.h"

#include <algorithm>
#include <utility>

#include "broker/edge/udp/dtls_server.h"
#include "broker/frontend/front_end.h"

namespace quorate::broker::mqttsn {
namespace {

// A buffer that has grown beyond it is freed when it is empty.
constexpr std::size_t kBufferBytesKept = 512;
constexpr LoopTime kFullLaneRetry{20};

class TranslatedClient final : public Client {
  public:
    TranslatedClient(FrontEnd& front_end, ClientTransport& transport)
        : Client(front_end, front_end.take_slot(), kMqttSnPolicy), owner_(front_end) {
        set_transport(&transport);
    }

    // A content rule and a missing quorum both refuse with 0x83, but only one is congestion.
    PublishVerdict publish(const InboundPublish& publish) override {
        PublishVerdict verdict = Client::publish(publish);
        if (verdict.reason == mqtt::ReasonCode::ImplementationSpecificError &&
            owner_.context().options.content != nullptr && owner_.admission().leased())
            verdict.reason = mqtt::ReasonCode::PayloadFormatInvalid;
        return verdict;
    }

  private:
    FrontEnd& owner_;
};

}  // namespace

PeerTransport::PeerTransport(Owner& owner, UdpHost& host, const Settings& settings,
                             const Route& route, const Opening& opening, UdpAdmission admission)
    : owner_(owner),
      host_(host),
      settings_(settings),
      route_(route),
      admission_(std::move(admission)),
      translator_(settings, *this, opening) {
    MetricsShard& metrics = host_.front_end().context().metrics;
    metrics.add<Metric::SocketsOpened>();
    metrics.add<Metric::Sockets>(label());
}

PeerTransport::~PeerTransport() = default;

LoopTime PeerTransport::now() const {
    return std::chrono::duration_cast<LoopTime>(host_.now());
}

TransportLabel PeerTransport::label() const {
    return route_.dtls != nullptr ? TransportLabel::SecureMqttSn : TransportLabel::MqttSn;
}

std::optional<ClientKey> PeerTransport::connection() const {
    if (client_ == nullptr || !translator_.attached()) return std::nullopt;
    return client_->key();
}

std::optional<Translator::Ending> PeerTransport::run() {
    running_ = true;
    translate_output();
    if (!ending()) translator_.tick(now());
    // A round ends when the channel has left nothing new; only acknowledgements add to the input.
    for (bool again = std::exchange(present_again_, false); !ending(); again = false) {
        const std::size_t input = translator_.to_broker().size();
        const bool drained = awaits_drain_ && client_ != nullptr &&
                             output_bytes() <= settings_.limits.max_output_bytes / 4;
        if (input > presented_ || (again && input != 0)) {
            feed();
        } else if (drained) {
            awaits_drain_ = false;
            host_.front_end().on_drained(*client_);
            if (output_size_ == 0) break;
        } else {
            break;
        }
        translate_output();
    }
    if (!ending()) send_stores();
    running_ = false;
    if (ending()) return ending_.value_or(Translator::Ending::Aborted);
    if (present_again_ || output_size_ != 0 || caught_up_) wake();
    return std::nullopt;
}

void PeerTransport::translate_output() {
    if (output_size_ != 0) {
        translator_.on_packets(now(), as_bytes(output_).first(std::exchange(output_size_, 0)));
        if (output_.capacity() > kBufferBytesKept) std::string().swap(output_);
    }
    if (std::exchange(caught_up_, false)) translator_.on_caught_up(now());
}

void PeerTransport::feed() {
    FrontEnd& front_end = host_.front_end();
    if (client_ == nullptr) {
        admission_.newcomer = {};  // the front-end counts it from here on
        client_ = &front_end.add(std::make_unique<TranslatedClient>(front_end, *this));
        if (ending()) return;
    }
    std::string& input = translator_.to_broker();
    // Like MQTT 3.1.1, MQTT-SN cannot tell a client the server's keep-alive, so the channel must
    // not see that limit while it reads the CONNECT. A client without a keep-alive does get it:
    // nothing else would notice over UDP that it is gone.
    std::chrono::seconds& server_keep_alive = front_end.channel_context().limits.server_keep_alive;
    const std::chrono::seconds configured = server_keep_alive;
    if (!translator_.attached() && translator_.has_keep_alive()) server_keep_alive = {};
    input.erase(0, front_end.on_input(*client_, as_bytes(input)));
    server_keep_alive = configured;
    presented_ = input.size();
    if (input.empty() && input.capacity() > kBufferBytesKept) std::string().swap(input);
}

void PeerTransport::send_stores() {
    if (stores_.empty()) return;
    if (!client_->session.attached) return stores_.clear();
    MqttSnHandler& handler = host_.front_end().gateways();
    const auto unsent = std::ranges::find_if_not(stores_, [&](const Store& store) {
        if (const auto* topic = std::get_if<RegisteredTopic>(&store))
            return handler.register_topic(*client_, topic->id, *topic);
        return handler.update_will(*client_, kWillToken, std::get<1>(store));
    });
    stores_.erase(stores_.begin(), unsent);
}

std::optional<LoopTime> PeerTransport::deadline() const {
    const std::optional<LoopTime> due = translator_.deadline();
    if (stores_.empty()) return due;
    return std::min(due.value_or(LoopTime::max()), now() + kFullLaneRetry);
}

void PeerTransport::close(Translator::Ending ending) {
    LoopContext& loop = host_.front_end().context();
    running_ = true;
    if (ending != Translator::Ending::Replaced) translate_output();
    const char* const failure = translator_.failure();
    if (failure != nullptr && translator_.attached()) {
        const MessageSummary open = translator_.open_message();
        loop.log.warn({"mqttsn_client_dropped", "MQTT-SN client dropped"},
                      {{"client", translator_.client_id()},
                       {"peer", route_.path.peer.text()},
                       {"cause", failure},
                       {"topic", open.topic},
                       {"bytes", open.payload_bytes}});
    } else if (failure != nullptr) {
        on_refused(refused::kHandshakeFailed, failure);
    }
    if (client_ != nullptr) {
        const bool by_server = failure == nullptr && ending == Translator::Ending::Aborted;
        client_->note_end(by_server ? cluster::DisconnectCause::Server
                                    : translator_.failure_cause());
        host_.front_end().on_transport_closed(*std::exchange(client_, nullptr));
    }
    translator_.on_closed(now(), ending);
    loop.metrics.sub<Metric::Sockets>(label());
}

void PeerTransport::wake() {
    if (!running_) owner_.schedule(*this);
}

void PeerTransport::end(Translator::Ending ending) {
    if (!ending_) ending_ = ending;
    wake();
}

std::byte* PeerTransport::prepare(std::size_t size) {
    output_.resize(output_size_ + size);
    return reinterpret_cast<std::byte*>(output_.data()) + output_size_;
}

void PeerTransport::commit(std::size_t size) {
    output_size_ += size;
    wake();
}

void PeerTransport::await_drain() {
    awaits_drain_ = true;
    wake();
}

void PeerTransport::resume_reading(bool again) {
    if (!again) return;
    present_again_ = true;
    wake();
}

const TlsPeer* PeerTransport::tls() const {
    return route_.dtls != nullptr ? &route_.dtls->peer() : nullptr;
}

bool PeerTransport::withdrawn(const TlsContext& current) const {
    return route_.dtls != nullptr && route_.dtls->withdrawn(current);
}

uint64_t PeerTransport::tls_mark() const {
    return route_.dtls != nullptr ? route_.dtls->tls_mark() : 0;
}

// The front-end also says so of a client that it has refused.
void PeerTransport::set_established() {
    if (route_.dtls != nullptr && client_ != nullptr && client_->session.attached)
        route_.dtls->set_established();
}

GatewayAttach PeerTransport::attach_mode() const {
    return translator_.wakes() ? GatewayAttach::Wake : GatewayAttach::Connect;
}

void PeerTransport::on_session(GatewaySession session) {
    translator_.on_session(std::move(session));
}

void PeerTransport::on_stored(uint64_t token, StoreResult result) {
    translator_.on_stored(now(), token, result);
    wake();
}

void PeerTransport::on_caught_up() {
    caught_up_ = true;
    wake();
}

void PeerTransport::send(const Message& message) {
    owner_.send(route_, message, !translator_.attached());
}

void PeerTransport::on_event(MqttSnEvent event) {
    host_.front_end().context().metrics.add<Metric::MqttSnEvents>(event);
}

// Anybody can claim a client ID, so a peer without a session is named by its address.
void PeerTransport::on_refused(const Refusal& refusal, std::string_view detail) {
    if (!translator_.attached()) return owner_.refusals().note(refusal, route_.path.peer, detail);
    owner_.refusals().note(refusal, translator_.client_id(), detail);
}

void PeerTransport::on_discarded(Discard cause, const MessageSummary& message) {
    LoopContext& loop = host_.front_end().context();
    std::string detail =
        std::to_string(message.payload_bytes) + " bytes on " + std::string(message.topic);
    LimitEvent event{{"mqttsn_message_rejected", "message dropped: the MQTT-SN client rejected it"},
                     translator_.client_id(),
                     {}};
    DropCause counted = DropCause::Denied;
    if (cause == Discard::TooLarge) {
        event.message = {"mqttsn_message_too_large", "message dropped: too large for a datagram"};
        event.option = "listeners[].mqttsn.max_datagram";
        counted = DropCause::TooLarge;
        if (route_.dtls != nullptr && route_.dtls->message_max() < settings_.message_bytes_max) {
            event.option = {};
            detail += "; the client's DTLS fragment length is " +
                      std::to_string(route_.dtls->message_max());
        }
    } else if (cause == Discard::NoTopicId) {
        event.message = {"mqttsn_topic_id_missing", "message dropped: no topic ID is left for it"};
        event.option = "listeners[].mqttsn.max_topics";
        counted = DropCause::QueueMessages;
    } else if (cause == Discard::Ignored) {
        event.message = {"mqttsn_message_ignored",
                         "message dropped: the MQTT-SN client is in reach but keeps ignoring it"};
        event.option = "listeners[].mqttsn.max_ignored";
        on_event(MqttSnEvent::MessageIgnored);
    }
    event.detail = detail;
    ++loop.channels.counters.dropped[static_cast<std::size_t>(counted)];
    loop.log_limit(event);
}

void PeerTransport::on_exceeded(Exceeded limit) {
    LoopContext& loop = host_.front_end().context();
    if (limit == Exceeded::Topics) {
        loop.log_limit({{"mqttsn_topic_limit_reached", "topic refused: too many registered topics"},
                        translator_.client_id(),
                        "listeners[].mqttsn.max_topics"});
    } else {
        loop.log_limit({{"mqttsn_sleep_shortened", "sleep shortened: the duration is too long"},
                        translator_.client_id(),
                        "listeners[].mqttsn.max_sleep"});
    }
}

}  // namespace quorate::broker::mqttsn
