#include <string>

#include "tests/unit/catch.h"
#include "tests/unit/shard/script.h"

namespace quorate::cluster::testing {
namespace {

TEST_CASE("A conditional EndSession ends only a session that no client has attached since") {
    Harness harness;
    const auto visit = [&](const char* attach) {
        run_line(harness, attach);
        run_line(harness, "detached c normal");
    };
    const auto seen_now = [&] {
        const auto session = harness.state().session("c");
        REQUIRE(session);
        return EndSession{"c", EndSession::Unchanged{session->id, session->epoch}};
    };
    const auto code_of_end = [&](const EndSession& command) {
        harness.apply(harness.header(), command);
        return harness.actions.answers.at(0).code;
    };
    visit("attach c expiry=100");
    EndSession command = seen_now();

    SECTION("it stayed away, also over a restart") {
        harness.restart();
        CHECK(code_of_end(command) == AnswerCode::Applied);
        CHECK_FALSE(harness.state().session("c"));
        return;
    }
    SECTION("it is connected again") {
        run_line(harness, "attach c expiry=100");
    }
    SECTION("it was connected when it was seen") {
        run_line(harness, "attach c expiry=100");
        command = seen_now();
    }
    SECTION("it came and left") {
        visit("attach c expiry=100");
    }
    SECTION("a clean start made another session with the same epoch") {
        visit("attach c expiry=100 clean");
        REQUIRE(seen_now().only_if->epoch == command.only_if->epoch);
    }
    CHECK(code_of_end(command) == AnswerCode::StaleEpoch);
    CHECK(harness.actions.let_go.empty());
    const auto kept = harness.state().session("c");
    REQUIRE(kept);
    CHECK_FALSE(kept->must_let_go);
}

TEST_CASE("A truncated condition of EndSession is no command") {
    std::string plain;
    std::string conditional;
    encode_command(plain, Harness::leader_header(), EndSession{"c"});
    encode_command(conditional, Harness::leader_header(),
                   EndSession{"c", EndSession::Unchanged{SessionId(7), Epoch(3)}});
    CHECK(decode_command(conditional).ok());
    for (std::size_t size = plain.size() + 1; size < conditional.size(); ++size)
        CHECK_FALSE(decode_command(conditional.substr(0, size)).ok());
}

}  // namespace
}  // namespace quorate::cluster::testing
