#include "broker/connector/bridge/transport/tcp_stream.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <system_error>
#include <thread>
#include <utility>

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

namespace quorate::broker::connector::bridge {
namespace {

using AddressList = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;

Error socket_error(int code) {
    return {ErrorCode::Io, std::generic_category().message(code)};
}

Result<AddressList> look_up(const std::string& host, uint16_t port, int flags) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = flags | AI_NUMERICSERV;
    addrinfo* found = nullptr;
    const int code = ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found);
    if (code == 0) return AddressList(found, ::freeaddrinfo);
    return Error{ErrorCode::NotFound, std::string("cannot resolve it: ") + ::gai_strerror(code)};
}

// getaddrinfo cannot be interrupted, so it runs on a thread that may outlive the wait for it.
Result<AddressList> resolve(const Endpoint& endpoint, const Interrupt& interrupt,
                            const Deadline& deadline) {
    if (Result<AddressList> numeric = look_up(endpoint.host, endpoint.port, AI_NUMERICHOST))
        return numeric;
    struct Lookup {
        Signal signal;
        Result<AddressList> result = Error{};
        std::atomic<bool> done{false};
    };
    constexpr int kLookupsMax = 256;
    static std::atomic<int> lookups{0};
    const auto lookup = std::make_shared<Lookup>();
    if (lookup->signal.fd() < 0) return socket_error(EMFILE);
    if (lookups.load() >= kLookupsMax)
        return Error{ErrorCode::LimitExceeded, "too many DNS queries are unanswered"};
    try {
        std::thread([lookup, host = endpoint.host, port = endpoint.port] {
            ++lookups;
            lookup->result = look_up(host, port, 0);
            lookup->done.store(true);
            lookup->signal.set();
            --lookups;
        }).detach();
    } catch (const std::system_error& error) {
        return socket_error(error.code().value());
    }
    (void)interrupt.wait(lookup->signal.fd(), POLLIN, deadline.left());
    if (!lookup->done.load()) return Error{ErrorCode::Unavailable, "DNS did not answer in time"};
    return std::move(lookup->result);
}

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
        const int on = 1;
        if (fd_ < 0 || ::setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
            (local != nullptr && ::bind(fd_, local->ai_addr, local->ai_addrlen) != 0) ||
            (::connect(fd_, address.ai_addr, address.ai_addrlen) != 0 && errno != EINPROGRESS))
            return socket_error(errno);
        if (!interrupt.wait(fd_, POLLOUT, limit)) return socket_error(ETIMEDOUT);
        int code = 0;
        socklen_t size = sizeof code;
        if (::getsockopt(fd_, SOL_SOCKET, SO_ERROR, &code, &size) != 0) code = errno;
        return code == 0 ? Status() : socket_error(code);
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
        return socket_error(errno);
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
        bind.empty() ? AddressList(nullptr, ::freeaddrinfo) : look_up(bind, 0, AI_NUMERICHOST);
    if (!local) return local.error();
    const Result<AddressList> addresses = resolve(endpoint, interrupt, deadline);
    if (!addresses) return addresses.error();
    Error last = socket_error(EAFNOSUPPORT);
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
