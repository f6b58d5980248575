#include "broker/connector/runtime/placement.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "broker/frontend/internal_client.h"
#include "proto/base/hash.h"

namespace quorate::broker::connector {

std::string client_id_of(std::string_view name, uint32_t partition) {
    return fmt::format("{}{}/{}", kInternalClientPrefix, name, partition);
}

bool Placed::allows(std::string_view node) const {
    return allowed.empty() || std::ranges::find(allowed, node) != allowed.end();
}

std::vector<std::string_view> preferred_nodes(const Placed& connector,
                                              std::span<const std::string> serving) {
    std::vector<std::string_view> out(connector.partitions);
    std::map<std::string_view, std::size_t> held;
    for (const std::string& node : serving) {
        if (connector.allows(node)) held[node] = 0;
    }
    if (held.empty()) return out;
    const bool evenly = connector.affinity.empty();
    const std::size_t share = evenly ? (out.size() + held.size() - 1) / held.size() : out.size();
    for (uint32_t partition = 0; partition < connector.partitions; ++partition) {
        const uint64_t key = connector.affinity.empty()
                                 ? hash64(client_id_of(connector.name, partition))
                                 : hash64(connector.affinity);
        std::pair<uint64_t, std::string_view> best;
        for (const auto& [node, count] : held) {
            if (count < share) best = std::max(best, {hash64(node, key), node});
        }
        out[partition] = best.second;
        ++held[best.second];
    }
    return out;
}

}  // namespace quorate::broker::connector
