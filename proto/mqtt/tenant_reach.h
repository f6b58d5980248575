// Whether a filter from outside a tenant matches some of its topics.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <cstddef>
#include <string_view>

#include "proto/mqtt/mount.h"

namespace quorate::mqtt {

// Whether the valid filter matches some topic below the prefix, which ends with a slash.
[[nodiscard]] inline bool reaches_below(std::string_view filter, std::string_view prefix) {
    if (prefix.starts_with('$') && !filter.starts_with('$')) return false;  // [MQTT-4.7.2-1]
    while (!prefix.empty() && filter != "#") {
        const std::size_t ends = filter.find('/');
        const std::size_t own = prefix.find('/');
        const std::string_view level = filter.substr(0, ends);
        if (ends == filter.npos || own == prefix.npos ||
            (level != "+" && level != prefix.substr(0, own)))
            return false;
        filter.remove_prefix(ends + 1);
        prefix.remove_prefix(own + 1);
    }
    return true;
}

[[nodiscard]] inline bool reaches_tenant(std::string_view filter, std::string_view name,
                                         std::string_view prefix) {
    return reaches_below(filter, prefix) ||
           (filter.starts_with('$') && reaches_below(filter, tenant_root(name)));
}

}  // namespace quorate::mqtt
