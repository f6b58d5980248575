#include "broker/admin/tree/values.h"

#include <utility>

#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

#include "broker/tracing/topic_tail.h"
#include "proto/mqtt/utf8.h"
#include "proto/sparkplug/metric_values.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kMetricTextBytesMax = 64U << 10U;

void fill_text(const v1::TopicMessage& message, v1::TopicValue& out) {
    std::string_view text = out.preview();
    // The preview may end within a character.
    const int cut_max = text.size() < message.bytes() ? 3 : 0;
    for (int cut = 0; cut < cut_max && !text.empty() && !mqtt::valid_utf8(text); ++cut)
        text.remove_suffix(1);
    if (mqtt::valid_utf8(text)) out.set_text(std::string(text));
}

void fill_metric(sparkplug::MetricValue&& from, v1::SparkplugMetric& out) {
    out.set_name(std::move(from.name));
    out.set_aliased(from.alias.has_value());
    out.set_alias(from.alias.value_or(0));
    out.set_datatype(std::string(from.datatype));
    out.set_timestamp(from.timestamp);
    out.set_historical(from.historical);
    out.set_too_large(from.value.size() > kMetricTextBytesMax ||
                      from.properties.size() > kMetricTextBytesMax);
    if (from.value.size() <= kMetricTextBytesMax) out.set_value(std::move(from.value));
    if (from.properties.size() <= kMetricTextBytesMax)
        out.set_properties(std::move(from.properties));
}

void fill_metrics(const v1::TopicMessage& message, const Births& births, v1::TopicValue& out) {
    if (message.payload().size() != message.bytes())
        return out.set_problem("the payload is too large to be decoded");
    auto values = sparkplug::metric_values(
        message.payload(), births.find(birth_topic_for(message.topic())), kValueMetricsMax);
    if (!values.ok()) return out.set_problem(values.error().message);
    out.set_sparkplug(true);
    std::size_t bytes = 0;
    for (sparkplug::MetricValue& each : values->first) {
        v1::SparkplugMetric metric;
        fill_metric(std::move(each), metric);
        bytes += metric.ByteSizeLong();
        if (bytes > kValueMetricBytesMax) break;
        *out.add_metrics() = std::move(metric);
    }
    out.set_metrics_omitted(values->omitted + values->first.size() -
                            static_cast<std::size_t>(out.metrics_size()));
}

}  // namespace

std::optional<sparkplug::Topic> sparkplug_topic(std::string_view topic) {
    if (topic.starts_with(sparkplug::kCertificatePrefix))
        topic.remove_prefix(sparkplug::kCertificatePrefix.size());
    return sparkplug::parse_topic(topic);
}

std::string birth_topic_for(std::string_view topic) {
    using sparkplug::MessageType;
    const auto parsed = sparkplug::parse_topic(topic);
    if (!parsed) return {};
    if (parsed->type == MessageType::NData || parsed->type == MessageType::NCmd)
        return fmt::format("{}{}/NBIRTH/{}", sparkplug::kNamespace, parsed->group,
                           parsed->edge_node);
    if (parsed->type != MessageType::DData && parsed->type != MessageType::DCmd) return {};
    return fmt::format("{}{}/DBIRTH/{}/{}", sparkplug::kNamespace, parsed->group, parsed->edge_node,
                       parsed->device);
}

std::string certificate_topic(std::string_view birth_topic) {
    return std::string(sparkplug::kCertificatePrefix).append(birth_topic);
}

void Births::put(const std::string& topic, const v1::TopicMessage* birth) {
    sparkplug::BirthMetrics metrics;
    if (birth != nullptr && birth->payload().size() == birth->bytes()) {
        if (auto parsed = sparkplug::BirthMetrics::parse(birth->payload()); parsed.ok())
            metrics = std::move(*parsed);
    }
    if (const auto old = known_.find(topic); old != known_.end())
        bytes_ -= topic.size() + old->second.metrics.bytes();
    if (bytes_ > kBytesMax) clear();
    bytes_ += topic.size() + metrics.bytes();
    known_.insert_or_assign(topic,
                            Known{std::move(metrics), birth != nullptr ? birth->at_us() : 0});
}

void Births::clear() {
    known_.clear();
    bytes_ = 0;
}

const sparkplug::BirthMetrics* Births::find(std::string_view topic) const {
    const auto found = known_.find(topic);
    return found == known_.end() ? nullptr : &found->second.metrics;
}

uint64_t Births::seen_at(std::string_view topic) const {
    const auto found = known_.find(topic);
    return found == known_.end() ? 0 : found->second.at_us;
}

void fill_value(const v1::TopicMessage& message, const Births* births, v1::TopicValue& out) {
    const auto topic = sparkplug_topic(message.topic());
    out.set_qos(message.qos());
    out.set_bytes(message.bytes());
    out.set_seconds_left(message.seconds_left());
    out.set_received_at(message.received_at());
    out.set_client_id(message.client_id());
    out.set_user(message.user());
    out.set_messages(message.messages());
    out.set_at_birth(topic && topic->birth());
    if (births == nullptr) return;
    // Only a Sparkplug payload has not been cut yet.
    out.set_preview(topic ? message.payload().substr(0, kPreviewBytes) : message.payload());
    if (topic) fill_metrics(message, *births, out);
    if (!out.sparkplug()) fill_text(message, out);
}

}  // namespace quorate::broker
