#include "proto/base/addresses.h"

#include <sys/socket.h>

#include "tests/unit/catch.h"

namespace quorate {

TEST_CASE("A numeric host is read with or without brackets, and a name is not", "[base]") {
    const auto read = [](std::string_view host) {
        const Result<AddressList> found = resolve_host(host, "1883", Hosts::Numeric);
        return found.ok() ? numeric_host(*(*found)->ai_addr) : "refused";
    };
    CHECK(read("127.0.0.1") == "127.0.0.1");
    CHECK(read("0:0::1") == "::1");
    CHECK(read("[::1]") == "::1");
    CHECK(read("localhost") == "refused");
    CHECK(read("[") == "refused");
    CHECK(read("") == "refused");
}

TEST_CASE("A connection to a host succeeds once it listens, and says why not before", "[base]") {
    const Result<AddressList> at = resolve_host("127.0.0.1", "0", Hosts::Numeric);
    REQUIRE(at.ok());
    const addrinfo& address = **at;
    const UniqueFd server(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    REQUIRE(::bind(server.get(), address.ai_addr, address.ai_addrlen) == 0);
    sockaddr_in bound{};
    socklen_t size = sizeof(bound);
    REQUIRE(::getsockname(server.get(), reinterpret_cast<sockaddr*>(&bound), &size) == 0);
    const std::string port = std::to_string(ntohs(bound.sin_port));
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);

    const Result<UniqueFd> refused = connect_to_host("127.0.0.1", port, deadline);
    REQUIRE_FALSE(refused.ok());
    CHECK(refused.error().message == "Connection refused");
    REQUIRE(::listen(server.get(), 1) == 0);
    CHECK(connect_to_host("127.0.0.1", port, deadline).ok());
}

}  // namespace quorate
