// Dropped messages by the reasons that a backlog run can give cause for.
//
// *Thread*: values.
#pragma once

#include <cstdint>

namespace quorate::sim::whole {

struct Drops {
    uint64_t expired = 0;
    uint64_t too_large = 0;
    uint64_t session_ended = 0;

    Drops& operator+=(const Drops& other) {
        expired += other.expired;
        too_large += other.too_large;
        session_ended += other.session_ended;
        return *this;
    }
};

struct DropCounters {
    Drops reported;  // as in quorate_publish_dropped_total
    Drops applied;   // by replicas, whether they led or not

    DropCounters& operator+=(const DropCounters& other) {
        reported += other.reported;
        applied += other.applied;
        return *this;
    }
};

}  // namespace quorate::sim::whole
