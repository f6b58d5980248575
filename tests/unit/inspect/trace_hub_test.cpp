#include "broker/tracing/trace_hub.h"

#include <string>

#include <quorate/v1/inspect.pb.h>

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

v1::TraceQuestion question(uint64_t id, const std::string& client, const std::string& topic = "") {
    v1::TraceQuestion out;
    out.set_id(id);
    out.mutable_only()->set_client_id(client);
    out.mutable_only()->set_topic(topic);
    return out;
}

v1::TracePart take(TraceHub& hub, const v1::TraceQuestion& asked) {
    v1::TracePart part;
    REQUIRE(hub.take(asked, part).ok());
    return part;
}

}  // namespace

TEST_CASE("A trace gets what fits it, once, and nothing is kept when it has ended") {
    TraceHub hub;
    CHECK_FALSE(hub.on());
    v1::TraceQuestion pumps = question(1, "pump*");
    v1::TraceQuestion topic = question(2, "", "a/+");
    CHECK(take(hub, pumps).lines_size() == 0);
    CHECK(take(hub, topic).lines_size() == 0);
    CHECK(hub.on());
    hub.note({.what = "publish", .client_id = "pump-7", .topic = "a/b"});
    hub.note({.what = "publish", .client_id = "meter", .topic = "a/b"});
    hub.note({.what = "connect", .client_id = "pump-7"});
    const v1::TracePart part = take(hub, pumps);
    REQUIRE(part.lines_size() == 2);
    CHECK(part.lines(1).what() == "connect");
    CHECK(take(hub, topic).lines_size() == 2);
    CHECK(take(hub, pumps).lines_size() == 0);
    pumps.set_end(true);
    topic.set_end(true);
    (void)take(hub, pumps);
    CHECK(hub.on());
    (void)take(hub, topic);
    CHECK_FALSE(hub.on());
}

TEST_CASE("A trace that is not read counts what it has no room for") {
    TraceHub hub;
    const v1::TraceQuestion all = question(1, "");
    (void)take(hub, all);
    for (int i = 0; i < TraceHub::kLinesMax + 7; ++i)
        hub.note({.what = "publish", .topic = "t"});
    const v1::TracePart part = take(hub, all);
    CHECK(part.lines_size() == TraceHub::kLinesMax);
    CHECK(part.dropped() == 7);
}

TEST_CASE("Traces beyond the most are refused, and so is what is no Topic Filter") {
    TraceHub hub;
    v1::TracePart part;
    for (uint64_t id = 1; id <= TraceHub::kTracesMax; ++id)
        CHECK(hub.take(question(id, ""), part).ok());
    CHECK(hub.take(question(99, ""), part).error().code == ErrorCode::LimitExceeded);
    CHECK(hub.take(question(1, "", "a/#/b"), part).error().code == ErrorCode::InvalidArgument);
}

}  // namespace quorate::broker
