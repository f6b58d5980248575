// Polling through a gateway, frame by frame. The real Gateway, Transactions and Pacer run against
// units that are dead, registers that never answer, and answers that come late or from another
// unit. The checks see only what a user would: the readings and the status.
#pragma once

#include <cstdint>
#include <set>

namespace quorate::sim {

enum class PollViolation : uint8_t {
    WrongValue,    // a good reading that its register never held
    WrongQuality,  // once the faults are steady
    Restless,      // the status or a quality changes while they are
    Starved,       // a good point is rarely read, or not for a long time
    NotRecovered,  // after the faults
};

[[nodiscard]] std::set<PollViolation> simulate_polling(uint64_t seed);

}  // namespace quorate::sim
