#include "broker/connector/runtime/placement.h"

#include <algorithm>

#include <fmt/format.h>

#include "broker/frontend/internal_client.h"
#include "proto/base/hash.h"

namespace quorate::broker::connector {

std::string client_id_of(std::string_view name, uint32_t partition) {
    return fmt::format("{}{}/{}", kInternalClientPrefix, name, partition);
}

std::string placement_key(std::string_view name, uint32_t partition, std::string_view affinity) {
    return affinity.empty() ? client_id_of(name, partition) : std::string(affinity);
}

std::string_view preferred_node(std::string_view client_id, std::span<const std::string> serving,
                                std::span<const std::string> allowed) {
    std::pair<uint64_t, std::string_view> best;
    for (const std::string& node : serving) {
        if (!allowed.empty() && std::ranges::find(allowed, node) == allowed.end()) continue;
        best = std::max(best, {hash64(node, hash64(client_id)), node});
    }
    return best.second;
}

}  // namespace quorate::broker::connector
