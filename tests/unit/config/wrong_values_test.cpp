// Every option and every key of a list item with values of every type. A start and a reload both
// go through load_config().
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <unistd.h>

#include "broker/config/option_list.h"
#include "broker/config/reload.h"
#include "broker/config/units.h"
#include "broker/config/yaml_loader.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using Texts = std::vector<std::string>;

// Wrong for every option and key.
const Texts kWrongShapes = {"{a: b}", "{a: [b]}", "[[a]]", "[{a: b}]", "[null]", "{[a]: b}"};
// A value of each type, and near misses.
const Texts kScalars = {"true", "7",        "-1",   "1.5",         "99999999999999999999999",
                        "30s",  "never",    "1MiB", "10/s",        "1MiB/s",
                        "h:1",  "required", "off",  "interval:1s", "\"a\\0b\""};

// Which of kScalars a type may take, if its range allows.
bool may_take(const std::string& type, const std::string& value) {
    const auto among = [&value](const Texts& good) { return std::ranges::count(good, value) > 0; };
    if (type == "text" || type == "list of names") return value != "\"a\\0b\"";
    if (type == "true or false") return among({"true", "off"});
    if (type == "count") return among({"7"});
    if (type == "size") return among({"7", "1MiB"});
    if (type == "duration") return among({"30s", "7", "1.5"});
    if (type == "duration or `never`") return among({"30s", "7", "1.5", "never"});
    if (type == "rate or `off`") return among({"10/s", "off"});
    if (type == "byte rate or `off`") return among({"1MiB/s", "10/s", "off"});
    if (type == "`auto`, `false`, `true`") return among({"true", "off"});
    if (type == "list of topic filters") return true;  // check_surroundings knows their syntax
    if (type == "list of hosts") return value.find_first_of("/:\\") == std::string::npos;
    if (type == "octal") return among({"7"});
    if (type == "host:port" || type == "list of host:port") return among({"h:1"});
    if (type.starts_with("`always`")) return among({"interval:1s"});
    return !type.starts_with("list") && type.find('`' + value + '`') != std::string::npos;
}

Texts wrong_values(const std::string& type) {
    Texts wrong = kWrongShapes;
    if (!type.starts_with("list")) wrong.insert(wrong.end(), {"[]", "[a]", "{}"});
    for (const std::string& value : kScalars) {
        if (!may_take(type, value)) wrong.push_back(value);
    }
    return wrong;
}

Texts out_of_range(const OptionRow& row) {
    const std::string type = type_text(row);
    const std::string unit = type.starts_with("duration") ? "ms" : "";
    if (type != "count" && type != "size" && unit.empty()) return {};
    Texts wrong;
    if (row.min > 0) wrong.push_back(std::to_string(row.min - 1) + unit);
    if (row.max < UINT64_MAX) wrong.push_back(std::to_string(row.max + 1) + unit);
    return wrong;
}

std::string variable_of(std::string_view path) {
    std::string name = "QUORATE_";
    for (const char c : path) {
        name += c == '.' ? std::string("__")
                         : std::string(1, c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c);
    }
    return name;
}

std::string error_from(const ConfigSources& sources) {
    const Result<Config> config = load_config(sources);
    return config.ok() ? "accepted" : config.error().message;
}

// In a file, by --set and in the environment; the error names the place and `named`.
void check_refused(const std::string& path, const std::string& value, const std::string& named) {
    const std::string file = (std::filesystem::temp_directory_path() /
                              ("quorate-wrong-" + std::to_string(::getpid()) + ".yaml"))
                                 .string();
    std::ofstream(file) << "\n" << path << ": " << value << "\n";
    const std::vector<std::pair<ConfigSources, std::string>> ways = {
        {{file, {}, {}}, file + ":2"},
        {{"", {path + "=" + value}, {}}, "--set " + path},
        {{"", {}, {variable_of(path) + "=" + value}}, variable_of(path)}};
    for (const auto& [sources, place] : ways) {
        const std::string error = error_from(sources);
        INFO(path << ": " << value << " gives " << error);
        CHECK(error.starts_with(place + ": " + named));
        CHECK(error.find("expected") != std::string::npos);
    }
    std::filesystem::remove(file);
}

struct ItemKey {
    std::string name;
    std::string type;
    std::string before;  // the listener up to the value, and behind it
    std::string behind;
};

std::vector<ItemKey> listener_keys() {
    const std::string url = "url: 'wss://127.0.0.1:1', ";
    std::vector<ItemKey> keys = {
        {"url", "url", "url: ", ""},
        {"proxy_protocol", "true or false", url + "proxy_protocol: ", ""},
        {"trusted_proxies", "list", url + "trusted_proxies: ", ""},
        {"forwarded_header", "`Forwarded`", url + "forwarded_header: ", ""},
        {"coalesce_packets", "true or false", url + "coalesce_packets: ", ""},
        {"tenant", "text", url + "tenant: ", ""},
        {"mount_point", "text", url + "mount_point: ", ""},
        {"max_connections", "count", url + "max_connections: ", ""},
        {"origins", "list", url + "origins: ", ""},
        {"socket_mode", "octal", url + "socket_mode: ", ""},
        {"tls.min_version", "`1.2`, `1.3`", url + "tls: {min_version: ", "}"},
        {"tls.max_version", "`1.2`, `1.3`", url + "tls: {max_version: ", "}"},
        {"auth.password_file", "text", url + "auth: {password_file: ", "}"},
        {"auth.acl", "text", url + "auth: {acl: ", "}"},
        {"auth.hook", "true or false", url + "auth: {hook: ", "}"},
        {"auth.certificate_name", "`none`", url + "auth: {certificate_name: ", "}"},
        {"auth.allow_empty_client_id", "true or false",
         url + "auth: {allow_empty_client_id: ", "}"},
        {"tls", "list", url + "tls: ", ""},
        {"auth", "list", url + "auth: ", ""},
        {"allow_from", "list", url + "allow_from: ", ""},
        {"mqttsn", "list", url + "mqttsn: ", ""},
        {"quic", "list", url + "quic: ", ""},
        {"quic.retry", "`under_load`, `always`, `never`", url + "quic: {retry: ", "}"},
        {"quic.migration", "true or false", url + "quic: {migration: ", "}"},
        {"quic.max_streams", "count", url + "quic: {max_streams: ", "}"},
        {"tls.sni", "list", url + "tls: {sni: ", "}"},
        {"tls.verify_client", "`none`, `optional`, `require`", url + "tls: {verify_client: ", "}"},
        {"auth.chain", "list", url + "auth: {chain: ", "}"},
        {"auth.allow_anonymous", "`auto`, `false`, `true`", url + "auth: {allow_anonymous: ", "}"}};
    for (const std::string key : {"cert", "key", "key_password_file", "ocsp"}) {
        keys.push_back({"tls.sni[0]." + key, "text", url + "tls: {sni: [{" + key + ": ", "}]}"});
    }
    for (const std::string key :
         {"cert", "key", "key_password_file", "ocsp", "ca", "crl", "psk_file", "ca_dir", "psk_hint",
          "ciphers", "ciphersuites", "groups"}) {
        keys.push_back({"tls." + key, "text", url + "tls: {" + key + ": ", "}"});
    }
    const std::vector<std::pair<std::string, std::string>> mqttsn = {
        {"predefined", "list"},    {"qos_minus_one", "`off`"},
        {"retry", "duration"},     {"retries", "count"},
        {"max_sleep", "duration"}, {"session_expiry", "duration or `never`"},
        {"max_topics", "count"},   {"max_datagram", "size"},
        {"max_ignored", "count"}};
    for (const auto& [key, type] : mqttsn)
        keys.push_back({"mqttsn." + key, type, url + "mqttsn: {" + key + ": ", "}"});
    return keys;
}

Config loaded_with(const Texts& sets, ConfigPlaces* places = nullptr) {
    const Result<Config> config = load_config({"", sets, {}}, places);
    INFO((config ? std::string() : config.error().message));
    REQUIRE(config.ok());
    return *config;
}

}  // namespace

TEST_CASE("every option refuses wrong values of every type, from every source", "[config]") {
    for (const OptionRow& row : option_rows()) {
        const std::string path(row.path);
        for (const std::string& value : wrong_values(type_text(row)))
            check_refused(path, value, path);
        for (const std::string& value : out_of_range(row))
            check_refused(path, value, path);
    }
}

TEST_CASE("every key of a listener refuses wrong values of every type", "[config]") {
    for (const ItemKey& key : listener_keys()) {
        for (const std::string& value : wrong_values(key.type)) {
            check_refused("listeners", "[{" + key.before + value + key.behind + "}]",
                          "listeners[0]." + key.name);
        }
    }
}

TEST_CASE("the table of listener keys above has every key that the loader knows", "[config]") {
    const std::vector<ItemKey> keys = listener_keys();
    const std::vector<std::pair<std::string, std::string>> mappings = {
        {"", "x: 1"},
        {"tls.", "tls: {x: 1}"},
        {"auth.", "auth: {x: 1}"},
        {"mqttsn.", "mqttsn: {x: 1}"},
        {"quic.", "quic: {x: 1}"},
        {"tls.sni[0].", "tls: {sni: [{x: 1}]}"}};
    for (const auto& [prefix, unknown] : mappings) {
        std::string known = error_from({"", {"listeners=[{" + unknown + "}]"}, {}});
        known = known.substr(0, known.find('\n'));
        REQUIRE(known.find("one of ") != std::string::npos);
        known = known.substr(known.find("one of ") + 7) + ", ";
        for (std::size_t at = 0; at < known.size(); at = known.find(", ", at) + 2) {
            const std::string name = prefix + known.substr(at, known.find(", ", at) - at);
            INFO(name);
            CHECK(std::ranges::count(keys, name, &ItemKey::name) == 1);
        }
    }
}

TEST_CASE("a wrong choice in a listener is answered with the right ones", "[config]") {
    CHECK(error_from(
              {"", {"listeners=[{url: 'tls://[::1]:1', tls: {verify_client: required}}]"}, {}}) ==
          "--set listeners: listeners[0].tls.verify_client: expected one of `none`, `optional`, "
          "`require`, got \"required\"");
}

TEST_CASE("mqtt.ordered_topics is a list of topic filters from every source", "[config]") {
    const Texts filters = {"#", "plant/+/state"};
    const std::string list = R"(["#", plant/+/state])";
    CHECK(loaded_with({"mqtt.ordered_topics=" + list}).mqtt.ordered_topics == filters);
    CHECK(load_config({"", {}, {"QUORATE_MQTT__ORDERED_TOPICS=" + list}})->mqtt.ordered_topics ==
          filters);
    CHECK(parse_config("mqtt: {ordered_topics: " + list + "}", "f")->mqtt.ordered_topics ==
          filters);
    CHECK(loaded_with({"mqtt.ordered_topics=[]"}).mqtt.ordered_topics.empty());
    // YAML reads an unquoted # as a comment.
    CHECK(loaded_with({"mqtt.ordered_topics=#"}).mqtt.ordered_topics == Texts{"#"});
    CHECK_FALSE(parse_config("mqtt:\n  ordered_topics:\n    - #\n", "f").ok());
}

TEST_CASE("mqtt.retained_max_bytes follows the packet limit in force unless it is set",
          "[config]") {
    CHECK(loaded_with({"mqtt.max_packet_size=8MiB"}).mqtt.retained_max_bytes == mib(8));
    CHECK(parse_config("mqtt: {max_packet_size: 1KiB}", "f")->mqtt.retained_max_bytes == kib(1));
    const Config running = loaded_with({"mqtt.retained_max_bytes=0", "mqtt.max_packet_size=8MiB"});
    CHECK(running.mqtt.retained_max_bytes.value == 0);
    ConfigPlaces places;
    const Config fresh = loaded_with({"mqtt.max_packet_size=1KiB"}, &places);
    CHECK(merge_reload(running, fresh, places).config.mqtt.retained_max_bytes == mib(8));
    CHECK(changed_config(running, "", {"log.level=debug"}, places)->mqtt.retained_max_bytes.value ==
          0);
}

}  // namespace quorate::broker
