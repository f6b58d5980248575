#include "broker/connector/definition/definition.h"

#include <array>

#include "broker/connector/modbus/modbus.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector::modbus {
namespace {

// `common` is on line 3, `device` on line 5 and `point` on line 8.
Result<std::vector<Definition>> define(const std::string& point,
                                       const std::string& device = "address: 127.0.0.1",
                                       const std::string& common = "to: plant/press") {
    static constexpr std::array kKinds{Kind{"modbus", Queues::Commands, read_modbus, ""}};
    const std::string text = "connectors:\n  press:\n    " + common + "\n    modbus:\n      " +
                             device + "\n      points:\n        - {name: first, coil: 0}\n" +
                             "        - {" + point + "}\n";
    return read_definitions({text, "c.yaml"}, kKinds);
}

void expect_mistake(const Result<std::vector<Definition>>& read, int line, const char* cause) {
    CAPTURE(cause);
    REQUIRE_FALSE(read.ok());
    const std::string& message = read.error().message;
    CAPTURE(message);
    CHECK(message.starts_with("c.yaml:" + std::to_string(line) + ":"));
    CHECK(message.find(cause) != std::string::npos);
}

TEST_CASE("only a connector with a writable point subscribes, and never to retained messages") {
    const auto reads = define("name: a, holding: 1");
    REQUIRE(reads.ok());
    const SessionPlan read_only = reads->front().driver->plan();
    CHECK(read_only.subscriptions.empty());
    REQUIRE(read_only.will);
    CHECK(read_only.will->topic == "plant/press/status");
    CHECK(read_only.will->retain);
    CHECK(reads->front().driver->target() == "127.0.0.1:502 unit 1");

    const auto writes = define("name: a, holding: 1, write: {max_age: 5s}", "address: '[::1]:1'");
    REQUIRE(writes.ok());
    const SessionPlan plan = writes->front().driver->plan();
    REQUIRE(plan.subscriptions.size() == 1);
    CHECK(plan.subscriptions[0].filter == "plant/press/+/set");
    CHECK(plan.subscriptions[0].retained == mqtt::RetainHandling::DoNotSend);
    CHECK(plan.needs_origin);
    CHECK(writes->front().driver->target() == "[::1]:1 unit 1");
}

TEST_CASE("a wrong point is refused with its line and cause") {
    expect_mistake(define("name: a"), 8, "exactly one of");
    expect_mistake(define("name: a, holding: 1, coil: 1"), 8, "exactly one of");
    expect_mistake(define("name: first, holding: 1"), 8, "two points");
    expect_mistake(define("name: status, holding: 1"), 8, "status topic");
    expect_mistake(define("name: a/b, holding: 1"), 8, "letters");
    expect_mistake(define("name: a, holding: 1, type: float32"), 8, "needs words");
    expect_mistake(define("name: a, input: 65535, type: int32, words: low_first"), 8, "beyond");
    expect_mistake(define("name: a, coil: 1, scale: 2"), 8, "registers only");
    expect_mistake(define("name: a, holding: 1, scale: 0"), 8, "scale");
    expect_mistake(define("name: a, input: 1, write: {max_age: 1s}"), 8, "can be written");
    expect_mistake(define("name: a, holding: 1, write: {}"), 8, "max_age");
    expect_mistake(define("name: a, holding: 1, write: {max_age: 1s, min: 2, max: 1}"), 8, "min");
}

TEST_CASE("a wrong address, topic or partition count is refused") {
    const std::string point = "name: a, holding: 1";
    for (const char* address : {"tcp://a:502", "a:0", "a:65536", "a:", "::1", "[::1", "[::1]502"})
        expect_mistake(define(point, std::string("address: '") + address + "'"), 5, "HOST:PORT");
    expect_mistake(define(point, "unit: 256\n      address: a"), 5, "unit");
    expect_mistake(define(point, "address: a", "to: plant/+"), 3, "wildcards");
    expect_mistake(define(point, "address: a", "partitions: 2\n    to: a"), 3, "no partitions");
}

TEST_CASE("keys that do not fit a point's type are refused") {
    expect_mistake(define("name: a, holding: 1, bit: 16"), 8, "bit");
    expect_mistake(define("name: a, holding: 1, bits: 2"), 8, "needs bit");
    expect_mistake(define("name: a, holding: 1, bit: 15, bits: 2"), 8, "beyond bit 15");
    expect_mistake(define("name: a, holding: 1, bit: 1, type: int16"), 8, "one register");
    expect_mistake(define("name: a, holding: 1, bit: 1, scale: 2"), 8, "numbers only");
    expect_mistake(define("name: a, coil: 1, bit: 1"), 8, "registers only");
    expect_mistake(define("name: a, holding: 1, type: string"), 8, "registers");
    expect_mistake(define("name: a, holding: 1, registers: 2"), 8, "for strings");
    expect_mistake(define("name: a, input: 65530, type: string, registers: 7"), 8, "beyond");
    expect_mistake(
        define("name: a, holding: 1, type: string, registers: 124, write: {max_age: 1s}"), 8,
        "123");
    expect_mistake(define("name: a, holding: 1, write: {max_age: 1s, function: 5}"), 8, "6, 16");
}

TEST_CASE("connectors with one address belong on one node, unless they do not share it") {
    const auto shared = define("name: a, holding: 1, unit: 254", "unit: 248\n      address: a");
    REQUIRE(shared.ok());
    CHECK(shared->front().driver->target() == "a:502 units 248, 254");
    const auto affinity = [](const std::string& device) {
        return define("name: a, holding: 1", device).value().front().driver->affinity();
    };
    CHECK(shared->front().driver->affinity() == affinity("address: 'a:502'"));
    CHECK(shared->front().driver->affinity() != affinity("address: 'a:503'"));
    CHECK(affinity("shared: false\n      address: a").empty());
}

}  // namespace
}  // namespace quorate::broker::connector::modbus
