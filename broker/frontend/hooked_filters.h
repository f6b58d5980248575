// Holds the subscriptions of a client whose auth hook authorizes filters instead of messages, as
// EMQX's does. A message is allowed if the hook has allowed a subscription that matches it.
//
// Thread: the event loop's. Owner: the Client. Bounded: by the client's limits on subscriptions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "broker/access/access_rules.h"

namespace quorate::broker {

struct HookedFilter {
    std::string topics;  // the filter without $share/NAME/ or the prefix of a history
    AccessKinds kind = 0;
    // The AuthHook::generation() in which the hook allowed it. Only a new generation voids that.
    std::optional<uint64_t> allowed_in{};
};

// The key is the filter as the client sent it.
using HookedFilters = std::map<std::string, HookedFilter, std::less<>>;

}  // namespace quorate::broker
