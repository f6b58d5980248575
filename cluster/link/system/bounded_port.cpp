#include "cluster/link/system/bounded_port.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include <fcntl.h>
#include <grpcpp/server_builder.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/addresses.h"

namespace quorate::link {
namespace {

// Without room: gRPC gets the time to let go of what was closed.
constexpr std::chrono::milliseconds kPause{5};
// A connection that gRPC never closes must not take a place for good.
constexpr std::chrono::seconds kClosingMax{5};

void set_option(int socket, int level, int name, int value) {
    (void)::setsockopt(socket, level, name, &value, sizeof(value));
}

// Without brackets and scope, and IPv4 as such also where a socket of IPv6 has taken it.
std::string plain_name(std::string_view host, std::string_view port) {
    for (const std::string_view prefix : {"ipv4:", "ipv6:", "%5B", "[", "::ffff:"}) {
        if (host.starts_with(prefix)) host.remove_prefix(prefix.size());
    }
    return std::string(host.substr(0, host.find_first_of("%]"))).append(":").append(port);
}

std::string plain_name(std::string_view peer) {
    const std::size_t colon = peer.rfind(':');
    return plain_name(peer.substr(0, colon), peer.substr(colon + 1));
}

std::string peer_of(int socket) {
    sockaddr_in6 room{};
    socklen_t size = sizeof(room);
    auto* address = static_cast<sockaddr*>(static_cast<void*>(&room));
    std::array<char, NI_MAXHOST> host{};
    std::array<char, NI_MAXSERV> port{};
    if (::getpeername(socket, address, &size) != 0) return "";
    (void)::getnameinfo(address, size, host.data(), NI_MAXHOST, port.data(), NI_MAXSERV,
                        NI_NUMERICHOST | NI_NUMERICSERV);
    return plain_name(host.data(), port.data());
}

// 0 if it is closed. By its path, because the descriptor belongs to another thread.
ino_t inode_of(int descriptor) {
    struct stat status {};
    const std::string path = "/proc/self/fd/" + std::to_string(descriptor);
    return ::stat(path.c_str(), &status) == 0 ? status.st_ino : 0;
}

}  // namespace

BoundedPort::BoundedPort(std::size_t connections_max) : connections_max_(connections_max) {}

BoundedPort::~BoundedPort() {
    sever();
}

void BoundedPort::sever() {
    stop();
    for (const int connection : std::exchange(left_open_, {})) {
        ::shutdown(connection, SHUT_RDWR);
        ::close(connection);
    }
}

void BoundedPort::stop() {
    if (socket_ < 0) return;
    ::shutdown(socket_, SHUT_RDWR);
    if (thread_.joinable()) thread_.join();
    ::close(std::exchange(socket_, -1));
}

// style-exempt(shared_ptr): what gRPC takes.
bool BoundedPort::listen(const std::shared_ptr<grpc::ServerCredentials>& credentials,
                         const std::string& address, grpc::ServerBuilder& builder) {
    const std::size_t colon = address.rfind(':');
    const Result<AddressList> found =
        resolve_host(address.substr(0, colon), address.substr(colon + 1), Hosts::Numeric);
    if (!found.ok()) return false;
    const AddressList& at = *found;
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
    thread_ = std::thread([this] {
        ::pthread_setname_np(::pthread_self(), "grpc-accept");
        run();
    });
}

void BoundedPort::vouch_for(std::string_view peer) {
    const std::string name = plain_name(peer);
    const std::lock_guard lock(mutex_);
    std::erase_if(strangers_, [&](const Stranger& each) { return each.peer == name; });
}

int BoundedPort::duplicate(std::string_view peer) {
    const std::string name = plain_name(peer);
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find(strangers_, name, &Stranger::peer);
    return found == strangers_.end() ? -1 : ::fcntl(found->socket, F_DUPFD_CLOEXEC, 0);
}

void BoundedPort::heard(std::string_view peer) {
    const std::string name = plain_name(peer);
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find(strangers_, name, &Stranger::peer);
    if (found != strangers_.end()) found->heard = true;
}

std::string BoundedPort::host_of(std::string_view peer) {
    const std::string name = plain_name(peer);
    return name.substr(0, name.rfind(':'));
}

BoundedPort::Ended BoundedPort::take_ended() {
    const std::lock_guard lock(mutex_);
    return std::exchange(ended_, {});
}

// False: there was room.
bool BoundedPort::make_room() {
    const std::lock_guard lock(mutex_);
    if (strangers_.size() < connections_max_) return false;
    ::shutdown(strangers_.front().socket, SHUT_RDWR);
    note_closing(strangers_.front());
    strangers_.erase(strangers_.begin());
    ++ended_.pushed_out;
    return true;
}

void BoundedPort::note_closing(const Stranger& stranger) {
    if (const ino_t inode = inode_of(stranger.socket); inode != 0) {
        closing_.push_back(
            {stranger.grpc_socket, inode, std::chrono::steady_clock::now() + kClosingMax});
    }
}

bool BoundedPort::too_many_closing() {
    if (closing_.size() < connections_max_) return false;
    const auto now = std::chrono::steady_clock::now();
    std::erase_if(closing_, [now](const Closing& each) {
        return now >= each.deadline || inode_of(each.grpc_socket) != each.inode;
    });
    return closing_.size() >= connections_max_;
}

int BoundedPort::accept_one() {
    const int accepted = ::accept4(socket_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
    connection.listener_fd = socket_;
    connection.fd = ::fcntl(accepted, F_DUPFD_CLOEXEC, 0);
    if (connection.fd < 0) {
        if (accepted >= 0) ::close(accepted);
        return -1;
    }
    {
        const std::lock_guard lock(mutex_);
        strangers_.push_back({accepted, connection.fd, peer_of(accepted)});
    }
    acceptor_->HandleNewConnection(&connection);
    return accepted;
}

// gRPC does not say when a connection has ended: a second descriptor of each does.
void BoundedPort::run() noexcept {
    std::vector<pollfd> watched{{socket_, POLLIN, 0}};
    const auto end = [this](const pollfd& connection) {
        const std::lock_guard lock(mutex_);
        const auto found = std::ranges::find(strangers_, connection.fd, &Stranger::socket);
        if (found != strangers_.end()) {
            if (!found->heard) {
                ++ended_.unheard;
                ended_.last_unheard = found->peer;
            }
            note_closing(*found);
            strangers_.erase(found);
        }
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
        if (too_many_closing()) {
            std::this_thread::sleep_for(kPause);
            continue;
        }
        if (make_room()) std::this_thread::sleep_for(kPause);
        if (const int accepted = accept_one(); accepted >= 0) {
            watched.push_back({accepted, POLLRDHUP, 0});
        } else {
            std::this_thread::sleep_for(kPause);
        }
    }
    for (std::size_t at = 1; at < watched.size(); ++at)
        left_open_.push_back(watched[at].fd);
}

}  // namespace quorate::link
