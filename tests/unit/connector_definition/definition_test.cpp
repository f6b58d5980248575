#include "broker/connector/definition/definition.h"

#include <array>

#include "broker/connector/definition/partition_limits.h"
#include "cluster/sessions/queue.h"
#include "cluster/topics/selector.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

using namespace std::chrono_literals;

static_assert(kQueueMessagesMax <= cluster::SessionQueue::kSpanMax);
static_assert(kPartitionsMax <= cluster::Selector::kModulusMax);

// A kind that uses every call of Section. Its target is what it has read.
class EchoDriver final : public Driver {
  public:
    explicit EchoDriver(Section& connector) : from_(connector.texts("from")) {
        (void)connector.sections("out");
        Section own = connector.section(connector.has("mqtt") ? "mqtt" : "http");
        own.refuse_secret("password", "password_file");
        read_ = own.text("url", "");
        Section tls = own.section("tls");
        read_ += read_tls_files(tls).key;
        Section columns = own.section("columns");
        for (const std::string& key : columns.keys())
            read_ += key + (columns.templated(key).constant() ? "=" : "$");
        for (Section& point : own.sections("points")) {
            read_ += point.text("name");
            read_ += " " + std::to_string(point.number("unit", {1, 255}, 1));
            read_ += " " + std::to_string(point.real("scale", 1));
            read_ += point.flag("write", false) ? " w;" : " r;";
        }
    }

    [[nodiscard]] SessionPlan plan() const override {
        SessionPlan out;
        for (const std::string& filter : from_)
            out.subscriptions.push_back({filter});
        return out;
    }
    [[nodiscard]] std::string target() const override { return read_; }
    void run(const RunContext& /*context*/) const override {}
    [[nodiscard]] Result<std::string> test(const Secrets& /*secrets*/,
                                           const Interrupt& /*interrupt*/) const override {
        return read_;
    }

  private:
    std::vector<std::string> from_;
    std::string read_;
};

std::unique_ptr<Driver> read_echo(Section& connector, const Settings& /*settings*/) {
    return std::make_unique<EchoDriver>(connector);
}

constexpr std::array kEchoKinds{Kind{"mqtt", Queues::DataIfOut, read_echo, ""},
                                Kind{"http", Queues::Data, read_echo, ""},
                                Kind{"kafka", Queues::Data, nullptr, "QUORATE_KAFKA"},
                                Kind{"opcua", Queues::Commands, nullptr, "UA", "Use the image"}};

std::string mistake_of(const DefinitionSource& source) {
    const auto read = read_definitions(source, kEchoKinds);
    return read.ok() ? "accepted" : read.error().message;
}

Definition only_definition(const std::string& text) {
    auto read = read_definitions({text, "f"}, kEchoKinds);
    INFO((read.ok() ? text : read.error().message));
    REQUIRE(read.ok());
    REQUIRE(read->size() == 1);
    return std::move(read->front());
}

// The connector `c`, whose keys begin in line 3.
std::string with_keys(std::string_view keys) {
    std::string text = "connectors:\n  c:\n    ";
    for (const char c : keys)
        text += c == '\n' ? std::string("\n    ") : std::string(1, c);
    return text + "\n";
}

void check_mistakes(const std::vector<std::pair<std::string, std::string>>& cases) {
    for (const auto& [keys, start] : cases)
        CHECK(mistake_of({with_keys(keys), "f"}).substr(0, start.size()) == start);
}

TEST_CASE("A definition that names no partitions can take over a stored number") {
    const std::string keys = "mqtt: {columns: {b: x, a: y}}\nqos0: live\nwhere: ''";
    const Definition plain = only_definition(with_keys(keys));
    const Definition named = only_definition(with_keys("partitions: 64\n" + keys));
    CHECK((named.names_partitions && !plain.names_partitions));
    const Result<Definition> kept = with_partitions(plain, 64, kEchoKinds);
    REQUIRE(kept.ok());
    CHECK(kept->settings.partitions == 64);
    CHECK(kept->text == named.text);
}

TEST_CASE("The common keys have defaults") {
    const Definition definition = only_definition(with_keys("mqtt:"));
    const Settings& settings = definition.settings;
    CHECK(definition.kind == "mqtt");
    CHECK(settings.name == "c");
    CHECK(settings.nodes.empty());
    CHECK(settings.partitions == 1);
    CHECK(settings.queue.messages_max == kQueueMessagesMax);
    CHECK(settings.queue.bytes_max == 16U << 20U);
    CHECK(settings.queue.policy == cluster::QueuePolicy::Reject);
    CHECK(settings.queue.by_default);
    CHECK_FALSE(settings.persist_qos0);
    CHECK(settings.dead_letter == "$dead-letter/c");
    CHECK(settings.where.empty());
    CHECK(settings.retry.max == RetrySettings().max);
}

TEST_CASE("Limits that a definition leaves out depend on the feature level") {
    using enum cluster::QueuePolicy;
    const auto limits = [](const std::string& keys, bool keeps) {
        return partition_limits(
            only_definition(with_keys("mqtt:\npartitions: 2\n" + keys)).settings, 1, keeps);
    };
    constexpr uint64_t kHalf = uint64_t{1} << 30U;
    const PartitionLimits now = limits("queue: {bytes: 2GiB}", true);
    CHECK(now.queue == cluster::QueueLimits{12'000'000, kHalf, Reject, 1, 2, false, 0, 0, 0, true});
    CHECK(now.dead_letters.messages == 12'000'000);
    CHECK(now.dead_letters.bytes == kHalf);
    const PartitionLimits before = limits("queue: {bytes: 2GiB}", false);
    CHECK(before.queue == cluster::QueueLimits{500'000, kHalf, DropOldest, 1, 2});
    CHECK(before.dead_letters.messages == 50'000);
    CHECK(before.dead_letters.bytes == 32U << 20U);
    for (const bool keeps : {false, true}) {
        const PartitionLimits named = limits(
            "queue: {bytes: 2GiB, messages: 10, full: reject}\n"
            "dead_letter_queue: {messages: 4, bytes: 2KiB}",
            keeps);
        CHECK(named.queue == cluster::QueueLimits{5, kHalf, Reject, 1, 2});
        CHECK(named.dead_letters.messages == 2);
        CHECK(named.dead_letters.bytes == 1024);
    }
}

TEST_CASE("What a kind queues decides whether queue.bytes is required, whatever its name") {
    const auto accepts = [](Queues queues) {
        const std::array kinds{Kind{"lake", queues, read_echo, ""}};
        return read_definitions({with_keys("lake:"), "f"}, kinds).ok();
    };
    CHECK_FALSE(accepts(Queues::Data));
    CHECK(accepts(Queues::DataIfOut));
    CHECK(accepts(Queues::Commands));
}

TEST_CASE("The common keys are read") {
    const Settings settings =
        only_definition(
            with_keys("http: {}\nnodes: [n1, n2]\npartitions: 16\nqos0: Persist\nfrom: '#'\n"
                      "queue: {messages: 12000000, bytes: 2GiB, full: reject}\n"
                      "dead_letter: $dead/c\nwhere: ${user} == 'a'\nretry: {min: 1s, max: 2m}"))
            .settings;
    CHECK(settings.nodes == std::vector<std::string>{"n1", "n2"});
    CHECK(settings.partitions == 16);
    CHECK(settings.queue.messages_max == kQueueMessagesMax);
    CHECK(settings.queue.bytes_max == uint64_t{2} << 30U);
    CHECK(settings.queue.policy == cluster::QueuePolicy::Reject);
    CHECK(settings.persist_qos0);
    CHECK(settings.dead_letter == "$dead/c");
    CHECK(settings.where.needs_origin());
    CHECK(settings.retry.min == 1s);
    CHECK(settings.retry.max == 2min);
    CHECK(only_definition(with_keys("mqtt:\nretry: {min: 1m}")).settings.retry.max == 1min);
    CHECK(only_definition(with_keys("mqtt:\nretry: {max: 5ms}")).settings.retry.min == 5ms);
}

TEST_CASE("A kind reads its keys") {
    const Definition definition = only_definition(
        with_keys("mqtt:\n  columns: {z: '${qos}', a: b}\n  points:\n"
                  "  - {name: p, unit: 0x10, scale: -0.5, write: yes}\n  - name: q"));
    CHECK(definition.driver->target() == "z$a=p 16 -0.500000 w;q 1 1.000000 r;");
    CHECK(only_definition(with_keys("mqtt: {points: {name: p}}")).driver->target() ==
          "p 1 1.000000 r;");
}

TEST_CASE("A wrong common key is refused with its line") {
    check_mistakes({
        {"from: a", "f:2: connector c: it needs one of the keys mqtt, http, kafka"},
        {"mqtt:\nhttp:", "f:4: connector c: it has both mqtt and http"},
        {"kafka: {}",
         "f:3: connector c: this build lacks kafka; it needs the build option "
         "-DQUORATE_KAFKA=ON"},
        {"to: a\nopcua: {}",
         "f:4: connector c: this build lacks opcua; it needs the build option -DUA=ON. Use the "
         "image"},
        {"http:", "f:2: connector c: queue.bytes is required"},
        {"mqtt:\nout: []\nqueue:\n  full: reject", "f:5: connector c: queue.bytes is required"},
        {"http:\nqueue: {bytes: }", "f:4: connector c: queue.bytes has no value"},
        {"mqtt:\nqueue: 1GiB", "f:4: connector c: queue: expected a mapping"},
        {"mqtt:\nqueue: {bytes: 1}", "f:4: connector c: queue.bytes: expected a size from 1KiB"},
        {"mqtt:\nqueue: {messages: 12000001}", "f:4: connector c: queue.messages: expected"},
        {"mqtt:\nqueue: {full: pace}", "f:4: connector c: queue.full: expected one of drop_oldest"},
        {"mqtt:\npartitions: 0", "f:4: connector c: partitions: expected a whole number from 1"},
        {"mqtt:\npartitions: 65", "f:4: connector c: partitions: expected"},
        {"mqtt:\nnodes: n1, n2", "f:4: connector c: nodes: expected a list"},
        {"mqtt:\nretry: {min: 2s, max: 1s}", "f:4: connector c: retry.max is below retry.min"},
        {"mqtt:\nretry: {max: never}", "f:4: connector c: retry.max: expected a duration"},
        {"mqtt:\nwhere: t > 1", "f:4: connector c: where: expected a placeholder"},
        {"mqtt:\ndead_letter: a/#", "f:4: connector c: dead_letter: expected a topic"},
        {"mqtt:\ndead_letter: $SYS/a", "f:4: connector c: dead_letter: only the broker"},
        {"mqtt:\nfrom: '#'\ndead_letter: a", "f:5: connector c: its own filter \"#\" matches"},
        {"mqtt:\nfrom: $dead-letter/+", "f:4: connector c: its own filter"},
        {"mqtt:\nfrom: a/#/b", "f:4: connector c: \"a/#/b\" is not a valid topic filter"},
        {"mqtt:\nfrom: " + std::string(64, '/'), "f:4: connector c: the topic filter"},
        {"mqtt:\nfrom:\n- a\n- #", "f:4: connector c: from: expected texts that are not empty"},
    });
}

TEST_CASE("A wrong key of a kind is refused with its line") {
    check_mistakes({
        {"mqtt:\n  url: [a]", "f:4: connector c: mqtt.url: expected a text, got a list"},
        {"mqtt:\n  url: a\n  url: b", "f:5: connectors.c.mqtt.url: set twice"},
        {"mqtt:\n  url: \"\\0\"", "f:4: connector c: expected UTF-8 text without NUL"},
        {"mqtt:\n  url: caf\xE9", "f:4: connector c: expected UTF-8"},
        {"mqtt:\n  points:\n  - name: a\n  - unit: 1", "f:6: connector c: mqtt.points.name is req"},
        {"mqtt:\n  points: [a]", "f:4: connector c: mqtt.points: expected a list of mappings"},
        {"mqtt:\n  points: {name: ''}", "f:4: connector c: mqtt.points.name: expected a text"},
        {"mqtt:\n  points: {name: a, scale: inf}", "f:4: connector c: mqtt.points.scale: expected"},
        {"mqtt:\n  points: {name: a, write: 2}", "f:4: connector c: mqtt.points.write: expected"},
        {"mqtt:\n  columns:\n    a: ${x}", "f:5: connector c: mqtt.columns.a: ${x}: unknown"},
        {"mqtt:\n  tls: {cert: a}", "f:4: connector c: tls.cert and tls.key must be set together"},
    });
}

TEST_CASE("An unknown key gets a suggestion, also when it makes another one missing") {
    check_mistakes({
        {"mqtt:\nform: a", "f:4: connector c: unknown key form; did you mean from?"},
        {"mqtt:\n  URL: a", "f:4: connector c: unknown key URL; did you mean url?"},
        {"from: a\nhttps: {}", "f:4: connector c: unknown key https; did you mean http?"},
        {"http:\nqeue: {bytes: 1GiB}", "f:4: connector c: unknown key qeue; did you mean queue?"},
        {"http:\nqueue: {byte: 1GiB}", "f:4: connector c: unknown key byte; did you mean bytes?"},
        {"mqtt:\nretry: {delay: 1s}", "f:4: connector c: unknown key delay; expected one of max"},
    });
}

TEST_CASE("A template without quotes in a flow collection gets a hint") {
    for (const char* keys :
         {"mqtt: {url: ${topic}}", "mqtt: {url: ${topic}, columns: {}}", "mqtt: {url: a/${qos}/b}",
          "mqtt: {columns: {a: ${topic[2]}}}", "mqtt: {columns: {a: ${json:/t}, b: c}}",
          "mqtt: {columns: {a: b,\n  c: ${user}\n  }}", "mqtt:\nfrom: [${topic}]"}) {
        const std::string message = mistake_of({with_keys(keys), "f"});
        INFO(keys << ": " << message);
        CHECK(message.find("put a value with ${...} in quotes") != std::string::npos);
    }
}

TEST_CASE("No message quotes a secret") {
    for (const char* keys : {"mqtt: {password: hunter2}", "mqtt: {password:hunter2}",
                             "mqtt: {token=hunter2}", "mqtt: hunter2", "mqtt:\nqos0: hunter2",
                             "mqtt: {tls: {cert: a, key: -----BEGIN hunter2}}"}) {
        const std::string message = mistake_of({with_keys(keys), "f"});
        INFO(message);
        CHECK(message.starts_with("f:"));
        CHECK(message.find("hunter2") == std::string::npos);
    }
    CHECK(mistake_of({with_keys("mqtt: {password: a}"), "f"}).ends_with("in password_file"));
}

TEST_CASE("The document has only definitions, unless it is a configuration") {
    for (const char* text : {"", "connectors:", "connectors: {}", "log: {level: debug}"}) {
        CHECK(mistake_of({text, "f"}).starts_with("f:1: "));
        CHECK(mistake_of({text, "f", true}) == "accepted");
    }
    const std::vector<std::pair<std::string, std::string>> cases{
        {"- a", "f:1: expected a mapping"},
        {"connectors: [a]", "f:1: connectors: expected a mapping"},
        {"connectors:\nconnectors:", "f:2: connectors: set twice"},
        {"connectors:\n  a: b", "f:2: connector a: expected a mapping"},
        {"connectors:\n  a/b: {mqtt: }", "f:2: the name of a connector"},
        {"connectors:\n  " + std::string(65, 'a') + ": {mqtt: }", "f:2: the name of a connector"},
        {"connectors:\n  a: {mqtt: }\n  a: {mqtt: }", "f:3: connectors.a: set twice"}};
    for (const auto& [text, start] : cases)
        CHECK(mistake_of({text, "f", true}).substr(0, start.size()) == start);
}

TEST_CASE("Messages name the origin of a generated line") {
    const std::vector<std::string> places{"", "", "old.conf:9"};
    CHECK(mistake_of({with_keys("kafka:"), "f", true, places}).starts_with("old.conf:9: conn"));
    CHECK(mistake_of({with_keys("http:"), "f", true, places}).starts_with("f: connector c"));
    CHECK(mistake_of({with_keys("mqtt:\nx:"), "f", true, places}).starts_with("f: connector c"));
}

TEST_CASE("Definitions are bounded") {
    std::string many = "connectors:\n";
    for (std::size_t i = 0; i < kConnectorsMax; ++i)
        many += "  c" + std::to_string(i) + ": {mqtt: }\n";
    CHECK(mistake_of({many, "f"}) == "accepted");
    CHECK(mistake_of({many + "  d: {mqtt: }", "f"}).ends_with("at most 256 connectors"));

    std::string filters = "mqtt:\nfrom:";
    for (std::size_t i = 0; i < kSubscriptionsMax; ++i)
        filters += "\n- t" + std::to_string(i);
    CHECK(mistake_of({with_keys(filters), "f"}) == "accepted");
    CHECK(mistake_of({with_keys(filters + "\n- u"), "f"}).ends_with("at most 1000 topic filters"));

    const std::string half(kDefinitionBytesMax / 2, 'a');
    CHECK(mistake_of({with_keys("mqtt: {url: &u " + half + ", columns: {a: *u}}"), "f"})
              .ends_with("limit of 1536 KiB"));
    // Quotes take twice the room in the stored text.
    CHECK(mistake_of({with_keys("mqtt: {url: '" + std::string(half.size(), '"') + "'}"), "f"})
              .find("limit of 1536 KiB: as it is stored") != std::string::npos);
}

TEST_CASE("Equal definitions have equal texts") {
    const std::string text =
        "connectors:\n"
        "  c:\n"
        "    from:\n"
        "      - \"a/#\"\n"
        "    mqtt:\n"
        "      columns:\n"
        "        z: \"${qos}\"\n"
        "        a: \"null\"\n"
        "      points:\n"
        "        - name: p\n"
        "          unit: 2\n"
        "      tls: {}\n"
        "    where: null\n";
    CHECK(only_definition(text).text == text);
    CHECK(only_definition("x-p: &p {unit: '2'}\r\nconnectors: # all\r\n"
                          "  c: {where: , mqtt: {tls: {}, points: [{<<: *p, name: p}],\r\n"
                          "      columns: {z: '${qos}', a: 'null'}}, from: [a/#]}\r\n")
              .text == text);
}

TEST_CASE("The stored text keeps every character") {
    const Definition first = only_definition(with_keys(
        R"(mqtt: {url: " \"\\\t\n\r\e\x7f\u0085\u00a0\u2028\ufeff\U0001F600 #: ", columns: )"
        R"({"<<": "~", "- a": "*a", "\u201ca": "&b"}})"));
    const Definition second = only_definition(first.text);
    CHECK(second.driver->target() == first.driver->target());
    CHECK(second.text == first.text);
    CHECK(first.text.find('\x1B') == std::string::npos);
}

TEST_CASE("a placeholder that nothing expands gets a warning, which quotes no value") {
    const Definition definition = only_definition(R"(connectors:
  c:
    from: ["a/${topic}", "b/${topic}"]
    where: ${json:/t} > 1
    dead_letter: dead/${topic[2]}
    queue: {bytes: 1MiB}
    http:
      url: a$b{c}${
      columns: {v: "${payload}", "${topic}": x}
      points: [{name: "secret${id}"}]
)");
    const std::string value =
        ": a placeholder is not expanded in this value; it is taken literally";
    CHECK(definition.warnings ==
          std::vector<std::string>{"connector c: from" + value, "connector c: dead_letter" + value,
                                   "connector c: http.columns.${topic}: a placeholder is not "
                                   "expanded in this name; it is taken literally",
                                   "connector c: http.points.name" + value});
}

}  // namespace
}  // namespace quorate::broker::connector
