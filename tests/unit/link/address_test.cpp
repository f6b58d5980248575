// How a member is found when DNS gives an old address or none, and what is logged meanwhile.
#include <atomic>
#include <chrono>
#include <string>
#include <vector>

#include "cluster/link/failure_log.h"
#include "cluster/link/peer_addresses.h"
#include "tests/unit/catch.h"
#include "tests/unit/link/node.h"

namespace {

using namespace quorate;
using namespace quorate::link;

// No name has an empty label, so no name server is asked.
std::string unknown_name_of(const TestNode& node) {
    return "a..b" + node.address().substr(node.address().rfind(':'));
}

Member by_unknown_name(const TestNode& node) {
    Member member = node.member();
    member.addresses = {unknown_name_of(node)};
    return member;
}

// A port that was free a moment ago.
std::string free_address() {
    return TestNode(9).address();
}

std::function<void(LinkOptions&)> advertising_a_name(const std::string& listen) {
    return [listen](LinkOptions& options) {
        options.listen = listen;
        options.advertise = "a..b" + listen.substr(listen.rfind(':'));
    };
}

}  // namespace

TEST_CASE("hints come before the addresses from DNS, and are bounded", "[link]") {
    PeerAddresses addresses;
    addresses.set_resolved({"d1", "d2"});
    CHECK_FALSE(addresses.add_hint("d1"));
    for (const char* hint : {"h1", "h2", "h3", "h4"})
        CHECK(addresses.add_hint(hint));
    CHECK_FALSE(addresses.add_hint("h4"));
    CHECK(addresses.candidates() == std::vector<std::string>{"h4", "h3", "h2", "d1", "d2"});
    addresses.confirm("d2");
    CHECK(addresses.candidates() == std::vector<std::string>{"d2", "d1"});
}

TEST_CASE("a member whose name does not resolve is dialed where it came from", "[link]") {
    TestNode one(1);
    TestNode two(2, 1, advertising_a_name(free_address()));
    one.host().set_members({by_unknown_name(two)});
    two.knows({&one});
    REQUIRE(one.wait_up(two));
    CHECK(one.host().states().at(0).address == two.address());

    std::atomic<bool> answered{false};
    REQUIRE(one.host()
                .ask({unknown_name_of(two), QuestionKind(1)}, "ab",
                     [&](const Result<std::string>& reply) { answered = reply.ok(); })
                .ok());
    CHECK(eventually([&] { return answered.load(); }));
}

TEST_CASE("the source of a start without an incarnation is not believed", "[link]") {
    TestNode one(1);
    TestNode two(2, 1, advertising_a_name(free_address()));
    two.host().become({"test-cluster", NodeId(2), Incarnation()});
    one.host().set_members({by_unknown_name(two)});
    two.knows({&one});
    REQUIRE(two.wait_up(one));
    REQUIRE(one.wait_count(Metric::LinkReset, static_cast<std::size_t>(LinkEnd::Unreachable), 2));
    CHECK(one.host().states().at(0).attempts == 0);
    two.host().become({"test-cluster", NodeId(2), make_incarnation(NodeId(2), 1)});
    CHECK(one.wait_up(two));
}

TEST_CASE("two members that cannot resolve each other learn their addresses from a third",
          "[link]") {
    TestNode hub(1);
    TestNode two(2, 1, advertising_a_name(free_address()));
    TestNode three(3, 1, advertising_a_name(free_address()));
    hub.host().set_members({by_unknown_name(two), by_unknown_name(three)});
    two.host().set_members({hub.member(), by_unknown_name(three)});
    three.host().set_members({hub.member(), by_unknown_name(two)});
    CHECK(two.wait_up(three));
    CHECK(three.wait_up(two));
}

TEST_CASE("a member is tried at its last address", "[link]") {
    TestNode one(1);
    TestNode two(2);
    two.host().set_members({by_unknown_name(one)});
    Member member = by_unknown_name(two);
    member.last_address = two.address();
    one.host().set_members({member});
    CHECK(one.wait_up(two));
}

TEST_CASE("a start that another process has followed is told so", "[link][R-0]") {
    std::atomic<bool> superseded{false};
    TestNode one(1);
    TestNode two(2, 4);
    two.host().when_ended([&](const Fencing& fencing) { superseded = fencing.superseded; });
    Member member = two.member();
    member.first_up = member.last_start = make_incarnation(NodeId(2), 5);
    one.host().set_members({member});
    two.knows({&one});
    CHECK(eventually([&] { return superseded.load(); }));
}

TEST_CASE("a link failure is information until it lasts", "[link]") {
    using std::chrono::seconds;
    FailureLog log(seconds(60));
    const FailureLog::TimePoint start = std::chrono::steady_clock::now();
    CHECK(log.note("refused", false, start) == LogLevel::Info);
    CHECK_FALSE(log.note("refused", false, start + seconds(20)));
    CHECK(log.note("no connection", false, start + seconds(40)) == LogLevel::Info);
    CHECK_FALSE(log.note("refused", false, start + seconds(60)));
    CHECK_FALSE(log.note("refused", false, start + seconds(80)));
    CHECK(log.note("refused", false, start + seconds(100)) == LogLevel::Warn);
    CHECK_FALSE(log.note("refused", false, start + seconds(101)));
    CHECK(log.note("wrong certificate", true, start + seconds(102)) == LogLevel::Warn);
    // After a quiet time, a failure is another one.
    CHECK(log.note("refused", false, start + seconds(600)) == LogLevel::Info);
}

TEST_CASE("a link failure that passes within the grace period is only for debugging", "[link]") {
    using std::chrono::seconds;
    FailureLog log(seconds(60), seconds(5));
    const FailureLog::TimePoint start = std::chrono::steady_clock::now();
    CHECK(log.note("not a member", false, start) == LogLevel::Debug);
    CHECK(log.note("wrong certificate", true, start) == LogLevel::Warn);
    CHECK(log.note("not a member", false, start + seconds(4)) == LogLevel::Debug);
    CHECK(log.note("not a member", false, start + seconds(5)) == LogLevel::Info);
    CHECK_FALSE(log.note("not a member", false, start + seconds(6)));
    log.clear();
    CHECK(log.note("not a member", false, start + seconds(7)) == LogLevel::Debug);
}

TEST_CASE("a member that stays unreachable gets a warning", "[link]") {
    TestNode one(1, 1,
                 [](LinkOptions& options) { options.warn_after = std::chrono::milliseconds(50); });
    one.host().set_members({{NodeId(2), "n2", {free_address()}}});
    CHECK(one.wait_logged("cannot open a link"));
}
