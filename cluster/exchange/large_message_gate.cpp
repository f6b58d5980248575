#include "cluster/exchange/large_message_gate.h"

namespace quorate::cluster {
namespace {

struct LargePolicy {
    uint64_t copies = 1;
    // One message at a time passes even without free memory, because it was already accepted and
    // has to move on.
    bool one_passes = false;
    // The step starts work on other threads and nodes, which kPacedBytesMax protects from a flood.
    bool paced = false;
    bool reserves = true;  // false if the copy is made before the next call of admit()
};

// Indexed by LargeUse.
constexpr std::array<LargePolicy, kLargeUses> kLargePolicies{{
    {.copies = kLargeMessageCopies, .paced = true},
    {.copies = 5, .one_passes = true, .paced = true},
    {.copies = 2, .reserves = false},
    {.copies = 3, .one_passes = true},
    {.copies = 8, .one_passes = true},
}};

constexpr uint64_t kPacedBytesMax = uint64_t{128} << 20U;
constexpr uint64_t kReservedBytesPerMillisecond = uint64_t{128} << 10U;
constexpr std::chrono::milliseconds kReservedAtLeast{500};

}  // namespace

bool LargeMessageGate::admit(LargeUse use, uint64_t bytes, Time now, uint64_t free_bytes) {
    const LargePolicy& policy = kLargePolicies.at(static_cast<std::size_t>(use));
    const std::lock_guard lock(mutex_);
    std::vector<Reservation>& held = reservations_.at(static_cast<std::size_t>(use));
    std::erase_if(held, [now](const Reservation& each) { return each.until <= now; });
    uint64_t reserved = 0;
    for (const Reservation& each : held)
        reserved += each.bytes;
    if (policy.paced && reserved >= kPacedBytesMax) return false;
    const bool fits = (reserved + bytes) * policy.copies <= free_bytes;
    if (!fits && !(policy.one_passes && held.empty())) return false;
    if (policy.reserves) {
        const std::chrono::milliseconds copying(bytes / kReservedBytesPerMillisecond);
        held.push_back({now + kReservedAtLeast + copying, bytes});
    }
    return true;
}

}  // namespace quorate::cluster
