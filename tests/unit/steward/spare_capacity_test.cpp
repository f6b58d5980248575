#include "cluster/steward/spare_capacity.h"

#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

TEST_CASE("a node tells of its spare capacity only while the cluster is busy, and often enough") {
    SpareCapacity spare;
    SpareCapacity::Time now{};
    uint64_t commands = 0;
    const auto items_in_a_minute = [&](uint64_t commands_per_tick, bool lingers) {
        int items = 0;
        for (int tick = 0; tick < 600; ++tick) {
            now += std::chrono::milliseconds(100);
            commands += commands_per_tick;
            items += spare.tick(now, commands, lingers) ? 1 : 0;
        }
        return items;
    };
    CHECK(items_in_a_minute(1, false) == 0);
    CHECK(items_in_a_minute(100, false) == 120);
    CHECK(items_in_a_minute(100, true) == 0);
}

}  // namespace
}  // namespace quorate::cluster
