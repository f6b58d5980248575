#include "broker/tracing/trace_join.h"

#include <string>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/tracing/trace_hub.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

// The hubs of two nodes, and a reader of their trace.
struct TracedNodes {
    TracedNodes() { (void)round(); }

    mqtt::TraceMark publish() {
        TraceEvent event{.what = "publish", .topic = "t", .outcome = "pending"};
        event.mark = {++packets, here.wanting(event)};
        here.note(event);
        return event.mark;
    }
    std::vector<v1::TraceLine> round(TraceJoin::Time later = TraceJoin::Time(200)) {
        v1::TraceQuestion asked;
        asked.set_id(7);
        v1::TraceTailReply reply;
        for (TraceHub* hub : {&here, &there}) {
            v1::TracePart part;
            REQUIRE(hub->take(asked, part).ok());
            reply.mutable_lines()->MergeFrom(part.lines());
            reply.mutable_reports()->MergeFrom(part.reports());
        }
        join.pass(reply, now += later, false);
        CHECK(reply.reports().empty());
        return {reply.lines().begin(), reply.lines().end()};
    }
    void queue(mqtt::TraceMark mark, int sessions) {
        mqtt::Sighting sighting{.mark = mark, .reached = 1};
        for (int i = 0; i < sessions; ++i)
            sighting.add("s" + std::to_string(i), mqtt::Fate::Queued);
        there.report(sighting);
    }

    TraceHub here;
    TraceHub there;
    TraceJoin join;
    TraceJoin::Time now{0};
    uint64_t packets = 0;
};

}  // namespace

TEST_CASE("A publish is shown when every destination has reported, before the lines behind it") {
    TracedNodes nodes;
    const mqtt::TraceMark mark = nodes.publish();
    nodes.here.note({.what = "disconnect", .outcome = "disconnect"});
    nodes.here.answer(mark, {});
    nodes.there.report({.mark = mark, .routed = true, .destinations = 2});
    nodes.queue(mark, 8);
    CHECK(nodes.round().empty());
    nodes.queue(mark, 30);
    const auto lines = nodes.round();
    REQUIRE(lines.size() == 2);
    CHECK(lines[0].outcome() == "queued");
    CHECK(lines[0].queued_for() == 38);
    CHECK(lines[0].receivers_size() == 10);
    CHECK_FALSE(lines[0].receivers_incomplete());
}

TEST_CASE("A publish that is queued and then refused is never shown as queued") {
    TracedNodes nodes;
    const mqtt::TraceMark mark = nodes.publish();
    nodes.there.report({.mark = mark, .routed = true, .destinations = 1});
    nodes.queue(mark, 1);
    CHECK(nodes.round().empty());
    const auto pending = nodes.round(TraceJoin::kHeldMax);
    REQUIRE(pending.size() == 1);
    CHECK(pending[0].outcome() == "pending");
    nodes.here.answer(mark, {"refused", mqtt::ReasonCode::QuotaExceeded, "no quorum"});
    const auto lines = nodes.round();
    REQUIRE(lines.size() == 1);
    CHECK(lines[0].packet() == pending[0].packet());
    CHECK(lines[0].outcome() == "refused");
    CHECK(lines[0].why() == "no quorum");
    CHECK(lines[0].queued_for() == 1);
}

TEST_CASE("A destination that never reports leaves the receivers unknown, and not empty") {
    const bool acknowledged = GENERATE(false, true);
    TracedNodes nodes;
    const mqtt::TraceMark mark = nodes.publish();
    nodes.here.answer(mark, {acknowledged ? "accepted" : ""});
    nodes.there.report({.mark = mark, .routed = true, .destinations = 1});
    CHECK(nodes.round().empty());
    CHECK(nodes.round(TraceJoin::kHeldMax).size() == 1);
    const auto lines = nodes.round(TraceJoin::kReportsWithin);
    REQUIRE(lines.size() == 1);
    CHECK(lines[0].outcome() == (acknowledged ? "accepted" : "unknown"));
    CHECK(lines[0].receivers_incomplete());
}

TEST_CASE("A drop at the owner outranks the answer of the publisher's node, in either order") {
    TracedNodes nodes;
    const mqtt::TraceMark mark = nodes.publish();
    const bool drop_first = GENERATE(false, true);
    TraceHub& owner = drop_first ? nodes.here : nodes.there;
    owner.report({.mark = mark, .code = mqtt::ReasonCode::QuotaExceeded});
    nodes.here.answer(mark, {});
    CHECK(nodes.round().empty());
    const auto lines = nodes.round();
    REQUIRE(lines.size() == 1);
    CHECK(lines[0].outcome() == "dropped");
    CHECK(lines[0].reason_code() == 0x97);
}

TEST_CASE("Nothing is marked for a trace that is full, and its reports are bounded") {
    TracedNodes nodes;
    for (int i = 0; i < TraceHub::kLinesMax; ++i)
        (void)nodes.publish();
    CHECK_FALSE(static_cast<bool>(nodes.publish()));
    for (uint64_t packet = 1; packet <= 20'000; ++packet)
        nodes.there.report({.mark = {packet, 0xFF}, .reached = 1});
    v1::TraceQuestion asked;
    asked.set_id(7);
    v1::TracePart part;
    REQUIRE(nodes.there.take(asked, part).ok());
    CHECK(part.reports_size() > TraceHub::kLinesMax * 5);
    CHECK(part.reports_size() < 20'000);
}

}  // namespace quorate::broker
