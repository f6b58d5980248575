// A UDP peer for the tests of broker/edge/udp.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <poll.h>

#include "broker/edge/udp/udp_socket.h"
#include "tests/unit/catch.h"
#include "tests/unit/net/support.h"

namespace quorate::broker::test {

inline ByteView datagram_of(std::string_view content) {
    return {reinterpret_cast<const std::byte*>(content.data()), content.size()};
}

inline PeerAddress udp_address(std::string_view host, uint16_t port = 0) {
    PeerAddress address = AddressRange::parse(host).value_or(AddressRange()).first;
    address.port = port;
    return address;
}

inline std::unique_ptr<ListenerGroup> bind_udp(ListenerOptions options, std::size_t loops = 1) {
    auto group = ListenerGroup::open(std::move(options), loops);
    REQUIRE(group.ok());
    return std::move(group).value();
}

class UdpPeer {
  public:
    explicit UdpPeer(const std::string& host = "127.0.0.1", std::size_t datagram_max = 1'200)
        : group_(bind_udp(plain(TransportKind::MqttSn, host))),
          socket(group_->take_socket(0), {datagram_max, false}) {}

    [[nodiscard]] uint16_t port() const { return group_->port(); }
    void send(const PeerAddress& to, std::string_view content) {
        socket.send({to, {}, 0}, datagram_of(content));
        socket.flush();
    }
    // Waits for the next batch.
    std::span<const ReceivedDatagram> receive() {
        pollfd readable{socket.descriptor(), POLLIN, 0};
        REQUIRE(::poll(&readable, 1, 10'000) == 1);
        return socket.receive();
    }

  private:
    std::unique_ptr<ListenerGroup> group_;

  public:
    UdpSocket socket;
};

}  // namespace quorate::broker::test
