#include <string>
#include <string_view>
#include <variant>

#include "tests/unit/catch.h"
#include "tests/unit/shard/script.h"

namespace quorate::cluster::testing {
namespace {

TEST_CASE("A page that came ahead tells again how far live messages must wait", "[R-4]") {
    Harness harness;
    run_line(harness, "attach c1");
    run_line(harness, "subscribe c1 t/#,1,replay");
    const SessionId session = harness.state().session(std::string_view("c1")).value().id;
    const std::string message = flat("t/1", "value", mqtt::QoS::AtLeastOnce, true);
    Replay page;
    page.session = session;
    page.filter = "t/#";
    page.id = harness.state().subscriptions(session).at(0).replay.value().id;
    page.messages = {message};
    const auto last_queued = [&] {
        harness.apply(harness.header(), page, false);
        return std::get<ReplayResult>(harness.actions.answers.at(0).result).output.last_queued;
    };
    page.ahead = {ShardId(0)};
    CHECK(last_queued() == MessageNumber(1));

    SECTION("when it comes ahead once more") {}
    SECTION("when its shard is read in its turn") {
        page.ahead.clear();
    }
    CHECK(last_queued() == MessageNumber(1));
}

TEST_CASE("The repeat of a joined page counts as taken only if all of its shards came", "[R-4]") {
    Harness harness({}, 2);
    Attach attach;
    attach.client_id = "c1";
    attach.session_expiry_s = 100;
    harness.apply(harness.header(), attach);
    const auto session = std::get<AttachResult>(harness.actions.answers.at(0).result);
    harness.apply(harness.header(),
                  Subscribe{session.session, session.epoch, {{.filter = "t/#", .replay = true}}});
    Replay page;
    page.session = session.session;
    page.filter = "t/#";
    page.id = harness.state().subscriptions(page.session).at(0).replay.value().id;
    page.ahead = {ShardId(0)};
    CommandHeader of_new_owner = harness.header();
    of_new_owner.fence = {ShardId(1), Term(2)};
    harness.apply(of_new_owner, page);

    page.ahead = {ShardId(0), ShardId(1)};
    page.fences = {{ShardId(1), Term(1)}};
    const CommandHeader header = harness.header();
    harness.apply(header, page);
    CHECK(harness.actions.answers.at(0).code == AnswerCode::StaleSource);
    harness.apply(header, page);
    CHECK(std::get<ReplayResult>(harness.actions.answers.at(0).result).full);
}

}  // namespace
}  // namespace quorate::cluster::testing
