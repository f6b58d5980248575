// One QUIC connection as the transport of an MQTT client, with the contract of net/connection.h.
//
//   Handshake --> Open --close_after_flush()--> Closing --FIN acknowledged, or time--> Closed
//       +----------+------------ abort(), error, the peer's close ---------------------^
//
// A closed connection stays while its client takes the input that came before the close, and to
// repeat its CONNECTION_CLOSE.
//
// Thread: as UdpHost. Owner: ConnectionSet.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/edge/quic/connection_set.h"
#include "broker/edge/quic/data_streams.h"
#include "broker/edge/quic/handshake.h"
#include "broker/edge/quic/send_buffer.h"
#include "broker/frontend/client_transport.h"

namespace quorate::broker {
class Client;
class LoopContext;
}  // namespace quorate::broker

namespace quorate::broker::quic {

inline constexpr LogMessage kNotQuic{"quic_malformed", "datagram dropped: not a QUIC packet"};
inline constexpr LogMessage kInvalidInitial{
    "quic_initial_invalid",
    "datagram dropped: the Initial packet is too short, malformed or does not decrypt"};

class Connection final : public ClientTransport, private Engine::Events {
  public:
    Connection(ConnectionSet& set, std::unique_ptr<Handshake> handshake, const Header& initial,
               const UdpPath& path, const std::optional<ConnectionId>& before_retry);
    ~Connection() override;
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    enum class Start : uint8_t { Opened, Dropped, Refused, NeedsRetry };
    // The first datagram. Only an authentic one counts against the listener's limits. If it lacks
    // the start of the ClientHello and no Retry may ask for that, the connection waits for it.
    [[nodiscard]] Start start(ByteView datagram, bool may_retry);
    void receive(const UdpPath& path, const Header& header, ByteView datagram);
    [[nodiscard]] bool handshaking() const { return state_ == State::Handshake; }
    // How many of its datagrams wait in the server; later ones must not pass them.
    [[nodiscard]] uint32_t& deferred() { return deferred_; }

    // For ConnectionSet:
    [[nodiscard]] ConnectionSet::Membership& membership() { return membership_; }
    void work();
    // Does not call the front-end.
    void flush();
    [[nodiscard]] Time deadline() const;
    [[nodiscard]] bool finished() const;
    // Sends what it can, and closes at once.
    void stop();

    // Of ClientTransport:
    std::byte* prepare(std::size_t size) override { return prepared_ = output_.prepare(size); }
    void commit(std::size_t size) override;
    bool takes_shared() const override { return true; }
    void append_shared(const SharedBytes& bytes) override;
    std::size_t output_bytes() const override {
        return output_.size() + (streams_ ? streams_->output_bytes() : 0);
    }
    OutputLoad output_load() const override { return {output_bytes() - output_.shared_size()}; }
    ByteView unread() const override { return input_; }
    void await_drain() override;
    bool reads_output(LoopTime now) const override;
    std::size_t buffered_bytes() const override;
    void pause_reading() override;
    void resume_reading(bool again) override;
    void close_after_flush() override;
    void abort() override;
    PeerAddress peer() const override { return path_.peer; }
    uint16_t listener() const override { return shared_.host.listener(); }
    const TlsPeer* tls() const override { return identity_ ? &identity_->peer : nullptr; }
    bool withdrawn(const TlsContext& current) const override;
    uint64_t tls_mark() const override;
    void set_established() override;
    void probe_when_idle(std::chrono::seconds idle) override;

  private:
    enum class State : uint8_t { Handshake, Open, Closing, Closed };
    struct HeldClose {
        UdpPath path;
        std::vector<std::byte> datagram;
        Time until;
    };

    // Of Engine::Events:
    bool may_handshake() override;
    bool on_handshake_done() override;
    void on_stream_opened(int64_t stream) override;
    void on_stream_data(int64_t stream, ByteView bytes, bool fin) override;
    void on_stream_reset(int64_t stream) override;
    void on_acknowledged(int64_t stream, std::size_t bytes) override;
    void on_stream_closed(int64_t stream) override;
    void on_path_validated(const UdpPath& path) override { validated_ = path; }
    ConnectionId issue_id() override;
    void retire_id(const ConnectionId& id) override;

    [[nodiscard]] LoopContext& loop() const;
    [[nodiscard]] bool admits(const PeerAddress& address) const;
    [[nodiscard]] std::vector<std::byte>& arriving_input();
    void end_data_stream(int64_t stream);
    void merge_data_streams();
    void read_held_close(Time now);
    void after_read(std::size_t datagram_size);
    void follow_peer();
    void schedule_acknowledgement(std::size_t datagram_size);
    void present(std::vector<std::byte>& bytes);
    void grant_credit();
    [[nodiscard]] bool has_last_words() const;
    void settle_input_end(Time now);
    [[nodiscard]] std::size_t low_water() const;
    [[nodiscard]] bool flushed() const;
    void write_packets(Time now);
    [[nodiscard]] Engine::Written write_packet(Time now);
    void choose_ping_interval();
    void run_timers(Time now);
    [[nodiscard]] Time stall_deadline() const;
    [[nodiscard]] Time silence_deadline() const;
    void end_input(Time now);
    void report(const Engine::Failure& failure);
    void close_if_failed();
    void close(uint64_t code, std::string_view reason);
    void repeat_close();
    void release_client();

    ConnectionSet& set_;
    ConnectionSet::Shared& shared_;
    ConnectionSet::Membership membership_;
    Client* client_ = nullptr;  // from start() until on_transport_closed()
    std::optional<UdpAdmission> admission_;
    std::vector<ConnectionId> ids_;
    std::unique_ptr<Handshake> handshake_;
    std::unique_ptr<ClientIdentity> identity_;
    SendBuffer output_;  // of the first stream
    std::byte* prepared_ = nullptr;
    std::unique_ptr<DataStreams> streams_;  // null until the client opens a second stream
    std::unique_ptr<Engine> engine_;        // null when closed
    UdpPath path_;                          // the last one that was validated
    std::optional<UdpPath> validated_;
    std::vector<std::byte> input_;  // received, not consumed; no memory when empty
    std::vector<std::byte> close_packet_;
    std::unique_ptr<HeldClose> held_close_;  // the client's
    std::size_t uncredited_ = 0;             // received bytes that the peer has no new credit for
    std::size_t arrived_ = 0;                // stream bytes of the datagram at hand
    std::size_t unacknowledged_ = 0;  // bytes of the datagrams whose acknowledgement is held back
    std::size_t losses_ = 0;
    uint32_t deferred_ = 0;
    uint32_t heard_since_close_ = 0;

    Time phase_started_;
    Time heard_at_;
    Time progress_at_{0};  // of output
    Time probe_after_{0};  // of silence; zero: no probes
    Time acknowledge_at_ = kNever;
    Time resume_at_ = kNever;  // after a full burst
    Time release_at_ = kNever;
    Time close_at_ = kNever;
    Time forget_at_{0};

    State state_ = State::Handshake;
    bool refused_ = false;
    bool must_write_ = false;
    bool blocked_ = false;  // much output waits for the peer
    bool wants_drain_ = false;
    bool paused_ = false;
    bool present_again_ = false;
    bool unseen_ = false;        // input_ has bytes that were never presented
    bool takes_input_ = true;    // until either side has ended the client
    bool input_ended_ = false;   // nothing more will come
    bool input_broken_ = false;  // see DataStreams::broken()
    bool stream_open_ = false;   // these four are about the first stream
    bool stream_answered_ = false;
    bool stream_reset_ = false;
    bool fin_sent_ = false;
    bool aborted_ = false;
    bool settings_changed_ = false;
    bool established_ = false;
};

}  // namespace quorate::broker::quic
