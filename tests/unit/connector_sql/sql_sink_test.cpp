#include <string>

#include "tests/unit/connector_sink/pump_scene.h"
#include "tests/unit/connector_sql/full_node_heap.h"

namespace quorate::broker::connector {
namespace {

SinkPump::Options with_sql(
    const std::string& text = "SELECT value AS payload FROM message, json_each(data)") {
    SinkPump::Options options{{}, "dead", {Time(100), Time(800)}, {}, 1};
    options.sql = SqlStatement::compile(text).value();
    return options;
}

}  // namespace

TEST_CASE("where sees each row, and only what it keeps counts as a second record") {
    SinkPump::Options options = with_sql();
    options.where = Condition::parse("${json:} > 0").value();
    options.one_record = true;
    PumpScene scene(options);
    scene.connect();
    scene.deliver(1, "[0]");
    scene.deliver(2, "[0,5]");
    scene.deliver(3, "[5,6]");
    scene.deliver(4, "[7]");
    const SinkPump::Step step = scene.pump.next(scene.now);
    REQUIRE(step.batch.size() == 1);
    CHECK(step.batch[0].documents == std::vector<std::string>{"5"});
    scene.pump.on_written(scene.now, {});
    CHECK(scene.write().empty());
    REQUIRE(scene.letters.size() == 1);
    CHECK(scene.letters[0].original.cause ==
          "sql: 2 rows, but this sink takes one record per message");
    scene.answer_letter();
    CHECK(scene.write() == Numbers{4});
    CHECK(scene.done == Numbers{1, 2, 4});
    CHECK(scene.counted(Counter::Filtered) == 1);
}

TEST_CASE("A rejected row makes a dead letter of its whole message") {
    PumpScene scene(with_sql());
    scene.connect();
    scene.deliver(1, "[1,2,3]");
    scene.deliver(2, "[4]");
    scene.write({Outcome::Rejected, {}, {{0, "odd", 1}}});
    REQUIRE(scene.letters.size() == 1);
    CHECK(scene.letters[0].message.payload == "[1,2,3]");
    CHECK_FALSE(scene.letters[0].original.records);
    scene.answer_letter();
    CHECK(scene.write() == Numbers{2});
    CHECK(scene.discarded == Numbers{1});
}

TEST_CASE("A witness without rows, or for which sql fails, leaves out of turn") {
    PumpScene scene(with_sql());
    scene.connect();
    scene.deliver(1, "[1]");
    scene.write({Outcome::Refused, "no"});
    scene.deliver(2, "[]");
    scene.deliver(3, "[null]");
    scene.deliver(4, "[4]");
    Numbers probed;
    for (int step = 0; step < 20 && probed.empty(); ++step) {
        const SinkPump::Step next = scene.pump.next(scene.now);
        if (next.kind == Do::Connect) scene.connect();
        if (next.kind == Do::Write) scene.pump.on_written(scene.now, {Outcome::Refused, "no"});
        if (next.kind == Do::Probe) probed.push_back(next.batch[0].number);
        if (!scene.letters.empty()) scene.answer_letter();
        if (next.kind == Do::Wait) scene.now += std::min(next.wait, Time(1000));
    }
    CHECK(probed == Numbers{4});
    CHECK(scene.done == Numbers{2});
    CHECK(scene.discarded == Numbers{3});
}

TEST_CASE("Messages wait in order while the node has no memory for sql") {
    PumpScene scene(with_sql());
    scene.connect();
    scene.deliver(1, "[1]");
    scene.deliver(2, "[2]");
    {
        const FullNodeHeap others;
        CHECK(scene.write().empty());
    }
    CHECK_FALSE(scene.working);
    const Time wait = scene.pump.next(scene.now).wait;
    CHECK(wait > Time(0));
    scene.now += wait;
    CHECK(scene.write() == Numbers{1, 2});
    CHECK(scene.letters.empty());
    CHECK(scene.working);
}

TEST_CASE("A step of the pump ends after a message that takes all its time") {
    std::string slow = "0";
    for (int term = 0; term < 30; ++term)
        slow += " + (payload LIKE '%" + std::string(120, 'a') + "b')";
    PumpScene scene(with_sql("SELECT " + slow + " AS n FROM message"));
    scene.connect();
    for (uint64_t number = 1; number <= 3; ++number)
        scene.deliver(number, std::string(256 * 1024, 'a'));
    CHECK(scene.write().empty());
    CHECK(scene.letters.size() == 1);
}

TEST_CASE("The topic counts towards the size of a batch with each row") {
    PumpScene scene(with_sql());
    scene.connect();
    for (uint64_t number = 1; number <= 3; ++number)
        scene.deliver(number, "[1,2,3,4,5,6,7,8]", std::string(60'000, 't'));
    CHECK(scene.write() == Numbers{1, 2});
}

}  // namespace quorate::broker::connector
