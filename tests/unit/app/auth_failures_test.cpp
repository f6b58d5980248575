#include "broker/frontend/auth_failures.h"

#include <string>

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;

PeerAddress address(uint8_t last, PeerAddress::Family family = PeerAddress::Family::V4) {
    PeerAddress peer;
    peer.family = family;
    peer.bytes[family == PeerAddress::Family::V4 ? 3 : 15] = last;
    return peer;
}

TEST_CASE("So many failures are let through, then attempts are refused until time has passed") {
    AuthFailures failures(1);
    failures.set_rate(3, minutes(1));
    milliseconds now{1'000'000};
    for (int i = 0; i < 3; ++i) {
        CHECK_FALSE(failures.banned(failures.keys("u", address(1)), now));
        failures.failed(failures.keys("u", address(1)), now);
    }
    CHECK(failures.banned(failures.keys("u", address(1)), now));
    CHECK(failures.banned(failures.keys("u", address(1)), now + milliseconds(19'999)));
    CHECK_FALSE(failures.banned(failures.keys("u", address(1)), now + milliseconds(20'000)));
    now += milliseconds(20'000);
    failures.failed(failures.keys("u", address(1)), now);
    CHECK(failures.banned(failures.keys("u", address(1)), now));
    CHECK_FALSE(failures.banned(failures.keys("u", address(1)), now + minutes(1)));
}

TEST_CASE("Others are not banned with one user of one address") {
    AuthFailures failures(1);
    failures.set_rate(1, minutes(1));
    const milliseconds now{5};
    failures.failed(failures.keys("u", address(1)), now);
    CHECK(failures.banned(failures.keys("u", address(1)), now));
    CHECK_FALSE(failures.banned(failures.keys("v", address(1)), now));
    CHECK_FALSE(failures.banned(failures.keys("u", address(2)), now));
}

TEST_CASE("An address keeps its rate over all names, and its known users have room") {
    AuthFailures failures(1);
    failures.set_rate(10, minutes(1));
    const AttemptMark mark = failures.mark_of(AttemptMark::Kind::Password, "x");
    const auto known = failures.keys("known", address(1), mark);
    failures.succeeded(known);
    int guesses = 0;
    int refusals = 0;
    for (milliseconds now{5}; now < minutes(10); now += milliseconds(100)) {
        const auto fresh = failures.keys(std::to_string(now.count()), address(1), mark);
        refusals += failures.take_refusal(fresh, now) ? 1 : 0;
        if (!failures.may_guess(fresh, now)) continue;
        failures.failed(fresh, now);
        ++guesses;
        REQUIRE((failures.may_guess(known, now) && failures.may_guess(fresh, now)));
    }
    CHECK((guesses >= 1000 && guesses <= 1100 && refusals <= 1100));
}

TEST_CASE("Names without a user and repeats take nothing from the guesses of their address") {
    AuthFailures failures(1);
    failures.set_rate(10, minutes(1));
    const AttemptMark mark = failures.mark_of(AttemptMark::Kind::Password, "old");
    const milliseconds now{5};
    for (const bool guess : {false, true}) {
        for (int i = 0; i < 2000; ++i)
            failures.failed(failures.keys(std::to_string(i), address(1), mark), now, guess);
        CHECK(failures.may_guess(failures.keys("good", address(1), mark), now));
    }
}

TEST_CASE("However many fail, others are not banned, and no debt is longer than the period") {
    AuthFailures failures(1);
    failures.set_rate(2, minutes(1));
    const milliseconds now{5};
    for (int i = 0; i < 100'000; ++i)
        failures.failed(
            failures.keys("u" + std::to_string(i), address(static_cast<uint8_t>(i % 200))), now);
    int banned = 0;
    for (int i = 0; i < 1'000; ++i)
        banned +=
            failures.banned(failures.keys("honest" + std::to_string(i), address(250)), now) ? 1 : 0;
    CHECK(banned <= 1);
    for (int i = 0; i < 1'000; ++i)
        failures.failed(failures.keys("alice", address(251)), now);
    CHECK(failures.banned(failures.keys("alice", address(251)), now));
    CHECK_FALSE(failures.banned(failures.keys("alice", address(251)), now + minutes(1)));
}

TEST_CASE("An IPv6 customer does not get another chance with another address of his network") {
    AuthFailures failures(1);
    failures.set_rate(1, minutes(1));
    failures.failed(failures.keys("u", address(1, PeerAddress::Family::V6)), milliseconds(5));
    CHECK(
        failures.banned(failures.keys("u", address(2, PeerAddress::Family::V6)), milliseconds(5)));
}

TEST_CASE("A device that repeats an old password locks out only itself") {
    AuthFailures failures(1);
    failures.set_rate(10, minutes(1));
    const AttemptMark old = failures.mark_of(AttemptMark::Kind::Password, "old");
    const AttemptMark right = failures.mark_of(AttemptMark::Kind::Password, "right");
    int checked = 0;
    for (milliseconds now{5}; now < minutes(10); now += milliseconds(100)) {
        if (!failures.banned(failures.keys("u", address(1), old), now)) {
            failures.failed(failures.keys("u", address(1), old), now);
            ++checked;
        }
        REQUIRE_FALSE(failures.banned(failures.keys("u", address(1), right), now));
    }
    CHECK(checked <= 110);
}

TEST_CASE("A device that fails at SCRAM again and again leaves room for others") {
    AuthFailures failures(1);
    failures.set_rate(10, minutes(1));
    const AttemptMark stale = failures.mark_of(AttemptMark::Kind::ClientId, "stale");
    const AttemptMark other = failures.mark_of(AttemptMark::Kind::ClientId, "other");
    for (milliseconds now{5}; now < minutes(10); now += milliseconds(100)) {
        if (!failures.banned(failures.keys("u", address(1), stale), now))
            failures.failed(failures.keys("u", address(1), stale), now);
        REQUIRE_FALSE(failures.banned(failures.keys("u", address(1), other), now));
    }
}

TEST_CASE("Guesses stay within the rate, whatever tells them apart") {
    for (const auto kind : {AttemptMark::Kind::Password, AttemptMark::Kind::ClientId}) {
        AuthFailures failures(1);
        failures.set_rate(10, minutes(1));
        int guesses = 0;
        for (milliseconds now{5}; now < minutes(10); now += milliseconds(100)) {
            const AttemptMark guess = failures.mark_of(kind, std::to_string(now.count()));
            if (failures.banned(failures.keys("u", address(1), guess), now)) continue;
            failures.failed(failures.keys("u", address(1), guess), now);
            ++guesses;
        }
        CHECK(guesses <= 110);
    }
}

TEST_CASE("Without a rate nobody is banned") {
    AuthFailures failures(1);
    for (const bool was_set : {false, true}) {
        if (was_set) failures.set_rate(0, minutes(1));
        for (int i = 0; i < 100; ++i)
            failures.failed(failures.keys("u", address(1)), milliseconds(5));
        CHECK_FALSE(failures.banned(failures.keys("u", address(1)), milliseconds(5)));
    }
}

}  // namespace
}  // namespace quorate::broker
