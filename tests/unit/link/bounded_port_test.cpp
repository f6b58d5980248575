#include "cluster/link/system/bounded_port.h"

#include <chrono>
#include <cstdint>
#include <vector>

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/grpcpp.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include "proto/base/unique_fd.h"
#include "tests/unit/catch.h"

namespace quorate::link {
namespace {

UniqueFd half_closed_connection(uint16_t port) {
    UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(port);
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    REQUIRE(::connect(socket.get(), reinterpret_cast<const sockaddr*>(&to), sizeof(to)) == 0);
    REQUIRE(::shutdown(socket.get(), SHUT_WR) == 0);
    return socket;
}

bool closed_within(const UniqueFd& socket, int milliseconds) {
    pollfd watched{socket.get(), POLLRDHUP, 0};
    return ::poll(&watched, 1, milliseconds) == 1;
}

TEST_CASE("A port accepts no more while gRPC holds too many connections that have ended") {
    using namespace std::chrono_literals;
    BoundedPort port(4);
    grpc::AsyncGenericService service;
    grpc::ServerBuilder builder;
    REQUIRE(port.listen(grpc::InsecureServerCredentials(), "127.0.0.1:0", builder));
    builder.RegisterAsyncGenericService(&service);
    const auto queue = builder.AddCompletionQueue();
    const auto server = builder.BuildAndStart();
    port.start();

    std::vector<UniqueFd> strangers(100);
    for (UniqueFd& each : strangers)
        each = half_closed_connection(port.port());
    CHECK(closed_within(strangers.front(), 10'000));
    CHECK_FALSE(closed_within(strangers.back(), 300));

    // Only the polling of its queue lets gRPC notice the ends.
    void* tag = nullptr;
    bool ok = false;
    const auto deadline = std::chrono::steady_clock::now() + 20s;
    while (!closed_within(strangers.back(), 0) && std::chrono::steady_clock::now() < deadline)
        queue->AsyncNext(&tag, &ok, std::chrono::system_clock::now() + 10ms);
    CHECK(closed_within(strangers.back(), 0));

    port.sever();
    server->Shutdown(std::chrono::system_clock::now());
    queue->Shutdown();
    while (queue->Next(&tag, &ok)) {
    }
}

}  // namespace
}  // namespace quorate::link
