#include "cluster/shard/queue_ages.h"

#include "tests/unit/catch.h"

namespace quorate::cluster {

TEST_CASE("the oldest message is known in whatever order messages are loaded and settled") {
    const ClusterTime now(100'500);
    QueueAges ages;
    for (const uint32_t second : {40U, 10U, 70U, 10U})
        ages.add(second);
    ages.remove(10);
    ages.remove(40);
    CHECK(ages.oldest(now) == 90);
    ages.remove(10);
    CHECK(ages.oldest(now) == 30);
    CHECK(ages.oldest(ClusterTime()) == 0);
    ages.remove(70);
    CHECK(ages.oldest(now) == 0);
    ages.add(99);
    CHECK(ages.oldest(now) == 1);
}

}  // namespace quorate::cluster
