#include "broker/frontend/publish_pacer.h"

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

TEST_CASE("A publisher is held longer than a second for 60 s in ten minutes at most", "[G11]") {
    PaceAccount account;
    LoopTime now{1000};
    LoopTime in_long_holds{0};
    while (now < PaceAccount::kPeriod) {
        const LoopTime hold = account.charge(now, LoopTime(5000));
        // A window of answers is held at the same time, and counts once.
        REQUIRE(account.charge(now, LoopTime(5000)) == hold);
        if (hold > LoopTime(1000)) in_long_holds += hold;
        REQUIRE(hold >= LoopTime(1000));
        now += hold;
    }
    CHECK(in_long_holds == LoopTime(60'000));
    CHECK(account.charge(now + LoopTime(1000), LoopTime(5000)) == LoopTime(5000));
}

TEST_CASE("A publisher whose own queue is backlogged is not held", "[G11]") {
    PaceAccount account;
    account.exempt_until(LoopTime(2500));
    CHECK(account.charge(LoopTime(2499), LoopTime(100)) == LoopTime(0));
    CHECK(account.charge(LoopTime(2500), LoopTime(100)) == LoopTime(100));
    CHECK(account.held_answers() == 1);
}

}  // namespace
}  // namespace quorate::broker
