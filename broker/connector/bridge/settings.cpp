#include "broker/connector/bridge/settings.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/bridge/core/mapping.h"
#include "broker/connector/bridge/transport/tcp_stream.h"
#include "broker/connector/definition/definition.h"
#include "broker/connector/definition/partition_limits.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::bridge {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kRulesMax = 1024;
constexpr uint32_t kKiB = 1024;

// From the vendors' documents; docs/connectors/bridge.md has the table.
RemoteLimits limits_of(Profile profile) {
    RemoteLimits limits;
    if (profile == Profile::Generic) return limits;
    limits.max_qos = mqtt::QoS::AtLeastOnce;
    limits.in_flight = 100;
    limits.publish_rate = 100;
    limits.filters = 50;
    if (profile == Profile::AzureIotHub) {
        limits.packet_size = 256 * kKiB;
        limits.in_flight = 16;
        return limits;
    }
    limits.topic_size = 256;
    limits.connect_interval = 1s;
    if (profile == Profile::AwsIot) {
        limits.topic_levels = 8;
        limits.basic_ingest = true;
        limits.payload_size = 128 * kKiB;
        limits.byte_rate = uint64_t{512} * kKiB;
        limits.filters_per_subscribe = 8;
        limits.retained_interval = 1s;
    } else {
        limits.topic_levels = 15;
        limits.packet_size = 1024 * kKiB;
        limits.in_flight = 1000;
        limits.retained_size = 64 * kKiB;
        limits.in_flight_size = 64 * kKiB;
        limits.publish_rate = 1000;
        limits.byte_rate = 1'000'000;
        limits.filters_per_subscribe = 10;
        limits.subscribe_interval = 250ms;
    }
    return limits;
}

Section::Range<Time> keep_alive_range(Profile profile) {
    if (profile == Profile::AwsIot) return {30s, 1200s};
    if (profile == Profile::AzureIotHub) return {1s, 1177s};
    return {1s, profile == Profile::AzureEventGrid ? 1160s : 65'535s};
}

// For a string of CONNECT.
std::string mqtt_text(Section& section, std::string_view key, std::string_view fallback = "") {
    std::string text = section.text(key, fallback);
    if (text.size() > 4096 || !mqtt::valid_utf8(text))
        section.fail(key, fmt::format("{} must be UTF-8 of at most 4096 bytes", key));
    return text;
}

std::vector<Rule> read_rules(Section& connector, std::string_view direction) {
    std::vector<Rule> rules;
    for (Section& each : connector.sections(direction)) {
        Rule& rule = rules.emplace_back();
        rule.filter = each.text("topic");
        rule.qos = static_cast<mqtt::QoS>(each.number("qos", {0, 2}, 1));
        rule.strip_prefix = mqtt_text(each, "strip_prefix");
        rule.add_prefix = mqtt_text(each, "add_prefix");
        rule.retained = each.flag("retained", true);
        const auto parsed = mqtt::parse_filter(rule.filter);
        if (!parsed || rule.filter.starts_with(mqtt::kQueuePrefix)) {
            each.fail("topic", "topic must be a topic filter such as plant/#");
        } else if (parsed->shared() && direction == "out") {
            each.fail("topic", "out takes no shared subscriptions");
        } else if (!parsed->filter.starts_with(rule.strip_prefix) ||
                   mqtt::has_wildcard(rule.strip_prefix)) {
            each.fail("strip_prefix", "strip_prefix must be the start of topic, without wildcards");
        } else if (mqtt::has_wildcard(rule.add_prefix)) {
            each.fail("add_prefix", "add_prefix cannot have wildcards");
        } else if (parsed->filter == rule.strip_prefix && rule.add_prefix.empty()) {
            each.fail("strip_prefix", "strip_prefix leaves an empty topic; set add_prefix");
        }
    }
    if (rules.size() > kRulesMax)
        connector.fail(direction, fmt::format("{} has more than {} rules", direction, kRulesMax));
    return rules;
}

bool uses_qos2(const Options& options) {
    return options.limits.max_qos == mqtt::QoS::ExactlyOnce &&
           std::ranges::count(options.out, mqtt::QoS::ExactlyOnce, &Rule::qos) > 0;
}

void read_limits(Section section, Profile profile, Options& options) {
    RemoteLimits& limits = options.limits = limits_of(profile);
    const auto size = [&](std::string_view key, uint32_t& value, uint32_t most) {
        value = static_cast<uint32_t>(section.size(key, {1, most}, value));
    };
    const auto number = [&](std::string_view key, uint32_t& value, Section::Range<uint64_t> range) {
        value = static_cast<uint32_t>(section.number(key, range, value));
    };
    limits.max_qos = static_cast<mqtt::QoS>(
        section.number("max_qos", {0, 2}, static_cast<uint64_t>(limits.max_qos)));
    limits.retain = section.flag("retain", true);
    size("packet_size", limits.packet_size, mqtt::kPacketSizeMax);
    size("payload_size", limits.payload_size, mqtt::kPacketSizeMax);
    size("retained_size", limits.retained_size, mqtt::kPacketSizeMax);
    size("in_flight_size", limits.in_flight_size, UINT32_MAX);
    size("topic_size", limits.topic_size, UINT16_MAX);
    number("topic_levels", limits.topic_levels, {1, UINT16_MAX});
    number("in_flight", limits.in_flight, {1, 8192});
    number("publish_rate", limits.publish_rate, {0, 10'000'000});
    number("filters", limits.filters, {1, kRulesMax});
    number("filters_per_subscribe", limits.filters_per_subscribe, {1, kRulesMax});
    limits.byte_rate = section.size("byte_rate", {0, uint64_t{1} << 40U}, limits.byte_rate);
    limits.connect_interval =
        section.duration("connect_interval", {0ms, 1h}, limits.connect_interval);
    limits.subscribe_interval =
        section.duration("subscribe_interval", {0ms, 1min}, limits.subscribe_interval);
    limits.retained_interval =
        section.duration("retained_interval", {0ms, 1min}, limits.retained_interval);
    // mosquitto holds 20 QoS 2 messages of a client, and under MQTT 3.1.1 drops more in silence.
    limits.in_flight_unstated = uses_qos2(options) && !section.has("in_flight") ? 20 : UINT16_MAX;
}

void read_endpoints(Section& section, BridgeSettings& out) {
    for (const std::string& url : section.texts("url")) {
        Result<Endpoint> endpoint = parse_endpoint(url);
        if (!endpoint) return section.fail("url", endpoint.error().message);
        if (endpoint->websocket && endpoint->path.empty())
            endpoint->path = out.profile == Profile::AzureIotHub ? "/$iothub/websocket" : "/mqtt";
        out.endpoints.push_back(std::move(*endpoint));
    }
    if (out.endpoints.empty() || out.endpoints.size() > 16)
        section.fail("url", "url is required: one URL, or a list of up to 16");
    if (section.has("tls") && !std::ranges::all_of(out.endpoints, &Endpoint::tls))
        section.fail("tls", "tls needs a url that begins with tls:// or wss://");
    out.bind = section.text("bind", "");
    if (!out.bind.empty() && !is_ip_address(out.bind))
        section.fail("bind", "bind must be an IP address");
    out.connect_timeout = section.duration("connect_timeout", {100ms, 10min}, 10s);
}

void read_tls(Section section, BridgeSettings& out) {
    TlsSettings& tls = out.tls;
    tls.files = read_tls_files(section);
    tls.ca_dir = section.text("ca_dir", "");
    tls.system_cas = section.flag("system_cas", false);
    tls.server_name = section.text("server_name", "");
    tls.verify_name = section.flag("verify_name", true);
    tls.alpn = section.text("alpn", "");
    if (tls.alpn.size() > UINT8_MAX) section.fail("alpn", "alpn is longer than 255 bytes");
    tls.tls13_only = section.choice("min_version", {"1.2", "1.3"}, 0) == 1;
    tls.ciphers = section.text("ciphers", "");
    tls.ciphersuites = section.text("ciphersuites", "");
    tls.psk_identity = section.text("psk_identity", "");
    section.refuse_secret("psk", "psk_file");
    const std::string& psk_file = out.credentials.psk_file = section.text("psk_file", "");
    if (tls.psk_identity.empty() ? !psk_file.empty()
                                 : psk_file.empty() && out.credentials.mosquitto_file.empty())
        section.fail("psk_identity", "psk_identity and psk_file need each other");
}

void read_credentials(Section& section, BridgeSettings& out) {
    Credentials& credentials = out.credentials;
    const bool hub = out.profile == Profile::AzureIotHub;
    std::string user;
    if (hub && !out.endpoints.empty()) {
        user = fmt::format("{}/{}/?api-version=2021-04-12", out.endpoints.front().host,
                           out.options.client_id);
    }
    credentials.user = mqtt_text(section, "user", user);
    section.refuse_secret("password", "password_file");
    section.refuse_secret("device_key", "device_key_file");
    credentials.password_file = section.text("password_file", "");
    credentials.device_key_file = section.text("device_key_file", "");
    credentials.token_lifetime = section.duration("token_lifetime", {2s, 8760h}, 1h);
    if (section.has("mosquitto_conf")) {
        Section conf = section.section("mosquitto_conf");
        credentials.mosquitto_file = conf.text("file");
        credentials.mosquitto_connection = conf.text("connection");
    }
    if (!credentials.device_key_file.empty() && (!hub || !credentials.password_file.empty())) {
        section.fail("device_key_file",
                     "device_key_file is for the profile azure_iot_hub, in place of password_file");
    }
    if (!credentials.password_file.empty() && credentials.user.empty() &&
        out.options.version != mqtt::ProtocolVersion::V5)
        section.fail("password_file", "MQTT 3.1.1 needs a user with a password");
}

bool is_id_of_bridge(const std::string& id, const std::string& client_id, uint32_t partitions) {
    // Not up to kPartitionsMax, which would refuse definitions that are stored.
    constexpr uint32_t kReservedMin = 16;
    const uint32_t reserved = std::max(partitions, kReservedMin);
    for (uint32_t partition = 1; partition < reserved; ++partition) {
        if (id == fmt::format("{}-{}", client_id, partition)) return true;
    }
    return id == client_id;
}

void read_session(Section& section, uint32_t partitions, BridgeSettings& out) {
    Options& options = out.options;
    const bool cloud = out.profile != Profile::Generic;
    options.iot_hub = out.profile == Profile::AzureIotHub;
    const bool v5 = section.choice("version", {"5", "3.1.1"}, options.iot_hub ? 1 : 0) == 0;
    options.version = v5 ? mqtt::ProtocolVersion::V5 : mqtt::ProtocolVersion::V311;
    if (v5 && options.iot_hub) section.fail("version", "azure_iot_hub needs version 3.1.1");
    options.client_id = mqtt_text(section, "client_id");
    if (cloud && options.client_id.empty())
        section.fail("client_id", "client_id is required with this profile");
    if (options.iot_hub && options.client_id.find_first_of("/+#") != std::string::npos)
        section.fail("client_id", "the device ID cannot have /, + or #");
    out.test_client_id = mqtt_text(section, "test_client_id");
    if (!out.test_client_id.empty() &&
        (options.iot_hub || is_id_of_bridge(out.test_client_id, options.client_id, partitions)))
        section.fail("test_client_id", "test_client_id would displace the running bridge");
    options.clean_start = section.flag("clean_start", false);
    const Time never = std::chrono::seconds(UINT32_MAX);
    const Time expiry = !cloud ? never : out.profile == Profile::AwsIot ? Time(1h) : Time(8h);
    options.session_expiry_s = static_cast<uint32_t>(
        section.duration("session_expiry", {0s, never}, expiry).count() / 1000);
    options.keep_alive_s = static_cast<uint16_t>(
        section.duration("keep_alive", keep_alive_range(out.profile), 60s).count() / 1000);
    options.receive_maximum = static_cast<uint16_t>(
        section.number("receive_maximum", {1, UINT16_MAX}, cloud ? 100 : 1024));
    options.timeout = section.duration("timeout", {100ms, 1h}, 30s);
}

void read_forwarding(Section& section, Profile profile, Options& options) {
    const bool v5 = options.version == mqtt::ProtocolVersion::V5;
    options.strict_order = section.flag("strict_order", v5 && uses_qos2(options));
    options.via = section.flag("via", true);
    options.bridge_flag = section.flag("bridge_flag", profile == Profile::Generic) && !v5;
    options.needs_bridge_flag = !section.flag("allow_echo", false) && !v5 && may_echo(options);
    if (options.needs_bridge_flag && !options.bridge_flag) {
        section.fail("version",
                     "with MQTT 3.1.1 the messages of out would come back through in; separate "
                     "their topics, or set bridge_flag or allow_echo");
    }
    Section state = section.section("state");
    const auto topic = [&](std::string_view key) {
        std::string text = mqtt_text(state, key);
        if (mqtt::has_wildcard(text)) state.fail(key, "a state topic cannot have wildcards");
        return text;
    };
    options.local_state_topic = topic("local");
    options.remote_state_topic = topic("remote");
    const std::string& local = options.local_state_topic;
    if (local.starts_with("$SYS/") &&
        !(local.starts_with("$SYS/broker/connection/") && local.ends_with("/state")))
        state.fail("local", "below $SYS/ the state topic must be $SYS/broker/connection/ID/state");
    if (options.iot_hub && !options.remote_state_topic.empty())
        state.fail("remote", "azure_iot_hub has no topic for the state");
}

void read_content(Section& section, Options& options) {
    options.content_type = mqtt_text(section, "content_type");
    const std::size_t encoding =
        section.choice("content_encoding", {"utf-8", "utf-16", "utf-32"}, 0);
    if (!section.has("content_type") && !section.has("content_encoding")) return;
    options.content_encoding = fmt::format("utf-{}", 8U << encoding);
    if (options.iot_hub) return;
    section.fail(section.has("content_type") ? "content_type" : "content_encoding",
                 "content_type and content_encoding are for the profile azure_iot_hub");
}

void check_filters(Section& connector, const Options& options) {
    const RemoteLimits& limits = options.limits;
    const std::vector<Rule> subscriptions = remote_subscriptions(options);
    if (subscriptions.size() > limits.filters) {
        connector.fail("in", fmt::format("in has more filters than the {} that the remote allows",
                                         limits.filters));
    }
    for (const Rule& rule : subscriptions) {
        const auto parsed = mqtt::parse_filter(rule.filter);
        if (parsed &&
            !mqtt::within_limits(parsed->filter, {limits.topic_size, limits.topic_levels})) {
            connector.fail("in", fmt::format("the remote allows filters of {} bytes and {} levels",
                                             limits.topic_size, limits.topic_levels));
        }
    }
}

}  // namespace

BridgeSettings read_bridge_settings(Section& connector, const Settings& common) {
    BridgeSettings out;
    Options& options = out.options;
    Section section = connector.section("mqtt");
    out.profile = static_cast<Profile>(
        section.choice("profile", {"generic", "aws_iot", "azure_iot_hub", "azure_event_grid"}, 0));
    options.out = read_rules(connector, "out");
    options.in = read_rules(connector, "in");
    read_endpoints(section, out);
    read_session(section, common.partitions, out);
    read_credentials(section, out);
    read_tls(section.section("tls"), out);
    read_limits(section.section("limits"), out.profile, options);
    read_forwarding(section, out.profile, options);
    read_content(section, options);
    check_filters(connector, options);
    if (options.out.empty() && options.in.empty())
        connector.fail("mqtt", "a bridge needs at least one rule in out or in");
    if (options.out.empty() && !common.where.empty())
        connector.fail("where", "where applies to out, which has no rules");
    if (common.partitions > 1 && options.iot_hub)
        connector.fail("partitions",
                       "azure_iot_hub allows one connection, so partitions must be 1");
    if (common.partitions > 1 && section.has("state"))
        connector.fail("partitions", "state describes one connection, so partitions must be 1");
    // No Local holds for one connection and one session, not for those of other partitions.
    if (common.partitions > 1 && !options.in.empty() &&
        (!options.via || (may_echo(options) && options.version != mqtt::ProtocolVersion::V5))) {
        connector.fail("partitions",
                       "with partitions, in needs via, and also MQTT 5 if its topics overlap with "
                       "those of out");
    }
    options.name = common.name;
    out.persist_qos0 = common.persist_qos0;
    options.where = common.where;
    options.dead_letter = common.dead_letter;
    options.retry = common.retry;
    // The lowest limits that the queue has at any feature level.
    const cluster::QueueLimits queue = partition_limits(common, 0, false).queue;
    options.queue_messages = queue.messages_max;
    options.queue_bytes = queue.bytes_max;
    return out;
}

}  // namespace quorate::broker::connector::bridge
