#include "broker/net/address.h"

#include <cstring>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <fmt/format.h>

#include "proto/base/hash.h"

namespace quorate::broker {

std::string_view to_string(TransportKind kind) {
    switch (kind) {
        case TransportKind::Tcp:
            return "tcp";
        case TransportKind::Tls:
            return "tls";
        case TransportKind::WebSocket:
            return "ws";
        case TransportKind::WebSocketTls:
            return "wss";
        case TransportKind::Unix:
            return "unix";
        case TransportKind::Http:
            return "http";
        case TransportKind::Https:
            return "https";
        case TransportKind::Grpc:
            return "grpc";
        case TransportKind::GrpcTls:
            return "grpcs";
        case TransportKind::MqttSn:
            return "mqttsn";
        case TransportKind::MqttSnDtls:
            return "mqttsns";
        case TransportKind::Quic:
            return "quic";
    }
    return "?";
}

bool uses_tls(TransportKind kind) {
    return kind == TransportKind::Tls || kind == TransportKind::WebSocketTls ||
           kind == TransportKind::Https || kind == TransportKind::GrpcTls ||
           kind == TransportKind::MqttSnDtls || kind == TransportKind::Quic;
}

bool uses_udp(TransportKind kind) {
    return kind == TransportKind::MqttSn || kind == TransportKind::MqttSnDtls ||
           kind == TransportKind::Quic;
}

bool uses_websocket(TransportKind kind) {
    return kind == TransportKind::WebSocket || kind == TransportKind::WebSocketTls;
}

std::string ListenAddress::text() const {
    if (kind == TransportKind::Unix) return fmt::format("unix://{}", path);
    bool v6 = host.find(':') != std::string::npos;
    return fmt::format("{}://{}{}{}:{}{}", to_string(kind), v6 ? "[" : "", host, v6 ? "]" : "",
                       port, uses_websocket(kind) ? path : "");
}

PeerAddress PeerAddress::from(const sockaddr& address) {
    PeerAddress peer;
    if (address.sa_family == AF_INET) {
        sockaddr_in v4{};
        std::memcpy(&v4, &address, sizeof(v4));
        std::memcpy(peer.bytes.data(), &v4.sin_addr, 4);
        peer.port = ntohs(v4.sin_port);
        peer.family = Family::V4;
    } else if (address.sa_family == AF_INET6) {
        sockaddr_in6 v6{};
        std::memcpy(&v6, &address, sizeof(v6));
        peer.port = ntohs(v6.sin6_port);
        std::memcpy(peer.bytes.data(), &v6.sin6_addr, 16);
        peer.family = Family::V6;
    } else if (address.sa_family == AF_UNIX) {
        peer.family = Family::Unix;
    }
    return peer.unmapped();
}

PeerAddress PeerAddress::unmapped() const {
    constexpr std::array<uint8_t, 12> kPrefix = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xFF, 0xFF};
    if (family != Family::V6 || std::memcmp(bytes.data(), kPrefix.data(), 12) != 0) return *this;
    return {{bytes[12], bytes[13], bytes[14], bytes[15]}, port, Family::V4};
}

std::string PeerAddress::host() const {
    char text[INET6_ADDRSTRLEN] = "";
    switch (family) {
        case Family::Unknown:
            return "unknown";
        case Family::Unix:
            return "unix";
        case Family::V4:
            inet_ntop(AF_INET, bytes.data(), text, sizeof(text));
            return text;
        case Family::V6:
            inet_ntop(AF_INET6, bytes.data(), text, sizeof(text));
            return text;
    }
    return "unknown";
}

uint64_t PeerAddress::network_hash(uint64_t seed) const {
    const std::size_t significant = family == Family::V4 ? 4 : 8;
    return hash64(std::string_view(reinterpret_cast<const char*>(bytes.data()), significant), seed);
}

std::string PeerAddress::text() const {
    switch (family) {
        case Family::Unknown:
        case Family::Unix:
            return host();
        case Family::V4:
            return fmt::format("{}:{}", host(), port);
        case Family::V6:
            return fmt::format("[{}]:{}", host(), port);
    }
    return host();
}

}  // namespace quorate::broker
