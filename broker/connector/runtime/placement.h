// Which node should run a partition: rendezvous hashing over the nodes that may. It gives only
// liveness; the session's epoch gives safety. Part of what nodes agree on: never change the hash.
//
// Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace quorate::broker::connector {

[[nodiscard]] std::string client_id_of(std::string_view name, uint32_t partition);

// What preferred_node() hashes: the client ID, unless there is a Driver::affinity().
[[nodiscard]] std::string placement_key(std::string_view name, uint32_t partition,
                                        std::string_view affinity);

// `allowed` empty: all. Returns an element of `serving`, or an empty name.
[[nodiscard]] std::string_view preferred_node(std::string_view client_id,
                                              std::span<const std::string> serving,
                                              std::span<const std::string> allowed);

}  // namespace quorate::broker::connector
