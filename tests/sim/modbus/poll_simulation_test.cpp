#include "tests/sim/modbus/poll_simulation.h"

#include "tests/unit/catch.h"

namespace quorate::sim {
namespace {

TEST_CASE("dead units and silent registers leave the other Modbus points good and true") {
    for (uint64_t seed = 1; seed <= 200; ++seed) {
        const std::set<PollViolation> violations = simulate_polling(seed);
        CAPTURE(seed, violations);
        CHECK(violations.empty());
    }
}

}  // namespace
}  // namespace quorate::sim
