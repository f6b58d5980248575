#include "broker/metrics/broker_topics.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "broker/metrics/load_averages.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

constexpr std::string_view kBrokerPrefix = "$SYS/broker/";
constexpr std::string_view kNodeTopicsPrefix = "$SYS/brokers/";

// A topic whose value is the sum of one or two series over all nodes.
struct SumTopic {
    std::string_view name;
    bool stored;  // see stored_when_standalone(); each node has these too
    std::string_view series;
    std::string_view plus{};
    std::string_view at_least{};  // a peak is sampled, so the present value may be above it
};

constexpr std::string_view kConnectedSeries = "quorate_connections";
constexpr std::string_view kOfflineSeries = R"(quorate_sessions{state="offline"})";
constexpr std::string_view kResidentSeries = "process_resident_memory_bytes";

constexpr auto kSumTopics = std::to_array<SumTopic>({
    {"bytes/received", true, "quorate_bytes_received_total"},
    {"bytes/sent", true, "quorate_bytes_sent_total"},
    {"clients/active", false, kConnectedSeries},
    {"clients/connected", true, kConnectedSeries},
    {"clients/disconnected", true, kOfflineSeries},
    {"clients/expired", false, "quorate_sessions_expired_total"},
    {"clients/inactive", false, kOfflineSeries},
    {"clients/maximum", false, "quorate_connections_peak", {}, kConnectedSeries},
    {"clients/total", true, kConnectedSeries, kOfflineSeries},
    {"heap/current", false, kResidentSeries},
    {"heap/maximum", false, "quorate_memory_peak_bytes", {}, kResidentSeries},
    {"messages/inflight", false, "quorate_inflight_messages"},
    {"messages/received", true, "quorate_packets_received_total"},
    {"messages/sent", true, "quorate_packets_sent_total"},
    {"messages/stored", false, "quorate_queued_messages", "quorate_retained_messages"},
    {"publish/bytes/received", false, "quorate_payload_received_bytes_total"},
    {"publish/bytes/sent", false, "quorate_payload_delivered_bytes_total"},
    {"publish/messages/dropped", true, "quorate_publish_dropped_total"},
    {"publish/messages/received", true, "quorate_publish_received_total"},
    {"publish/messages/sent", true, "quorate_publish_delivered_total"},
    {"retained messages/count", true, "quorate_retained_messages"},
    {"shared_subscriptions/count", true, "quorate_shared_groups"},
    {"store/messages/bytes", true, "quorate_queued_bytes"},
    {"store/messages/count", true, "quorate_queued_messages"},
    {"subscriptions/count", true, "quorate_subscriptions"},
    {"wills/pending", true, "quorate_wills_pending"},
});

double sum_over(std::span<const NodeSamples> nodes, const SumTopic& topic) {
    double sum = 0;
    for (const NodeSamples& node : nodes)
        sum += std::max(node.get(topic.series) + node.get(topic.plus), node.get(topic.at_least));
    return sum;
}

// Of the node that has run longest.
double longest_uptime(std::span<const NodeSamples> nodes, std::chrono::duration<double> wall) {
    double longest = 0;
    for (const NodeSamples& node : nodes) {
        const double started = node.get("quorate_start_time_seconds");
        if (started > 0) longest = std::max(longest, wall.count() - started);
    }
    return longest;
}

}  // namespace

void NodeSamples::add(std::string_view series, double value) {
    const std::size_t labels = series.find('{');
    values_[std::string(series.substr(0, labels))] += value;
    if (labels != std::string_view::npos) values_[std::string(series)] = value;
}

double NodeSamples::get(std::string_view series) const {
    const auto found = values_.find(series);
    return found == values_.end() ? 0 : found->second;
}

std::string_view NodeSamples::label(std::string_view metric, std::string_view key) const {
    const std::string begin = fmt::format("{}{{", metric);
    const auto found = values_.lower_bound(begin);
    if (found == values_.end() || !found->first.starts_with(begin)) return {};
    const std::string opening = fmt::format("{}=\"", key);
    const std::size_t at = found->first.find(opening);
    if (at == std::string::npos) return {};
    const std::string_view rest = std::string_view(found->first).substr(at + opening.size());
    return rest.substr(0, rest.find('"'));
}

SysValues broker_topics(std::span<const NodeSamples> nodes, std::string_view version,
                        std::chrono::nanoseconds wall) {
    SysValues out;
    const auto add = [&out](std::string_view name, std::string payload) {
        out.push_back({std::string(kBrokerPrefix).append(name), std::move(payload)});
    };
    add("version", fmt::format("quorate version {}", version));
    add("uptime", fmt::format("{:.0f} seconds", longest_uptime(nodes, wall)));
    for (const SumTopic& topic : kSumTopics)
        add(topic.name, fmt::format("{:.0f}", sum_over(nodes, topic)));
    for (const LoadAverages::Subject& subject : LoadAverages::kSubjects) {
        for (const LoadAverages::Window& window : LoadAverages::kWindows) {
            const std::string series = fmt::format(
                R"({}{{of="{}",window="{}"}})", LoadAverages::kFamily, subject.name, window.name);
            add(fmt::format("load/{}/{}", subject.name, window.name),
                fmt::format("{:.2f}", sum_over(nodes, {{}, false, series})));
        }
    }
    return out;
}

SysValues node_topics(std::string_view name, const NodeSamples& node,
                      std::chrono::nanoseconds wall) {
    SysValues out;
    const auto add = [&](std::string_view topic, std::string payload) {
        out.push_back({fmt::format("{}{}/{}", kNodeTopicsPrefix, name, topic), std::move(payload)});
    };
    const auto number = [&](std::string_view topic, double value) {
        add(topic, fmt::format("{:.0f}", value));
    };
    add("version", fmt::format("quorate version {}", node.label("quorate_build_info", "version")));
    add("uptime", fmt::format("{:.0f} seconds", longest_uptime({&node, 1}, wall)));
    for (const SumTopic& topic : kSumTopics) {
        if (topic.stored) number(topic.name, sum_over({&node, 1}, topic));
    }
    add("time", std::to_string(wall / std::chrono::seconds(1)));
    number("cluster/nodes/running", node.get(R"(quorate_cluster_members{state="running"})"));
    number("cluster/nodes/unreachable",
           node.get(R"(quorate_cluster_members{state="unreachable"})"));
    number("cluster/groups/leaderless", node.get("quorate_raft_leaderless_groups"));
    return out;
}

SysValue stale_topic(std::string_view name, bool stale) {
    return {fmt::format("{}{}/stale", kNodeTopicsPrefix, name), stale ? "1" : "0"};
}

bool stored_when_standalone(std::string_view topic) {
    if (!topic.starts_with(kBrokerPrefix)) return false;
    const std::string_view name = topic.substr(kBrokerPrefix.size());
    const auto is_stored = [name](const SumTopic& each) {
        return each.stored && each.name == name;
    };
    return name == "version" || name == "uptime" || std::ranges::any_of(kSumTopics, is_stored);
}

bool matches_broker_topic(std::string_view filter) {
    if (!filter.starts_with("$SYS/")) return false;
    const auto matches = [filter](const SysValue& value) {
        return mqtt::filter_matches(filter, value.topic);
    };
    static const SysValues all = broker_topics({}, {}, {});
    if (std::ranges::any_of(all, matches)) return true;
    // The filter's third level names the node, unless any name will do.
    const std::size_t second_end = filter.find('/', std::string_view("$SYS/").size());
    if (second_end == std::string_view::npos) return false;
    std::string_view name = filter.substr(second_end + 1);
    name = name.substr(0, name.find('/'));
    if (name == "+" || name == "#") name = "any";
    return matches(stale_topic(name, false)) ||
           std::ranges::any_of(node_topics(name, {}, {}), matches);
}

}  // namespace quorate::broker
