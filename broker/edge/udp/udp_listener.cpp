#include "broker/edge/udp/udp_listener.h"

#include <algorithm>
#include <utility>

#include "broker/edge/udp/dtls_server.h"
#include "broker/frontend/front_end.h"

namespace quorate::broker {
namespace {

// More than a path MTU outside data centers; a larger probe is lost as on any narrower path.
constexpr std::size_t kQuicDatagramMax = 4'096;
// A whole handshake record, which a client sends unfragmented if its MTU allows.
constexpr std::size_t kDtlsHandshakeMax = 16'384 + DtlsServer::kOverheadMax;
constexpr std::size_t kActivitySlots = 16'384;

}  // namespace

std::size_t received_datagram_max(const ListenerConfig& config) {
    if (!config.url.mqttsn()) return kQuicDatagramMax;
    const std::size_t message = config.mqttsn.max_datagram.value;
    return config.url.secure() ? std::max(message + DtlsServer::kOverheadMax, kDtlsHandshakeMax)
                               : message;
}

UdpListener::UdpListener(EventLoop& event_loop, FrontEnd& owner, ListenerGroup& group,
                         std::size_t datagram_max)
    : loop_(event_loop),
      front_end_(owner),
      metrics_(owner.context().metrics),
      group_(group),
      label_(transport_label(group.options().address.kind)),
      limits_(group, owner.context()),
      tls_(group.options().tls != nullptr ? group.options().tls->get() : nullptr),
      socket_(group.take_socket(event_loop.id().value()),
              {datagram_max, group.options().address.kind == TransportKind::Quic}),
      poll_(event_loop, socket_.descriptor(), *this, /*is_socket=*/false),
      timer_(event_loop, [this] { work_follows_ = true; }),
      activity_(event_loop.options().linger.period_max.count() > 0 ? kActivitySlots : 0),
      siblings_{this},
      inbox_(kForwardedMax, [this] {
          has_forwarded_.store(true);
          loop_.mail();
      }) {}

void UdpListener::join(std::span<const std::unique_ptr<UdpListener>> all) {
    for (const auto& one : all) {
        one->siblings_.clear();
        for (const auto& other : all)
            one->siblings_.push_back(other.get());
    }
}

Status UdpListener::start(std::unique_ptr<UdpHandler> handler) {
    handler_ = std::move(handler);
    if (!poll_.valid() || !timer_.valid())
        return Error{ErrorCode::Io, group_.text() + ": out of file descriptors"};
    poll_.watch(PollHandle::kReadable);
    return {};
}

bool UdpListener::may_answer_stranger(const PeerAddress& peer) {
    return limits_.may_answer_stranger(peer, loop_.now());
}

std::optional<UdpAdmission> UdpListener::admit(const PeerAddress& peer) {
    if (!stopped_) return limits_.admit(peer, loop_.now());
    log_refusal(kNotListening, peer, {});
    return std::nullopt;
}

bool UdpListener::may_compute_handshake() {
    if (handshake_steps_ >= loop_.options().handshakes_per_turn) return false;
    handshake_steps_ += 1;
    return true;
}

void UdpListener::request_work() {
    if (!std::exchange(work_follows_, true)) loop_.mail();
}

void UdpListener::forward(uint16_t to, const UdpPath& path, ByteView datagram) {
    if (to >= siblings_.size()) return drop(DatagramDrop::UnknownPeer);
    Forwarded copy{path, {datagram.begin(), datagram.end()}};
    if (siblings_[to]->inbox_.try_push(copy)) return;
    log_refusal(
        {"datagram_queue_full", "datagram dropped: the queue to another event loop is full"},
        path.peer, {});
    drop(DatagramDrop::Overload);
}

void UdpListener::on_events(unsigned /*events*/) {
    work_follows_ = true;
    for (std::size_t reads = 0; reads < kBatchesPerTurn; ++reads) {
        const std::span<const ReceivedDatagram> batch = socket_.receive();
        for (const ReceivedDatagram& datagram : batch)
            deliver(datagram);
        if (batch.size() < UdpSocket::kBatch || front_end_.channel_context().enough) break;
    }
    poll_.watch(PollHandle::kReadable);  // an error has ended the watch
}

void UdpListener::deliver(const ReceivedDatagram& datagram) {
    const PeerAddress& peer = datagram.path.peer;
    if (!limits_.allows(peer)) {
        limits_.log_drop(kAddressNotAllowed, peer, "allow_from", loop_.now());
        return drop(DatagramDrop::NotAllowed);
    }
    if (datagram.truncated) {
        if (label_ != TransportLabel::Quic) {
            limits_.log_drop({"datagram_too_large", "datagram dropped: too large"}, peer,
                             "mqttsn.max_datagram", loop_.now());
        }
        return drop(DatagramDrop::Oversized);
    }
    // Port 0 cannot be answered.
    if (datagram.bytes.empty() || peer.port == 0) return drop(DatagramDrop::Malformed);
    if (!activity_.empty())
        loop_.note_input(activity_[peer.network_hash(peer.port) % kActivitySlots]);
    handler_->on_datagram(datagram.path, datagram.bytes);
}

void UdpListener::work() {
    if (has_forwarded_.load()) {
        has_forwarded_.store(false);
        inbox_.take(forwarded_);
        for (const Forwarded& each : forwarded_)
            handler_->on_datagram(each.path, each.bytes);
        forwarded_.clear();
    }
    work_follows_ = false;
    handler_->work();
}

void UdpListener::flush() {
    if (const auto deadline = handler_->flush()) timer_.wake_by(*deadline);
    send_output();
    handshake_steps_ = 0;
}

void UdpListener::send_output() {
    socket_.flush();
    const UdpCounters counters = socket_.take_counters();
    if (counters.reads == 0 && counters.writes == 0) return;
    metrics_.add<Metric::SocketReads>(counters.reads);
    metrics_.add<Metric::SocketWrites>(counters.writes);
    metrics_.add<Metric::BytesReceived>(label_, counters.bytes_in);
    metrics_.add<Metric::BytesSent>(label_, counters.bytes_out);
    metrics_.add<Metric::DatagramsDropped>(DatagramDrop::Overload, counters.overflowed);
    metrics_.add<Metric::DatagramsDropped>(DatagramDrop::SendFailed, counters.unsent);
}

void UdpListener::reconfigure() {
    limits_.reconfigure();
    if (tls_ != nullptr) tls_ = group_.options().tls->get();
}

void UdpListener::close_all() {
    stopped_ = true;
    static_cast<void>(handler_->flush());
    handler_->close_all();
    static_cast<void>(handler_->flush());
    send_output();
}

}  // namespace quorate::broker
