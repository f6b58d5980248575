// Which node should run a partition: rendezvous hashing over the nodes that may. It gives only
// liveness; the session's epoch gives safety. Part of what nodes agree on: never change the hash.
//
// Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::broker::connector {

[[nodiscard]] std::string client_id_of(std::string_view name, uint32_t partition);

struct Placed {
    std::string_view name;
    uint32_t partitions = 1;
    std::string_view affinity{};  // Driver::affinity(): hashed in place of the client IDs
    std::span<const std::string> allowed{};  // empty: all

    [[nodiscard]] bool allows(std::string_view node) const;
};

// For each partition an element of `serving`, or an empty name if none is allowed. Without an
// affinity no node gets more than its share, rounded up: by the hash alone, one of seven nodes
// often has three or four of eight.
[[nodiscard]] std::vector<std::string_view> preferred_nodes(const Placed& connector,
                                                            std::span<const std::string> serving);

}  // namespace quorate::broker::connector
