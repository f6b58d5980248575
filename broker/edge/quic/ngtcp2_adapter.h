// All use of ngtcp2, whose interface differs between 0.12 and 1.x: the packets that need no state,
// and the protocol engine of one connection.
//
// Thread: one loop. No I/O and no clock. Spec: RFC 9000, RFC 9001, RFC 9002.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "broker/edge/quic/connection_ids.h"
#include "broker/edge/quic/send_buffer.h"
#include "broker/edge/udp/udp_host.h"

struct gnutls_session_int;

namespace quorate::broker::quic {

using Time = std::chrono::nanoseconds;
inline constexpr Time kNever = Time::max();

// The client's first bidirectional stream.
inline constexpr int64_t kFirstStream = 0;

// Every path that carries QUIC carries this much.
inline constexpr std::size_t kDatagramSize = 1'200;
using PacketBuffer = std::array<std::byte, kDatagramSize>;

// Of the first packet in a datagram. The views point into the datagram.
struct Header {
    enum class Kind : uint8_t {
        Malformed,
        OtherVersion,  // large enough to be answered with Version Negotiation
        Initial,       // one that may open a connection
        BadInitial,    // one that may not, such as a short one
        Long,          // any other packet with a long header
        Short
    };
    Kind kind = Kind::Malformed;
    ByteView destination{};  // above ConnectionId::kSizeMax only for another version
    ByteView source{};
    ByteView retry_token{};  // empty if there is none, or one of another kind
};

[[nodiscard]] Header parse_header(ByteView datagram);

// The answers without state. Each is smaller than what it answers; empty: there is none.
enum class Refusal : uint8_t { Busy, InvalidToken };
[[nodiscard]] ByteView write_version_negotiation(PacketBuffer& out, const Header& header);
[[nodiscard]] ByteView write_refusal(PacketBuffer& out, const Header& header, Refusal why);
[[nodiscard]] ByteView write_retry(PacketBuffer& out, const Header& header, const UdpPath& path,
                                   const ConnectionId& next, const Secret& secret, Time now);
[[nodiscard]] ByteView write_stateless_reset(PacketBuffer& out, const Header& header,
                                             const UdpPath& path, const Secret& secret,
                                             std::size_t received);
// The destination ID of the Initial that the Retry answered. None: the token is not valid.
[[nodiscard]] std::optional<ConnectionId> verify_retry_token(const Header& header,
                                                             const UdpPath& path,
                                                             const Secret& secret, Time now);

class Engine {
  public:
    // Called from inside the engine, so they must not call it.
    class Events {
      public:
        // Before each step of the TLS handshake. False refuses the connection.
        virtual bool may_handshake() = 0;
        // False fails it for want of a client certificate.
        virtual bool on_handshake_done() = 0;
        virtual void on_stream_opened(int64_t stream) = 0;
        virtual void on_stream_data(int64_t stream, ByteView bytes, bool fin) = 0;
        // Also of a stream that was never opened; ngtcp2 allows another for that by itself.
        virtual void on_stream_reset(int64_t stream) = 0;
        virtual void on_acknowledged(int64_t stream, std::size_t bytes) = 0;
        // Both directions have ended.
        virtual void on_stream_closed(int64_t stream) = 0;
        virtual void on_path_validated(const UdpPath& path) = 0;
        virtual ConnectionId issue_id() = 0;
        virtual void retire_id(const ConnectionId& id) = 0;

      protected:
        ~Events() = default;
    };

    struct Options {
        std::optional<ConnectionId> before_retry{};  // see verify_retry_token()
        const Secret* reset_secret = nullptr;        // outlives the engine
        std::size_t receive_window = 0;              // of the connection, and of each stream
        std::size_t streams = 1;
        bool migration = true;
    };

    enum class Read : uint8_t {
        Accepted,     // a packet was authentic
        BeforeHello,  // it was, but the start of the ClientHello is missing so far
        CloseHeld,    // it was, but is left unread; see read()
        Forged,       // none was authentic
        Ignored,      // none got as far as decryption
    };

    // Why the engine has stopped.
    struct Failure {
        bool by_peer = false;  // or by its silence; not a violation of the protocol
        std::string detail{};  // empty: nothing worth a log line
    };

    struct Written {
        ByteView datagram{};  // empty: nothing may be sent now
        UdpPath path{};
        bool fin = false;
        bool stopped = false;  // the client has stopped the stream, which is not the first
    };

    // An acknowledgement may be held back for less than this.
    static constexpr std::chrono::milliseconds kMaxAckDelay{25};

    // `tls` is used until on_handshake_done().
    Engine(Events& events, gnutls_session_int* tls, const Header& initial, const UdpPath& path,
           const Options& options, Time now);
    ~Engine();
    Engine(const Engine&) = delete;
    Engine& operator=(const Engine&) = delete;

    // Null while it runs. Afterwards only write_close() may be called.
    [[nodiscard]] const Failure* failure() const;

    // With `hold_close`, a packet that begins with the application's CONNECTION_CLOSE and has
    // overtaken the one before it changes nothing, and may be read again later.
    Read read(const UdpPath& path, ByteView datagram, Time now, bool hold_close = false);
    // One datagram, with every acknowledgement that is owed and as many unsent bytes of `from` as
    // fit. Those must stay in place until on_acknowledged(). `fin`: the stream ends behind the
    // last.
    [[nodiscard]] Written write(PacketBuffer& out, int64_t stream, SendBuffer& from, bool fin,
                                Time now);
    // The same without stream data.
    [[nodiscard]] Written write(PacketBuffer& out, Time now);
    // CONNECTION_CLOSE for the failure, or else with this application error code.
    [[nodiscard]] Written write_close(PacketBuffer& out, uint64_t code, std::string_view reason,
                                      Time now);

    // Of the first stream: after STOP_SENDING, or a FIN of this side.
    [[nodiscard]] bool output_shut();

    [[nodiscard]] Time expiry() const;
    void handle_expiry(Time now);

    // Of the connection and the first stream.
    void extend_receive_window(std::size_t bytes);
    void extend_stream_window(int64_t stream, std::size_t bytes);
    // So many more.
    void allow_streams(std::size_t count);
    // Sends PING after so much silence. Zero: never.
    void set_ping_interval(Time interval);
    // After the handshake. Zero: the client has none.
    [[nodiscard]] Time peer_idle_timeout() const;
    // How often data of the first stream had to be sent again.
    [[nodiscard]] std::size_t losses() const;
    [[nodiscard]] Time probe_timeout() const;
    // How long so many bytes take at the pacing rate (RFC 9002 §7.7).
    [[nodiscard]] Time pacing_interval(std::size_t bytes) const;

  private:
    struct State;
    std::unique_ptr<State> state_;
};

// Whether the ClientHello had transport parameters. True for a session without an Engine.
[[nodiscard]] bool has_peer_parameters(gnutls_session_int* tls);

}  // namespace quorate::broker::quic
