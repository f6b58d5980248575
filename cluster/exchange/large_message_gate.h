// Admission control for large messages: keeps their copies within the node's memory limit.
//
// Resident memory shows a message's copies only after they were made. So each admitted message also
// holds a reservation for about as long as making them takes. Each use has its own reservations:
// a message never waits for what its own earlier step reserved.
//
// Thread: any; time and free memory are arguments. Owner: the PostOffice.
// Errors: admit() returns false. Spec: R-9.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <vector>

#include "cluster/exchange/large_message.h"

namespace quorate::cluster {

class LargeMessageGate {
  public:
    using Time = std::chrono::nanoseconds;

    // Returns whether the step may go ahead. `free_bytes` is the memory the process may still use.
    [[nodiscard]] bool admit(LargeUse use, uint64_t bytes, Time now, uint64_t free_bytes);

  private:
    struct Reservation {
        Time until{0};
        uint64_t bytes = 0;
    };

    std::mutex mutex_;
    std::array<std::vector<Reservation>, kLargeUses> reservations_;  // guarded by mutex_
};

}  // namespace quorate::cluster
