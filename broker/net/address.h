// Addresses: where a listener listens, and the address of a peer.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "proto/base/result.h"
#include "proto/base/unique_fd.h"

struct sockaddr;

namespace quorate::broker {

// One of a number of things that are counted while they exist: raises the count when made, lowers
// it when destroyed. Thread: any. Requires: the counter outlives it.
class OpenCount {
  public:
    OpenCount() = default;
    explicit OpenCount(std::atomic<uint64_t>& counter) : counter_(&counter) {
        counter.fetch_add(1, std::memory_order_relaxed);
    }
    OpenCount(OpenCount&& other) noexcept : counter_(std::exchange(other.counter_, nullptr)) {}
    OpenCount& operator=(OpenCount&& other) noexcept {
        std::swap(counter_, other.counter_);
        return *this;
    }
    ~OpenCount() {
        if (counter_ != nullptr) counter_->fetch_sub(1, std::memory_order_relaxed);
    }

  private:
    std::atomic<uint64_t>* counter_ = nullptr;
};

// What a listener speaks. From Http to GrpcTls it is TCP or TLS, and the handler speaks the
// protocol itself (metrics, health, the publish API). The rest is UDP.
enum class TransportKind : uint8_t {
    Tcp,
    Tls,
    WebSocket,
    WebSocketTls,
    Unix,
    Http,
    Https,
    Grpc,
    GrpcTls,
    MqttSn,
    MqttSnDtls,
    Quic
};

// "tcp", "tls", "ws", "wss", "unix", "http", "https", "grpc", "grpcs", "mqttsn", "mqttsns", "quic".
[[nodiscard]] std::string_view to_string(TransportKind kind);
[[nodiscard]] bool uses_tls(TransportKind kind);
[[nodiscard]] bool uses_udp(TransportKind kind);
[[nodiscard]] bool uses_websocket(TransportKind kind);

struct ListenAddress {
    TransportKind kind = TransportKind::Tcp;
    std::string host;   // numeric IPv4 or IPv6 without brackets; empty for Unix
    uint16_t port = 0;  // 0: the system picks one
    std::string path;   // ws, wss: path of the upgrade, default "/mqtt"; unix: path of the socket

    // "tcp://[::1]:1883", "unix:///run/quorate.sock".
    [[nodiscard]] std::string text() const;
};

// The address of the other side in 20 bytes: an idle connection keeps no text.
struct PeerAddress {
    enum class Family : uint8_t { Unknown, V4, V6, Unix };

    std::array<uint8_t, 16> bytes{};  // V4 uses the first four
    uint16_t port = 0;
    Family family = Family::Unknown;

    [[nodiscard]] static PeerAddress from(const sockaddr& address);
    // A dual-stack socket reports an IPv4 client as ::ffff:a.b.c.d (RFC 4291 §2.5.5.2).
    [[nodiscard]] PeerAddress unmapped() const;
    // "192.0.2.1", "2001:db8::1", "unix", "unknown": without port, for logs, bans and limits.
    [[nodiscard]] std::string host() const;
    // "192.0.2.1:5012", "[2001:db8::1]:5012", "unix", "unknown".
    [[nodiscard]] std::string text() const;
    // A hash of what limits count as one address: an IPv4 address or an IPv6 /64.
    [[nodiscard]] uint64_t network_hash(uint64_t seed) const;
    [[nodiscard]] bool operator==(const PeerAddress&) const = default;
};

}  // namespace quorate::broker
