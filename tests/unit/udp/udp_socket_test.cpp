#include "broker/edge/udp/udp_socket.h"

#include <cstring>
#include <functional>
#include <thread>

#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "tests/unit/udp/support.h"

namespace quorate::broker::test {
namespace {

// Runs `make` in a network namespace that has only loopback; its sockets stay there. False without
// the privilege.
bool in_own_network(const std::function<void()>& make) {
    bool made = false;
    std::thread([&] {
        if (::unshare(CLONE_NEWNET) != 0) return;
        const UniqueFd control(::socket(AF_INET, SOCK_DGRAM, 0));
        ifreq request{};
        std::memcpy(request.ifr_name, "lo", 3);
        request.ifr_flags = IFF_UP;
        made = ::ioctl(control.get(), SIOCSIFFLAGS, &request) == 0;
        if (made) make();
    }).join();
    return made;
}

}  // namespace

TEST_CASE("datagrams keep their bounds and order, a batch to a system call", "[udp]") {
    UdpPeer server;
    UdpPeer client;
    const UdpPath path{udp_address("127.0.0.1", server.port()), {}, 0};
    constexpr std::size_t kCount = UdpSocket::kBatch + 8;
    for (std::size_t i = 1; i <= kCount; ++i)
        client.socket.send(path, datagram_of(std::string(i, 'x')));
    client.socket.flush();
    const UdpCounters sent = client.socket.take_counters();
    CHECK(sent.writes == 2);
    CHECK(sent.bytes_out == kCount * (kCount + 1) / 2);
    for (std::size_t got = 0; got < kCount;) {
        for (const ReceivedDatagram& each : server.receive()) {
            CHECK(each.bytes.size() == ++got);
            CHECK(each.path == UdpPath{udp_address("127.0.0.1", client.port()), path.peer, 0});
        }
    }
    CHECK(server.socket.take_counters().bytes_in == sent.bytes_out);
    CHECK(server.socket.receive().empty());
}

TEST_CASE("a datagram that cannot be sent does not take the others with it", "[udp]") {
    UdpPeer server;
    UdpPeer client;
    const UdpPath path{udp_address("127.0.0.1", server.port()), {}, 0};
    client.socket.send(path, datagram_of(std::string(70'000, 'x')));
    client.send(path.peer, "next");
    CHECK(client.socket.take_counters().unsent == 1);
    CHECK(text(server.receive().front().bytes) == "next");
}

TEST_CASE("a wildcard socket answers from the address that was written to", "[udp]") {
    const auto [bound, from, to] = GENERATE(
        table<std::string, std::string, std::string>({{"0.0.0.0", "127.0.0.1", "127.0.0.9"},
                                                      {"*", "127.0.0.1", "127.0.0.9"},
                                                      {"*", "::1", "::1"}}));
    std::optional<UdpPeer> server;
    std::optional<UdpPeer> client;
    const bool isolated = in_own_network([&, own = bound, other = from] {
        if (!ListenerGroup::open(plain(TransportKind::MqttSn, other), 1).ok()) return;
        server.emplace(own);
        client.emplace(other);
    });
    if (!isolated || !server || !client) {
        WARN("skipped: it needs a network namespace with " << from);
        return;
    }
    client->send(udp_address(to, server->port()), "ping");
    const UdpPath path = server->receive().front().path;
    CHECK(path.peer == udp_address(from, client->port()));
    CHECK(path.local == udp_address(to, server->port()));
    server->socket.send(path, datagram_of("pong"));
    server->socket.flush();
    CHECK(client->receive().front().path.peer == path.local);
}

TEST_CASE("a UDP port is refused to a second broker, and is free for TCP", "[udp]") {
    // TCP chooses the number, because other tests use far more ports of TCP than of UDP.
    const auto tcp = ListenerGroup::open(plain(), 1);
    REQUIRE(tcp.ok());
    ListenerOptions options = plain(TransportKind::MqttSn);
    options.address.port = (*tcp)->port();
    const auto first = bind_udp(options, 2);
    const auto second = ListenerGroup::open(options, 2);
    REQUIRE_FALSE(second.ok());
    CHECK(second.error().message == first->text() + ": address in use");
}

}  // namespace quorate::broker::test
