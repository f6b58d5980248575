#include "broker/connector/api/dialer.h"

#include <atomic>
#include <cerrno>
#include <system_error>
#include <thread>
#include <utility>

#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>

#include "broker/connector/api/crash_scope.h"

namespace quorate::broker::connector {
namespace {

Error lookup_failed(const std::string& cause) {
    return {ErrorCode::Unavailable, "cannot resolve the host name: " + cause};
}

}  // namespace

Result<AddressList> resolve(const std::string& host, uint16_t port, const Interrupt& interrupt,
                            std::chrono::milliseconds limit) {
    if (Result<AddressList> numeric = resolve_host(host, std::to_string(port), Hosts::Numeric))
        return numeric;
    static std::atomic<int> lookups{0};
    struct Lookup {
        ~Lookup() { --lookups; }
        const bool admitted = ++lookups <= kLookupsMax;
        Signal signal;
        Result<AddressList> result = Error{};
        std::atomic<bool> done{false};
    };
    const auto lookup = std::make_shared<Lookup>();
    if (!lookup->admitted) return lookup_failed("too many DNS queries are unanswered");
    if (lookup->signal.fd() < 0) return lookup_failed("no free file descriptors");
    const Status started = start_thread([lookup, host = host, port] {
        lookup->result = resolve_host(host, std::to_string(port));
        lookup->done.store(true);
        lookup->signal.set();
    });
    if (!started) return lookup_failed(started.error().message);
    (void)interrupt.wait(lookup->signal.fd(), POLLIN, limit);
    if (!lookup->done.load()) return lookup_failed("DNS did not answer in time");
    if (!lookup->result.ok()) return lookup_failed(lookup->result.error().message);
    return std::move(lookup->result);
}

Status connect_socket(int fd, const addrinfo& peer, const Interrupt& interrupt,
                      std::chrono::milliseconds limit) {
    const int on = 1;
    if (::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
        (::connect(fd, peer.ai_addr, peer.ai_addrlen) != 0 && errno != EINPROGRESS))
        return io_error(errno);
    if (!interrupt.wait(fd, POLLOUT, limit)) return io_error(ETIMEDOUT);
    int code = 0;
    socklen_t size = sizeof code;
    if (::getsockopt(fd, SOL_SOCKET, SO_ERROR, &code, &size) != 0) code = errno;
    return code == 0 ? Status() : io_error(code);
}

Status start_thread(Task work) {
    try {
        std::thread([work = std::move(work),
                     connector = std::string(CrashScope::connector())]() mutable {
            ::pthread_setname_np(::pthread_self(), "connector-dial");
            const CrashScope scope(connector);
            std::exchange(work, {})();
        }).detach();
    } catch (const std::system_error& error) {
        return Error{ErrorCode::Unavailable, "cannot start a thread: " + error.code().message()};
    }
    return {};
}

Error io_error(int number) {
    return {ErrorCode::Io, std::generic_category().message(number)};
}

}  // namespace quorate::broker::connector
