// Reads a shard's sessions for a list or a search, through an index where the request allows it.
//
// Pure. Thread: the shard's worker. Errors: none.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/tracing/patterns.h"
#include "cluster/runtime/node_look.h"
#include "proto/mqtt/mount.h"

namespace quorate::broker {

// The next `max` sessions behind `after` whose client IDs may fit the pattern, which the caller
// still checks. Fewer than `max`: that was all.
[[nodiscard]] inline std::vector<cluster::SessionView> session_slice(
    const cluster::ShardState& state, std::string_view id_pattern, SessionId after, uint32_t max) {
    std::vector<cluster::SessionView> out;
    if (const auto client_id = only_fit(id_pattern)) {
        if (auto one = state.session(*client_id); one && one->id > after)
            out.push_back(std::move(*one));
        return out;
    }
    const auto name = mqtt::split_tenant_name(id_pattern.substr(0, id_pattern.find('*')));
    if (!name) return state.sessions(after, max);
    const std::array root{mqtt::tenant_root(name->tenant)};
    for (const SessionId id : state.sessions_under(root, after, max)) {
        if (auto session = state.session(id)) out.push_back(std::move(*session));
    }
    return out;
}

}  // namespace quorate::broker
