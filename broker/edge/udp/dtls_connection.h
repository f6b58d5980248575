// OpenSSL's side of one DTLS association, fed one record at a time.
//
// Thread: as UdpHost. Errors: state() Failed with error().
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "broker/edge/udp/dtls_record.h"
#include "broker/edge/udp/udp_host.h"
#include "broker/net/stages/tls_context.h"

struct ssl_st;

namespace quorate::broker {

class DtlsConnection {
  public:
    // Hello: before the first record. Ended: either side sent close_notify.
    enum class State : uint8_t { Hello, Handshake, Open, Ended, Failed };
    static constexpr std::size_t kMessageMax = 16U << 10U;
    static constexpr uint16_t kCookieExchangesMax = 8;

    struct Received {
        bool authentic = false;
        std::size_t size = 0;  // of the message; 0: the record had none
    };

    // Requires: the peer has returned its cookie, and `context` is one for datagrams.
    DtlsConnection(UdpHost& host, const UdpPath& path, std::shared_ptr<const TlsContext> context,
                   std::size_t datagram_max);
    ~DtlsConnection();
    DtlsConnection(const DtlsConnection&) = delete;
    DtlsConnection& operator=(const DtlsConnection&) = delete;

    // Before the handshake: flights are repeated after twice this time, and a second at least.
    void set_round_trip(std::chrono::nanoseconds round_trip);
    // Requires: Hello or Handshake. The first record is the start of the ClientHello, whose message
    // sequence is from 1 to kCookieExchangesMax.
    void handshake(const DtlsRecord& record);
    // The client has changed its cipher, so its next record has to be a Finished that decrypts.
    [[nodiscard]] bool awaits_finished() const;
    // Tells the client that its handshake is given up.
    void send_failure_alert();
    // None: no flight waits for an answer. OpenSSL keeps this timer by its own clock.
    [[nodiscard]] std::optional<std::chrono::nanoseconds> retransmit_in() const;
    void retransmit();

    // Requires: Open. A record that is not authentic, or is a replay, changes nothing.
    [[nodiscard]] Received receive(const DtlsRecord& record,
                                   std::span<std::byte, kMessageMax> into);
    void send(ByteView message);
    void close();

    [[nodiscard]] State state() const { return state_; }
    [[nodiscard]] const std::string& error() const { return error_; }
    [[nodiscard]] const UdpPath& path() const { return path_; }
    // These have a meaning once it has been Open.
    [[nodiscard]] std::size_t message_max() const { return message_max_; }
    [[nodiscard]] const TlsPeer& peer() const { return peer_; }
    [[nodiscard]] bool withdrawn(const TlsContext& current) const;
    [[nodiscard]] uint64_t peer_mark() const;

  private:
    struct Wire;  // what OpenSSL reads from and writes to
    class Buffers;

    void begin(const DtlsRecord& hello);
    void skip_hellos(uint16_t count);
    void open();
    void fail();

    UdpHost& host_;
    UdpPath path_;
    std::shared_ptr<const TlsContext> context_;
    ssl_st* ssl_;  // owned
    ByteView input_;
    TlsPeer peer_;
    std::string error_;
    uint64_t sequence_offset_ = 0;  // of the records that it sends in the clear
    uint32_t first_timeout_us_ = 0;
    uint16_t mtu_;
    uint16_t body_min_ = 0;  // of an encrypted record
    uint16_t message_max_ = kMessageMax;
    bool wrote_ = false;
    State state_ = State::Hello;
};

}  // namespace quorate::broker
