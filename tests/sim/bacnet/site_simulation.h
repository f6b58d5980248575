// The BACnet gateway against four devices of their own and eight behind a router, of which five
// never answer. One device has a silent object, and each has a missing one.
//
// For a minute, datagrams are lost, and answers repeated, delayed and truncated; devices and the
// gateway restart, and an address passes to another device. Then all is calm, except that for some
// seeds the broker answers no publish for a while.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>

namespace quorate::sim {

struct SiteOutcome {
    std::set<std::string> violations;
    std::size_t written = 0;
    std::size_t unknown = 0;
    std::size_t overdue = 0;  // readings
};

// With `reuses_ids`, a mutant, invoke IDs are drawn from four.
[[nodiscard]] SiteOutcome simulate_site(uint64_t seed, bool reuses_ids = false);

}  // namespace quorate::sim
