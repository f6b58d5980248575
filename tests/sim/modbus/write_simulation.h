// The Modbus write protocol under crashes, pauses and takeovers of its holder, and a device that
// loses requests and answers, and whose second unit dies. The real Gateway runs against the real
// ShardState. The checks see only what a user would: writes, results and dead letters.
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
    LetterLost,       // an invalid command has left the queue without a dead letter
    LetterOfWritten,  // a redrive would write it again
    OutOfOrder,       // within a unit and a holder
    Stuck,            // after the faults, the queue does not drain or a new command is not written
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
    uint64_t passed = 0;  // written before an earlier command for the other unit

    bool operator==(const WriteRun&) const = default;
};

[[nodiscard]] WriteRun simulate_writes(uint64_t seed, bool faults);

}  // namespace quorate::sim
