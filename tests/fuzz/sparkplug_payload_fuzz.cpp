// libFuzzer target: any bytes as a Sparkplug topic, and as a birth with a payload. The first byte
// is the length of the birth.
// Oracle: the output is valid JSON and UTF-8; the excerpt of a birth decodes the payload as the
// birth does; a new timestamp changes no metric.
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "proto/base/json_text.h"
#include "proto/mqtt/utf8.h"
#include "proto/sparkplug/metric_values.h"
#include "proto/sparkplug/payload.h"
#include "proto/sparkplug/records.h"
#include "proto/sparkplug/topic.h"

namespace {

void require(bool holds) {
    if (!holds) std::abort();
}

std::string_view metrics_in(std::string_view json) {
    return json.substr(json.find("\"metrics\":["));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    using namespace quorate::sparkplug;
    if (size == 0) return 0;
    std::string_view payload(reinterpret_cast<const char*>(data), size);
    if (const auto topic = parse_topic(payload))
        require(std::ranges::count(payload, '/') == (topic->device.empty() ? 3 : 4));
    const std::string_view first = payload.substr(1, data[0]);
    payload.remove_prefix(1 + first.size());
    const auto parsed = BirthMetrics::parse(first);
    const BirthMetrics birth = parsed.ok() ? *parsed : BirthMetrics();
    const auto json = to_json(payload, &birth);
    if (!json.ok()) return 0;
    require(check_json(*json, "output").ok());
    if (const auto excerpt = birth.excerpt(payload); excerpt.ok()) {
        const BirthMetrics part = BirthMetrics::parse(*excerpt).value();
        require(to_json(payload, &part).value() == *json);
    }
    require(metrics_in(to_json(with_timestamp(payload, 1).value(), &birth).value()) ==
            metrics_in(*json));
    if (const auto record = to_record(payload, &birth, Members::Nested); record.ok())
        require(record->json == *json);
    if (const auto record = to_record(payload, &birth, Members::Listed); record.ok())
        require(check_json(record->json, "record").ok());
    const MetricValues values = metric_values(payload, &birth, 16).value();
    for (const MetricValue& each : values.first) {
        require(mqtt::valid_utf8_payload(each.name));
        require(each.value.empty() || check_json(each.value, "value").ok());
    }
    return 0;
}
