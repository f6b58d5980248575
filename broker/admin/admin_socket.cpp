#include "broker/admin/admin_socket.h"

#include <array>
#include <chrono>
#include <cstddef>

#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server_builder.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <openssl/rand.h>

#include "broker/admin/local_peer.h"
#include "broker/admin_types/socket_name.h"
#include "proto/base/hex.h"

namespace quorate::broker {

AdminSocket::AdminSocket() = default;

AdminSocket::~AdminSocket() {
    stop();
}

bool AdminSocket::listen(const std::string& node, uint16_t port, grpc::ServerBuilder& builder) {
    std::array<unsigned char, 8> random{};
    if (::RAND_bytes(random.data(), static_cast<int>(random.size())) != 1) return false;
    const std::string name = AdminSocketName{port, ::getpid(), encode_hex(random), node}.text();
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    const std::size_t bytes = name.copy(&address.sun_path[1], sizeof(address.sun_path) - 1);
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + bytes);
    socket_ = UniqueFd(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (::bind(socket_.get(), static_cast<sockaddr*>(static_cast<void*>(&address)), size) != 0 ||
        ::listen(socket_.get(), SOMAXCONN) != 0)
        return false;
    acceptor_ = builder.experimental().AddExternalConnectionAcceptor(
        grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD,
        grpc::InsecureServerCredentials());
    return true;
}

void AdminSocket::start() {
    thread_ = std::thread([this] {
        ::pthread_setname_np(::pthread_self(), "grpc-accept");
        run();
    });
}

void AdminSocket::stop() {
    if (!socket_) return;
    ::shutdown(socket_.get(), SHUT_RDWR);
    if (thread_.joinable()) thread_.join();
    socket_.reset();
}

void AdminSocket::run() noexcept {
    constexpr std::chrono::milliseconds kWithoutDescriptors{5};
    pollfd watched{socket_.get(), POLLIN, 0};
    while (true) {
        if (::poll(&watched, 1, -1) < 0) continue;
        if ((watched.revents & POLLHUP) != 0) return;
        UniqueFd accepted(::accept4(socket_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
        if (!accepted) {
            std::this_thread::sleep_for(kWithoutDescriptors);
        } else if (is_own_unix_peer(accepted.get())) {
            grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
            connection.listener_fd = socket_.get();
            connection.fd = accepted.release();
            acceptor_->HandleNewConnection(&connection);
        }
    }
}

}  // namespace quorate::broker
