// A store over one that is only read behaves as that one would with the same writes.
#include "storage/overlay_state.h"

#include <string>
#include <utility>
#include <vector>

#include "storage/memory_stores.h"
#include "tests/unit/catch.h"

namespace quorate::storage {
namespace {

std::string any_key(Random& random) {
    return std::to_string(10 + random.below(40));
}

StateBatch any_changes(Random& random) {
    StateBatch batch;
    for (int i = 0; i < 8; ++i) {
        const std::string key = any_key(random);
        const uint64_t kind = random.below(20);
        if (kind == 0) {
            batch.remove_range(key, random.chance(1, 4) ? "" : key.substr(0, 1) + "9z");
        } else if (kind < 7) {
            batch.remove(key);
        } else {
            batch.put(key, std::to_string(random.next()));
        }
    }
    return batch;
}

std::vector<std::pair<std::string, std::string>> read_on(StateCursor& at) {
    std::vector<std::pair<std::string, std::string>> out;
    for (; at.valid(); at.next())
        out.emplace_back(at.key(), at.value());
    return out;
}

TEST_CASE("an overlay reads like a store that took its writes, and leaves the one below alone") {
    Random random(1);
    for (int round = 0; round < 50; ++round) {
        MemoryStateStore below;
        MemoryStateStore model;
        for (int i = 0; i < 4; ++i) {
            const StateBatch batch = any_changes(random);
            REQUIRE((below.write(batch).ok() && model.write(batch).ok()));
        }
        const uint64_t before = below.digest();
        OverlayState overlay(&below);
        for (int i = 0; i < 10; ++i) {
            const StateBatch batch = any_changes(random);
            REQUIRE((overlay.write(batch).ok() && model.write(batch).ok()));
            const std::string from = any_key(random);
            const std::string to = random.chance(1, 2) ? "" : std::max(from, any_key(random));
            const auto ours = overlay.cursor(from, to);
            const auto theirs = model.cursor(from, to);
            REQUIRE(read_on(*ours) == read_on(*theirs));
            ours->seek(from);
            theirs->seek(from);
            REQUIRE(read_on(*ours) == read_on(*theirs));
            std::string value;
            std::string expected;
            REQUIRE(*overlay.get(from, value) == *model.get(from, expected));
            REQUIRE(value == expected);
        }
        CHECK(below.digest() == before);
    }
}

}  // namespace
}  // namespace quorate::storage
