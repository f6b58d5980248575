#include "broker/edge/quic/server.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "broker/edge/quic/connection.h"
#include "broker/frontend/front_end.h"

namespace quorate::broker::quic {
namespace {

// Datagrams of handshakes that wait for a later turn.
constexpr std::size_t kDeferredMax = 1'024;
constexpr std::size_t kDeferredBytesMax = 2U << 20U;

constexpr LogMessage kInvalidToken{
    "quic_token_invalid",
    "connection refused: its Retry token has expired, or is for another address or node"};

// Routes the datagrams of one loop, and decides which of them may open a connection.
class Server final : public UdpHandler {
  public:
    Server(UdpHost& host, const QuicConfig& config, const ListenerSecrets& secrets,
           std::shared_ptr<const TlsContext> context,
           std::shared_ptr<const Credentials> credentials)
        : host_(host),
          connections_(host, config, secrets),
          context_(std::move(context)),
          credentials_(std::move(credentials)) {}

    void on_datagram(const UdpPath& path, ByteView datagram) override;
    void work() override;
    std::optional<Time> flush() override;
    void close_all() override;

  private:
    struct Deferred {
        UdpPath path;
        std::vector<std::byte> datagram;
        bool counted = false;  // by Connection::deferred()
    };

    void on_stranger(const UdpPath& path, const Header& header, ByteView datagram);
    [[nodiscard]] bool may_open(const UdpPath& path, const Header& header);
    [[nodiscard]] bool needs_retry() const;
    [[nodiscard]] bool may_compute() { return deferred_.empty() && host_.may_compute_handshake(); }
    void defer(const UdpPath& path, ByteView datagram, Connection* connection);
    void resume_deferred();
    void open(const UdpPath& path, const Header& header, ByteView datagram);
    void follow_reload();
    void retry(const UdpPath& path, const Header& header);
    void refuse(const UdpPath& path, const Header& header, Refusal why);
    void drop(const UdpPath& path, DatagramDrop cause, LogMessage message) {
        host_.log_refusal(message, path.peer, {});
        host_.drop(cause);
    }
    void answer(const UdpPath& path, ByteView datagram) {
        if (!datagram.empty()) host_.send(path, datagram);
    }
    [[nodiscard]] LoopContext& loop() { return host_.front_end().context(); }

    UdpHost& host_;
    ConnectionSet connections_;
    ConnectionSet::Shared& shared_ = connections_.shared();
    std::shared_ptr<const TlsContext> context_;
    std::shared_ptr<const Credentials> credentials_;
    std::deque<Deferred> deferred_;
    std::size_t deferred_bytes_ = 0;
};

void Server::on_datagram(const UdpPath& path, ByteView datagram) {
    const Header header = parse_header(datagram);
    if (header.kind == Header::Kind::Malformed)
        return drop(path, DatagramDrop::Malformed, kNotQuic);
    if (header.kind == Header::Kind::OtherVersion) {
        drop(path, DatagramDrop::Malformed,
             {"quic_version_unsupported", "connection refused: only QUIC version 1 is supported"});
        if (host_.may_answer_stranger(path.peer))
            answer(path, write_version_negotiation(shared_.packet, header));
        return;
    }
    const ConnectionId id(header.destination);
    if (Connection* connection = connections_.find(id)) {
        if (connection->deferred() > 0 || (connection->handshaking() && !may_compute()))
            return defer(path, datagram, connection);
        return connection->receive(path, header, datagram);
    }
    // The kernel chooses the loop by the client's address, which may have changed.
    const std::optional<uint16_t> owner = shared_.secrets.loop_of(id, host_.loops());
    if (owner && *owner != host_.loop()) {
        loop().metrics.add<Metric::QuicEvents>(QuicEvent::Forwarded);
        return host_.forward(*owner, path, datagram);
    }
    on_stranger(path, header, datagram);
}

void Server::on_stranger(const UdpPath& path, const Header& header, ByteView datagram) {
    if (header.kind == Header::Kind::BadInitial)
        return drop(path, DatagramDrop::Malformed, kInvalidInitial);
    if (header.kind != Header::Kind::Initial) {
        drop(path, DatagramDrop::UnknownPeer,
             {"quic_connection_unknown",
              "datagram dropped: its connection has ended, or belongs to another node"});
        if (header.kind == Header::Kind::Short && host_.may_answer_stranger(path.peer)) {
            answer(path, write_stateless_reset(shared_.packet, header, path, shared_.secrets.reset,
                                               datagram.size()));
        }
        return;
    }
    if (!may_open(path, header)) return;
    if (!may_compute()) return defer(path, datagram, nullptr);
    open(path, header, datagram);
}

// What can be decided without state. Forged tokens must not take room in the queue.
bool Server::may_open(const UdpPath& path, const Header& header) {
    if (!host_.listening()) {
        drop(path, DatagramDrop::Refused, kNotListening);
        refuse(path, header, Refusal::Busy);
        return false;
    }
    if (header.retry_token.empty()) {
        if (!needs_retry()) return true;
        retry(path, header);
        return false;
    }
    if (verify_retry_token(header, path, shared_.secrets.retry, host_.now())) return true;
    drop(path, DatagramDrop::Forged, kInvalidToken);
    refuse(path, header, Refusal::InvalidToken);
    return false;
}

// Forged source addresses get at most a quarter of the handshakes and of the queue.
bool Server::needs_retry() const {
    if (shared_.config.retry != QuicRetry::UnderLoad)
        return shared_.config.retry == QuicRetry::Always;
    const std::size_t room = std::min<std::size_t>(host_.handshakes_open_max(), kDeferredMax);
    return shared_.handshakes + deferred_.size() >= std::max<std::size_t>(room / 4, 1);
}

// Not limited by may_answer_stranger(): a flood would use up the rate and lock everybody out. A
// Retry is an eighth of the datagram that it answers.
void Server::retry(const UdpPath& path, const Header& header) {
    const ByteView packet =
        write_retry(shared_.packet, header, path, shared_.secrets.make_id(host_.loop()),
                    shared_.secrets.retry, host_.now());
    if (packet.empty()) return drop(path, DatagramDrop::Malformed, kInvalidInitial);
    loop().metrics.add<Metric::QuicEvents>(QuicEvent::Retry);
    host_.send(path, packet);
}

void Server::refuse(const UdpPath& path, const Header& header, Refusal why) {
    if (host_.may_answer_stranger(path.peer))
        answer(path, write_refusal(shared_.packet, header, why));
}

void Server::defer(const UdpPath& path, ByteView datagram, Connection* connection) {
    // One connection must not fill the queue.
    constexpr uint32_t kOfConnectionMax = 64;
    if (deferred_.size() >= kDeferredMax || deferred_bytes_ >= kDeferredBytesMax ||
        (connection != nullptr && connection->deferred() >= kOfConnectionMax)) {
        return drop(path, DatagramDrop::Overload,
                    {"quic_handshake_queue_full",
                     "datagram dropped: too many handshakes wait for their turn"});
    }
    if (connection != nullptr) ++connection->deferred();
    deferred_bytes_ += datagram.size();
    deferred_.push_back({path, {datagram.begin(), datagram.end()}, connection != nullptr});
}

void Server::resume_deferred() {
    for (; !deferred_.empty(); deferred_.pop_front()) {
        const Deferred& next = deferred_.front();
        const Header header = parse_header(next.datagram);
        Connection* const connection = connections_.find(ConnectionId(header.destination));
        const bool computes = connection != nullptr ? connection->handshaking() : !next.counted;
        if (computes && !host_.may_compute_handshake()) return;
        deferred_bytes_ -= next.datagram.size();
        if (connection != nullptr) {
            if (next.counted && connection->deferred() > 0) --connection->deferred();
            connection->receive(next.path, header, next.datagram);
        } else if (next.counted) {
            host_.drop(DatagramDrop::UnknownPeer);
        } else {
            open(next.path, header, next.datagram);
        }
    }
}

void Server::open(const UdpPath& path, const Header& header, ByteView datagram) {
    if (shared_.handshakes >= host_.handshakes_open_max()) {
        // The client sends it again, as it would a SYN.
        loop().metrics.add<Metric::Throttled>(LimitLabel::TlsHandshakes);
        loop().log_limit({{"connection_delayed_by_handshakes",
                           "connection delayed: too many open TLS handshakes"},
                          path.peer.host(),
                          "limits.max_tls_handshakes"});
        return host_.drop(DatagramDrop::Overload);
    }
    std::optional<ConnectionId> before_retry;
    if (!header.retry_token.empty()) {
        before_retry = verify_retry_token(header, path, shared_.secrets.retry, host_.now());
        // It may have expired in the queue.
        if (!before_retry) return drop(path, DatagramDrop::Overload, kInvalidToken);
    }
    follow_reload();
    Connection& connection = connections_.add(std::make_unique<Connection>(
        connections_, std::make_unique<Handshake>(credentials_, context_), header, path,
        before_retry));
    const bool may_retry = !before_retry && shared_.config.retry != QuicRetry::Never;
    switch (connection.start(datagram, may_retry)) {
        case Connection::Start::Refused:
            host_.drop(DatagramDrop::Refused);
            return refuse(path, header, Refusal::Busy);
        case Connection::Start::NeedsRetry:
            return retry(path, header);
        case Connection::Start::Opened:
        case Connection::Start::Dropped:
            return;
    }
}

void Server::follow_reload() {
    std::shared_ptr<const TlsContext> current = host_.tls();
    if (current == context_ || current == nullptr) return;
    context_ = std::move(current);
    auto made = Credentials::create(context_);
    if (made) {
        credentials_ = std::move(made).value();
        return;
    }
    loop().log.error(
        {"quic_certificate_unusable", "QUIC listener keeps its previous certificate"},
        {{"listener", loop().listener_url(host_.listener())}, {"error", made.error().message}});
}

void Server::work() {
    resume_deferred();
    connections_.work();
}

std::optional<Time> Server::flush() {
    if (!deferred_.empty()) host_.request_work();
    return connections_.flush();
}

void Server::close_all() {
    deferred_.clear();
    deferred_bytes_ = 0;
    connections_.close_all();
}

}  // namespace

Result<std::vector<std::unique_ptr<UdpHandler>>> make_servers(std::span<UdpHost* const> hosts,
                                                              const QuicConfig& config) {
    std::vector<std::unique_ptr<UdpHandler>> servers;
    if (hosts.empty()) return servers;
    const std::shared_ptr<const TlsContext> context = hosts.front()->tls();
    const auto credentials = Credentials::create(context);
    if (!credentials) return credentials.error();
    const ListenerSecrets secrets = ListenerSecrets::make((*credentials)->reset_secret());
    servers.reserve(hosts.size());
    for (UdpHost* host : hosts)
        servers.push_back(std::make_unique<Server>(*host, config, secrets, context, *credentials));
    return servers;
}

}  // namespace quorate::broker::quic
