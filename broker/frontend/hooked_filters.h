// The subscriptions of a client whose auth hook judges filters and not messages, as EMQX's does. A
// message is allowed by the answer about a subscription that matches it.
//
// Thread: the loop's. Owner: the client. Bounded: by its limits on subscriptions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "broker/access/access_rules.h"

namespace quorate::broker {

struct HookedFilter {
    std::string topics;  // without $share/NAME/ or the prefix of a history
    AccessKinds kind = 0;
    // The AuthHook::generation() of its yes, which holds for the connection.
    std::optional<uint64_t> allowed_in{};
};

// By the filter as the client has sent it.
using HookedFilters = std::map<std::string, HookedFilter, std::less<>>;

}  // namespace quorate::broker
