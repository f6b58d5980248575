#include "proto/base/addresses.h"

#include <array>
#include <cerrno>
#include <system_error>

#include <poll.h>
#include <sys/socket.h>

namespace quorate {

Result<AddressList> resolve_host(std::string_view host, const std::string& port, Hosts hosts) {
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = hosts == Hosts::Numeric ? AI_NUMERICHOST | AI_NUMERICSERV : 0;
    addrinfo* found = nullptr;
    const int code = ::getaddrinfo(std::string(host).c_str(), port.c_str(), &hints, &found);
    if (code != 0) return Error{ErrorCode::Unavailable, ::gai_strerror(code)};
    return AddressList(found);
}

std::string numeric_host(const sockaddr& address) {
    if (address.sa_family != AF_INET && address.sa_family != AF_INET6) return {};
    const socklen_t size =
        address.sa_family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    std::array<char, NI_MAXHOST> text{};
    (void)::getnameinfo(&address, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST);
    return text.data();
}

bool await_socket(int socket, short events, std::chrono::steady_clock::time_point deadline) {
    for (pollfd asked{socket, events, 0};;) {
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(
            deadline - std::chrono::steady_clock::now());
        if (left.count() <= 0) return false;
        const int ready = ::poll(&asked, 1, static_cast<int>(left.count()));
        if (ready >= 0 || errno != EINTR) return ready > 0;
    }
}

Result<UniqueFd> connect_to_host(std::string_view host, const std::string& port,
                                 std::chrono::steady_clock::time_point deadline) {
    const Result<AddressList> addresses = resolve_host(host, port);
    if (!addresses.ok()) return addresses.error();
    int error = 0;
    for (const addrinfo* each = addresses->get(); each != nullptr; each = each->ai_next) {
        UniqueFd socket(::socket(each->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
        error = socket && ::connect(socket.get(), each->ai_addr, each->ai_addrlen) == 0 ? 0 : errno;
        if (error == EINPROGRESS) {
            error = ETIMEDOUT;
            socklen_t size = sizeof(error);
            if (await_socket(socket.get(), POLLOUT, deadline))
                ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error, &size);
        }
        if (error == 0) return socket;
    }
    return Error{ErrorCode::Unavailable, std::generic_category().message(error)};
}

}  // namespace quorate
