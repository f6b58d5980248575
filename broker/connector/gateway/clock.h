// The time that the pure classes of a gateway are given.
#pragma once

#include <chrono>

namespace quorate::broker::connector::gateway {

using Milliseconds = std::chrono::milliseconds;

inline constexpr Milliseconds kNever = Milliseconds::max();

struct Now {
    Milliseconds steady{0};
    Milliseconds wall{0};  // since the Unix epoch
};

[[nodiscard]] Now system_now();

}  // namespace quorate::broker::connector::gateway
