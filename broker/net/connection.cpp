#include "broker/net/connection.h"

#include <algorithm>
#include <cerrno>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "broker/net/connection_set.h"
#include "broker/net/stages/transport_stack.h"
#include "proto/base/assert.h"

namespace quorate::broker {

namespace {

// A smaller packet shares its reads with others, which saves more than its copy costs.
constexpr std::size_t kLargePacketBytes = std::size_t{64} << 10U;
constexpr std::size_t kHeaderReadBytes = std::size_t{2} << 10U;
// Of one read into a large packet.
constexpr std::size_t kPacketReadBytesMax = std::size_t{256} << 10U;

EndCause cause_of(TransportStack::Layer layer) {
    switch (layer) {
        case TransportStack::Layer::Proxy:
            return EndCause::ProxyFailed;
        case TransportStack::Layer::Tls:
            return EndCause::TlsFailed;
        case TransportStack::Layer::WebSocket:
            return EndCause::WebSocketFailed;
    }
    return EndCause::PeerReset;
}

}  // namespace

const char* to_string(EndCause cause) {
    switch (cause) {
        case EndCause::Server:
            return "closed by the server";
        case EndCause::PeerClosed:
            return "closed by the peer";
        case EndCause::PeerReset:
            return "connection reset";
        case EndCause::WriteStalled:
            return "write timed out: the peer is not reading";
        case EndCause::InputLimit:
            return "input buffer limit exceeded";
        case EndCause::TlsFailed:
            return "TLS failed";
        case EndCause::WebSocketFailed:
            return "WebSocket failed";
        case EndCause::ProxyFailed:
            return "no valid PROXY header";
        case EndCause::LoopStopped:
            return "the server is shutting down";
    }
    return "?";
}

void ConnectionHandler::on_write_stalled(Connection& connection) {
    connection.abort(EndCause::WriteStalled);
}

Connection::Connection(ConnectionSet& set, Origin origin, ConnectionHandler& handler)
    : set_(set),
      handler_(&handler),
      transport_(std::move(origin.transport)),
      count_(std::move(origin.count)),
      newcomer_(std::move(origin.newcomer)),
      output_(set.pool()),
      socket_(std::move(origin.socket)),
      peer_(origin.peer),
      listener_(origin.listener),
      kind_(origin.kind),
      too_fast_(origin.too_fast),
      poll_(set.loop(), socket_.get(), *this) {}

Connection::~Connection() {
    poll_.close();  // before the descriptor
    if (reset_) {
        linger reset{1, 0};
        setsockopt(socket_.get(), SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    }
}

EventLoop& Connection::loop() const {
    return set_.loop();
}

const TlsPeer* Connection::tls() const {
    return transport_ ? transport_->tls() : nullptr;
}

uint64_t Connection::tls_mark() const {
    return transport_ ? transport_->tls_mark() : 0;
}

bool Connection::withdrawn(const TlsContext& now) const {
    return transport_ && transport_->withdrawn(now);
}

std::string Connection::close_detail() const {
    if (!transport_ || transport_->state() != TransportStack::State::Failed) return {};
    return transport_->error();
}

std::size_t Connection::pending_output() const {
    return output_.size() + (transport_ ? transport_->pending() : 0);
}

std::size_t Connection::shared_output() const {
    return output_.shared_size() + (transport_ ? transport_->pending_shared() : 0);
}

bool Connection::copies_scarce() const {
    return set_.copies_scarce();
}

void Connection::probe_when_idle(std::chrono::seconds idle) {
    if (kind_ == TransportKind::Unix) return;
    constexpr int kProbes = 5;
    const auto set = [this](int level, int name, int value) {
        setsockopt(socket_.get(), level, name, &value, sizeof(value));
    };
    const auto idle_s = static_cast<int>(idle.count());
    set(IPPROTO_TCP, TCP_KEEPIDLE, idle_s);
    set(IPPROTO_TCP, TCP_KEEPINTVL, std::max(1, idle_s / kProbes));
    set(IPPROTO_TCP, TCP_KEEPCNT, kProbes);
    set(SOL_SOCKET, SO_KEEPALIVE, 1);
}

void Connection::set_send_buffer(std::size_t bytes) {
    int size = static_cast<int>(bytes);
    setsockopt(socket_.get(), SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
}

void Connection::on_events(unsigned events) {
    bool failed = (events & PollHandle::kError) != 0;
    // With 1,024 events libuv polls again at once, up to 48 times, and no flush comes between.
    const bool reported_again = (events & PollHandle::kWritable) != 0 && !blocked_;
    if ((events & PollHandle::kWritable) != 0 && blocked_) {
        blocked_ = false;
        mark_dirty();
    }
    if ((events & PollHandle::kReadable) != 0) {
        if (state_ == State::Lingering) {
            discard_input();
        } else if (state_ == State::Open && !paused_) {
            if (handshaking_ && !set_.take_handshake_step()) return;  // reported again next turn
            read_socket();
        } else if (failed) {
            on_reset();
        }
    }
    // Else flush() does it, when it knows whether output still waits.
    if (!dirty_ || reported_again) update_watch();
}

void Connection::read_socket() {
    if (present_again_) present_kept();
    if (state_ != State::Open || paused_ || peer_done_) return;
    if (!transport_ && input_.has_room_for_packet()) return read_packet();
    // Another large packet is likely, and only its header has to pass through the shared buffer.
    const std::span<std::byte> room(set_.wire_.data(),
                                    sends_large_ ? kHeaderReadBytes : set_.wire_.size());
    const std::size_t got = receive(room);
    if (got == 0) return;
    sends_large_ = false;
    if (transport_) return receive_through_stack(room.first(got));
    deliver(room.data(), got);
    const bool begun = input_.missing() > 0 && input_.size() <= got;
    if (begun && got == room.size() && input_.missing() <= kPacketReadBytesMax &&
        state_ == State::Open && !paused_) {
        read_packet();
    }
}

void Connection::read_packet() {
    const std::span<std::byte> room = input_.room_for_packet();
    const std::size_t got = receive(room.first(std::min(room.size(), kPacketReadBytesMax)));
    if (state_ != State::Open) return;
    sends_large_ = true;
    input_.commit(got);
    if (got == 0) return keep(input_.view());  // gives the room back
    present(input_.view());
    if (state_ != State::Open || !paused_ || !input_.empty()) return;
    // The packet has caused a pause. A DISCONNECT behind it must not wait for the end of that.
    if (const std::size_t more = receive({set_.wire_.data(), set_.wire_.size()}); more > 0)
        present({set_.wire_.data(), more});
}

std::size_t Connection::receive(std::span<std::byte> into) {
    const ssize_t got = ::recv(socket_.get(), into.data(), into.size(), 0);
    set_.counters_.reads += 1;
    if (got > 0) {
        heard_ = true;
        set_.counters_.bytes_in[static_cast<std::size_t>(kind_)] += static_cast<uint64_t>(got);
        return static_cast<std::size_t>(got);
    }
    if (got == 0 || (errno != EAGAIN && errno != EINTR)) {
        const EndCause cause = got == 0 && !broken_ ? EndCause::PeerClosed : EndCause::PeerReset;
        if (!leaves_last_words(cause)) end(cause);
    }
    return 0;
}

// Noticed otherwise than by reading. A peer that closes with deliveries unread resets the
// connection, and its last PUBLISH and its DISCONNECT may still be in the socket [MQTT-3.14.4-3].
void Connection::on_reset() {
    if (state_ != State::Open) return end(EndCause::PeerReset);
    if (peer_done_ || broken_) return;
    if (paused_ && !handler_->will_consume(*this)) return end(EndCause::PeerReset);
    broken_ = true;
    cause_ = EndCause::PeerReset;
    phase_started_ = set_.loop().now();
    set_.watch(*this);
}

// When the peer has gone: whether the connection has to stay for what came before.
bool Connection::leaves_last_words(EndCause cause) {
    if (input_.empty() || !handler_->will_consume(*this)) return false;
    peer_done_ = true;
    cause_ = cause;
    phase_started_ = set_.loop().now();
    set_.watch(*this);
    return true;
}

void Connection::receive_through_stack(ByteView wire) {
    TransportStack& stack = *transport_;
    stack.feed(wire);
    std::byte* plain = set_.plain_.data();
    while (state_ == State::Open) {
        std::size_t size = stack.read({plain, set_.plain_.size()});
        if (stack.proxied() != nullptr) peer_ = *stack.proxied();
        if (size == 0) break;
        deliver(plain, size);
    }
    if (!stack.output().empty()) mark_dirty();
    settle_stack();
}

void Connection::settle_stack() {
    if (handshaking_ && !transport_->in_tls_handshake()) {
        set_.end_handshake(*this);
        if (transport_->tls() != nullptr && handler_ != nullptr) {
            handler_->on_secured(*this, set_.loop().now() - phase_started_);
        }
    }
    if (state_ != State::Open) return;
    switch (transport_->state()) {
        case TransportStack::State::Handshake:
            return;
        case TransportStack::State::Open:
            if (!output_.empty()) mark_dirty();  // written before the handshake was done
            if (transport_->passes_through()) transport_.reset();
            return;
        case TransportStack::State::Ended:
            if (!leaves_last_words(EndCause::PeerClosed)) begin_flushing(EndCause::PeerClosed);
            return;
        case TransportStack::State::Failed:
            begin_flushing(cause_of(transport_->layer()));
            return;
    }
}

// `bytes` has ReadBuffer::kHeadroom writable bytes before it.
void Connection::deliver(std::byte* bytes, std::size_t size) {
    if (paused_) {
        keep_behind({bytes, size});
        return;
    }
    if (input_.size() <= ReadBuffer::kHeadroom) {
        std::byte* const start = bytes - input_.size();
        if (!input_.empty()) std::ranges::copy(input_.view(), start);
        return present({start, input_.size() + size});
    }
    // A large packet keeps its block to itself.
    const std::size_t own = input_.missing() > 0 ? std::min(size, input_.missing()) : size;
    keep_behind({bytes, own});
    if (state_ == State::Open) present(input_.view());
    if (state_ != State::Open || own == size) return;
    // Also if the packet has caused a pause; see read_packet().
    if (input_.empty()) return present({bytes + own, size - own});
    deliver(bytes + own, size - own);
}

void Connection::present(ByteView bytes) {
    const std::size_t consumed = handler_->on_bytes(*this, bytes);
    if (state_ != State::Open) return;
    ASSERT(consumed <= bytes.size(), "on_bytes() consumed more than it was given");
    if (consumed < bytes.size()) return keep(bytes.subspan(consumed));
    if (!input_.empty()) input_.clear();
}

// Makes `unconsumed`, which may be the end of input_ itself, all that is kept.
void Connection::keep(ByteView unconsumed) {
    const std::size_t bytes_max = set_.loop().options().input_bytes_max;
    if (unconsumed.size() > bytes_max) return end(EndCause::InputLimit);
    const std::size_t size = handler_->packet_size(*this, unconsumed);
    const bool large = size >= kLargePacketBytes && size > unconsumed.size() && size <= bytes_max;
    input_.keep(unconsumed, large ? size : 0);
}

void Connection::keep_behind(ByteView bytes) {
    if (input_.size() + bytes.size() > set_.loop().options().input_bytes_max) {
        end(EndCause::InputLimit);
        return;
    }
    input_.append(bytes);
}

void Connection::present_kept() {
    present_again_ = false;
    if (state_ != State::Open || paused_ || input_.empty()) return;
    present(input_.view());
    if (state_ != State::Open) return;
    if (peer_done_ && !handler_->will_consume(*this)) begin_flushing(cause_);
}

void Connection::pause_reading() {
    // The watch stays until it reports something: pausing and resuming in between costs nothing.
    paused_ = true;
}

void Connection::resume_reading() {
    if (!paused_) return;
    paused_ = false;
    if (state_ != State::Open) return;
    // Also when nothing is kept: what on_bytes() leaves is kept only when it has returned, and it
    // may be what called.
    present_again_ = true;
    mark_dirty();
    update_watch();
}

void Connection::discard_input() {
    ReadBuffer& buffer = set_.wire_;
    ssize_t got = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) end(cause_);
}

void Connection::gather_input(bool on) {
    if (on == gathers_ || (on && (kind_ != TransportKind::Tcp || transport_ || closing()))) return;
    // Two packets of four bytes wake the loop, and so does every MQTT packet that is longer.
    constexpr int kLoneBytes = 4;
    const int least = on ? kLoneBytes + 1 : 1;
    // The socket is ready at once if what it has is enough now.
    if (setsockopt(socket_.get(), SOL_SOCKET, SO_RCVLOWAT, &least, sizeof(least)) != 0) return;
    heard_ = true;
    on ? set_.start_gathering(*this) : set_.end_gathering(*this);
}

void Connection::read_gathered() {
    const bool heard = heard_;
    heard_ = false;
    if (state_ == State::Open && !paused_) read_socket();
    if (!heard && !heard_) gather_input(false);
    if (!dirty_) update_watch();
}

void Connection::mark_dirty() {
    if (dirty_) return;
    dirty_ = true;
    set_.mark_dirty(*this);
}

}  // namespace quorate::broker
