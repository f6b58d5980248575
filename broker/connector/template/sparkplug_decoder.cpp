#include "broker/connector/template/sparkplug_decoder.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include <nlohmann/json.hpp>

#include "broker/connector/template/template.h"
#include "proto/sparkplug/records.h"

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

// The specification says milliseconds, but as such these would lie beyond the year 5138.
uint64_t microseconds_of(uint64_t timestamp) {
    if (timestamp >= 100'000'000'000'000'000) return timestamp / 1000;
    return timestamp >= 100'000'000'000'000 ? timestamp : timestamp * 1000;
}

// PLCs pad strings with NUL, which no database takes in a text.
std::string without_nul(std::string_view text) {
    std::string out;
    for (const char each : text.substr(0, text.find_last_not_of('\0') + 1)) {
        if (each == '\0') {
            out += "\xEF\xBF\xBD";
        } else {
            out += each;
        }
    }
    return out;
}

// Adds what a column or a field of a fixed type can take from metrics of any type.
void complete_metric(MetricJson& metric, const MetricJson& payload) {
    if (metric.contains("name")) metric["name"] = without_nul(metric["name"].get<std::string>());
    if (payload.contains("seq")) metric["seq"] = payload["seq"];
    if (!metric.contains("timestamp") && payload.contains("timestamp"))
        metric["timestamp"] = payload["timestamp"];
    if (metric.contains("timestamp") && metric["timestamp"].is_number_unsigned()) {
        const uint64_t time_us = microseconds_of(metric["timestamp"].get<uint64_t>());
        metric["timestamp"] = time_us / 1000;
        metric["time"] = time_value(time_us).text;
    }
    if (!metric.contains("value")) return;
    const MetricJson value = metric["value"];
    if (value.is_number()) {
        metric["number"] = value;
    } else if (value.is_boolean()) {
        metric["number"] = value.get<bool>() ? 1 : 0;
    } else if (value.is_string()) {
        metric["text"] = without_nul(value.get_ref<const std::string&>());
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

std::optional<sparkplug::BirthMetrics> birth_metrics_of(const Message& message) {
    if (message.birth.empty()) return std::nullopt;
    auto parsed = sparkplug::BirthMetrics::parse(message.birth);
    if (!parsed.ok()) return std::nullopt;
    return std::move(parsed).value();
}

// Whether `part` also decodes to a record of `message` that is not among `records`, as the instance
// of a template does to each of its members.
bool holds_other_records(const Message& part, const Message& message,
                         std::span<const std::size_t> records) {
    const auto decoded = decode_sparkplug(part, Decode::SparkplugMetrics);
    if (!decoded.ok()) return true;
    std::multiset<std::string_view> further(decoded->begin(), decoded->end());
    for (const std::size_t record : records)
        further.extract(std::string_view(message.payload(record)));
    return std::ranges::any_of(message.documents, [&further](std::string_view document) {
        return further.contains(document);
    });
}

}  // namespace

Result<std::vector<std::string>> decode_sparkplug(const Message& message, Decode how,
                                                  Reporter* reporter) {
    std::vector<std::string> documents;
    if (message.content.topic.starts_with(kHostStatePrefix)) {
        if (how == Decode::Sparkplug) documents.push_back(message.content.payload);
        return documents;
    }
    const bool split = how == Decode::SparkplugMetrics;
    const std::optional<sparkplug::BirthMetrics> birth = birth_metrics_of(message);
    auto record =
        sparkplug::to_record(message.content.payload, birth ? &*birth : nullptr,
                             split ? sparkplug::Members::Listed : sparkplug::Members::Nested);
    if (!record.ok()) return undecodable(record.error().message);
    if (record->untyped != 0 && reporter != nullptr) {
        reporter->count(Counter::UntypedValues, record->untyped);
        reporter->warn(
            "a Sparkplug integer has no type, so its sign is unknown and it gives no "
            "number; ask for a rebirth of " +
            message.content.topic);
    }
    if (split) return split_metrics(record->json);
    documents.push_back(std::move(record->json));
    return documents;
}

Message with_only_records(const Message& message, std::span<const std::size_t> records) {
    Message out = message;
    out.documents.clear();
    // `where` has removed some documents, so the others are found again by their text.
    const auto all = decode_sparkplug(message, Decode::SparkplugMetrics);
    if (!all.ok()) return out;
    std::multiset<std::string_view> wanted;
    for (const std::size_t record : records)
        wanted.insert(message.payload(record));
    std::vector<std::size_t> places;
    for (std::size_t place = 0; place < all->size(); ++place) {
        if (wanted.extract(std::string_view((*all)[place]))) places.push_back(place);
    }
    const std::optional<sparkplug::BirthMetrics> birth = birth_metrics_of(message);
    auto payload =
        sparkplug::with_only_metrics(message.content.payload, birth ? &*birth : nullptr, places);
    // If anything is amiss, the whole message loses nothing.
    if (!payload.ok() || !wanted.empty()) return out;
    out.content.payload = std::move(payload).value();
    if (holds_other_records(out, message, records)) out.content.payload = message.content.payload;
    return out;
}

}  // namespace quorate::broker::connector
