#include "broker/connector/postgres/resolver.h"

#include <array>
#include <atomic>
#include <memory>
#include <system_error>
#include <thread>

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

namespace quorate::broker::connector::postgres {
namespace {

using Addresses = Result<std::vector<std::string>>;

// A lookup that was given up keeps its thread until the system's resolver returns.
constexpr int kLookupsMax = 256;
std::atomic<int> running_lookups{0};

struct Lookup {
    Signal signal;
    std::atomic<bool> done{false};
    Addresses addresses = std::vector<std::string>();
};

Error lookup_failed(const std::string& cause) {
    return {ErrorCode::Unavailable, "cannot resolve the host name: " + cause};
}

Addresses look_up(const std::string& host, int flags) {
    constexpr std::size_t kAddressesMax = 8;
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = flags;
    addrinfo* found = nullptr;
    if (const int code = ::getaddrinfo(host.c_str(), nullptr, &hints, &found); code != 0)
        return lookup_failed(::gai_strerror(code));
    std::vector<std::string> addresses;
    for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
        std::array<char, NI_MAXHOST> text{};
        if (addresses.size() < kAddressesMax &&
            ::getnameinfo(each->ai_addr, each->ai_addrlen, text.data(), NI_MAXHOST, nullptr, 0,
                          NI_NUMERICHOST) == 0)
            addresses.emplace_back(text.data());
    }
    ::freeaddrinfo(found);
    if (addresses.empty()) return lookup_failed("it has no address");
    return addresses;
}

}  // namespace

Addresses resolve_host(const std::string& host, const Interrupt& interrupt,
                       std::chrono::milliseconds limit) {
    if (Addresses numeric = look_up(host, AI_NUMERICHOST); numeric.ok()) return numeric;
    const auto lookup = std::make_shared<Lookup>();
    if (lookup->signal.fd() < 0) return lookup_failed("no free file descriptors");
    if (running_lookups.load() >= kLookupsMax) return lookup_failed("too many lookups are pending");
    ++running_lookups;
    try {
        std::thread([lookup, host] {
            lookup->addresses = look_up(host, 0);
            lookup->done.store(true);
            lookup->signal.set();
            --running_lookups;
        }).detach();
    } catch (const std::system_error&) {
        --running_lookups;
        return lookup_failed("cannot start a thread");
    }
    (void)interrupt.wait(lookup->signal.fd(), POLLIN, limit);
    if (!lookup->done.load()) return lookup_failed("no answer in time");
    return std::move(lookup->addresses);
}

}  // namespace quorate::broker::connector::postgres
