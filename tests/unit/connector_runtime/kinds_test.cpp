#include "broker/connector/kinds/kinds.h"

#include "broker/connector/definition/definition.h"
#include "broker/connector/definition/newer_keys.h"
#include "broker/connector/runtime/status.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

using Texts = std::vector<std::string>;

const std::string kLogKeys = "history: {age: 7d, bytes: 1GiB}";
const std::string kBridgeKeys = "queue: {bytes: 1MiB}, out: [{topic: 'a/#'}], ";

Result<std::vector<Definition>> read_keys(const std::string& keys) {
    return read_definitions({"connectors: {c: {" + keys + "}}", "f"}, all_kinds());
}

Definition accepted_keys(const std::string& keys) {
    auto read = read_keys(keys);
    INFO((read.ok() ? keys : read.error().message));
    REQUIRE(read.ok());
    return std::move(read->front());
}

TEST_CASE("A history has its limits in the queue's, records QoS 0 and has no readers") {
    const Definition history = accepted_keys("from: ['$dead-letter/#'], " + kLogKeys);
    CHECK(history.is_history());
    CHECK(history.settings.queue.history_age_s == 7 * 86'400);
    CHECK(history.settings.queue.bytes_max == uint64_t{1} << 30U);
    CHECK(history.settings.persist_qos0);
    CHECK(history.driver->plan().needs_origin);
    CHECK(*history.driver->history_readers() == HistoryReaders{});
    CHECK(history.flow().outputs.empty());
    CHECK(history.warnings.empty());
    CHECK(accepted_keys("from: '#', " + kLogKeys).warnings.size() == 1);
}

TEST_CASE("The readers of a history are anyone, or users and groups") {
    const auto readers = [](const std::string& value) {
        const std::string keys = "from: a, history: {age: 10s, bytes: 1MiB, readers: " + value;
        return *accepted_keys(keys + "}").driver->history_readers();
    };
    CHECK(readers("anyone") == HistoryReaders{true});
    CHECK(readers("{users: anyone, groups: [g, h]}") ==
          HistoryReaders{false, {"anyone"}, {"g", "h"}});
}

TEST_CASE("A wrong history is refused with its cause") {
    std::vector<std::pair<std::string, std::string>> cases{
        {"history: {bytes: 1MiB}", "history.age is required"},
        {"history: {age: 1h}", "history.bytes is required"},
        {"history: {age: 9s, bytes: 1MiB}", "from 10s"},
        {"history: {age: never, bytes: 1MiB}", "from 10s"},
        {"history: {age: 1h, bytes: 1023KiB}", "from 1MiB"},
        {"history: {age: 1h, bytes: 33GiB}", "from 1MiB"},
        {"history: {age: 1h, bytes: 1MiB, readers: [anyone]}", "expected anyone, or"},
        {"history: {age: 1h, bytes: 1MiB, readers: {user: a}}", "did you mean users"},
        {kLogKeys + ", partitions: 2", "one partition"},
        {kLogKeys + ", sql: SELECT 1 AS a", "sql is for rules and sinks"}};
    for (const std::string key : {"queue", "where", "decode", "retained", "batch", "dead_letter"})
        cases.emplace_back(kLogKeys + ", " + key + ": x", "does not take " + key);
    for (const auto& [keys, cause] : cases) {
        const auto read = read_keys("from: a, " + keys);
        REQUIRE_FALSE(read.ok());
        INFO(read.error().message);
        CHECK(read.error().message.find(cause) != std::string::npos);
    }
}

TEST_CASE("A definition needs the highest level among the newer keys that it has") {
    const auto is_high = [](const Element& value) { return value.text == "9"; };
    const std::vector<KeyPattern> keys{{20, "a.*.b"}, {21, "c", "of 9", is_high}, {20, "d"}};
    const auto needed = [&keys](const std::string& yaml) {
        const auto read = read_elements({"connectors: {c: {" + yaml + "}}", "f"});
        REQUIRE(read.ok());
        const NewerKey newest = newest_key(read->front(), keys);
        return std::to_string(newest.level) + " " + newest.text;
    };
    CHECK(needed("a: {b: 1}, c: 8") == "0 ");
    CHECK(needed("d: 1, a: [{x: 1}, {b: 1}]") == "20 a.*.b");
    CHECK(needed("d: 1, c: 9") == "21 c of 9");
}

TEST_CASE("A bridge has outputs only where its own messages can come back") {
    const auto outputs = [](const std::string& keys, const std::string& topic) {
        return accepted_keys(kBridgeKeys + "in: [{topic: z}, {topic: '" + topic +
                             "', add_prefix: far/x}], mqtt: {url: 'tcp://h', " + keys + "}")
            .driver->output_filters();
    };
    CHECK(outputs("version: 5", "+/b").empty());
    CHECK(outputs("version: 3.1.1", "+/b").empty());
    CHECK(outputs("version: 3.1.1, allow_echo: true", "+/b") == Texts{"far/+/b"});
    CHECK(outputs("version: 3.1.1, allow_echo: true", "b/b").empty());
    CHECK(outputs("via: false", "$share/g/a/b") == Texts{"far/xa/b"});
}

TEST_CASE("A history reports its log, and no queue that an alert could take for full") {
    QueueStatus queue;
    queue.name = "h";
    queue.history.emplace().dropped_budget = 3;
    const std::string page = metrics_text({{}, {queue}});
    CHECK(page.find(R"(_dropped_total{connector="h",reason="budget"} 3)") != std::string::npos);
    CHECK(page.find(R"(_dropped_total{connector="h",reason="bytes"} 0)") != std::string::npos);
    CHECK(page.find("quorate_connector_queue_limit_bytes{") == std::string::npos);
}

}  // namespace
}  // namespace quorate::broker::connector
