// How a node divides its volume: the sizes of buffers, files and margins, from the volume's size.
//
// Thread: values and free functions, any. Errors: none.
#pragma once

#include <cstdint>

namespace quorate::storage {

// The smallest volume on which the node promises to keep within its space.
inline constexpr uint64_t kVolumeBytesMin = uint64_t{256} << 20U;
// Unless the user has set a threshold, a volume with so much free space is not full.
inline constexpr uint64_t kAmpleFreeBytes = uint64_t{10} << 30U;

// All in bytes. The default, all zeros, is no plan: only percentages count.
struct DiskPlan {
    uint64_t volume = 0;
    uint64_t unit = 0;          // a 64th of the volume, at most 64 MiB
    uint64_t margin = 0;        // with less room nothing is written
    uint64_t log_buffer = 0;    // one of the log's three memtables
    uint64_t state_buffer = 0;  // the state holds three times this in memory
    uint64_t table_file = 0;
    uint64_t reserve = 0;        // preallocated: all buffers, and two margins
    uint64_t flush_log_max = 0;  // the state is flushed at so much Raft log, at the latest
    uint64_t held_log_max = 0;   // of all Raft logs that wait for a slow follower
};

// The buffers are those of the configuration, which are upper bounds. `volume` 0: it is unknown.
[[nodiscard]] DiskPlan plan_disk(uint64_t volume, uint64_t log_buffer, uint64_t state_buffer);

}  // namespace quorate::storage
