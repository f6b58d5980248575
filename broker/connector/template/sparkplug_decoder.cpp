#include "broker/connector/template/sparkplug_decoder.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <nlohmann/json.hpp>

#include "broker/connector/template/template.h"
#include "proto/sparkplug/payload.h"

namespace quorate::broker::connector {
namespace {

using MetricJson = nlohmann::ordered_json;

constexpr std::size_t kDecodedBytesMax = std::size_t{32} << 20U;
// A host application's state is JSON already.
constexpr std::string_view kHostStatePrefix = "spBv1.0/STATE/";

Error undecodable(std::string_view cause) {
    return {ErrorCode::InvalidArgument,
            "cannot decode the Sparkplug payload: " + std::string(cause)};
}

// Adds what a column or a field of a fixed type can take from metrics of any type.
void complete_metric(MetricJson& metric, const MetricJson& payload) {
    if (payload.contains("seq")) metric["seq"] = payload["seq"];
    if (!metric.contains("timestamp") && payload.contains("timestamp"))
        metric["timestamp"] = payload["timestamp"];
    if (metric.contains("timestamp") && metric["timestamp"].is_number_unsigned()) {
        const auto ms = std::min(metric["timestamp"].get<uint64_t>(), UINT64_MAX / 1000);
        metric["time"] = time_value(ms * 1000).text;
    }
    if (!metric.contains("value")) return;
    const MetricJson value = metric["value"];
    if (value.is_number()) {
        metric["number"] = value;
    } else if (value.is_boolean()) {
        metric["number"] = value.get<bool>() ? 1 : 0;
    } else if (value.is_string()) {
        metric["text"] = value;
    } else if (!value.is_null()) {
        metric["text"] = value.dump();
    }
}

Result<std::vector<std::string>> split_metrics(const std::string& json) {
    MetricJson payload = MetricJson::parse(json, nullptr, false);
    if (!payload.is_object()) return undecodable("it has no JSON form");
    // Its only metric would name the algorithm, and the real ones would be lost in silence.
    if (payload.contains("uuid") && payload["uuid"] == "SPBV1.0_COMPRESSED")
        return undecodable("it is compressed");
    std::vector<std::string> documents;
    if (!payload.contains("metrics")) return documents;
    std::size_t bytes = 0;
    for (MetricJson& metric : payload["metrics"]) {
        complete_metric(metric, payload);
        bytes += documents.emplace_back(std::exchange(metric, {}).dump()).size();
        if (bytes > kDecodedBytesMax) return undecodable("its JSON is larger than 32 MiB");
    }
    return documents;
}

}  // namespace

Result<std::vector<std::string>> decode_sparkplug(const Message& message, Decode how) {
    std::vector<std::string> documents;
    if (message.content.topic.starts_with(kHostStatePrefix)) {
        if (how == Decode::Sparkplug) documents.push_back(message.content.payload);
        return documents;
    }
    std::optional<sparkplug::BirthMetrics> birth;
    if (!message.birth.empty()) {
        if (auto parsed = sparkplug::BirthMetrics::parse(message.birth); parsed.ok())
            birth = std::move(parsed).value();
    }
    auto json = sparkplug::to_json(message.content.payload, birth ? &*birth : nullptr);
    if (!json.ok()) return undecodable(json.error().message);
    if (json->size() > kDecodedBytesMax) return undecodable("its JSON is larger than 32 MiB");
    if (how == Decode::SparkplugMetrics) return split_metrics(*json);
    documents.push_back(std::move(json).value());
    return documents;
}

}  // namespace quorate::broker::connector
