// The Modbus write protocol under crashes, pauses and takeovers of its holder, and a device that
// loses requests and answers. The real Gateway runs against the real ShardState. The checks see
// only what a user would: the device's writes and the published results.
#pragma once

#include <cstdint>
#include <set>

namespace quorate::sim {

enum class WriteViolation : uint8_t {
    WrittenTwice,
    WrittenTooOld,
    InvalidWritten,
    FalseResult,
    TwoResults,
    Stuck,  // after the faults, the queue does not drain or a new command is not written
};

struct WriteRun {
    std::set<WriteViolation> violations;
    uint64_t valid = 0;  // commands
    uint64_t written = 0;
    uint64_t written_after_redelivery = 0;
    uint64_t written_by_old_holder = 0;  // it was paused after its fence
    uint64_t written_without_result = 0;
    uint64_t lost = 0;  // neither written nor answered
    uint64_t expired = 0;
    uint64_t unknown = 0;

    bool operator==(const WriteRun&) const = default;
};

[[nodiscard]] WriteRun simulate_writes(uint64_t seed, bool faults);

}  // namespace quorate::sim
