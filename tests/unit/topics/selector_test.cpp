#include "cluster/topics/selector.h"

#include <numeric>
#include <string>

#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

bool is_read_as_selector(uint8_t modulus, uint64_t mask) {
    std::string bytes;
    RecordWriter out(bytes);
    out.u8(modulus);
    out.u64(mask);
    RecordReader in(bytes);
    (void)Selector::read(in);
    return in.finished();
}

TEST_CASE("A union of selectors takes exactly what either takes, or all if it cannot say so",
          "[R-4]") {
    for (uint32_t one = 1; one <= Selector::kModulusMax; ++one) {
        for (const uint32_t other : {1U, 2U, 3U, 8U, 12U, 63U, 64U}) {
            const Selector first = Selector::of_partition(one - 1, one);
            const Selector second = Selector::of_partition(other / 2, other);
            const Selector both = first.united(second);
            INFO(one << " and " << other << " partitions");
            REQUIRE(both == second.united(first));
            const bool exact = std::lcm(one, other) <= Selector::kModulusMax;
            bool agrees = true;
            for (uint64_t hash = UINT64_MAX - 128; hash != 0; ++hash) {
                const bool wanted = hash % one == one - 1 || hash % other == other / 2;
                agrees = agrees && both.takes(hash) == (wanted || !exact);
            }
            REQUIRE(agrees);
        }
    }
}

TEST_CASE("All partitions together, and one of too many, take all topics", "[R-4]") {
    Selector all = Selector::of_partition(0, 64);
    for (uint32_t partition = 1; partition < 64; ++partition) {
        CHECK_FALSE(all.takes_all());
        all = all.united(Selector::of_partition(partition, 64));
    }
    CHECK(all == Selector());
    CHECK(Selector::of_partition(64, 65) == Selector());
}

TEST_CASE("A selector is read only if it takes some residues of its modulus and not all") {
    CHECK(is_read_as_selector(2, 1));
    CHECK(is_read_as_selector(64, UINT64_MAX - 1));
    CHECK_FALSE(is_read_as_selector(0, 1));
    CHECK_FALSE(is_read_as_selector(1, 1));
    CHECK_FALSE(is_read_as_selector(65, 1));
    CHECK_FALSE(is_read_as_selector(4, 0));
    CHECK_FALSE(is_read_as_selector(4, 15));
    CHECK_FALSE(is_read_as_selector(4, 16));
    CHECK_FALSE(is_read_as_selector(64, UINT64_MAX));
}

}  // namespace
}  // namespace quorate::cluster
