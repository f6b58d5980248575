// One seed: draws a setup, injects faults for 20 virtual seconds, heals, and drains the queue.
#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/sinks/far_side.h"

namespace quorate::sim::sinks {

struct Outcome {
    std::string violation;
    uint64_t trace = 0;
    uint64_t stored = 0;
    uint64_t repeats = 0;
    uint64_t dead_letters = 0;
    uint64_t overflows = 0;
    FarSide::Counts far_side;
};

[[nodiscard]] Outcome run_seed(uint64_t seed);

}  // namespace quorate::sim::sinks
