// Finds the admin sockets of the nodes on this machine, in the kernel's list of sockets.
//
// Thread: any. Errors: a node that cannot be reached, or that would refuse this account, is left
// out.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/ctl/request.h"

namespace quorate::ctl {

// Begins a server that names a node of this machine, by its name or its process ID.
inline constexpr std::string_view kLocalNodePrefix = "unix:@";

// The gRPC target of the one node with that name or process ID.
[[nodiscard]] Answer<std::string> local_node_target(std::string_view node);

// The server that stands in for the default address: the socket of the node that has the default
// port, or else of the only node without a port. A node on another port is never taken, because a
// command for a node that is down would go to another.
[[nodiscard]] std::optional<std::string> default_local_node();

// A sentence that says how to name each node of this machine; empty if there is none.
[[nodiscard]] std::string local_nodes_hint();

}  // namespace quorate::ctl
