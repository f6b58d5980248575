#include "broker/admin/connector_views.h"

#include <quorate/v1/connectors.pb.h>
#include <quorate/v1/inspect.pb.h>

#include "proto/base/environment.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

ConnectorEntry two_partitions() {
    ConnectorEntry entry;
    entry.name = "c";
    entry.version.revision = 2;
    entry.partitions = 2;
    return entry;
}

v1::ConnectorStatusPart::Run& report_run(v1::ConnectorStatusPart& status, uint32_t partition,
                                         uint32_t node, const char* state) {
    v1::ConnectorStatusPart::Run& run = *status.add_runs();
    run.set_name("c");
    run.set_partition(partition);
    run.set_node(node);
    run.set_state(state);
    run.set_revision(2);
    run.set_subscribed(true);
    run.set_sent(10);
    return run;
}

TEST_CASE("a partition counts as saturated only while it runs without errors") {
    const auto saturated = [](const char* state, std::chrono::seconds since_error) {
        v1::ConnectorStatusPart status;
        v1::ConnectorStatusPart::Run& run = report_run(status, 0, 1, state);
        run.set_last_error("429");
        run.set_last_error_ms(static_cast<uint64_t>((SystemClock().wall() - since_error).count()));
        v1::ConnectorStatusPart::Queue& queue = *status.add_queues();
        queue.set_name("c");
        queue.set_saturated_seconds(70);
        v1::ConnectorShowReply view;
        describe_connector(two_partitions(), status, true, view);
        return view.partitions(0).saturated_seconds();
    };
    CHECK(saturated("running", std::chrono::hours(1)) == 70);
    CHECK(saturated("running", std::chrono::seconds(1)) == 0);
    CHECK(saturated("paused", std::chrono::hours(1)) == 0);
}

TEST_CASE("a connector has the worst state, the sums and the latest error of its partitions",
          "[admin]") {
    v1::ConnectorStatusPart status;
    report_run(status, 0, 1, "running");
    auto& failing = report_run(status, 1, 2, "retrying");
    failing.set_last_error("later");
    failing.set_last_error_ms(9000);
    auto& former = report_run(status, 1, 3, "");
    former.set_last_error("earlier");
    former.set_last_error_ms(2000);
    report_run(status, 0, 3, "running").set_name("other");
    for (const uint32_t partition : {0U, 1U}) {
        v1::ConnectorStatusPart::Queue& queue = *status.add_queues();
        queue.set_name("c");
        queue.set_partition(partition);
        queue.set_messages(5);
        queue.set_oldest_seconds(7 - partition);
    }
    v1::ConnectorShowReply view;
    describe_connector(two_partitions(), status, true, view);
    CHECK(view.connector().state() == "retrying");
    CHECK(view.connector().nodes_size() == 2);
    CHECK(view.connector().sent() == 30);
    CHECK(view.connector().lag() == 10);
    CHECK(view.connector().lag_known());
    CHECK(view.connector().age_seconds() == 7);
    CHECK(view.connector().last_error() == "later");
    CHECK(view.connector().last_error_at() == "1970-01-01T00:00:09Z");
}

TEST_CASE("a partition that nobody reports is stopped only if all nodes have answered", "[admin]") {
    v1::ConnectorStatusPart status;
    report_run(status, 0, 1, "running");
    for (const bool complete : {true, false}) {
        v1::ConnectorShowReply view;
        describe_connector(two_partitions(), status, complete, view);
        CHECK(view.connector().state() == (complete ? "stopped" : "unknown"));
        CHECK_FALSE(view.connector().lag_known());
    }
}

TEST_CASE("a revision is in force when every partition has subscribed with it", "[admin]") {
    const ConnectorEntry entry = two_partitions();
    v1::ConnectorStatusPart status;
    report_run(status, 0, 1, "retrying");
    CHECK(why_not_in_force(entry, 2, status) == "no node reports partition 1");
    ConnectorEntry gateway = entry;
    gateway.kind = "opcua";
    CHECK(why_not_in_force(gateway, 2, status).ends_with("list the others in `nodes`"));
    report_run(status, 1, 2, "running").set_revision(1);
    CHECK(why_not_in_force(entry, 2, status) == "partition 1 still runs revision 1");
    auto& successor = report_run(status, 1, 3, "starting");
    successor.set_subscribed(false);
    CHECK(why_not_in_force(entry, 2, status) == "partition 1 has not subscribed");
    successor.set_subscribed(true);
    CHECK(why_not_in_force(entry, 2, status).empty());
    CHECK(why_not_in_force(entry, 1, status).empty());
}

}  // namespace
}  // namespace quorate::broker
