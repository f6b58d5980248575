#include "broker/connector/bridge/transport/tcp_stream.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include <arpa/inet.h>
#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/connector/api/dialer.h"

namespace quorate::broker::connector::bridge {
namespace {

class TcpStream final : public Stream {
  public:
    explicit TcpStream(int family)
        : fd_(::socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) {}
    ~TcpStream() override {
        if (fd_ >= 0) ::close(fd_);
    }
    TcpStream(const TcpStream&) = delete;
    TcpStream& operator=(const TcpStream&) = delete;

    Status connect(const addrinfo& address, const addrinfo* local, const Interrupt& interrupt,
                   std::chrono::milliseconds limit) const {
        if (fd_ < 0 || (local != nullptr && ::bind(fd_, local->ai_addr, local->ai_addrlen) != 0))
            return io_error(errno);
        return connect_socket(fd_, address, interrupt, limit);
    }

    Result<bool> handshake() override { return true; }
    Result<std::size_t> read(std::span<char> into) override {
        const ssize_t size = ::recv(fd_, into.data(), into.size(), 0);
        if (size == 0) return Error{ErrorCode::Io, "the remote broker closed the connection"};
        return outcome(size);
    }
    Result<std::size_t> write(std::string_view bytes) override {
        const ssize_t size =
            bytes.empty() ? 0 : ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
        blocked_ = size < std::ssize(bytes);
        return outcome(size);
    }
    bool wants_write() const override { return blocked_; }
    bool has_buffered() const override { return false; }
    int fd() const override { return fd_; }

  private:
    static Result<std::size_t> outcome(ssize_t size) {
        if (size >= 0) return static_cast<std::size_t>(size);
        if (errno == EAGAIN || errno == EINTR) return std::size_t{0};
        return io_error(errno);
    }

    int fd_;
    bool blocked_ = false;
};

}  // namespace

bool is_ip_address(const std::string& text) {
    in6_addr address{};
    return ::inet_pton(AF_INET, text.c_str(), &address) == 1 ||
           ::inet_pton(AF_INET6, text.c_str(), &address) == 1;
}

Result<std::unique_ptr<Stream>> connect_tcp(const Endpoint& endpoint, const std::string& bind,
                                            const Interrupt& interrupt, const Deadline& deadline) {
    constexpr std::chrono::milliseconds kWithOthersLeft{2000};
    const Result<AddressList> local =
        bind.empty() ? AddressList() : resolve(bind, 0, interrupt, deadline.left());
    if (!local) return local.error();
    const auto addresses = resolve(endpoint.host, endpoint.port, interrupt, deadline.left());
    if (!addresses) return addresses.error();
    Error last = io_error(EAFNOSUPPORT);
    for (const addrinfo* each = addresses->get(); each != nullptr; each = each->ai_next) {
        if (*local != nullptr && (*local)->ai_family != each->ai_family) continue;
        auto stream = std::make_unique<TcpStream>(each->ai_family);
        const auto limit =
            each->ai_next != nullptr ? std::min(kWithOthersLeft, deadline.left()) : deadline.left();
        const Status connected = stream->connect(*each, local->get(), interrupt, limit);
        if (connected) return std::unique_ptr<Stream>(std::move(stream));
        last = connected.error();
        if (interrupt.requested() || deadline.left().count() <= 0) break;
    }
    return last;
}

}  // namespace quorate::broker::connector::bridge
