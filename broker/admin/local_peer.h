// Asks the kernel which account of this machine is at the other end of a connection.
//
// Thread: any; nothing waits. Errors: what cannot be learnt counts as a stranger.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace quorate::broker {

// Root, or the account that runs this process.
[[nodiscard]] bool is_own_account(uint32_t uid);

// The account that made the socket which is connected from `peer` to `local`. Both are a numeric
// host and a port, perhaps as gRPC writes them. Nothing: no process of this machine holds it.
[[nodiscard]] std::optional<uint32_t> tcp_peer_account(std::string_view peer,
                                                       std::string_view local);

// Whether the peer of a Unix socket has such an account and is in the same container, or in none.
// Containers may share a network, and with it the sockets that have no file.
[[nodiscard]] bool is_own_unix_peer(int socket);

}  // namespace quorate::broker
