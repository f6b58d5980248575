#include "broker/edge/udp/dtls_associations.h"

#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <tuple>
#include <utility>

#include "broker/edge/udp/dtls_connection.h"
#include "broker/edge/udp/dtls_cookies.h"

namespace quorate::broker {
namespace {

using DtlsTime = std::chrono::nanoseconds;
using DtlsState = DtlsConnection::State;

// What one handshake may make us and OpenSSL hold. OpenSSL keeps a whole read buffer for each
// encrypted record that comes early.
constexpr std::size_t kHandshakeBacklogMax = 32U << 10U;
constexpr std::size_t kHandshakeBytesMax = 256U << 10U;
constexpr uint32_t kHandshakeEncryptedRecordsMax = 16;

// Peers choose their addresses, so an ordered map spares us a keyed hash.
struct DtlsPathOrder {
    static auto key(const UdpPath& path) {
        return std::tie(path.peer.port, path.peer.bytes, path.peer.family, path.local.bytes,
                        path.interface);
    }
    bool operator()(const UdpPath& a, const UdpPath& b) const { return key(a) < key(b); }
};

class DtlsAssociation;

// Each association has exactly one entry; DtlsTime::max() stands for never.
using DtlsTimers = std::multimap<DtlsTime, DtlsAssociation*>;

struct DtlsHandshake {
    DtlsTime started{};
    std::string backlog;  // whole records that wait for a step
    std::size_t bytes = 0;
    uint32_t encrypted_records = 0;
    uint16_t hello_sequence = 0;
    bool undecryptable = false;  // its Finished
};

class DtlsAssociation final : public DtlsSession {
  public:
    DtlsAssociation(UdpHost& host, DtlsTimers& timers, const UdpPath& from, UdpAdmission admission,
                    std::size_t datagram_max)
        : connection(host, from, host.tls(), datagram_max),
          host_(host),
          timers_(timers),
          timer_(timers.emplace(DtlsTime::max(), this)),
          admission_(std::move(admission)) {}
    ~DtlsAssociation() override { timers_.erase(timer_); }
    DtlsAssociation(const DtlsAssociation&) = delete;
    DtlsAssociation& operator=(const DtlsAssociation&) = delete;

    const UdpPath& path() const override { return connection.path(); }
    void send(ByteView message) override {
        connection.send(message);
        if (over()) schedule();
    }
    std::size_t message_max() const override { return connection.message_max(); }
    const TlsPeer& peer() const override { return connection.peer(); }
    bool withdrawn(const TlsContext& current) const override {
        return connection.withdrawn(current);
    }
    uint64_t tls_mark() const override { return connection.peer_mark(); }
    void set_established() override { admission_.newcomer = {}; }
    void close_at(std::optional<DtlsTime> when) override {
        deadline = when.value_or(DtlsTime::max());
        schedule();
    }
    void close() override {
        connection.close();
        schedule();
    }

    [[nodiscard]] bool over() const {
        return connection.state() == DtlsState::Ended || connection.state() == DtlsState::Failed;
    }
    void schedule() {
        DtlsTime due = deadline;
        if (over()) {
            due = host_.now();
            host_.request_work();
        } else if (const auto wait = connection.retransmit_in()) {
            due = std::min(due,
                           host_.now() + std::max<DtlsTime>(*wait, std::chrono::milliseconds(1)));
        }
        auto node = timers_.extract(timer_);
        node.key() = due;
        timer_ = timers_.insert(std::move(node));
    }

    DtlsConnection connection;
    DtlsRandom random{};
    DtlsTime deadline = DtlsTime::max();
    std::unique_ptr<DtlsHandshake> handshake;  // null: it has finished
    bool has_spoken = false;                   // a message has arrived

  private:
    UdpHost& host_;
    DtlsTimers& timers_;
    DtlsTimers::iterator timer_;
    UdpAdmission admission_;
};

class DtlsAssociations final : public DtlsServer {
  public:
    DtlsAssociations(UdpHost& host, Receiver& receiver, std::size_t datagram_max,
                     std::unique_ptr<DtlsEnvironment> environment)
        : host_(host),
          receiver_(receiver),
          environment_(std::move(environment)),
          datagram_max_(datagram_max) {}

    void on_datagram(const UdpPath& path, ByteView datagram) override;
    void work() override;
    std::optional<DtlsTime> next_deadline() const override {
        if (timers_.empty() || timers_.begin()->first == DtlsTime::max()) return std::nullopt;
        return timers_.begin()->first;
    }
    void close_all() override;

  private:
    using Table = std::map<UdpPath, std::unique_ptr<DtlsAssociation>, DtlsPathOrder>;
    using Dropped = std::optional<DatagramDrop>;  // none: the record was used

    static DtlsAssociation* find(const Table& table, const UdpPath& path) {
        const auto found = table.find(path);
        return found != table.end() ? found->second.get() : nullptr;
    }

    [[nodiscard]] DtlsTime handshake_deadline() const {
        return host_.now() + kHandshakeTimeouts * environment_->connect_timeout();
    }
    Dropped refuse(const UdpPath& path, DatagramDrop cause, LogMessage message) {
        host_.log_refusal(message, path.peer, {});
        return cause;
    }

    Dropped on_record(const UdpPath& path, const DtlsRecord& record);
    Dropped on_hello(const UdpPath& path, const DtlsRecord& record, const DtlsClientHello& hello);
    Dropped enqueue(DtlsAssociation& pending, const DtlsRecord& record);
    bool deliver(DtlsAssociation& association, const DtlsRecord& record);
    void step(DtlsAssociation& pending);
    bool finish(DtlsAssociation& pending);
    void on_timer(DtlsAssociation& association);
    void abandon(DtlsAssociation& pending, TlsFailure kind, std::string_view reason);
    void abandon_failed(DtlsAssociation& pending);
    void remove(DtlsAssociation& association);
    void close_withdrawn();

    UdpHost& host_;
    Receiver& receiver_;
    std::unique_ptr<DtlsEnvironment> environment_;
    std::size_t datagram_max_;
    std::shared_ptr<const TlsContext> checked_;  // no open association is withdrawn under it
    DtlsCookies cookies_;
    DtlsTimers timers_;
    Table open_;
    Table pending_;
    std::deque<DtlsAssociation*> waiting_;  // those of `pending_` that have a backlog
    std::array<std::byte, DtlsConnection::kMessageMax> message_{};
};

// A datagram counts as dropped, once, if none of its records is used.
void DtlsAssociations::on_datagram(const UdpPath& path, ByteView datagram) {
    Dropped cause;
    bool used = false;
    while (!datagram.empty()) {
        const auto record = DtlsRecord::parse(datagram);
        const Dropped dropped = record ? on_record(path, *record) : DatagramDrop::Malformed;
        used = used || !dropped;
        if (!cause) cause = dropped;
        if (!record) break;
        // Otherwise a datagram of many would get many answers, or open many handshakes.
        if (const auto hello = DtlsClientHello::parse(*record)) {
            const DtlsAssociation* const pending = find(pending_, path);
            if (dropped || pending == nullptr || pending->random != hello->random) break;
        }
        datagram = datagram.subspan(record->bytes.size());
    }
    if (used || !cause) return;
    if (cause == DatagramDrop::Malformed)
        host_.log_refusal({"dtls_malformed", "datagram dropped: not DTLS 1.2"}, path.peer, {});
    host_.drop(*cause);
}

DtlsAssociations::Dropped DtlsAssociations::on_record(const UdpPath& path,
                                                      const DtlsRecord& record) {
    if (const auto hello = DtlsClientHello::parse(record)) return on_hello(path, record, *hello);
    DtlsAssociation* const open = find(open_, path);
    if (open != nullptr && deliver(*open, record)) return std::nullopt;
    if (DtlsAssociation* const pending = find(pending_, path)) return enqueue(*pending, record);
    if (open == nullptr) {
        // An alert may be the answer to our close_notify.
        if (record.type == DtlsRecord::Type::Alert) return DatagramDrop::UnknownPeer;
        return refuse(path, DatagramDrop::UnknownPeer,
                      {"dtls_association_unknown",
                       "datagram dropped: no DTLS association at this address and port; the "
                       "client needs a new handshake"});
    }
    // Late copies of the handshake's records are normal.
    if (record.type != DtlsRecord::Type::ApplicationData) return DatagramDrop::Forged;
    return refuse(path, DatagramDrop::Forged,
                  {"dtls_record_forged", "datagram dropped: a DTLS record is forged or repeated"});
}

DtlsAssociations::Dropped DtlsAssociations::on_hello(const UdpPath& path, const DtlsRecord& record,
                                                     const DtlsClientHello& hello) {
    DtlsAssociation* const pending = find(pending_, path);
    if (pending != nullptr && pending->random == hello.random &&
        hello.message_sequence <= pending->handshake->hello_sequence) {
        return enqueue(*pending, record);
    }
    const DtlsAssociation* const open = find(open_, path);
    if (open != nullptr && open->random == hello.random) return DatagramDrop::Forged;  // a replay
    if (!host_.listening()) return refuse(path, DatagramDrop::Refused, kNotListening);
    if (hello.message_sequence > DtlsConnection::kCookieExchangesMax) {
        return refuse(path, DatagramDrop::Refused,
                      {"dtls_cookie_exchanges_exceeded",
                       "DTLS handshake refused: too many cookie exchanges; the client's address "
                       "may change with each datagram"});
    }
    if (hello.message_sequence == 0 || !cookies_.accepts(host_.now(), path, hello)) {
        // Smaller than any hello. With a rate, forged hellos would deny cookies to real clients.
        host_.send(path,
                   make_hello_verify_request(record, cookies_.make(host_.now(), path, hello)));
        return std::nullopt;
    }
    if (pending != nullptr) abandon(*pending, TlsFailure::Closed, "the client began again");
    if (pending_.size() >= host_.handshakes_open_max()) {
        environment_->on_handshake_refused(path.peer);
        return DatagramDrop::Overload;
    }
    std::optional<UdpAdmission> admission = host_.admit(path.peer);
    if (!admission) return DatagramDrop::Refused;
    auto made = std::make_unique<DtlsAssociation>(host_, timers_, path, std::move(*admission),
                                                  datagram_max_);
    made->random = hello.random;
    made->handshake = std::make_unique<DtlsHandshake>();
    made->handshake->started = host_.now();
    made->handshake->hello_sequence = hello.message_sequence;
    made->connection.set_round_trip(cookies_.age(host_.now(), hello));
    made->close_at(handshake_deadline());
    return enqueue(*pending_.emplace(path, std::move(made)).first->second, record);
}

DtlsAssociations::Dropped DtlsAssociations::enqueue(DtlsAssociation& pending,
                                                    const DtlsRecord& record) {
    DtlsHandshake& handshake = *pending.handshake;
    const std::size_t size = record.bytes.size();
    if (handshake.backlog.size() + size > kHandshakeBacklogMax ||
        handshake.bytes + size > kHandshakeBytesMax) {
        return refuse(pending.path(), DatagramDrop::Overload,
                      {"dtls_handshake_too_large",
                       "datagram dropped: the DTLS handshake has sent too many bytes"});
    }
    if (handshake.backlog.empty()) waiting_.push_back(&pending);
    handshake.backlog += as_text(record.bytes);
    handshake.bytes += size;
    return std::nullopt;
}

bool DtlsAssociations::deliver(DtlsAssociation& association, const DtlsRecord& record) {
    if (association.over()) return false;
    const DtlsConnection::Received received = association.connection.receive(record, message_);
    if (!received.authentic) return false;
    // The timer stays: on_timer() looks at the deadline again.
    association.deadline =
        std::max(association.deadline, host_.now() + environment_->connect_timeout());
    if (received.size > 0 && !std::exchange(association.has_spoken, true))
        association.close_at(host_.now() + environment_->connect_timeout());
    if (association.over()) association.schedule();
    if (received.size > 0) receiver_.on_message(association, {message_.data(), received.size});
    return true;
}

void DtlsAssociations::step(DtlsAssociation& pending) {
    const std::string backlog = std::exchange(pending.handshake->backlog, {});
    ByteView rest = as_bytes(backlog);
    while (const auto record = DtlsRecord::parse(rest)) {
        rest = rest.subspan(record->bytes.size());
        // A client that resumes a session sends its first message right behind its Finished.
        if (pending.handshake == nullptr) {
            if (!deliver(pending, *record)) host_.drop(DatagramDrop::Forged);
            continue;
        }
        if (record->type == DtlsRecord::Type::ApplicationData ||
            (record->encrypted &&
             ++pending.handshake->encrypted_records > kHandshakeEncryptedRecordsMax)) {
            host_.drop(DatagramDrop::Forged);
            continue;
        }
        pending.connection.handshake(*record);
        if (pending.over()) return abandon_failed(pending);
        if (record->encrypted && pending.connection.awaits_finished()) {
            // No slow link explains this, so it does not get the long deadline.
            pending.handshake->undecryptable = true;
            pending.deadline =
                std::min(pending.deadline, host_.now() + environment_->connect_timeout());
        }
        if (pending.connection.state() == DtlsState::Open && !finish(pending)) return;
    }
    pending.schedule();
}

// False: the association is gone.
bool DtlsAssociations::finish(DtlsAssociation& pending) {
    if (pending.withdrawn(*host_.tls())) {
        pending.connection.close();
        abandon(pending, TlsFailure::Certificate, "a reload has withdrawn the credential");
        return false;
    }
    environment_->on_handshake_done(host_.now() - pending.handshake->started);
    pending.handshake.reset();
    pending.deadline = handshake_deadline();
    if (DtlsAssociation* const old = find(open_, pending.path())) remove(*old);
    open_.insert(pending_.extract(pending.path()));
    return true;
}

void DtlsAssociations::work() {
    close_withdrawn();
    while (!waiting_.empty() && host_.may_compute_handshake()) {
        DtlsAssociation* const pending = waiting_.front();
        waiting_.pop_front();
        step(*pending);
    }
    if (!waiting_.empty()) host_.request_work();
    while (!timers_.empty() && timers_.begin()->first <= host_.now())
        on_timer(*timers_.begin()->second);
}

void DtlsAssociations::on_timer(DtlsAssociation& association) {
    const bool expired = association.deadline <= host_.now();
    if (association.handshake == nullptr) {
        if (expired) association.connection.close();
        if (association.over()) return remove(association);
    } else if (expired) {
        association.connection.send_failure_alert();
        // DTLS has no answer to a Finished that cannot be decrypted.
        return abandon(association, TlsFailure::Timeout,
                       association.handshake->undecryptable
                           ? "timed out; the client may have a wrong pre-shared key"
                           : "timed out");
    } else {
        association.connection.retransmit();
        if (association.over()) return abandon_failed(association);
    }
    association.schedule();
}

void DtlsAssociations::abandon(DtlsAssociation& pending, TlsFailure kind, std::string_view reason) {
    const UdpPath path = pending.path();
    environment_->on_handshake_failed(path.peer, kind, reason);
    std::erase(waiting_, &pending);
    pending_.erase(path);
}

void DtlsAssociations::abandon_failed(DtlsAssociation& pending) {
    const std::string& reason = pending.connection.error();
    const bool certificate = reason.find("certificate") != std::string::npos;
    abandon(pending, certificate ? TlsFailure::Certificate : TlsFailure::Protocol, reason);
}

void DtlsAssociations::remove(DtlsAssociation& association) {
    if (association.connection.state() == DtlsState::Failed)
        environment_->on_association_failed(association.path().peer,
                                            association.connection.error());
    const auto node = open_.extract(association.path());
    receiver_.on_closed(association);
}

void DtlsAssociations::close_withdrawn() {
    std::shared_ptr<const TlsContext> current = host_.tls();
    if (current == checked_) return;
    checked_ = std::move(current);
    for (const auto& [path, association] : open_) {
        if (association->withdrawn(*checked_)) association->close();
    }
}

void DtlsAssociations::close_all() {
    waiting_.clear();
    pending_.clear();
    while (!open_.empty()) {
        DtlsAssociation& association = *open_.begin()->second;
        association.connection.close();
        remove(association);
    }
}

}  // namespace

std::unique_ptr<DtlsServer> make_dtls_associations(UdpHost& host, DtlsServer::Receiver& receiver,
                                                   std::size_t datagram_max,
                                                   std::unique_ptr<DtlsEnvironment> environment) {
    return std::make_unique<DtlsAssociations>(host, receiver, datagram_max, std::move(environment));
}

}  // namespace quorate::broker
