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
    // No node gets more than its share of the partitions, rounded up. By the hash alone, one of
    // seven nodes often has three or four of eight.
    bool evenly = false;

    [[nodiscard]] bool allows(std::string_view node) const;
};

// For each partition an element of `serving`, or an empty name if none is allowed.
[[nodiscard]] std::vector<std::string_view> preferred_nodes(const Placed& connector,
                                                            std::span<const std::string> serving);

}  // namespace quorate::broker::connector
