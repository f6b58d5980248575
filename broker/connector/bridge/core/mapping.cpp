#include "broker/connector/bridge/core/mapping.h"

#include <algorithm>

#include "proto/base/hex.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::bridge {
namespace {

constexpr std::string_view kViaName = "quorate-via";

std::string_view plain_filter(std::string_view filter) {
    if (!filter.starts_with("$share/")) return filter;
    const auto parsed = mqtt::parse_filter(filter);
    return parsed ? parsed->filter : filter;
}

// A level that a prefix has glued to a wildcard counts as that wildcard.
bool filters_intersect(std::string_view one, std::string_view other) {
    mqtt::Levels a(one);
    mqtt::Levels b(other);
    for (; !a.done() && !b.done(); a.next(), b.next()) {
        if ((*a).ends_with('#') || (*b).ends_with('#')) return true;
        if (*a != *b && !(*a).ends_with('+') && !(*b).ends_with('+')) return false;
    }
    return a.done() ? b.done() || *b == "#" : *a == "#";
}

// The filter of a rule of `in`, with the prefix that its topics have here.
std::string local_filter(const Rule& in) {
    const std::string mapped =
        in.add_prefix + std::string(plain_filter(in.filter).substr(in.strip_prefix.size()));
    std::string filter;
    for (mqtt::Levels level(mapped); !level.done(); level.next()) {
        filter += mqtt::has_wildcard(*level) ? (*level).substr((*level).size() - 1) : *level;
        if (!level.last()) filter += '/';
    }
    return filter;
}

template <typename Test>
bool has_via(std::string_view properties, const Test& test) {
    for (const mqtt::Property& each : mqtt::PropertyView(properties)) {
        if (each.id == mqtt::PropertyId::UserProperty && each.text == kViaName && test(each.value))
            return true;
    }
    return false;
}

std::string hub_inbox(std::string_view device) {
    return std::string("devices/").append(device).append("/messages/devicebound/");
}

}  // namespace

std::optional<std::string> map_topic(std::span<const Rule> rules, std::string_view topic) {
    for (const Rule& rule : rules) {
        if (!mqtt::filter_matches(plain_filter(rule.filter), topic)) continue;
        std::string mapped = rule.add_prefix;
        if (topic.starts_with(rule.strip_prefix)) {
            mapped += topic.substr(rule.strip_prefix.size());
        } else if (mapped.ends_with('/')) {
            mapped.pop_back();  // a/# also matches a
        }
        return mapped;
    }
    return std::nullopt;
}

std::string there(const Rule& out) {
    return out.add_prefix + out.filter.substr(std::min(out.strip_prefix.size(), out.filter.size()));
}

// AWS's documents write the prefix in both ways.
bool is_basic_ingest(std::string_view topic) {
    return topic.starts_with("$aws/rules/") || topic.starts_with("$AWS/rules/");
}

const char* violation(const RemoteLimits& limits, const mqtt::PublishFields& fields,
                      uint32_t size) {
    std::string_view topic = fields.topic;
    if (limits.basic_ingest && is_basic_ingest(topic)) {
        const std::size_t name_end = topic.find('/', std::string_view("$aws/rules/").size());
        if (name_end != std::string_view::npos) topic.remove_prefix(name_end + 1);
    }
    if (topic.size() > limits.topic_size || fields.topic.size() > UINT16_MAX)
        return "its topic is longer than the remote broker allows";
    if (limits.topic_levels <= topic.size() && mqtt::level_count(topic) > limits.topic_levels)
        return "its topic has more levels than the remote broker allows";
    if (size == 0 || size > limits.packet_size || fields.payload.size() > limits.payload_size ||
        (fields.retain && fields.payload.size() > limits.retained_size))
        return "it is larger than the remote broker allows";
    return nullptr;
}

bool may_echo(const Options& options) {
    if (options.iot_hub) return false;
    for (const Rule& out : options.out) {
        const std::string filter = there(out);
        for (const Rule& in : options.in) {
            if (filters_intersect(filter, plain_filter(in.filter))) return true;
        }
    }
    return false;
}

std::vector<std::string> echo_filters(const Options& options) {
    // Bounds the cost of the search for loops.
    constexpr std::size_t kEchoFiltersMax = 16;
    const bool v5 = options.version == mqtt::ProtocolVersion::V5;
    if (options.iot_hub || (v5 && options.via)) return {};
    std::vector<std::string> sent;
    sent.reserve(options.out.size());
    for (const Rule& out : options.out)
        sent.push_back(there(out));
    std::vector<std::string> filters;
    for (const Rule& in : options.in) {
        // A shared subscription cannot have No Local. [MQTT-3.8.3-4]
        const std::string_view plain = plain_filter(in.filter);
        if ((v5 || options.needs_bridge_flag) && plain.size() == in.filter.size()) continue;
        if (std::ranges::any_of(
                sent, [plain](const std::string& each) { return filters_intersect(each, plain); }))
            filters.push_back(local_filter(in));
        if (filters.size() > kEchoFiltersMax) return {"#"};
    }
    return filters;
}

std::vector<Rule> distinct_filters(std::span<const Rule> rules) {
    std::vector<Rule> out;
    for (const Rule& rule : rules) {
        const auto same = std::ranges::find(out, rule.filter, &Rule::filter);
        if (same == out.end()) {
            out.push_back(rule);
        } else {
            same->qos = std::max(same->qos, rule.qos);
        }
    }
    return out;
}

std::vector<Rule> remote_subscriptions(const Options& options) {
    std::vector<Rule> rules = options.in;
    for (Rule& rule : rules) {
        if (options.iot_hub) rule.filter = hub_inbox(options.client_id) + "#";
        rule.qos = std::min(rule.qos, options.limits.max_qos);
    }
    return distinct_filters(rules);
}

Via::Via(std::string_view cluster, std::string_view connector)
    : cluster_(std::string(cluster).append(" ")),
      left_(cluster_ + "out"),
      entered_((cluster_ + "in ").append(connector)) {}

bool Via::must_stay(std::string_view properties) const {
    return has_via(properties,
                   [&](std::string_view via) { return via == left_ || via == entered_; });
}

bool Via::has_entered(std::string_view properties) const {
    return has_via(properties, [&](std::string_view via) { return via == entered_; });
}

bool Via::has_passed(std::string_view properties) const {
    return has_via(properties, [&](std::string_view via) { return via.starts_with(cluster_); });
}

void Via::mark_leaving(std::string& properties) const {
    mqtt::PropertyWriter(properties).user(kViaName, left_);
}

void Via::mark_entering(std::string& properties) const {
    mqtt::PropertyWriter(properties).user(kViaName, entered_);
}

std::string url_encode(std::string_view text) {
    std::string out;
    append_percent_encoded(out, text);
    return out;
}

std::string hub_event_topic(const Options& options, std::string_view topic,
                            std::string_view properties) {
    std::string out = "devices/" + options.client_id + "/messages/events/topic=";
    out += url_encode(topic);
    std::string_view type = options.content_type;
    std::string_view encoding = options.content_encoding;
    for (const mqtt::Property& each : mqtt::PropertyView(properties)) {
        if (each.id == mqtt::PropertyId::ContentType) {
            type = each.text;
        } else if (each.id == mqtt::PropertyId::PayloadFormatIndicator && each.number == 1) {
            encoding = "utf-8";
        } else if (each.id == mqtt::PropertyId::UserProperty && !each.text.empty() &&
                   each.text != "topic" && !each.text.starts_with('$')) {
            // A publisher can set neither the topic nor the hub's system properties this way.
            out.append("&").append(url_encode(each.text)).append("=");
            out.append(url_encode(each.value));
        }
    }
    if (!type.empty()) out.append("&$.ct=").append(url_encode(type));
    if (!encoding.empty()) out.append("&$.ce=").append(encoding);
    return out;
}

std::optional<HubMessage> parse_hub_topic(std::string_view device, std::string_view topic) {
    const std::string inbox = hub_inbox(device);
    if (!topic.starts_with(inbox)) return std::nullopt;
    std::string_view bag = topic.substr(inbox.size());
    if (bag.starts_with('?')) bag.remove_prefix(1);
    HubMessage out{"devicebound", {}};
    while (!bag.empty()) {
        const std::string_view pair = bag.substr(0, bag.find('&'));
        bag.remove_prefix(std::min(bag.size(), pair.size() + 1));
        const std::size_t equals = std::min(pair.find('='), pair.size());
        const std::string name = percent_decoded(pair.substr(0, equals));
        const std::string value = percent_decoded(pair.substr(std::min(equals + 1, pair.size())));
        if (name.empty() || !mqtt::valid_utf8(name) || !mqtt::valid_utf8(value)) continue;
        if (name == "topic" && mqtt::valid_topic_name(value)) {
            out.topic = value;
        } else {
            mqtt::PropertyWriter(out.properties).user(name, value);
        }
    }
    return out;
}

}  // namespace quorate::broker::connector::bridge
