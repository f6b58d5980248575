// Listener URLs and host:port pairs, from text.
//
// Thread: any; pure functions. Errors: InvalidArgument with what was expected.
#pragma once

#include <string_view>

#include "broker/config/config.h"
#include "proto/base/result.h"

namespace quorate::broker {

// The host of a socket that listens on every address of both IPv4 and IPv6.
inline constexpr std::string_view kDualStackHost = "*";
inline constexpr std::size_t kUnixPathBytesMax = 107;  // sockaddr_un, without its NUL

// Names, kDualStackHost, IPv4 and bracketed IPv6 addresses; port 0 lets the system choose.
[[nodiscard]] Result<HostPort> parse_host_port(std::string_view text);
// Without a port, that of the scheme; without a host, kDualStackHost.
[[nodiscard]] Result<ListenerUrl> parse_listener_url(std::string_view text);
// Absolute, and short enough for a Unix socket.
[[nodiscard]] bool valid_socket_path(std::string_view path);
// What a browser sends as Origin: scheme://host with an optional port, or null (RFC 6454 §6.2).
[[nodiscard]] bool valid_origin(std::string_view text);

}  // namespace quorate::broker
