#include "broker/connector/postgres/socket_relay.h"

#include <array>
#include <cerrno>
#include <string>

#include <sys/socket.h>

#include "tests/unit/catch.h"

namespace quorate::broker::connector::postgres {
namespace {

TEST_CASE("nothing reaches the server after a write that failed") {
    // A socket of packets refuses one that exceeds its buffer, and takes the next.
    std::array<int, 2> ends{};
    REQUIRE(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, ends.data()) == 0);
    const UniqueFd client(ends[0]);
    const UniqueFd server(ends[1]);
    const int buffer_bytes = 4096;
    REQUIRE(::setsockopt(client.get(), SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof(int)) == 0);
    const auto relay = SocketRelay::attach(client.get());
    REQUIRE(relay.ok());

    for (const std::string& piece :
         {std::string("BEGIN"), std::string(20'000, 'r'), std::string("COMMIT")}) {
        REQUIRE(write_all(client.get(), piece));
        (*relay)->send();
    }

    CHECK((*relay)->error() == EMSGSIZE);
    std::array<char, 16> bytes{};
    CHECK(::recv(server.get(), bytes.data(), bytes.size(), 0) == 5);
    CHECK(::recv(server.get(), bytes.data(), bytes.size(), 0) == 0);
}

}  // namespace
}  // namespace quorate::broker::connector::postgres
