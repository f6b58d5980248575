#include "broker/edge/quic/connection.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "broker/frontend/front_end.h"
#include "broker/frontend/limit_events.h"
#include "broker/net/stages/tls_peer.h"

namespace quorate::broker::quic {
namespace {

using std::chrono::milliseconds;

// What a client may send beyond what the channel has taken: little until it has a session.
constexpr std::size_t kFirstWindow = 64U << 10U;
constexpr std::size_t kSessionWindow = 512U << 10U;
constexpr uint32_t kFirstStreams = 8;  // likewise
// Acknowledgements wait for output to ride on, until the second tick of this period at the latest.
// Ticks are the same for all connections, so that one wake-up serves them all.
constexpr milliseconds kAckPeriod{10};
static_assert(2 * kAckPeriod < Engine::kMaxAckDelay);
constexpr std::size_t kAckAfterBytes = 2'000;  // the second full packet
constexpr std::size_t kBurstPackets = 32;
// Some clients discard what their application has not read when CONNECTION_CLOSE comes.
constexpr milliseconds kCloseAfterFin{250};
// Nothing can be read after a client's CONNECTION_CLOSE, which may have overtaken its DISCONNECT:
// quic-go queues other packets, but sends that one directly.
constexpr milliseconds kCloseHeldFor{50};
constexpr milliseconds kLingerMax{1'000};
constexpr std::size_t kClosedMax = 4'096;  // of a loop
constexpr milliseconds kPingIntervalMin{100};
constexpr EventLoopOptions kAsTcp{};

// Application error codes of CONNECTION_CLOSE.
constexpr uint64_t kClosedInOrder = 0;
constexpr uint64_t kAborted = 1;

bool same_host(const PeerAddress& one, const PeerAddress& other) {
    return one.family == other.family && one.bytes == other.bytes;
}

}  // namespace

Connection::Connection(ConnectionSet& set, std::unique_ptr<Handshake> handshake,
                       const Header& initial, const UdpPath& path,
                       const std::optional<ConnectionId>& before_retry)
    : set_(set),
      shared_(set.shared()),
      ids_{ConnectionId(initial.destination)},
      handshake_(std::move(handshake)),
      output_(shared_.chunks),
      path_(path),
      phase_started_(shared_.host.now()),
      heard_at_(phase_started_) {
    ++shared_.handshakes;
    set_.add_id(ids_.front(), *this);
    const Engine::Options options{before_retry, &shared_.secrets.reset, kFirstWindow,
                                  std::min(shared_.config.max_streams, kFirstStreams),
                                  shared_.config.migration};
    Engine::Events& events = *this;
    engine_ = std::make_unique<Engine>(events, handshake_->session(), initial, path, options,
                                       phase_started_);
}

Connection::~Connection() {
    if (handshaking()) --shared_.handshakes;
    if (!close_packet_.empty()) --shared_.closed;
    for (const ConnectionId& id : ids_)
        set_.remove_id(id);
}

LoopContext& Connection::loop() const {
    return shared_.host.front_end().context();
}

// The handshake.

Connection::Start Connection::start(ByteView datagram, bool may_retry) {
    const Engine::Read read = engine_->read(path_, datagram, shared_.host.now());
    const bool sound =
        engine_->failure() == nullptr &&
        (read == Engine::Read::Accepted || (read == Engine::Read::BeforeHello && !may_retry));
    if (admission_ || (sound && may_handshake())) {
        loop().metrics.add<Metric::SocketsOpened>();
        loop().metrics.add<Metric::Sockets>(TransportLabel::Quic);
        client_ = &shared_.host.front_end().open(*this);
        after_read(datagram.size());
        return Start::Opened;
    }
    --shared_.handshakes;
    state_ = State::Closed;
    engine_.reset();
    handshake_.reset();
    for (const ConnectionId& id : std::exchange(ids_, {}))
        set_.remove_id(id);
    if (refused_) return Start::Refused;
    if (read == Engine::Read::BeforeHello) return Start::NeedsRetry;
    shared_.host.log_refusal(kInvalidInitial, path_.peer, {});
    shared_.host.drop(read == Engine::Read::Forged ? DatagramDrop::Forged
                                                   : DatagramDrop::Malformed);
    return Start::Dropped;
}

bool Connection::may_handshake() {
    if (!admission_ && !refused_) admission_ = shared_.host.admit(path_.peer);
    refused_ = !admission_;
    return !refused_;
}

bool Connection::on_handshake_done() {
    identity_ = handshake_->finish();
    if (identity_ == nullptr) return false;
    --shared_.handshakes;
    state_ = State::Open;
    loop().metrics.observe<Metric::TlsHandshake>(shared_.host.now() - phase_started_);
    settings_changed_ = true;
    set_.make_ready(*this);
    return true;
}

bool Connection::withdrawn(const TlsContext& current) const {
    return identity_ != nullptr && chain_revoked(identity_->chain, current);
}

uint64_t Connection::tls_mark() const {
    if (identity_ == nullptr || identity_->chain.empty()) return 0;
    return TlsContext::mark_of(*identity_->chain.front());
}

// Addresses.

ConnectionId Connection::issue_id() {
    ids_.push_back(shared_.secrets.make_id(shared_.host.loop()));
    set_.add_id(ids_.back(), *this);
    return ids_.back();
}

void Connection::retire_id(const ConnectionId& id) {
    if (std::erase(ids_, id) > 0) set_.remove_id(id);
}

// Asked for each datagram, since QUIC takes data from a new address before it has validated it.
bool Connection::admits(const PeerAddress& address) const {
    if (same_host(address, path_.peer)) return true;
    if (!shared_.config.migration) {
        shared_.host.log_refusal(
            {"quic_migration_refused", "datagram dropped: the client has changed its address"},
            address, "quic.migration");
        return false;
    }
    const BanList* const bans = loop().options.bans.get();
    if (bans == nullptr || !bans->holds({}, {}, address, SystemClock().wall())) return true;
    shared_.host.log_refusal(
        {"quic_address_banned", "datagram dropped: the client's new address is banned"}, address,
        {});
    return false;
}

void Connection::follow_peer() {
    const PeerAddress before = std::exchange(path_, *std::exchange(validated_, {})).peer;
    if (before == path_.peer) return;
    loop().metrics.add<Metric::QuicEvents>(QuicEvent::AddressChange);
    if (client_ != nullptr && !same_host(before, path_.peer))
        shared_.host.front_end().on_address_changed(*client_, before);
}

// Input.

void Connection::receive(const UdpPath& path, const Header& header, ByteView datagram) {
    if (state_ == State::Closed) return repeat_close();
    if (aborted_) return;
    if (!admits(path.peer)) return shared_.host.drop(DatagramDrop::NotAllowed);
    const Time now = shared_.host.now();
    const bool hold_close = header.kind == Header::Kind::Short && state_ == State::Open &&
                            takes_input_ && client_->channel().state() < Channel::State::LettingGo;
    const Engine::Read read = engine_->read(path, datagram, now, hold_close);
    if (read == Engine::Read::CloseHeld) {
        if (!held_close_) {
            held_close_ = std::make_unique<HeldClose>(
                HeldClose{path, {datagram.begin(), datagram.end()}, now + kCloseHeldFor});
        }
    } else if (read == Engine::Read::Forged) {
        shared_.host.log_refusal({"quic_packet_forged", "datagram dropped: it does not decrypt"},
                                 path.peer, {});
        shared_.host.drop(DatagramDrop::Forged);
    } else if (read != Engine::Read::Ignored) {
        heard_at_ = now;
    } else if (header.kind == Header::Kind::Short && !handshaking()) {
        // The others may be early or late packets of the handshake.
        shared_.host.log_refusal(kNotQuic, path.peer, {});
        shared_.host.drop(DatagramDrop::Malformed);
    }
    after_read(datagram.size());
}

void Connection::read_held_close(Time now) {
    const std::unique_ptr<HeldClose> held = std::move(held_close_);
    engine_->read(held->path, held->datagram, now);
    after_read(held->datagram.size());
}

void Connection::on_stream_opened(int64_t stream) {
    if (stream == kFirstStream) return;
    if (!streams_) streams_ = std::make_unique<DataStreams>(shared_.chunks, kFirstWindow);
    streams_->on_opened(stream);
    // ngtcp2 does not tell when a client asks for more.
    if (streams_->count() + 1 < shared_.config.max_streams) return;
    shared_.host.log_refusal(
        {"quic_stream_limit_reached", "the client has opened all its streams; further ones wait"},
        path_.peer, "quic.max_streams");
}

// Whole packets, the usual case, need no memory of the connection.
std::vector<std::byte>& Connection::arriving_input() {
    return input_.empty() && !paused_ ? shared_.input : input_;
}

void Connection::on_stream_data(int64_t stream, ByteView bytes, bool fin) {
    arrived_ += bytes.size();
    uncredited_ += bytes.size();
    if (stream != kFirstStream) {
        if (!takes_input_ || !streams_) return;
        const ChannelLimits& limits = shared_.host.front_end().channel_context().limits;
        streams_->on_data(stream, bytes, limits.max_packet_size);
        if (fin) end_data_stream(stream);
        return;
    }
    stream_open_ = true;
    if (fin) end_input(shared_.host.now());
    if (!takes_input_ || bytes.empty() || input_broken_) return;
    std::vector<std::byte>& into = arriving_input();
    into.insert(into.end(), bytes.begin(), bytes.end());
    unseen_ = true;
}

void Connection::on_stream_reset(int64_t stream) {
    if (stream == kFirstStream) {
        stream_reset_ = true;
    } else if (streams_) {
        end_data_stream(stream);
    }
}

void Connection::end_data_stream(int64_t stream) {
    if (!streams_->on_input_end(stream) || !takes_input_) return;
    shared_.host.log_refusal(
        {"quic_packet_incomplete", "packet dropped: its stream ended before it was complete"},
        path_.peer, {});
}

void Connection::on_stream_closed(int64_t stream) {
    if (streams_) streams_->on_closed(stream);
}

void Connection::merge_data_streams() {
    if (!takes_input_) return;
    const bool consumed_connect = client_->channel().state() != Channel::State::WaitingConnect;
    if (streams_->merge_into(arriving_input(), consumed_connect)) unseen_ = true;
    input_broken_ = streams_->broken();
    if (input_broken_) end_input(shared_.host.now());
}

void Connection::after_read(std::size_t datagram_size) {
    set_.touch(*this);
    if (!handshaking()) handshake_.reset();
    if (streams_) merge_data_streams();
    if (unseen_ && !paused_) present(shared_.input.empty() ? input_ : shared_.input);
    if (validated_) follow_peer();
    close_if_failed();
    if (state_ == State::Closed) return;
    if (stream_reset_ || (!fin_sent_ && engine_->output_shut()))
        return close(kAborted, "the stream was reset");
    schedule_acknowledgement(datagram_size);
    grant_credit();
    if (streams_) streams_->grant(*engine_);
    if (input_ended_ || state_ == State::Closing || (wants_drain_ && output_bytes() <= low_water()))
        set_.make_ready(*this);
}

// Only a datagram with the next stream bytes may wait for its answer. Any other may be a probe,
// fill or leave a gap, or let output go on.
void Connection::schedule_acknowledgement(std::size_t datagram_size) {
    const std::size_t arrived = std::exchange(arrived_, 0);
    const std::size_t losses = engine_->losses();
    const bool lost = std::exchange(losses_, losses) != losses;
    const bool unsent = output_.unsent() > 0 || (streams_ && streams_->has_output());
    unacknowledged_ += datagram_size;
    if (arrived == 0 || arrived > datagram_size || lost || unsent || !established_ ||
        unacknowledged_ >= kAckAfterBytes) {
        must_write_ = true;
    } else if (acknowledge_at_ == kNever) {
        acknowledge_at_ = (shared_.host.now() / kAckPeriod + 2) * kAckPeriod;
    }
}

// `bytes` is input_, or the shared buffer while input_ is empty.
void Connection::present(std::vector<std::byte>& bytes) {
    unseen_ = false;
    present_again_ = false;
    std::size_t consumed = 0;
    if (takes_input_ && !bytes.empty())
        consumed = shared_.host.front_end().on_input(*client_, bytes);
    if (streams_) streams_->on_consumed(consumed);
    const ByteView rest = ByteView(bytes).subspan(std::min(consumed, bytes.size()));
    if (&bytes != &input_) {
        input_.assign(rest.begin(), rest.end());
        bytes.clear();
    } else if (rest.empty() || input_.capacity() > 4 * rest.size() + 4'096) {
        input_ = std::vector<std::byte>(rest.begin(), rest.end());
    } else {
        input_.erase(input_.begin(), input_.end() - std::ssize(rest));
    }
}

// Unconsumed bytes earn credit only while the channel asks for more, as it does for the rest of a
// packet that is larger than the window. It pauses at its limits. It does not see
// what other streams hold, so without a session that earns none.
void Connection::grant_credit() {
    const std::size_t unmerged = streams_ && !established_ ? streams_->input_bytes() : 0;
    const std::size_t held =
        std::min(uncredited_, unmerged + (paused_ || unseen_ ? input_.size() : 0));
    if (uncredited_ == held) return;
    engine_->extend_receive_window(uncredited_ - held);
    uncredited_ = held;
}

void Connection::pause_reading() {
    if (!takes_input_) return;
    paused_ = true;
    if (output_bytes() > low_water()) await_drain();
}

void Connection::resume_reading(bool again) {
    if (!takes_input_ || (!paused_ && !again)) return;
    paused_ = false;
    present_again_ = true;
    set_.make_ready(*this);
}

void Connection::end_input(Time now) {
    if (std::exchange(input_ended_, true) || !takes_input_) return;
    release_at_ = now + kAsTcp.last_words_timeout;
}

bool Connection::has_last_words() const {
    if (input_.empty()) return false;
    const Channel& channel = client_->channel();
    return channel.has_packets_left() || (unseen_ && channel.state() < Channel::State::LettingGo);
}

// A paused client does not notice a FIN: after DISCONNECT the connection must stay open until the
// session's end is committed (G6).
void Connection::settle_input_end(Time now) {
    if (!takes_input_ || !input_ended_ || has_last_words()) return;
    if (state_ == State::Closed) {
        release_at_ = now;
    } else if (!paused_) {
        close_after_flush();
        release_at_ = now;
    }
}

// Output.

void Connection::commit(std::size_t size) {
    if (state_ != State::Open || aborted_) return;
    if (!streams_ || !streams_->take_answer({prepared_, size})) output_.commit(size);
    must_write_ = true;
    set_.touch(*this);
}

// Follows the commit() of its header.
void Connection::append_shared(const SharedBytes& bytes) {
    if (state_ == State::Open && !aborted_) output_.append_shared(bytes);
}

std::size_t Connection::buffered_bytes() const {
    return output_.size() + input_.capacity() + (streams_ ? streams_->memory_bytes() : 0);
}

bool Connection::flushed() const {
    return output_.size() == 0 && (!streams_ || streams_->flushed());
}

std::size_t Connection::low_water() const {
    return std::min<uint64_t>(kAsTcp.output_low_water_bytes,
                              loop().options.limits.max_output_bytes / 2);
}

void Connection::await_drain() {
    if (!takes_input_) return;
    wants_drain_ = true;
    if (output_bytes() <= low_water()) set_.make_ready(*this);
}

bool Connection::reads_output(LoopTime now) const {
    constexpr LoopTime kStalledAfter{2'000};
    return !blocked_ || now - progress_at_ < kStalledAfter;
}

void Connection::on_acknowledged(int64_t stream, std::size_t bytes) {
    if (stream == kFirstStream) {
        output_.acknowledge(bytes);
    } else if (streams_) {
        streams_->on_acknowledged(stream, bytes);
    }
    progress_at_ = shared_.host.now();
}

void Connection::flush() {
    if (state_ == State::Closed || aborted_) return;
    const Time now = shared_.host.now();
    if (must_write_) write_packets(now);
    const bool was_blocked = std::exchange(blocked_, output_bytes() > low_water());
    if (blocked_ && !was_blocked) progress_at_ = now;
    if (blocked_) wants_drain_ = true;
    close_if_failed();
}

// ngtcp2's own pacing would set a timer after every packet, so only full bursts are paced here.
void Connection::write_packets(Time now) {
    must_write_ = false;
    acknowledge_at_ = resume_at_ = kNever;
    unacknowledged_ = 0;
    for (std::size_t count = 0; count < kBurstPackets; ++count) {
        const Engine::Written written = write_packet(now);
        if (written.datagram.empty()) return;
        shared_.host.send(written.path, written.datagram);
    }
    const Time pause = engine_->pacing_interval(kBurstPackets * kDatagramSize);
    resume_at_ = pause < milliseconds(1) ? now : now + pause;
    if (resume_at_ == now) set_.make_ready(*this);
}

// Answers on other streams go first, so that they neither wait behind messages nor follow a
// DISCONNECT. But they do not pass CONNACK.
Engine::Written Connection::write_packet(Time now) {
    if (streams_ && stream_answered_) {
        const Engine::Written written = streams_->write(*engine_, shared_.packet, now);
        if (!written.datagram.empty() || engine_->failure() != nullptr) return written;
    }
    if (!stream_open_) return engine_->write(shared_.packet, now);
    const std::size_t unsent = output_.unsent();
    const bool fin = state_ == State::Closing && !fin_sent_;
    const Engine::Written written = engine_->write(shared_.packet, kFirstStream, output_, fin, now);
    if (output_.unsent() < unsent) stream_answered_ = true;
    if (written.fin) {
        fin_sent_ = true;
        // A client that has vanished must not hold up a drain or a shutdown.
        const Time patience = std::min<Time>(3 * engine_->probe_timeout(), kLingerMax);
        release_at_ = std::min(release_at_, now + patience);
        set_.make_ready(*this);
    }
    return written;
}

// Timers.

void Connection::set_established() {
    if (admission_) admission_->newcomer = OpenCount();
    if (state_ != State::Open || std::exchange(established_, true)) return;
    engine_->extend_receive_window(kSessionWindow - kFirstWindow);
    engine_->allow_streams(std::max(shared_.config.max_streams, kFirstStreams) - kFirstStreams);
    settings_changed_ = true;
    set_.make_ready(*this);
}

void Connection::probe_when_idle(std::chrono::seconds idle) {
    probe_after_ = idle;
    settings_changed_ = true;
    set_.make_ready(*this);
}

// A lost PING is not sent again, so each timeout gets several.
void Connection::choose_ping_interval() {
    const Time idle = engine_->peer_idle_timeout();
    const Channel& channel = client_->channel();
    const std::optional<LoopTime> keep_alive_ends = channel.deadline();
    const bool pings_itself = channel.state() == Channel::State::Connected && keep_alive_ends &&
                              *keep_alive_ends - loop().now <= idle;
    Time interval = idle > Time(0) && !pings_itself ? idle / 3 : kNever;
    if (probe_after_ > Time(0)) interval = std::min(interval, probe_after_ / 2);
    engine_->set_ping_interval(interval != kNever ? std::max<Time>(interval, kPingIntervalMin)
                                                  : Time(0));
}

Time Connection::stall_deadline() const {
    if (!blocked_ || state_ != State::Open) return kNever;
    return progress_at_ + loop().options.write_stall_timeout;
}

Time Connection::silence_deadline() const {
    return probe_after_ > Time(0) ? heard_at_ + 2 * probe_after_ : kNever;
}

Time Connection::deadline() const {
    const Time release = client_ != nullptr ? release_at_ : kNever;
    if (state_ == State::Closed) return client_ != nullptr ? release : forget_at_;
    // While an acknowledgement is held back, ngtcp2's timer for it has long expired.
    const Time protocol = acknowledge_at_ != kNever ? acknowledge_at_ : engine_->expiry();
    const Time held = held_close_ ? held_close_->until : kNever;
    return std::min(
        {protocol, release, held, resume_at_, close_at_, stall_deadline(), silence_deadline()});
}

void Connection::run_timers(Time now) {
    if (aborted_) return close(kAborted, {});
    if (state_ == State::Closing && fin_sent_ && flushed()) {
        release_at_ = now;
        close_at_ = std::min<Time>(close_at_, now + kCloseAfterFin);
    }
    if (close_at_ <= now) return close(flushed() ? kClosedInOrder : kAborted, {});
    if (silence_deadline() <= now) return close(kAborted, "no answer to PING");
    if (stall_deadline() <= now) {
        loop().metrics.add<Metric::Disconnects>(DisconnectReason::SlowReader);
        log_limit_on(loop(), *client_,
                     {"client_write_stalled", "connection closed: the client stopped reading"},
                     "limits.slow_reader_timeout");
        client_->note_end(cluster::DisconnectCause::QuotaExceeded);
        abort();
        return close(kAborted, "the client stopped reading");
    }
    if (resume_at_ <= now || acknowledge_at_ <= now) must_write_ = true;
    if ((must_write_ || acknowledge_at_ == kNever) && engine_->expiry() <= now) {
        engine_->handle_expiry(now);
        must_write_ = true;
        close_if_failed();
    }
}

void Connection::work() {
    const Time now = shared_.host.now();
    if (held_close_ && held_close_->until <= now) read_held_close(now);
    if (state_ != State::Closed) run_timers(now);
    if (client_ == nullptr) return;
    if (state_ == State::Open && std::exchange(settings_changed_, false)) choose_ping_interval();
    if (present_again_ && !paused_) {
        const bool withheld = uncredited_ > 0;
        present(input_);
        if (withheld && state_ != State::Closed) {
            grant_credit();
            must_write_ = true;
        }
    }
    if (wants_drain_ && takes_input_ && output_bytes() <= low_water()) {
        wants_drain_ = false;
        shared_.host.front_end().on_drained(*client_);
    }
    settle_input_end(now);
    if (release_at_ <= now) release_client();
}

// The end.

void Connection::close_after_flush() {
    if (!std::exchange(takes_input_, false)) return;
    set_.make_ready(*this);
    const Time now = shared_.host.now();
    if (state_ == State::Open && stream_open_) {
        state_ = State::Closing;
        must_write_ = true;
        set_.touch(*this);
        release_at_ = kNever;
        close_at_ = now + kAsTcp.close_timeout;
    } else {
        release_at_ = close_at_ = now;
    }
}

void Connection::abort() {
    takes_input_ = false;
    aborted_ = true;
    release_at_ = shared_.host.now();
    set_.make_ready(*this);
}

void Connection::report(const Engine::Failure& failure) {
    std::string detail = failure.detail;
    if (handshaking()) {
        if (!handshake_->refusal().empty()) detail = handshake_->refusal();
        TlsFailure reason = detail.empty() ? TlsFailure::Closed : TlsFailure::Protocol;
        if (detail.find("certificate") != std::string::npos) reason = TlsFailure::Certificate;
        loop().metrics.add<Metric::TlsHandshakeFailures>(reason);
    }
    if (detail.empty()) return;
    if (client_ != nullptr) client_->note_end(cluster::DisconnectCause::ProtocolError);
    loop().metrics.add<Metric::ProtocolErrors>(ProtocolErrorLabel::Tls);
    loop().log.warn({"client_transport_error", "connection closed: transport error"},
                    {{"peer", path_.peer.text()},
                     {"cause", handshaking() ? "QUIC handshake failed" : "QUIC failed"},
                     {"detail", detail}});
}

void Connection::close_if_failed() {
    if (engine_ == nullptr || engine_->failure() == nullptr) return;
    report(*engine_->failure());
    close(kAborted, {});
}

// Does not call the front-end.
void Connection::close(uint64_t code, std::string_view reason) {
    if (state_ == State::Closed) return;
    const Time now = shared_.host.now();
    if (handshaking()) {
        --shared_.handshakes;
        if (engine_->failure() == nullptr)
            loop().metrics.add<Metric::TlsHandshakeFailures>(TlsFailure::Timeout);
    }
    const Engine::Written written = engine_->write_close(shared_.packet, code, reason, now);
    if (!written.datagram.empty()) shared_.host.send(written.path, written.datagram);
    // Repeats go only where a completed handshake has shown the client to be.
    if (!written.datagram.empty() && !handshaking() && shared_.closed < kClosedMax) {
        ++shared_.closed;
        close_packet_.assign(written.datagram.begin(), written.datagram.end());
        forget_at_ = now + kLingerMax;
    }
    state_ = State::Closed;
    engine_.reset();
    handshake_.reset();
    output_.clear();
    streams_.reset();
    held_close_.reset();
    blocked_ = false;
    end_input(now);
    if (!takes_input_) release_at_ = now;
    set_.make_ready(*this);
}

// Ever more rarely (RFC 9000 §10.2.1).
void Connection::repeat_close() {
    if (!close_packet_.empty() && std::has_single_bit(++heard_since_close_)) {
        shared_.host.send(path_, close_packet_);
    }
}

void Connection::release_client() {
    close_after_flush();
    Client& client = *std::exchange(client_, nullptr);
    loop().metrics.sub<Metric::Sockets>(TransportLabel::Quic);
    shared_.host.front_end().on_transport_closed(client);
    admission_.reset();
    input_ = std::vector<std::byte>();
    unseen_ = false;
}

bool Connection::finished() const {
    return state_ == State::Closed && client_ == nullptr && forget_at_ <= shared_.host.now();
}

void Connection::stop() {
    if (client_ != nullptr) client_->note_end(cluster::DisconnectCause::Server);
    if (client_ != nullptr) close_after_flush();
    flush();
    close(aborted_ ? kAborted : kClosedInOrder, "the server is shutting down");
    if (client_ != nullptr) release_client();
}

}  // namespace quorate::broker::quic
