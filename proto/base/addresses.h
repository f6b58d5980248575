// Turns host names into socket addresses, and connects to them for callers that may block.
//
// Thread: any; a lookup of Hosts::Any may block. Errors: Unavailable with the system's own text,
// which does not name the host.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include <netdb.h>

#include "proto/base/result.h"
#include "proto/base/unique_fd.h"

namespace quorate {

struct FreeAddresses {
    void operator()(addrinfo* list) const { ::freeaddrinfo(list); }
};
using AddressList = std::unique_ptr<addrinfo, FreeAddresses>;

enum class Hosts : uint8_t { Numeric, Any };

// The list is never empty. An IPv6 address may stand in brackets.
[[nodiscard]] Result<AddressList> resolve_host(std::string_view host, const std::string& port,
                                               Hosts hosts = Hosts::Any);
// Returns the IP address without its port, or "" for an address of another family.
[[nodiscard]] std::string numeric_host(const sockaddr& address);

// Tries the host's addresses in turn. The socket is non-blocking.
[[nodiscard]] Result<UniqueFd> connect_to_host(std::string_view host, const std::string& port,
                                               std::chrono::steady_clock::time_point deadline);
// `events` are those of poll(). False: the deadline has come.
[[nodiscard]] bool await_socket(int socket, short events,
                                std::chrono::steady_clock::time_point deadline);

}  // namespace quorate
