#include "cluster/control/liveness.h"

#include "cluster/control/catch_up.h"
#include "tests/unit/catch.h"
#include "tests/unit/meta/meta_harness.h"

namespace quorate::cluster {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST_CASE("Who is silent for a whole lease is ended, and nobody who has started since", "[R-10]") {
    test::Meta meta;
    meta.ask(test::form_of({"n1", "n2"}, 1, 1));
    const Incarnation one = meta.ask(StartNode{NodeId(1), "a"}).incarnation;
    const Incarnation two = meta.ask(StartNode{NodeId(2), "b"}).incarnation;
    // A leader that has just begun knows of nobody, and waits for a whole lease all the same.
    TableGranter granter;
    const NodeId members[] = {NodeId(1), NodeId(2)};
    granter.begin(LogIndex(1), members, seconds(0));
    std::vector<LeaseAnswer> answers;
    granter.request({one, 1, LogIndex(1)}, seconds(1), answers);
    CHECK(incarnations_down(meta.state, granter.report(milliseconds(3'200))).empty());
    auto down = incarnations_down(meta.state, granter.report(milliseconds(3'300)));
    REQUIRE(down.size() == 1);
    CHECK(down.front().incarnation == two);
    // Again, until it is applied.
    CHECK(incarnations_down(meta.state, granter.report(milliseconds(3'400))).size() == 1);
    meta.ask(IncarnationDown{two});
    CHECK(incarnations_down(meta.state, granter.report(milliseconds(3'400))).empty());
    // The second start of node 2 speaks before `meta` shows it here: not to be ended by that.
    granter.request({make_incarnation(NodeId(2), 2), 1, LogIndex(1)}, seconds(4), answers);
    CHECK(incarnations_down(meta.state, granter.report(seconds(4))).empty());
    TableGranter::Report early;
    early.node = NodeId(2);
    early.incarnation = make_incarnation(NodeId(2), 3);
    early.silent = true;
    meta.ask(StartNode{NodeId(2), "b"});
    CHECK(incarnations_down(meta.state, {&early, 1}).empty());
}

TEST_CASE("The links say who has ended, and who is only slow", "[R-10]") {
    test::Meta meta;
    meta.ask(test::form_of({"n1", "n2"}, 1, 1));
    meta.ask(StartNode{NodeId(2), "b"});
    TableGranter::Report report;
    report.node = NodeId(2);
    const auto down = [&](milliseconds unheard, const NodeContact& contact) {
        report.unheard = unheard;
        report.silent = report.unheard >= LeaseTimes().owed();
        const auto ask = [&](NodeId, Incarnation) { return contact; };
        return !incarnations_down(meta.state, {&report, 1}, ask).empty();
    };
    const seconds since(60);
    // Its process has ended: no stream is up and none comes again, whatever lease it may have.
    CHECK(down(milliseconds(0), {true, false, true, milliseconds(1'500), since}));
    CHECK_FALSE(down(milliseconds(0), {true, false, true, milliseconds(1'400), since}));
    // Also for a leader that has just begun.
    CHECK(down(milliseconds(0), {true, false, true, milliseconds(1'500), seconds(0)}));
    // Its streams ended because nothing was heard: for a lease, as if there were any.
    CHECK_FALSE(down(milliseconds(3'200), {true, false, false, milliseconds(3'200), since}));
    CHECK(down(milliseconds(3'300), {true, false, false, milliseconds(3'300), since}));
    // Another voter hears it: only the way from here was reset.
    CHECK_FALSE(down(seconds(3), {true, false, true, seconds(3), since, Fitness::Fit}));
    // Nobody hears it, and it has not asked this leader for a lease that could still run.
    CHECK(down(seconds(1), {true, true, false, milliseconds(2'700), since, Fitness::Unfit}));
    CHECK_FALSE(down(seconds(1), {true, true, false, milliseconds(2'600), since, Fitness::Unfit}));
    // This leader was handed `meta` just now, or by a node that stops.
    CHECK_FALSE(down(milliseconds(50), {true, true, false, seconds(9), since, Fitness::Unfit}));
    CHECK_FALSE(down(seconds(3), {true, true, false, seconds(9), since, Fitness::Leaving}));
    report.incarnation = make_incarnation(NodeId(2), 1);
    CHECK(down(milliseconds(2'700), {true, true, false, seconds(3), since, Fitness::Unfit}));
    CHECK_FALSE(down(milliseconds(2'600), {true, true, false, seconds(3), since, Fitness::Unfit}));
    // Its worker is late, its links are not.
    CHECK_FALSE(down(milliseconds(9'900), {true, true, false, milliseconds(200), since}));
    CHECK(down(milliseconds(10'000), {true, true, false, milliseconds(200), since}));
    // Nothing at all is heard; and this node's own links may be what is late.
    CHECK(down(milliseconds(3'300), {true, true, false, milliseconds(3'300), since}));
    CHECK_FALSE(down(milliseconds(3'200), {true, true, false, milliseconds(3'300), since}));
    CHECK_FALSE(down(milliseconds(3'300), {true, true, false, milliseconds(3'200), since}));
    // It starts and has no links yet: the report is of its last start.
    CHECK_FALSE(down(milliseconds(60'000), {false, false, false, {}, milliseconds(3'200)}));
    CHECK(down(milliseconds(60'000), {false, false, false, {}, milliseconds(3'300)}));
    CHECK_FALSE(down(milliseconds(60'000), {true, true, false, {}, milliseconds(3'300)}));
}

TEST_CASE("A new leader that misses two nodes waits for the leases of the one before", "[R-10]") {
    test::Meta meta;
    meta.ask(test::form_of({"n1", "n2", "n3"}, 1, 1));
    meta.ask(StartNode{NodeId(2), "b"});
    meta.ask(StartNode{NodeId(3), "c"});
    TableGranter granter;
    const std::vector<NodeId> members{NodeId(2), NodeId(3)};
    granter.begin(LogIndex(1), members, seconds(0));
    bool third_closed = false;
    const auto ended = [&](milliseconds led) {
        const auto ask = [&](NodeId node, Incarnation) {
            const bool closed = third_closed && node == NodeId(3);
            return NodeContact{true, false, closed, seconds(6), seconds(60), Fitness::Unfit};
        };
        return incarnations_down(meta.state, granter.report(led), ask).size();
    };
    CHECK(ended(milliseconds(2'600)) == 0);
    CHECK(ended(milliseconds(2'700)) == 2);
    // A process that has ended is part of no quorum.
    third_closed = true;
    CHECK(ended(milliseconds(700)) == 2);
}

TEST_CASE("A node says that it is in the minority within two election timeouts", "[G10]") {
    NodeView view(seconds(2));
    const TableView holds{true, false, false};
    const TableView lags{false, true, false};
    const TableView fenced{false, false, true};
    CHECK(view.at(seconds(1), holds, holds) == NodeStanding::Minority);  // never heard a leader
    view.contact(seconds(1));
    CHECK(view.at(milliseconds(2'999), holds, holds) == NodeStanding::Serving);
    CHECK(view.at(seconds(3), holds, holds) == NodeStanding::Minority);
    view.contact(seconds(4));
    CHECK(view.at(seconds(4), holds, lags) == NodeStanding::Suspended);
    CHECK(view.at(seconds(4), TableView{}, holds) == NodeStanding::Suspended);
    CHECK(view.at(seconds(9), lags, holds) == NodeStanding::Minority);
    CHECK(view.at(seconds(4), holds, fenced) == NodeStanding::Fenced);
    CHECK(view.at(seconds(9), fenced, holds) == NodeStanding::Fenced);
}

TEST_CASE("Who holds what was committed a second ago has caught up", "[R-8]") {
    CatchUp watch;
    CHECK(watch.caught_up(LogIndex(0)));
    watch.sample(LogIndex(10), seconds(0));
    // A leader that has just begun: everything.
    CHECK_FALSE(watch.caught_up(LogIndex(9)));
    CHECK(watch.caught_up(LogIndex(10)));
    for (uint64_t i = 1; i <= 20; ++i)
        watch.sample(LogIndex(10 + 10 * i), milliseconds(100 * i));
    CHECK_FALSE(watch.caught_up(LogIndex(109)));
    CHECK(watch.caught_up(LogIndex(110)));
    // After a pause what was committed before it is old.
    watch.sample(LogIndex(500), seconds(10));
    CHECK_FALSE(watch.caught_up(LogIndex(209)));
    CHECK(watch.caught_up(LogIndex(210)));
}

}  // namespace
}  // namespace quorate::cluster
