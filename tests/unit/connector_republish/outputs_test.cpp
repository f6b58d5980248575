#include <array>
#include <optional>

#include "broker/connector/definition/definition.h"
#include "broker/connector/republish/output_maker.h"
#include "broker/connector/republish/republish.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/properties.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

std::optional<OutputMaker> last_maker;

Result<std::vector<Definition>> read_rule(const std::string& keys, const std::string& more = "") {
    const std::array kinds{Kind{"republish", Queues::Data,
                                [](Section& connector, const Settings& settings) {
                                    Section republish = connector.section("republish");
                                    last_maker.emplace(republish);
                                    return read_republish(connector, settings);
                                },
                                ""}};
    const std::string text = "connectors:\n  r: {from: in/#, queue: {bytes: 1MiB}, " + more +
                             "republish: {" + keys + "}}\n";
    return read_definitions({text, "f"}, kinds);
}

Rendering outputs_for(const std::string& keys, const Message& message, std::size_t packet = 0) {
    const auto read = read_rule(keys);
    INFO((read.ok() ? "" : read.error().message));
    REQUIRE(read.ok());
    return last_maker->make(message, "s", packet);
}

Message sample_input(std::string payload) {
    Message message;
    message.number = 1;
    message.received_us = 17;
    message.client_id = "press";
    message.user = "plant";
    message.content.topic = "in/a/b";
    message.content.payload = std::move(payload);
    message.content.qos = mqtt::QoS::AtLeastOnce;
    return message;
}

TEST_CASE("an output describes its payload only if that is unchanged, and keeps the rest") {
    Message input = sample_input("{}");
    input.content.message_expiry_s = 30;
    std::string kept;
    mqtt::PropertyWriter writer(kept);
    writer.user("line", "7");
    writer.text(mqtt::PropertyId::ResponseTopic, "reply");
    writer.text(mqtt::PropertyId::CorrelationData, "id");
    mqtt::PropertyWriter(input.content.forward).byte(mqtt::PropertyId::PayloadFormatIndicator, 1);
    input.content.forward += kept;
    mqtt::PropertyWriter(input.content.forward).text(mqtt::PropertyId::ContentType, "json");

    const mqtt::Message moved = outputs_for("topic: 'new/${topic[2..]}'", input).outputs.at(0);
    CHECK(moved.topic == "new/a/b");
    CHECK(moved.payload == "{}");
    CHECK(moved.forward == input.content.forward);
    const mqtt::Message changed = outputs_for("topic: t, payload: x", input).outputs.at(0);
    CHECK(changed.forward == kept);
    CHECK(changed.message_expiry_s == 30U);
    CHECK(mqtt::decode_origin(changed.origin) == mqtt::Origin{17, "press", "plant"});
}

TEST_CASE("QoS and retain follow the keys, but a live input leaves at QoS 0") {
    Message input = sample_input("m");
    const auto output = [&input](const std::string& keys) {
        return outputs_for("topic: t, " + keys, input).outputs.at(0);
    };
    CHECK(output("qos: 2").qos == mqtt::QoS::ExactlyOnce);
    CHECK(output("retain: true").retain);
    CHECK_FALSE(output("retain: keep").retain);
    input.content.retain = true;
    CHECK(output("retain: keep").retain);
    CHECK_FALSE(output("qos: 1").retain);
    input.number = 0;
    CHECK(output("qos: 2").qos == mqtt::QoS::AtMostOnce);
}

TEST_CASE("one bad record, or too many or too large ones, leave a message without outputs") {
    Message input = sample_input("m");
    const auto cause = [&input](const std::string& keys) {
        const Rendering made = outputs_for(keys, input);
        CHECK(made.kind == Rendering::Kind::Rejected);
        CHECK(made.outputs.empty());
        return made.cause;
    };
    input.documents = {R"({"n":"a"})", R"({"n":"../set"})"};
    CHECK(cause("topic: 'o/${json:/n}'").starts_with("republish.topic: ${json:/n}"));
    CHECK(cause("topic: t, payload: '${json:/v}', retain: true").starts_with("republish.payload"));
    input.documents.assign(Session::kForwardOutputsMax + 1, "1");
    CHECK(cause("topic: t") == "it has 4097 outputs; the limit is 4096");
    input.documents.assign(9, std::string(1U << 20U, 'x'));
    CHECK(cause("topic: t") == "its outputs have more than 8388608 bytes");
    input.documents = {std::string(9U << 20U, 'x')};
    CHECK(cause("topic: t") == "its outputs have more than 8388608 bytes");
    CHECK(outputs_for("topic: t", input, 16U << 20U).outputs.size() == 1);
}

TEST_CASE("a rule's definition needs a topic whose results have a filter") {
    for (const char* keys : {"", "topic: 'a/#'", "topic: '${topic}/x'", "topic: $SYS/x",
                             "topic: t, qos: 3", "topic: t, retain: always"}) {
        INFO(keys);
        CHECK_FALSE(read_rule(keys).ok());
    }
    CHECK(read_rule("topic: 'alarms/${topic[2]}'")->at(0).driver->output_filters() ==
          std::vector<std::string>{"alarms/+"});
}

TEST_CASE("a rule's topic may begin with a delay, which a value cannot escape from") {
    const std::string keys = "topic: '$delayed/${json:/s}/late/${json:/n}'";
    CHECK(read_rule(keys)->at(0).driver->output_filters() == std::vector<std::string>{"late/+"});
    CHECK(read_rule(keys)->at(0).newest_key.level == 18);
    CHECK(outputs_for(keys, sample_input(R"({"s":5,"n":"a"})")).outputs.at(0).topic ==
          "$delayed/5/late/a");
    for (const char* payload : {R"({"s":"5/x","n":"a"})", R"({"s":-1,"n":"a"})", R"({"n":"a"})"})
        CHECK(outputs_for(keys, sample_input(payload)).cause.contains("whole number of seconds"));
    for (const char* topic : {"$delayed/soon/t", "$delayed/5", "$delayed//t", "$delayed/5/$SYS/x"})
        CHECK_FALSE(read_rule(std::string("topic: '") + topic + "'").ok());
}

TEST_CASE("a trial shows the outputs, or that there are none, or the cause of the dead letter") {
    const Definition rule = read_rule("topic: 'o/${json:/n}'", "where: '${json:/t} > 1', ")->at(0);
    const auto trial = [&rule](const char* payload) {
        return rule.driver->try_message(rule.settings, sample_input(payload)).value();
    };
    CHECK(trial(R"({"t":2,"n":"a"})").outputs.at(0).topic == "o/a");
    CHECK(trial(R"({"t":1,"n":"a"})").outcome == Trial::Outcome::Filtered);
    CHECK(trial(R"({"t":2})").outcome == Trial::Outcome::DeadLetter);
    CHECK(trial(R"({"t":2})").error.starts_with("republish.topic"));
}

}  // namespace
}  // namespace quorate::broker::connector
