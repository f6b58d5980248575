#include "broker/connector/bacnet/resolver.h"

#include <atomic>

#include <netdb.h>
#include <netinet/in.h>

#include "broker/connector/api/dialer.h"
#include "broker/connector/bacnet/site.h"

namespace quorate::broker::connector::bacnet {
namespace {

constexpr Milliseconds kLookupTime{10'000};
constexpr Milliseconds kLookupPeriod{5'000};

Result<uint32_t> look_up_ipv4(const std::string& host, const Interrupt& interrupt) {
    const Result<AddressList> found = resolve(host, kDefaultPort, interrupt, kLookupTime);
    if (!found.ok()) return found.error();
    for (const addrinfo* each = found->get(); each != nullptr; each = each->ai_next) {
        if (each->ai_family != AF_INET) continue;
        const Endpoint endpoint{
            ntohl(reinterpret_cast<const sockaddr_in*>(each->ai_addr)->sin_addr.s_addr)};
        if (endpoint.unicast()) return endpoint.address;
    }
    return Error{ErrorCode::Unavailable, "the host name has no IPv4 unicast address"};
}

}  // namespace

struct Resolver::Lookup {
    Interrupt interrupt;
    Result<uint32_t> address = Error{};
    std::atomic<bool> done{false};
};

Resolver::~Resolver() {
    for (const auto& [host, name] : names_) {
        if (name.lookup) name.lookup->interrupt.request();
    }
}

std::optional<Result<uint32_t>> Resolver::address_of(Milliseconds now, const std::string& host) {
    if (const std::optional<uint32_t> literal = parse_ipv4(host)) return Result<uint32_t>(*literal);
    Name& name = names_[host];
    if (!name.lookup && now >= name.renew_at) {
        name.lookup = std::make_shared<Lookup>();
        const Status started = start_thread([lookup = name.lookup, host = host] {
            lookup->address = look_up_ipv4(host, lookup->interrupt);
            lookup->done.store(true);
        });
        if (!started.ok()) {
            name.lookup->address = started.error();
            name.lookup->done.store(true);
        }
    }
    if (name.lookup && name.lookup->done.load()) {
        if (name.lookup->address.ok() || !name.address || !name.address->ok())
            name.address = name.lookup->address;
        name.lookup.reset();
        name.renew_at = now + kLookupPeriod;
    }
    return name.address;
}

}  // namespace quorate::broker::connector::bacnet
