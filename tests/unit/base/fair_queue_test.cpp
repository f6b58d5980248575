#include "proto/base/fair_queue.h"

#include <string>

#include "tests/unit/catch.h"

namespace quorate {

TEST_CASE("keys of a fair queue take turns, each in its own order") {
    FairQueue<char> queue;
    for (const char item : std::string("abc"))
        queue.push(1, item);
    queue.push(2, 'x');
    queue.push(2, 'y');
    CHECK(queue.count(1) == 3);
    std::string order;
    while (const auto item = queue.pop())
        order += *item;
    CHECK(order == "axbyc");
    CHECK(queue.empty());
    CHECK(queue.count(1) == 0);
}

TEST_CASE("eviction takes the oldest item of the longest line, but never a line's only one") {
    FairQueue<int> queue;
    const auto always = [](int) { return true; };
    CHECK_FALSE(queue.evict_if(always));
    queue.push(1, 10);
    queue.push(2, 20);
    queue.push(2, 21);
    CHECK_FALSE(queue.evict_if([](int) { return false; }));
    CHECK(queue.evict_if(always) == 20);
    CHECK_FALSE(queue.evict_if(always));
    CHECK(queue.pop() == 10);
    CHECK(queue.pop() == 21);
    CHECK(queue.empty());
}

TEST_CASE("a key that is not eligible holds up no other and loses nothing") {
    FairQueue<char> queue;
    queue.push(1, 'a');
    queue.push(2, 'x');
    const auto second = [](uint64_t key) { return key == 2; };
    CHECK(queue.pop_if(second) == 'x');
    CHECK_FALSE(queue.pop_if(second).has_value());
    CHECK(queue.size() == 1);
    CHECK(queue.pop() == 'a');
}

}  // namespace quorate
