#include "broker/admin/services/bounded_port.h"

#include <chrono>
#include <vector>

#include <fcntl.h>
#include <grpcpp/server_builder.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

namespace quorate::broker {
namespace {

// Without room: gRPC gets the time to let go of what was closed.
constexpr std::chrono::milliseconds kPause{5};

void set_option(int socket, int level, int name, int value) {
    (void)::setsockopt(socket, level, name, &value, sizeof(value));
}

}  // namespace

BoundedPort::BoundedPort(std::size_t connections_max) : connections_max_(connections_max) {}

BoundedPort::~BoundedPort() {
    if (socket_ < 0) return;
    ::shutdown(socket_, SHUT_RDWR);
    if (thread_.joinable()) thread_.join();
    ::close(socket_);
}

// style-exempt(shared_ptr): what gRPC takes.
bool BoundedPort::listen(const std::shared_ptr<grpc::ServerCredentials>& credentials,
                         const std::string& address, grpc::ServerBuilder& builder) {
    const std::size_t colon = address.rfind(':');
    std::string host = address.substr(0, colon);
    std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
    addrinfo wanted{};
    wanted.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
    wanted.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (::getaddrinfo(host.c_str(), address.substr(colon + 1).c_str(), &wanted, &found) != 0)
        return false;
    const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> at(found, ::freeaddrinfo);
    socket_ = ::socket(at->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    set_option(socket_, SOL_SOCKET, SO_REUSEADDR, 1);
    set_option(socket_, IPPROTO_TCP, TCP_NODELAY, 1);
    if (at->ai_family == AF_INET6) set_option(socket_, IPPROTO_IPV6, IPV6_V6ONLY, 0);
    if (::bind(socket_, at->ai_addr, at->ai_addrlen) != 0 || ::listen(socket_, SOMAXCONN) != 0)
        return false;
    acceptor_ = builder.experimental().AddExternalConnectionAcceptor(
        grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD, credentials);
    return true;
}

uint16_t BoundedPort::port() const {
    sockaddr_in6 address{};  // of IPv4 the port stands at the same place
    socklen_t size = sizeof(address);
    (void)::getsockname(socket_, static_cast<sockaddr*>(static_cast<void*>(&address)), &size);
    return ntohs(address.sin6_port);
}

void BoundedPort::start() {
    thread_ = std::thread([this] { run(); });
}

// gRPC does not say when a connection has ended: a second descriptor of each does.
void BoundedPort::run() noexcept {
    std::vector<pollfd> watched{{socket_, POLLIN, 0}};
    const auto end = [](const pollfd& connection) {
        ::shutdown(connection.fd, SHUT_RDWR);
        ::close(connection.fd);
    };
    while ((watched.front().revents & POLLHUP) == 0) {
        if (::poll(watched.data(), watched.size(), -1) < 0) continue;
        std::erase_if(watched, [&](const pollfd& each) {
            const bool over = each.fd != socket_ && each.revents != 0;
            if (over) end(each);
            return over;
        });
        if (watched.front().revents != POLLIN) continue;
        if (watched.size() > connections_max_) {
            end(watched[1]);
            watched.erase(watched.begin() + 1);
            std::this_thread::sleep_for(kPause);
        }
        const int accepted = ::accept4(socket_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
        grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
        connection.listener_fd = socket_;
        connection.fd = ::fcntl(accepted, F_DUPFD_CLOEXEC, 0);
        if (connection.fd < 0) {
            if (accepted >= 0) ::close(accepted);
            std::this_thread::sleep_for(kPause);
            continue;
        }
        watched.push_back({accepted, POLLRDHUP, 0});
        acceptor_->HandleNewConnection(&connection);
    }
    for (std::size_t at = 1; at < watched.size(); ++at)
        ::close(watched[at].fd);
}

}  // namespace quorate::broker
