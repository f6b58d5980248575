#include "broker/admin/tree/live_topics.h"

#include <utility>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

namespace quorate::broker {
namespace {

constexpr std::size_t kWatchReplyBytes = 1U << 20U;
constexpr std::size_t kLiveMetricOverhead = 64;  // so that tiny metrics are bounded, too
// What is even earlier than that comes of a clock that was set back.
constexpr uint64_t kOvertakenMax_us = 10'000'000;

bool is_data(const std::optional<sparkplug::Topic>& topic) {
    return topic && (topic->type == sparkplug::MessageType::NData ||
                     topic->type == sparkplug::MessageType::DData);
}

}  // namespace

// An edge node reports by exception, so the metrics of data messages add up.
struct LiveTopics::Live {
    using Key = std::pair<uint64_t, std::string>;  // an alias, or else a name

    v1::TopicValue last;  // without its metrics
    std::vector<v1::SparkplugMetric> metrics;
    std::map<Key, std::size_t> places;
    std::size_t metric_bytes = 0;

    [[nodiscard]] std::size_t bytes() const {
        return last.ByteSizeLong() + metric_bytes + metrics.size() * kLiveMetricOverhead;
    }
    void clear_metrics() {
        metrics = std::vector<v1::SparkplugMetric>();
        places.clear();
        metric_bytes = 0;
    }
    // False: it has no room. With `may_grow` false, only what is no larger has.
    bool put(v1::SparkplugMetric&& metric, bool merges, bool may_grow) {
        Key key = metric.aliased() ? Key(metric.alias(), "") : Key(0, "=" + metric.name());
        const auto found = places.find(key);
        v1::SparkplugMetric* old = found == places.end() ? nullptr : &metrics[found->second];
        if (old != nullptr && metric.historical() && !old->historical()) return true;
        const std::size_t after =
            metric_bytes + metric.ByteSizeLong() - (old != nullptr ? old->ByteSizeLong() : 0);
        if (after > (may_grow ? kValueMetricBytesMax : metric_bytes)) return false;
        if (old != nullptr) {
            *old = std::move(metric);
        } else {
            if (!may_grow || std::ssize(metrics) == kValueMetricsMax) return false;
            if (merges) places.emplace(std::move(key), metrics.size());
            metrics.push_back(std::move(metric));
        }
        metric_bytes = after;
        return true;
    }
};

LiveTopics::LiveTopics() = default;
LiveTopics::~LiveTopics() = default;

// A birth has all current values, and may give the aliases new meanings.
void LiveTopics::on_birth(const v1::TopicMessage& message, const sparkplug::Topic& topic) {
    births_.put(message.topic(), &message);
    const bool of_node = topic.device.empty();
    const auto data = topics_.find(fmt::format("{}{}/{}/{}{}{}", sparkplug::kNamespace, topic.group,
                                               of_node ? "NDATA" : "DDATA", topic.edge_node,
                                               of_node ? "" : "/", topic.device));
    if (data == topics_.end()) return;
    bytes_ -= data->second->bytes();
    data->second->clear_metrics();
    bytes_ += data->second->bytes();
    changed_.insert(data->first);
}

void LiveTopics::add(const v1::TopicMessage& message) {
    if (message.gap()) return births_.clear();
    const auto topic = sparkplug::parse_topic(message.topic());
    const bool birth = topic && topic->birth();
    // Nodes do not answer at the same instant, so a birth at one may overtake the last messages of
    // the old connection at another. Those have the old aliases and outdated values.
    const uint64_t born =
        births_.seen_at(birth ? message.topic() : birth_topic_for(message.topic()));
    if (message.at_us() < born && born - message.at_us() < kOvertakenMax_us) return;
    if (birth) on_birth(message, *topic);
    if (message.unwatched()) return;
    auto at = topics_.find(message.topic());
    if (at == topics_.end()) {
        if (topics_.size() == kTopicsMax || bytes_ >= kBytesMax) {
            dropped_ += message.messages();
            return;
        }
        at = topics_.emplace(message.topic(), std::make_unique<Live>()).first;
        bytes_ += message.topic().size();
    }
    Live& live = *at->second;
    bytes_ -= live.bytes();
    v1::TopicValue value;
    fill_value(message, &births_, value);
    if (!is_data(topic)) live.clear_metrics();
    bool kept = true;
    for (v1::SparkplugMetric& metric : *value.mutable_metrics()) {
        if (live.put(std::move(metric), is_data(topic), bytes_ + live.bytes() < kBytesMax))
            continue;
        value.set_metrics_omitted(value.metrics_omitted() + 1);
        kept = false;
    }
    if (!kept) ++dropped_;
    value.clear_metrics();
    value.set_messages(value.messages() + live.last.messages());
    live.last = value;  // a copy, since cleared metrics keep their memory
    bytes_ += live.bytes();
    changed_.insert(message.topic());
}

bool LiveTopics::take_changes(v1::TopicWatchReply& out) {
    out.set_dropped(out.dropped() + std::exchange(dropped_, 0));
    for (std::size_t bytes = 0; !changed_.empty() && bytes < kWatchReplyBytes;) {
        const std::string topic = std::move(changed_.extract(changed_.begin()).value());
        const Live& live = *topics_.at(topic);
        v1::TopicEntry& entry = *out.add_entries();
        entry.set_name(topic.substr(topic.rfind('/') + 1));
        entry.set_topic(topic);
        *entry.mutable_live() = live.last;
        for (const v1::SparkplugMetric& metric : live.metrics)
            *entry.mutable_live()->add_metrics() = metric;
        bytes += entry.ByteSizeLong();
    }
    return !changed_.empty();
}

}  // namespace quorate::broker
