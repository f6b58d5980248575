#include "broker/ctl/waiting.h"

#include <quorate/v1/admin.pb.h>

#include "tests/unit/catch.h"

namespace quorate::ctl {
namespace {

TEST_CASE("a cluster is healthy when all run and all is led, settled when nothing moves", "[ctl]") {
    v1::ClusterStatusReply view;
    view.set_nodes(3);
    view.set_nodes_running(3);
    view.set_meta_leader(1);
    const Goal healthy{Goal::Kind::Healthy, 0};
    const Goal settled{Goal::Kind::Settled, 0};
    CHECK(reached(healthy, view));
    CHECK(reached(settled, view));
    view.set_groups_under_replicated(1);
    CHECK(reached(healthy, view));
    CHECK_FALSE(reached(settled, view));
    view.set_groups_under_replicated(0);
    view.set_groups_moving(1);
    CHECK(reached(healthy, view));
    CHECK_FALSE(reached(settled, view));

    const auto ill = [&](auto change) {
        v1::ClusterStatusReply other = view;
        change(other);
        return !reached(healthy, other);
    };
    CHECK(ill([](v1::ClusterStatusReply& v) { v.set_not_ready("cut off"); }));
    CHECK(ill([](v1::ClusterStatusReply& v) { v.set_nodes_running(2); }));
    CHECK(ill([](v1::ClusterStatusReply& v) { v.set_meta_leader(0); }));
    CHECK(ill([](v1::ClusterStatusReply& v) { v.set_groups_leaderless(1); }));
    view.set_nodes_running(2);
    CHECK(reached(Goal{Goal::Kind::Nodes, 2}, view));
    CHECK_FALSE(reached(Goal{Goal::Kind::Nodes, 3}, view));
}

TEST_CASE("progress is frequent on a terminal, occasional elsewhere, and never with --quiet",
          "[ctl]") {
    using std::chrono::milliseconds;
    Request request;
    CHECK(Progress(request, "short").line_at(milliseconds(5000), false).empty());
    request.timeout = std::chrono::hours(1);
    Progress logged(request, "draining\x1b");
    CHECK(logged.line_at(milliseconds(1000), false).empty());
    CHECK(logged.line_at(milliseconds(3000), false) == "[3s] draining\\x1b");
    CHECK(logged.line_at(milliseconds(12'000), false).empty());
    CHECK_FALSE(logged.line_at(milliseconds(13'000), false).empty());
    Progress drawn(request, "draining");
    CHECK_FALSE(drawn.line_at(milliseconds(300), true).empty());
    CHECK_FALSE(drawn.line_at(milliseconds(600), true).empty());
    request.quiet = true;
    CHECK(drawn.line_at(milliseconds(60'000), true).empty());
}

}  // namespace
}  // namespace quorate::ctl
