#include "broker/connector/bridge/bridge.h"

#include <array>
#include <string>

#include "broker/connector/bridge/core/mapping.h"
#include "broker/connector/bridge/core/rate_limit.h"
#include "broker/connector/bridge/transport/endpoint.h"
#include "broker/connector/bridge/transport/websocket_client.h"
#include "broker/connector/definition/definition.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector::bridge {
namespace {

// Empty if the definition is accepted.
std::string refusal(const std::string& keys, const std::string& rest = "in: [{topic: a}]") {
    static constexpr std::array kKinds{Kind{"mqtt", Queues::DataIfOut, read_bridge, ""}};
    const std::string text =
        "connectors:\n b: {queue: {bytes: 1MiB}, mqtt: {" + keys + "}, " + rest + "}";
    const auto read = read_definitions({text, "c.yaml"}, kKinds);
    return read ? "" : read.error().message;
}

bool says(const std::string& message, std::string_view cause) {
    UNSCOPED_INFO(message);
    return message.starts_with("c.yaml:2: ") && message.find(cause) != std::string::npos &&
           message.find("hunter2") == std::string::npos;
}

}  // namespace

TEST_CASE("a wrong bridge is refused with its cause and without secrets", "[bridge]") {
    const std::string url = "url: 'tcp://h'";
    const std::string both = "out: [{topic: 'a/#'}], in: [{topic: '+/b'}]";
    CHECK(refusal(url).empty());
    CHECK(refusal(url + ", version: 3.1.1", both).empty());
    CHECK(says(refusal("url: 'tcp://u:hunter2@h'"), "password_file"));
    CHECK(says(refusal(url + ", password: hunter2"), "password_file"));
    CHECK(says(refusal(url + ", client_id: a, test_client_id: a-1"), "would displace"));
    CHECK(says(refusal("url: 'http://h'"), "must begin with"));
    CHECK(says(refusal(url + ", tls: {ca: x}"), "tls needs"));
    CHECK(says(refusal(url, "in: []"), "at least one rule"));
    CHECK(says(refusal(url, "in: [{topic: 'a/#', strip_prefix: b/}]"), "strip_prefix"));
    CHECK(says(refusal(url + ", version: 3.1.1, bridge_flag: false", both), "would come back"));
    CHECK(says(refusal(url + ", profile: aws_iot"), "client_id is required"));
    CHECK(says(refusal(url + ", profile: aws_iot, client_id: d, keep_alive: 5s"), "keep_alive"));
    CHECK(
        says(refusal(url + ", profile: aws_iot, client_id: d", "in: [{topic: a/2/3/4/5/6/7/8/9}]"),
             "8 levels"));
    CHECK(says(
        refusal(url + ", profile: azure_iot_hub, client_id: d", "partitions: 2, out: [{topic: a}]"),
        "one connection"));
}

TEST_CASE("URLs", "[bridge]") {
    CHECK(parse_endpoint("mqtts://h")->text() == "tls://h:8883");
    CHECK(parse_endpoint("ws://[::1]:9/p?token=x")->text() == "ws://[::1]:9");
    for (const char* url : {"tcp://", "tcp://h:0", "tcp://h:65536", "tcp://h/p", "tcp://[::1",
                            "ws://h/a b", "ws://h\r\n/"})
        CHECK_FALSE(parse_endpoint(url).ok());
    CHECK(websocket_accept("dGhlIHNhbXBsZSBub25jZQ==") == "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
}

TEST_CASE("the first matching rule maps a topic", "[bridge]") {
    const auto qos = mqtt::QoS::AtLeastOnce;
    const std::vector<Rule> rules{
        {"a/x", qos, "a/x", "one"}, {"a/#", qos, "a/", "b/"}, {"$share/g/c/+", qos, "c/", ""}};
    CHECK(map_topic(rules, "a/x") == "one");
    CHECK(map_topic(rules, "a/y/z") == "b/y/z");
    CHECK(map_topic(rules, "a") == "b");
    CHECK(map_topic(rules, "c/d") == "d");
    CHECK_FALSE(map_topic(rules, "d").has_value());
}

TEST_CASE("properties of IoT Hub are escaped in both directions", "[bridge]") {
    std::string properties;
    mqtt::PropertyWriter writer(properties);
    writer.user("topic", "forged");
    writer.user("$.mid", "forged");
    writer.user("k&", "v=/#");
    Options options;
    options.client_id = "d";
    CHECK(hub_event_topic(options, "a/b c", properties) ==
          "devices/d/messages/events/topic=a%2Fb%20c&k%26=v%3D%2F%23");
    CHECK(parse_hub_topic("d", "devices/d/messages/devicebound/x&topic=a%2Fb")->topic == "a/b");
    CHECK(parse_hub_topic("d", "devices/d/messages/devicebound/topic=%23%")->topic ==
          "devicebound");
    CHECK_FALSE(parse_hub_topic("d", "devices/e/messages/devicebound/").has_value());
}

TEST_CASE("IoT Hub gets the configured content type unless the message has one", "[bridge]") {
    Options options;
    options.client_id = "d";
    options.content_type = "application/json";
    options.content_encoding = "utf-8";
    CHECK(hub_event_topic(options, "a", "") ==
          "devices/d/messages/events/topic=a&$.ct=application%2Fjson&$.ce=utf-8");
    std::string properties;
    mqtt::PropertyWriter(properties).text(mqtt::PropertyId::ContentType, "text/csv");
    CHECK(
        hub_event_topic(options, "a", properties).ends_with("topic=a&$.ct=text%2Fcsv&$.ce=utf-8"));
    CHECK(says(refusal("url: 'tcp://h', content_type: text/csv"), "azure_iot_hub"));
}

TEST_CASE("AWS does not count the prefix of Basic Ingest", "[bridge]") {
    RemoteLimits limits;
    limits.topic_size = 256;
    limits.topic_levels = 8;
    limits.basic_ingest = true;
    const auto fits = [&](const std::string& topic) {
        mqtt::PublishFields fields;
        fields.topic = topic;
        return violation(limits, fields, 1) == nullptr;
    };
    CHECK(fits("$aws/rules/r/1/2/3/4/5/6/7/8"));
    CHECK(fits("$aws/rules/r/" + std::string(256, 'x')));
    CHECK(fits("$aws/rules/r"));
    CHECK_FALSE(fits("$aws/rules/r/1/2/3/4/5/6/7/8/9"));
    CHECK_FALSE(fits("$aws/rules/r/" + std::string(257, 'x')));
    CHECK_FALSE(fits("$aws/things/r/1/2/3/4/5/6"));
}

TEST_CASE("Event Grid takes 15 levels", "[bridge]") {
    const std::string grid = "url: 'tcp://h', profile: azure_event_grid, client_id: d";
    const std::string levels = "a/2/3/4/5/6/7/8/9/10/11/12/13/14/15";
    CHECK(refusal(grid, "in: [{topic: " + levels + "}]").empty());
    CHECK(says(refusal(grid, "in: [{topic: " + levels + "/16}]"), "15 levels"));
}

TEST_CASE("no second exceeds a rate limit", "[bridge]") {
    RateLimit limit(100);
    std::vector<Time> uses;
    for (Time now{5000}; now < Time(10'000); ++now) {
        for (; now >= limit.ready_at(); uses.push_back(now))
            limit.use(now, 1);
    }
    CHECK(uses.size() > 450);
    for (std::size_t i = 100; i < uses.size(); ++i)
        REQUIRE((uses[i] - uses[i - 100]).count() > 1000);
}

}  // namespace quorate::broker::connector::bridge
