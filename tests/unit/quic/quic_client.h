// An ngtcp2 client with datagrams in memory and a few streams, which can also send any frames in
// correctly protected packets.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include <gnutls/gnutls.h>
#include <ngtcp2/ngtcp2.h>
#include <ngtcp2/ngtcp2_crypto.h>

namespace quorate::broker::test {

struct QuicClientOptions {
    uint64_t receive_window = 1U << 20U;
    std::chrono::nanoseconds idle_timeout{0};
};

class QuicClient {
  public:
    // `time` outlives it.
    QuicClient(const std::chrono::nanoseconds& time, const QuicClientOptions& options);
    ~QuicClient();
    QuicClient(const QuicClient&) = delete;
    QuicClient& operator=(const QuicClient&) = delete;

    void receive(const std::vector<std::string>& datagrams);
    // Runs its timers, and returns what it has to send.
    [[nodiscard]] std::vector<std::string> output();

    static constexpr std::size_t kStreams = 4;
    // Chooses the stream of the next four functions; at first it is 0.
    void select(std::size_t index) { selected_ = index; }
    // Ignored after finish().
    void write(std::string_view bytes);
    void finish() { streams_.at(selected_).finishing = true; }
    void reset();
    void stop_reading();
    // Gives the server credit for all that has been received.
    void grant_credit();
    // They go into a 1-RTT packet, once. The client's own state knows nothing of them.
    void send_frames(std::string_view frames);
    // Overwrites a part of the plaintext of the next packet, of whichever encryption level.
    void patch_next_packet(std::size_t offset, std::string_view bytes);
    // Both do nothing when the protocol does not allow them yet.
    void update_keys();
    void migrate();

    bool confirmed = false;  // the server has sent HANDSHAKE_DONE
    int error = 0;           // of ngtcp2; it ends the client
    std::array<std::string, kStreams> received;

  private:
    struct Callbacks;
    struct Stream {
        std::deque<std::string_view> unsent;
        std::size_t credited = 0;
        bool finishing = false;
        bool finished = false;
    };

    [[nodiscard]] ngtcp2_tstamp now() const { return static_cast<ngtcp2_tstamp>(time_.count()); }
    [[nodiscard]] ngtcp2_path path();
    [[nodiscard]] ngtcp2_ssize write_frames(std::string& packet);
    [[nodiscard]] ngtcp2_ssize write_streams(std::string& packet);
    [[nodiscard]] ngtcp2_ssize write_stream(std::size_t index, std::string& packet);

    const std::chrono::nanoseconds& time_;
    gnutls_session_t tls_ = nullptr;
    ngtcp2_conn* conn_ = nullptr;
    ngtcp2_crypto_conn_ref reference_{};
    sockaddr_in local_{};
    sockaddr_in remote_{};
    std::array<Stream, kStreams> streams_;
    std::size_t opened_ = 0;
    std::size_t selected_ = 0;
    std::deque<std::string> written_;  // ngtcp2 points into them for retransmissions
    std::deque<std::string> frames_;
    std::string patch_;
    std::size_t patch_offset_ = 0;
    uint32_t ids_ = 0;
};

}  // namespace quorate::broker::test
