#include "broker/connector/bacnet/udp_link.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <map>
#include <mutex>
#include <utility>

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <fmt/format.h>

#include "broker/connector/api/dialer.h"
#include "proto/base/unique_fd.h"

namespace quorate::broker::connector::bacnet {
namespace {

sockaddr_in socket_address(Endpoint endpoint) {
    sockaddr_in out{};
    out.sin_family = AF_INET;
    out.sin_addr.s_addr = htonl(endpoint.address);
    out.sin_port = htons(endpoint.port);
    return out;
}

// It lacks SO_BROADCAST, so the system refuses a broadcast address.
Result<UniqueFd> open_udp_socket(Endpoint bind) {
    constexpr int kReceiveBytes = 1 << 20;  // all devices may answer at once
    UniqueFd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    const sockaddr_in address = socket_address(bind);
    if (!fd || ::bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
        const Error error = io_error(errno);
        return Error{error.code, fmt::format("cannot bind the local UDP port {}: {}", bind.port,
                                             error.message)};
    }
    (void)::setsockopt(fd.get(), SOL_SOCKET, SO_RCVBUF, &kReceiveBytes, sizeof kReceiveBytes);
    return fd;
}

}  // namespace

struct UdpLink::Port {
    explicit Port(bool fixed) : ids(fixed, system_seed()) {}

    std::mutex mutex;
    InvokeIds ids;
    std::map<uint32_t, UniqueFd> sockets;  // a fixed port has one, until its last user leaves
    std::vector<UdpLink*> users;
    Milliseconds left_at{0};
};

std::shared_ptr<UdpLink::Port> UdpLink::port_at(Endpoint bind) {
    if (bind.port == 0) return std::make_shared<Port>(false);
    static std::mutex mutex;
    static std::map<Endpoint, std::shared_ptr<Port>> ports;
    const std::lock_guard lock(mutex);
    std::erase_if(ports, [now = gateway::system_now().steady](const auto& each) {
        const std::lock_guard port_lock(each.second->mutex);
        return each.second.use_count() == 1 && now > each.second->left_at + 2 * InvokeIds::kHold;
    });
    std::shared_ptr<Port>& port = ports[bind];
    if (!port) port = std::make_shared<Port>(true);
    return port;
}

UdpLink::UdpLink(const Site& site, const Interrupt& interrupt, User user)
    : site_(site), interrupt_(interrupt), user_(user), port_(port_at(site.bind)) {
    const std::lock_guard lock(port_->mutex);
    port_->users.push_back(this);
}

UdpLink::~UdpLink() {
    const std::lock_guard lock(port_->mutex);
    std::erase(port_->users, this);
    if (port_->users.empty()) port_->sockets.clear();
    port_->left_at = gateway::system_now().steady;
}

std::optional<Result<Endpoint>> UdpLink::address_of(std::size_t device) {
    const Device& named = site_.devices[device];
    const auto address = resolver_.address_of(gateway::system_now().steady, named.host);
    if (!address) return std::nullopt;
    if (!address->ok()) return Result<Endpoint>(address->error());
    return Result<Endpoint>(Endpoint{address->value(), named.port});
}

bool UdpLink::take_id(Milliseconds now, Milliseconds timeout, Transaction& transaction) {
    const std::lock_guard lock(port_->mutex);
    transaction.guest = user_ == User::Guest;
    return port_->ids.take(now, timeout, transaction);
}

void UdpLink::settle_id(Milliseconds now, const Transaction& transaction, bool read) {
    const std::lock_guard lock(port_->mutex);
    port_->ids.settle(now, transaction, read);
}

Status UdpLink::send(const Transaction& transaction, std::string_view datagram,
                     Milliseconds send_by) {
    const std::lock_guard lock(port_->mutex);
    if (!port_->sockets.contains(transaction.socket)) {
        Result<UniqueFd> opened = open_udp_socket(site_.bind);
        if (!opened.ok()) return opened.error();
        port_->sockets.emplace(transaction.socket, std::move(opened).value());
        // The other users wait without it.
        for (const UdpLink* user : port_->users)
            user->arrived_.set();
    }
    const sockaddr_in to = socket_address(transaction.to);
    if (interrupt_.requested() || gateway::system_now().steady > send_by)
        return Error{ErrorCode::Stale, "it is too late to send the request"};
    if (::sendto(port_->sockets[transaction.socket].get(), datagram.data(), datagram.size(), 0,
                 reinterpret_cast<const sockaddr*>(&to), sizeof to) < 0) {
        const Error error = io_error(errno);
        return Error{error.code, "cannot send: " + error.message};
    }
    return {};
}

std::vector<Datagram> UdpLink::receive(Milliseconds limit, int other) {
    std::vector<pollfd> watched{
        {arrived_.fd(), POLLIN, 0}, {interrupt_.fd(), POLLIN, 0}, {other, POLLIN, 0}};
    std::unique_lock lock(port_->mutex);
    std::erase_if(port_->sockets,
                  [this](const auto& each) { return !port_->ids.uses(each.first); });
    for (const auto& [socket, fd] : port_->sockets)
        watched.push_back({fd.get(), POLLIN, 0});
    lock.unlock();
    const Milliseconds wait = std::clamp(limit, Milliseconds(0), Milliseconds(60'000));
    (void)::poll(watched.data(), watched.size(), static_cast<int>(wait.count()));
    lock.lock();
    if (watched[0].revents != 0) arrived_.clear();
    for (const auto& [socket, fd] : port_->sockets)
        read_socket(socket, fd.get());
    return std::exchange(inbox_, {});
}

void UdpLink::read_socket(uint32_t socket, int fd) {
    // A longer datagram is cut, and then lacks the length that it states.
    std::array<char, 2048> buffer{};
    for (std::size_t count = 0; count < kBatchMax; ++count) {
        sockaddr_in from{};
        socklen_t from_size = sizeof from;
        const ssize_t size = ::recvfrom(fd, buffer.data(), buffer.size(), 0,
                                        reinterpret_cast<sockaddr*>(&from), &from_size);
        if (size < 0) return;
        const std::string_view bytes(buffer.data(), static_cast<std::size_t>(size));
        if (!decode_frame(bytes)) continue;
        for (UdpLink* user : port_->users) {
            if (user->inbox_.size() >= 2 * kBatchMax) continue;
            if (user != this && user->inbox_.empty()) user->arrived_.set();
            user->inbox_.push_back(
                {{ntohl(from.sin_addr.s_addr), ntohs(from.sin_port)}, socket, std::string(bytes)});
        }
    }
}

}  // namespace quorate::broker::connector::bacnet
