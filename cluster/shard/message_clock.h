// The clock by which a shard's messages expire: cluster time plus the time that the shard was down.
//
// Cluster time stands still while no replica runs. Each leader therefore commits the wall-clock
// time of one moment, and the first leader after a stop compares it with its voters' clocks.
//
// Pure. Thread: any; a value. Errors: read() fails its reader on malformed bytes. Spec: G8.
#pragma once

#include <chrono>
#include <cstdint>

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

struct MessageClock {
    static constexpr uint64_t kValueMax = uint64_t{1} << 60U;  // sums cannot overflow

    Term term;  // the term of the leader that set the clock; 0 if none has
    ClusterTime at;
    uint64_t wall_ms = 0;      // Unix time at `at`
    uint64_t downtime_ms = 0;  // since the shard was created

    // Returns by how much more the wall clock has advanced than cluster time.
    [[nodiscard]] std::chrono::milliseconds gap_to(const MessageClock& later) const {
        return std::chrono::milliseconds(
            static_cast<int64_t>((later.wall_ms - wall_ms) - (later.at.value() - at.value())));
    }

    void write(RecordWriter& out) const {
        out.id(term);
        out.id(at);
        out.u64(wall_ms);
        out.u64(downtime_ms);
    }

    [[nodiscard]] static MessageClock read(RecordReader& in) {
        const MessageClock clock{in.id<Term>(), in.id<ClusterTime>(), in.u64(), in.u64()};
        if (clock.downtime_ms > kValueMax) in.fail();
        return clock;
    }
};

}  // namespace quorate::cluster
