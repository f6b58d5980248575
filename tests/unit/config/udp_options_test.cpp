#include "broker/config/checks.h"
#include "broker/config/option_list.h"
#include "broker/config/reload.h"
#include "broker/config/yaml_loader.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

Config with_listeners(const std::string& listeners, const std::string& rest = "") {
    Result<Config> config = parse_config("listeners: [" + listeners + "]\n" + rest, "q.yaml");
    INFO((config ? std::string() : config.error().message));
    REQUIRE(config.ok());
    return *config;
}

std::string listener_error(const std::string& listeners, const std::string& rest = "") {
    const Result<Config> config = parse_config("listeners: [" + listeners + "]\n" + rest, "q.yaml");
    return config.ok() ? "accepted" : config.error().message;
}

std::string listener_warnings(const std::string& listeners, const std::string& rest) {
    std::string out;
    for (const ConfigProblem& each : check_rules(with_listeners(listeners, rest)))
        out += each.expected;
    return out;
}

}  // namespace

TEST_CASE("the options of UDP listeners are read, and shown so that they read back", "[config]") {
    const Config config = with_listeners(
        "{url: mqttsn://127.0.0.1, allow_from: [192.0.2.0/24, '::1'], mqttsn: {predefined: "
        "{7: 'a\"b', 1: sensors/raw}, qos_minus_one: {user: sensors}, retry: 2s, retries: 0, "
        "max_sleep: 1h, session_expiry: never, max_topics: 9, max_datagram: 512B, "
        "max_ignored: 0}}");
    const ListenerConfig& listener = config.listeners[0];
    CHECK(listener.url.text() == "mqttsn://127.0.0.1:1884");
    CHECK(listener.allow_from == std::vector<std::string>{"192.0.2.0/24", "::1"});
    CHECK(listener.mqttsn == MqttSnConfig{{{1, "sensors/raw"}, {7, "a\"b"}},
                                          "sensors",
                                          Milliseconds(2'000),
                                          0,
                                          std::chrono::hours(1),
                                          kNever,
                                          9,
                                          ByteSize{512},
                                          0});
    const std::string shown = value_text(*find_option("listeners"), config);
    CHECK(with_listeners(shown.substr(1, shown.size() - 2)).listeners == config.listeners);

    const Config secure = with_listeners(
        "{url: quic://127.0.0.1, tls: {cert: c, key: k}, quic: {retry: always, migration: no, "
        "max_streams: 3}},"
        "{url: mqttsns://127.0.0.1, tls: {psk_file: p}}",
        "sparkplug: {aware: true, replace_death_time: true}");
    CHECK(secure.listeners[0].url.port == 14'567);
    CHECK(secure.listeners[0].quic == QuicConfig{QuicRetry::Always, false, 3});
    CHECK(secure.listeners[1].url.port == 8'884);
    CHECK(secure.sparkplug == SparkplugConfig{true, true});
}

TEST_CASE("a wrong UDP listener is refused with the cause", "[config]") {
    const std::string sn = "{url: mqttsn://127.0.0.1, ";
    const std::string quic = "{url: quic://127.0.0.1, tls: {cert: c, key: k";
    const std::vector<std::pair<std::string, std::string>> cases = {
        {"{url: mqttsn://192.0.2.1, auth: {allow_anonymous: true}}", "Set allow_from"},
        {"{url: mqttsn://192.0.2.1, allow_from: 192.0.2.0/24}", "no client can connect"},
        {sn + "allow_from: []}", "leave it out to allow all"},
        {sn + "allow_from: [192.0.2.1/24]}", "without host bits"},
        {"{url: 'unix:///a', allow_from: 192.0.2.1}", "does not apply to a Unix socket"},
        {sn + "proxy_protocol: true}", "proxy_protocol: does not apply"},
        {sn + "tls: {psk_file: p}}", "expected mqttsns://"},
        {sn + "quic: {retry: never}}", "expected quic://"},
        {"{url: tcp://127.0.0.1, mqttsn: {retries: 1}}", "expected mqttsn:// or mqttsns://"},
        {sn + "mqttsn: {predefined: {0: a}}}", "a topic ID from 1 to 65534"},
        {sn + "mqttsn: {predefined: {65535: a}}}", "a topic ID from 1 to 65534"},
        {sn + "mqttsn: {predefined: {1: a, 0x1: b}}}", "predefined.1: set twice"},
        {sn + "mqttsn: {predefined: {1: a, 2: a}}}", "already has another ID"},
        {sn + "mqttsn: {predefined: [a]}}", "such as {1: sensors/raw}"},
        {sn + "mqttsn: {qos_minus_one: true}}", "{user: sensors}"},
        {sn + "mqttsn: {retry: 10}}", "with a unit"},
        {sn + "mqttsn: {max_sleep: 19h}}", "max_sleep: expected a duration"},
        {sn + "mqttsn: {max_datagram: 64KiB}}", "max_datagram: expected a size"},
        {"quic://127.0.0.1", "expected tls.cert and tls.key"},
        {quic + ", max_version: 1.2}}", "QUIC needs TLS 1.3"},
        {quic + ", psk_file: p}}", "psk_file: is not supported with QUIC"},
        {quic + "}, quic: {retry: sometimes}}", "`under_load`, `always`, `never`"},
        {"{url: mqttsns://127.0.0.1, tls: {psk_file: p, min_version: 1.3}}", "only DTLS 1.2"},
        {quic + "}}, mqttsn://127.0.0.1:14567", "already used by another listener"}};
    for (const auto& [listeners, words] : cases) {
        const std::string error = listener_error(listeners);
        INFO(listeners << "\n" << error);
        CHECK(error.find(words) != std::string::npos);
    }
}

TEST_CASE("an MQTT-SN listener for everybody or for nobody is named at start", "[config]") {
    const std::string open = "auth: {allow_anonymous: true}";
    const auto says = [](const std::string& all, const char* words) {
        return all.find(words) != std::string::npos;
    };
    CHECK(says(listener_warnings("{url: mqttsn://192.0.2.1, allow_from: 0.0.0.0/0}", open),
               "allows every address"));
    CHECK(says(listener_warnings("{url: mqttsns://192.0.2.1, tls: {cert: c, key: k}}", open),
               "does not authenticate clients"));
    CHECK(listener_warnings("{url: mqttsns://192.0.2.1, tls: {psk_file: p}}", open).empty());
    CHECK(says(listener_warnings("mqttsn://127.0.0.1", "auth: {allow_anonymous: false}"),
               "no client can connect"));
    CHECK(says(listener_error("mqttsn://127.0.0.1", "auth: {password_file: users}"),
               "Add `auth: {allow_anonymous: true}` to this listener"));
}

TEST_CASE("a UDP and a TCP listener may have the same port", "[config]") {
    CHECK(listener_error("tcp://127.0.0.1:1883, mqttsn://127.0.0.1:1883") == "accepted");
    CHECK(listener_error("'tcp://*:1883', mqttsn://127.0.0.1:1883",
                         "auth: {allow_anonymous: true}") == "accepted");
}

TEST_CASE("a reload applies allow_from, but not the options of a protocol", "[config]") {
    const Config running = with_listeners("mqttsn://127.0.0.1");
    const Config narrowed = with_listeners("{url: mqttsn://127.0.0.1, allow_from: 127.0.0.2}");
    CHECK(merge_reload(running, narrowed, {}).config.listeners == narrowed.listeners);
    const Reload refused = merge_reload(
        running, with_listeners("{url: mqttsn://127.0.0.1, mqttsn: {retries: 1}}"), {});
    CHECK(refused.refused.size() == 1);
    CHECK(refused.config.listeners == running.listeners);
}

}  // namespace quorate::broker
